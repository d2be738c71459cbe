/** Types the commands of docs/tutorial.md into one shell, and compares their output with the page. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { shows, stepsOf, tutorial } from '../../support/house/manual.ts';
import { root } from '../../support/house/source.ts';
import { skip } from '../../support/lab/support.ts';

const absent = skip || (!existsSync('/usr/sbin/nginx') && 'needs nginx (apt install nginx-light)');

const steps = stepsOf(tutorial);

/** Opens a shell that sees no other labs. The result runs a command, which must succeed, and returns its output. */
function openShell(t: TestContext): (command: string) => Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'hf-'));
  chmodSync(folder, 0o1777);
  const options = { cwd: root, env: { ...process.env, TMPDIR: folder } };
  const shell = spawn('bash', options);
  t.after(() => {
    shell.kill();
    spawnSync('bin/holdfast', ['lab', 'down'], options);
    rmSync(folder, { recursive: true });
  });
  const lines = createInterface(shell.stdout)[Symbol.asyncIterator]();
  return async (command) => {
    shell.stdin.write(`{ ${command}\n} </dev/null 2>&1; printf '\\nexit code %d\\n' $?\n`);
    let output = '';
    for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
      if (line.value === 'exit code 0') return output;
      output += `${line.value}\n`;
      if (line.value.startsWith('exit code ')) break;
    }
    return assert.fail(`$ ${command}\n${output}`);
  };
}

test('only times and omissions may differ from the page', () => {
  assert.ok(shows('…\ns2  ALONE (Ready) 1.1 s', 'modules:\ns2 ALONE (Ready) 950 ms\n'));
  assert.ok(!shows('…\ns2 ALONE (Ready)', 's1 ALONE (Ready)'));
  assert.ok(!shows('', 'a warning'));
});

test('each command prints what the tutorial shows', {
  skip: absent,
  timeout: 400_000,
}, async (t) => {
  assert.ok(steps.some(({ command }) => command.includes('lab power')));
  const run = openShell(t);
  for (const { command, shown } of steps) {
    let output = await run(command);
    // The page tells its reader to repeat a status, and nothing else.
    for (let left = / status\b/.test(command) ? 60 : 0; left > 0 && !shows(shown, output); left--) {
      await delay(1000);
      output = await run(command);
    }
    assert.ok(shows(shown, output), `$ ${command}\n${output}\nThe page shows:\n${shown}`);
  }
});
