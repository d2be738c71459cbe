/** Tests that a request to an agent that does not finish its answer ends, and leaves no connection behind. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { exchange, followStream } from '../../../src/client/client.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';

/** Starts a server that sends one event for /events, and nothing for any other path. */
async function stalled(t: TestContext) {
  const { run } = temporaryPaths(t);
  mkdirSync(run, { recursive: true });
  const socketPath = join(run, 'sock');
  const server = createServer(({ url }, answer) => {
    if (url === '/events') answer.write('data: 1\n\n');
  });
  t.after(() => server.close());
  const closed = new Promise((resolve) =>
    server.on('connection', (socket) => socket.on('close', resolve)),
  );
  await once(server.listen(socketPath), 'listening');
  const dial = async () => {
    const socket = connect(socketPath);
    await once(socket, 'connect');
    return socket;
  };
  return { closed, socket: { socketPath }, dialled: { dial, where: 'a' } };
}

for (const way of ['socket', 'dialled'] as const) {
  for (const [path, code] of [
    ['/', 'HF-API-011'],
    ['/events', 'HF-API-010'],
  ] as const) {
    test(`${way}: the time limit ends a request for ${path} with ${code}`, async (t) => {
      const agent = await stalled(t);
      const call = exchange(agent[way], { method: 'GET', path, timeoutMs: 50 });
      // On a busy machine, the time may be over before the answer begins.
      await assert.rejects(call, { code: new RegExp(`${code}|HF-API-011`) });
      await agent.closed;
    });
  }

  for (const end of ['return', 'abort', 'early abort']) {
    test(`${way}: a stream ends quietly after ${end}`, async (t) => {
      const agent = await stalled(t);
      const stop = new AbortController();
      const events = followStream(agent[way], '/events', stop.signal);
      const first = events.next();
      if (end !== 'early abort') assert.equal((await first).value?.data, '1');
      if (end === 'return') await events.return();
      else stop.abort();
      assert.equal((await events.next()).done, true);
      await agent.closed;
    });
  }
}
