/** Tests when an agent watches an address, and what it learns from others. test/system/lab/pair.test.ts uses the real filter. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { VipConfig } from '../../../../src/config/model.ts';
import { slotMs } from '../../../../src/core/network/idle-address.ts';
import { Alerts } from '../../../../src/agent/alerts/active-alerts.ts';
import type { FarmStatus, ModuleStatus } from '../../../../src/contract/agent.ts';
import { IdleWatch } from '../../../../src/agent/network/idle-alert.ts';
import { TrafficBook } from '../../../../src/agent/network/traffic.ts';
import { moduleStatus } from '../../../support/api/fixture.ts';

const folder = mkdtempSync(join(tmpdir(), 'hf-idle-'));
after(() => rmSync(folder, { recursive: true, maxRetries: 10 }));

const addr = '10.0.0.100';
const farm: FarmStatus = {
  viewEpoch: 1,
  leader: 'a',
  members: ['a', 'b'],
  serving: true,
  draining: false,
  groups: [{ name: 'all', buckets: 2048, power: 1, holding: 0 }],
  vips: [addr],
  hook: 'tc',
  device: 'eth0',
  hookReasons: [],
};
const interfaces = [
  { virtualInterface: { addrs: [{ addr }] } },
] as unknown as VipConfig['interfaces'];

/** A server with the module web, whose clock and counter the test moves. */
class Server {
  slot = 100_000;
  packets = 0;
  rules = '0';
  idleMs: VipConfig['idleMs'] = 3 * slotMs;
  status: Partial<ModuleStatus> = { farm };
  peer: (slots: number) => unknown = () => [];
  readonly alerts = new Alerts(
    () => 0,
    () => undefined,
  );
  readonly book: TrafficBook;
  readonly #watch: IdleWatch;

  /** The file is only used once the book has been opened. */
  constructor(file = 'unused.json') {
    this.book = new TrafficBook(join(folder, file));
    this.#watch = new IdleWatch({
      book: this.book,
      alerts: this.alerts,
      devices: () => [
        { clientPackets: () => [{ addr, rules: this.rules, packets: this.packets }] },
      ],
      configs: () => [
        { name: 'web', vip: { tcpreset: true, idleMs: this.idleMs, interfaces, groups: [] } },
      ],
      ask: async (_node, slots) => this.peer(slots),
      wallMs: () => this.slot * slotMs,
    });
  }

  /** Lets slots pass, with or without clients. Returns the messages of the open alerts. */
  async pass(slots: number, packets = 0): Promise<readonly string[]> {
    for (let done = 0; done < Math.max(slots, 1); done++) {
      this.slot += Math.min(slots, 1);
      this.packets += packets;
      const peers = [
        { node: 'b', id: 1, reach: 'both', lans: [], connected: true, sameConfig: true },
      ] as const;
      await this.#watch.look({ modules: [moduleStatus('web', this.status)], peers });
    }
    return this.alerts.list().map(({ id, message }) => `${id}: ${message}`);
  }
}

test('the alert begins after the limit, and ends with the next packet', async () => {
  const server = new Server();
  await server.pass(2, 5);
  assert.deepEqual(await server.pass(3), []);
  assert.deepEqual(await server.pass(1), [
    'module.web.idle: web is Ready, but no client packet has reached 10.0.0.100 for 15 minutes, which exceeds the limit in <vip idle>',
  ]);
  // The rules have moved to counters that other modules have used.
  server.rules = '4';
  assert.equal((await server.pass(0, 900)).length, 1);
  assert.deepEqual(await server.pass(0, 1), []);
});

const unwatched: Readonly<Record<string, (server: Server) => unknown>> = {
  'a secondary': (server) => (server.status = { mode: 'mirror', state: 'SECOND' }),
  'a drained server': (server) => (server.status = { farm: { ...farm, draining: true } }),
  'a server without buckets': (server) => (server.status = { farm: { ...farm, groups: [] } }),
  'a module that is not Ready': (server) => (server.status = { farm, readiness: 'NotReady' }),
  'a module in maintenance': (server) =>
    (server.status = { farm, maintenance: { untilWallMs: 0, leftMs: 1, reason: '' } }),
  'a module with idle="off"': (server) => (server.idleMs = 'off'),
};
for (const [name, change] of Object.entries(unwatched)) {
  test(`${name} ends the alert, and raises none`, async () => {
    const server = new Server();
    assert.equal((await server.pass(6)).length, 1);
    change(server);
    assert.deepEqual(await server.pass(0), []);
    assert.deepEqual(await server.pass(10), []);
  });
}

test('clients that only another server of the farm sees count too', async () => {
  const [here, there] = [new Server(), new Server()];
  here.peer = (slots) => there.book.list(slots);
  for (let slot = 0; slot < 20; slot++) {
    await there.pass(1, 1);
    assert.deepEqual(await here.pass(1), []);
  }
});

test('a server that begins to serve knows from the other one what is usual', async () => {
  const server = new Server();
  server.idleMs = 'auto';
  server.status = { farm, readiness: 'NotReady' };
  const { slot } = server;
  const busy = { addr, slot, marks: '2'.repeat(5000) };
  server.peer = (slots) =>
    ['web', 'other'].map((module) => ({ ...busy, module, marks: busy.marks.slice(-slots) }));
  await server.pass(0);
  assert.deepEqual(server.book.list(1), [{ module: 'web', addr, slot, marks: '2' }]);
  server.peer = () => Promise.reject(new Error('the other server is gone'));
  server.status = { farm };
  assert.deepEqual(await server.pass(6), []);
  server.peer = () => ({ of: 'a later version' });
  assert.match(
    (await server.pass(1)).join(),
    /30 minutes, which is unusual at this time of the week/,
  );
});

test('the next agent raises the alert at once, unless the file is damaged', async () => {
  const first = new Server('kept.json');
  await first.pass(6);
  const stored = new TrafficBook(join(folder, 'kept.json'));
  await stored.open();
  for (const one of first.book.list(100)) stored.learn(one, first.slot);
  await stored.save();
  writeFileSync(join(folder, 'damaged.json'), '{"kind":"traffic"}\n[');
  for (const [file, alerts] of [
    ['kept.json', 1],
    ['damaged.json', 0],
  ] as const) {
    const next = new Server(file);
    next.slot = first.slot;
    await next.book.open();
    assert.equal((await next.pass(0)).length, alerts);
    await next.book.save();
  }
});
