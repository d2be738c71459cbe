import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { lstatSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { meaningOf } from '../../../src/cli/safekit.ts';
import { linkSafekit } from '../../../src/module/environment.ts';
import { runScript, succeeded } from '../../../src/module/scripts.ts';
import { handMade, scriptRun, temporaryPaths } from '../../support/module/helpers.ts';

test('a script writes into its log by $SAFE/safekit printi', async (t) => {
  const paths = temporaryPaths(t);
  mkdirSync(paths.etc, { recursive: true });
  linkSafekit(paths);
  handMade(paths, 'web', {
    start_both: '$SAFE/safekit printi "begins  now"; $SAFE/safekit printe -m web "ends"',
  });
  const result = await runScript(scriptRun(paths));
  assert.ok(succeeded(result));
  assert.equal(readFileSync(result.log ?? '', 'utf8'), 'begins  now\nends\n');
});

test('a safekit that is there already stays', (t) => {
  const paths = temporaryPaths(t);
  mkdirSync(paths.etc, { recursive: true });
  writeFileSync(join(paths.etc, 'safekit'), 'own');
  linkSafekit(paths);
  assert.ok(lstatSync(join(paths.etc, 'safekit')).isFile());
});

test('commands are those of holdfast, for the module of the script', () => {
  const args = (line: string, isScript = true) => {
    const meaning = meaningOf(line.split(' '), 'web', isScript);
    assert.equal(meaning.kind, 'run');
    return `${meaning.args.join(' ')}${meaning.behind ? ' &' : ''}`;
  };
  assert.equal(args('set -r custom.disk -v up -i disk'), 'set -r custom.disk -v up -m web');
  // The command ends the script that runs it, so the script must not wait for it.
  assert.equal(args('stop -i start_prim'), 'stop -m web &');
  assert.equal(args('-m other restart'), 'restart -m other &');
  assert.equal(args('checker off'), 'checker off -m web');
  assert.equal(args('stop', false), 'stop -m web');
  assert.equal(args('state -lq'), 'status -q -m web');
  assert.equal(args('logview -s 20'), 'log -n 20 -m web');
});

test('for what has no equal it says what to use', async () => {
  const program = join(import.meta.dirname, '../../../../bin/safekit');
  const run = promisify(execFile)(program, ['boot', 'on']);
  await assert.rejects(run, (error: { code?: number; stderr?: string }) => {
    assert.equal(error.code, 64);
    assert.match(error.stderr ?? '', /HF-CLI-016.*`safekit boot`[^]*boot="on"/);
    return true;
  });
});
