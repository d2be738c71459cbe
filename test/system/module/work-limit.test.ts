import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test, type TestContext } from 'node:test';
import { whileWorking } from '../../../src/system/work-limit.ts';

function limited(t: TestContext, script: string): Promise<string> {
  const child = spawn('sh', ['-c', script], { stdio: 'ignore' });
  t.after(() => child.kill('SIGKILL'));
  const ended = once(child, 'exit').then(() => 'ended');
  return whileWorking(child.pid ?? null, 2000, ended, () => 'late');
}

const busy = "timeout 3 sh -c 'while :; do :; done'";

test('a script whose children work may exceed its limit', async (t) => {
  assert.equal(await limited(t, `${busy}; true`), 'ended');
});

test('a script that hangs is given up, even if it has worked before', async (t) => {
  assert.equal(await limited(t, `${busy}; exec sleep 30`), 'late');
});
