/**
 * Tests that nothing is thrown when a program cannot be started. Node throws E2BIG and ENOTDIR in the same place as
 * ENOMEM, which a test cannot cause without harm to the machine.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Load } from '../../../src/checkers/load.ts';
import { systemTimers } from '../../../src/checkers/poll.ts';
import { errnoOf } from '../../../src/system/durable.ts';
import { spawnGroup } from '../../../src/module/process.ts';
import { execute, start } from '../../../src/system/spawn.ts';

const tooLong = ['x'.repeat(1 << 20)];

test('a failure that Node throws is an event or a result', async () => {
  const child = start('true', tooLong, { stdio: ['pipe', 'pipe', 'ignore'] });
  const [error] = (await once(child, 'error')) as [Error];
  assert.equal(errnoOf(error), 'E2BIG');
  assert.deepEqual([child.pid, child.stdin, child.kill('SIGKILL')], [undefined, null, false]);
  assert.equal((await execute('true', tooLong)).error?.code, 'E2BIG');
  const group = spawnGroup('true', { args: tooLong, cwd: '/', env: {}, output: 'pipe' });
  assert.deepEqual([group.pid, group.output], [null, []]);
  assert.equal((await group.ended).error, 'E2BIG');
});

test('a late answer is judged even if the witness cannot be started', async (t) => {
  const { PATH } = process.env;
  t.after(() => (process.env['PATH'] = PATH));
  // The search for `cat` then ends with ENOTDIR.
  process.env['PATH'] = '/proc/self/comm';
  const monitor = new Load(systemTimers).monitor('a', 'tcp.x', true);
  assert.equal((await execute('cat', [])).error?.code, 'ENOTDIR');
  assert.ok(['failed', 'excused', 'wait'].includes(await monitor.late(0, 1000)));
});
