/**
 * Tests the engine built with sanitizers, with the same random operations, cuts and kills. Any
 * report of ASan, UBSan or TSan ends a run (pair.ts). HOLDFAST_FSX_SECONDS and HOLDFAST_RUNS can
 * increase the small number of runs.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { root } from '../../support/house/source.ts';
import { cannotRun } from '../../support/replica/pair.ts';

/** Runs a test file in a separate process, with another build of the engine. */
async function runWith(program: string, file: string): Promise<void> {
  const { NODE_TEST_CONTEXT: _context, ...env } = process.env;
  const flags = ['--enable-source-maps', '--test', '--test-reporter=tap'];
  // setarch -R turns off address space randomisation, which TSan may not support. The engine
  // inherits this setting.
  const child = spawn('setarch', ['-R', process.execPath, ...flags, file], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: {
      HOLDFAST_FSX_SECONDS: '25',
      HOLDFAST_RUNS: '25',
      ...env,
      HOLDFAST_REPLICA_PROGRAM: program,
    },
  });
  let said = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => (said += text));
  }
  const code = await new Promise((done) => child.once('close', done));
  assert.equal(code, 0, said);
  assert.match(said, /# pass 1\b/, said);
}

export function describeEngineWith(variant: 'asan' | 'tsan'): void {
  const program = join(root, 'build/native-tests', variant, 'holdfast-replica');
  const skip =
    cannotRun ||
    (!existsSync(program) &&
      `${program} is not built: node tools/native-tests.mjs holdfast-replica`);
  describe(`the engine with ${variant}`, { skip, timeout: 600_000 }, () => {
    for (const name of ['fsx', 'prefix', 'view-model']) {
      test(name, () =>
        runWith(program, fileURLToPath(new URL(`./${name}.test.js`, import.meta.url))),
      );
    }
  });
}
