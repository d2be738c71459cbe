/** Tests the connections to an agent that gets little processor time. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { openPeers } from '../../../../src/cluster/transport/peer-links.ts';
import { freePort } from '../../../support/api/fixture.ts';
import { address, connection, makeKeys } from '../../../support/api/peer-fixture.ts';

const [own, front, back] = ['127.0.1.1', '127.0.1.2', '127.0.1.12'];

/** Waits without timers, which some tests have stopped. */
async function until(isDone: () => boolean): Promise<void> {
  while (!isDone()) await new Promise((go) => setImmediate(go));
}

function pass(ms: number): Promise<void> {
  const endMs = performance.now() + ms;
  return until(() => performance.now() >= endMs);
}

/**
 * Starts node a, and a relay at the address of node b. Like the kernel of a busy server, the relay accepts calls at
 * once. They reach b only through `answer`.
 */
async function slowPair(t: TestContext) {
  const port = await freePort();
  const [a, b] = await makeKeys(['a', 'b']);
  assert.ok(a !== undefined && b !== undefined);
  const calls: Socket[] = [];
  const relay = createServer((socket) => calls.push(socket.on('error', () => undefined)));
  await once(relay.listen(port, front), 'listening');
  const said = { signature: 'old' };
  const common = { port, signature: () => said.signature };
  const peers = [address(1, 'b', front)];
  const left = await openPeers({ ...common, keys: a, listenAddr: own, peers });
  const right = await openPeers({ ...common, keys: b, listenAddr: back, peers: [address(0, 'a')] });
  t.after(async () => {
    await Promise.all([left.close(), right.close()]);
    for (const call of calls) call.destroy();
    relay.close();
  });
  const answer = (index: number): void => {
    const call = calls[index];
    call?.pipe(connect(port, back).on('error', () => undefined)).pipe(call);
  };
  await until(() => calls.length === 1);
  return { left, right, calls, answer, said };
}

test('a call from a peer does not interrupt a slow handshake with it', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { left, right, calls, answer } = await slowPair(t);
  await pass(250);
  right.setPeers([address(0, 'a', own)]);
  await connection(right, 0, true);
  assert.equal(left.stats()['dial_failed'], 0);
  answer(0);
  await connection(left, 1, true);
  assert.equal(calls.length, 1);
});

test('a peer that was too slow for one attempt has more time for the next', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { left, calls, answer } = await slowPair(t);
  const wait = async (ms: number): Promise<void> => {
    for (let gone = 0; gone < ms; gone += 100) {
      await pass(2);
      t.mock.timers.tick(100);
    }
  };
  while (calls.length < 2) await wait(100);
  await wait(3000);
  assert.equal(left.stats()['dial_failed'], 1);
  answer(1);
  await connection(left, 1, true);
});

test('a ping that is almost due travels with a message', async (t) => {
  // Without its interval, the channel sends no ping of its own.
  t.mock.timers.enable({ apis: ['setInterval'] });
  const { left, answer, said } = await slowPair(t);
  answer(0);
  await connection(left, 1, true);
  said.signature = 'new';
  await pass(800);
  assert.ok(left.send(1, 'status'));
  await until(() => left.signatureOf(1) === 'new');
});

test('a connection is closed if its pings get no answer', async (t) => {
  const { left, calls, answer } = await slowPair(t);
  answer(0);
  await connection(left, 1, true);
  calls[0]?.unpipe();
  await connection(left, 1, false);
  assert.equal(left.stats()['silent_closed'], 1);
});
