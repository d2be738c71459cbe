/** Tests the lists of connections and the prompting of clients, with a simulated clock. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { encodeFrame, hostCodec } from '../../../../src/cluster/transport/frames.ts';
import { ConnectionLists, connectionsMax } from '../../../../src/agent/connections/lists.ts';
import { type ClientPorts, MirrorClients } from '../../../../src/agent/connections/tickle.ts';
import { connectionBytes } from '../../../../src/native/link.ts';
import { configOf, vip4, vip6 } from '../../../support/agent/mirror-vip-world.ts';

/** Server 0 of a mirror, whose addresses have `count` connections each. */
function serverOf(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const seen = { count: 1, packets: 0, passes: 0, tickles: 0, blocked: Promise.resolve() };
  const sent: number[] = [];
  const records: string[] = [];
  const listeners: ((from: number, message: unknown) => void)[] = [];
  const link: ClientPorts['link'] = {
    addresses: () => [vip4, vip6].map((addr) => ({ device: 'eth0', addr, prefix: 32 })),
    connections: async (addrs) => {
      seen.passes++;
      await seen.blocked;
      const lists = addrs.map((addr) => new Uint8Array(seen.count * connectionBytes(addr)));
      return { lists, reset: 0, cpuMs: 1 };
    },
    tickle: () => ++seen.tickles,
  };
  const lists = new ConnectionLists({
    me: 0,
    boot: () => 7n,
    link,
    channel: {
      onMessage: (listener) => listeners.push(listener),
      connected: () => true,
      send: (_node, message) => {
        assert.ok(encodeFrame({ kind: 'm', message }, hostCodec));
        const { addr, list } = message as { addr: string; list: Uint8Array };
        return sent.push(list.length / connectionBytes(addr)) > 0;
      },
    },
  });
  const clients = new MirrorClients({
    lists,
    link,
    nowMs: () => 0,
    record: (text) => records.push(text),
  });
  return {
    ...{ seen, sent, records, clients },
    serve: (vip = '') => clients.serve(configOf('', vip), () => seen.packets),
    hear: (message: object) => listeners[0]?.(1, message),
    pass: async (ms: number) => {
      for (let left = ms; left > 0; left -= 100) {
        t.mock.timers.tick(100);
        await turn();
      }
    },
  };
}

const hello = { kind: 'hello', connections: true };
const list = { kind: 'connections', addr: vip4, node: 1, boot: 1n, list: new Uint8Array(8) };

test('sockets are read only after packets, and sent only if they differ', async (t) => {
  const { seen, sent, serve, hear, pass } = serverOf(t);
  hear(hello);
  serve();
  await pass(5000);
  assert.deepEqual([seen.passes, sent], [1, [1, 1]]);
  seen.packets++;
  await pass(1000);
  assert.deepEqual([seen.passes, sent], [2, [1, 1]]);
});

test('an older agent gets no lists, and its successor gets the current ones', async (t) => {
  const { sent, serve, hear, pass } = serverOf(t);
  hear({ kind: 'hello' });
  serve();
  await pass(1000);
  assert.equal(sent.length, 0);
  hear(hello);
  await pass(1000);
  assert.deepEqual(sent, [1, 1]);
});

test('long lists are cut and spread out, and the journal says so', async (t) => {
  const { seen, sent, records, serve, hear, pass } = serverOf(t);
  seen.count = 2 * connectionsMax;
  hear(hello);
  serve();
  await pass(1000);
  assert.deepEqual(sent, [connectionsMax]);
  await pass(1000);
  assert.deepEqual(sent, [connectionsMax, connectionsMax]);
  assert.match(records[0] ?? '', /left waiting: it has more than 32768 connections/);
});

test('only a server that serves prompts clients, and not forever', async (t) => {
  const { seen, clients, serve, hear, pass } = serverOf(t);
  hear(list);
  serve('tcpreset="off"');
  await pass(1000);
  assert.equal(seen.tickles, 0);
  serve();
  await pass(60_000);
  serve();
  for (const other of [{ node: 0, boot: 7n }, { list: 'text' }]) hear({ ...list, ...other });
  await pass(1000);
  assert.equal(seen.tickles, 8);
  hear(list);
  await pass(300);
  clients.stop();
  await pass(5000);
  assert.equal(seen.tickles, 9);
});

test('a primary leaves without waiting for resets that hang', async (t) => {
  const { seen, clients, serve, pass } = serverOf(t);
  serve();
  seen.blocked = new Promise(() => {});
  await Promise.all([clients.leave(true), pass(200)]);
  assert.notEqual(clients.left, null);
});
