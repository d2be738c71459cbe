/** Tests the priority with which holdfastd starts its agent. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { getPriority } from 'node:os';
import { describe, it } from 'node:test';
import { builtFile } from '../../../src/native/load.ts';
import { lacks } from '../../support/privileges.ts';

/** Prints its own niceness and that of a program that it starts. With exit code 64, it is not started again. */
const agent = `
  const child = require('node:child_process').execFileSync('nice', { encoding: 'utf8' });
  require('node:fs').writeSync(1, 'niceness ' + require('node:os').getPriority() + ' ' + child);
  process.exit(64);`;

/** Returns what the agent prints if holdfastd runs with the given niceness. */
function nicenessUnder(niceness: number): string | undefined {
  const command = [builtFile('holdfastd'), '--', process.execPath, '-e', agent];
  const change = String(niceness - getPriority());
  const { stdout } = spawnSync('nice', ['-n', change, ...command], { encoding: 'utf8' });
  return /^niceness (.*)$/m.exec(stdout)?.[1];
}

const skip = lacks('namespaces');

describe('the agent of holdfastd', { skip }, () => {
  it('has priority over the programs that it starts', () => {
    assert.equal(nicenessUnder(0), '-10 0');
  });

  it('keeps a priority that the operator has chosen, and passes it on', () => {
    assert.equal(nicenessUnder(5), '5 5');
    assert.equal(nicenessUnder(-5), '-5 -5');
  });
});
