/** Tests that the lab gets the whole output of a command. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { test } from 'node:test';
import { collect } from '../../../src/lab/tool.ts';

const stall = (ms: number) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

test('the output of a command survives a stall of the process that reads it', async () => {
  // While the loop is busy with the first command, the second one ends. Node.js then reports both exits, before it
  // looks at the pipes again.
  const first = spawn('echo');
  const second = spawn('sh', ['-c', 'sleep 0.3; echo said']);
  const output = collect(second, null, 60_000);
  first.stdout.once('data', () => stall(500));
  second.once('exit', () => stall(300));
  stall(100);
  assert.deepEqual(await output, { code: 0, stdout: 'said\n', stderr: '' });
});
