/**
 * Tests servers that join and leave under load: no connection breaks, and no client is answered
 * twice.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { after, before, describe, test } from 'node:test';
import type { LoadGenerator, Sniffer } from '../../../src/lab/clients.ts';
import type { DrainedModule } from '../../../src/contract/agent.ts';
import { leaveMs } from '../../../src/core/farm/handover.ts';
import { Inconclusive } from '../../support/inconclusive.ts';
import { watchStalls } from '../../support/lab/stalls.ts';
import {
  assertShares,
  assertSingle,
  assertUnharmed,
  eventually,
  everybody,
  Farm,
  modes,
  onAll,
  skip,
  stopAll,
  waysOf,
} from '../../support/lab/support.ts';

const even = { s1: 2048, s2: 2048 };

/**
 * Sends a request from each of 40 ports that no other client uses, and prints a line. When its input ends, it ends the
 * connections, and prints how many of them the servers have closed within 10 s.
 */
const fromPorts = String.raw`
  const { once } = require('node:events');
  const [host, port, connection] = process.argv.slice(1);
  const sockets = Array.from({ length: 40 }, (_, at) =>
    require('node:net').connect({ host, port, localPort: 900 + at }));
  let closed = 0;
  const ends = sockets.map((socket) => once(socket, 'close').then(() => closed++));
  for (const socket of sockets) socket.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: ' + connection + '\r\n\r\n');
  Promise.all(sockets.map((socket) => once(socket, 'data'))).then(async () => {
    console.log('answered');
    await require('node:stream/consumers').text(process.stdin);
    if (connection !== 'close') for (const socket of sockets) socket.end();
    await Promise.race([Promise.all(ends), require('node:timers/promises').setTimeout(10000)]);
    console.log(closed + ' closed');
    process.exit();
  });`;

describe('300 open connections', { skip, timeout: 600_000 }, () => {
  let farm: Farm;
  let sniffer: Sniffer;
  let kept: readonly LoadGenerator[] = [];
  /** Clients that open a new connection for each request. */
  let fresh: readonly LoadGenerator[] = [];
  let drained: Promise<DrainedModule[]>;
  let agents: readonly string[];
  before(async () => {
    // Without XDP at the switch, the filters run at tc, as they do on real cards.
    farm = await Farm.up({ on: ['s1', 's2'], lab: { xdpPass: false } });
    agents = await farm.agents();
    await farm.owned('spread', even);
    sniffer = await farm.lab.sniff();
    kept = await onAll(waysOf(), (way) => farm.load('keep', way, { count: 75, intervalMs: 1000 }));
    fresh = await onAll(waysOf(), (way) =>
      farm.load('tcp', way, { count: 50, first: 100, intervalMs: 1000 }),
    );
    await onAll([...kept, ...fresh], (load) => everybody(load));
  });
  after(async () => farm?.down());

  /**
   * Checks, after a step, that every connection still works with the same server, and that new ones
   * follow the table.
   */
  const assertStep = async (owned: Readonly<Record<string, number>>) => {
    await farm.owned('spread', owned);
    await onAll(fresh, (load) => load.mark('settled'));
    await onAll([...kept, ...fresh], (load) => everybody(load));
    for (const load of kept) {
      const stats = await load.stats();
      assertUnharmed(stats);
      assert.equal(stats.moves + stats.timeouts, 0, JSON.stringify(stats));
    }
    // A request that began before the mark may still be answered according to the previous table.
    await onAll(fresh, (load) => load.mark('measured'));
    for (const load of fresh) {
      const stats = await load.until(({ answers }) => answers >= 100, 30_000);
      assertUnharmed(stats);
      assertShares(stats, owned);
    }
    assertSingle(await sniffer.mark());
  };

  test('survive the join of a server', async () => {
    await farm.members(['s1', 's2', 's3']);
    await assertStep({ s1: 1366, s2: 1365, s3: 1365 });
  });

  test('survive a change of power', async () => {
    const agent = farm.cluster.client(farm.host('s2'));
    await onAll(modes, (mode) => agent.power(mode, 's1', 'spread', 6));
    await assertStep({ s1: 3072, s2: 512, s3: 512 });
    await onAll(modes, (mode) => agent.power(mode, 's1', 'spread', 1));
  });

  test('survive the drain of their server, which gets no new ones', async () => {
    const agent = farm.cluster.client(farm.host('s2'));
    const first = onAll(modes, (mode) => agent.drain(mode, 's2', true));
    await eventually('the drain to begin', async () => {
      const states = await onAll(modes, (mode) => farm.status(mode, 's2'));
      return states.every(({ farm: state }) => state?.draining) || null;
    });
    await onAll(modes, (mode) => agent.drain(mode, 's2', false));
    for (const { drain } of await first) {
      assert.equal(drain?.outcome, 'undone');
      assert.ok(drain.left > 0);
    }
    drained = onAll(modes, (mode) => agent.drain(mode, 's2', true));
    await assertStep({ s1: 2048, s2: 0, s3: 2048 });
    for (const mode of modes) {
      const { farm: state } = await farm.status(mode, 's2');
      assert.equal(state?.draining, true);
      assert.ok(
        state?.groups.every(({ buckets }) => buckets === 0),
        JSON.stringify(state),
      );
      assert.ok((state?.groups[0]?.holding ?? 0) > 0, JSON.stringify(state));
    }
  });

  test('survive that another server leaves', async () => {
    await farm.members(['s1', 's2']);
    await assertStep({ s1: 4096, s2: 0, s3: 0 });
  });

  test('end, and the drained server holds nothing any more', async () => {
    for (const stats of await stopAll(kept)) assertUnharmed(stats);
    kept = [];
    for (const status of await drained) {
      assert.deepEqual(status.drain, { outcome: 'drained', left: 0 });
      for (const { buckets, holding } of status.farm?.groups ?? []) {
        assert.deepEqual({ buckets, holding }, { buckets: 0, holding: 0 });
      }
    }
    const agent = farm.cluster.client(farm.host('s1'));
    await onAll(modes, (mode) => agent.drain(mode, 's2', false));
    await assertStep(even);
    await stopAll(fresh);
  });

  for (const oneWayMs of [0, 40]) {
    test(`servers come and go, the leader too, ${2 * oneWayMs} ms away: nobody is harmed`, async () => {
      const faults = oneWayMs === 0 ? [] : await farm.lab.delay('clients', oneWayMs);
      await sniffer.mark();
      const loads = await onAll(waysOf(), (way) =>
        onAll(['tcp', 'udp'] as const, (kind) =>
          farm.load(kind, way, { count: 50, intervalMs: 1000, timeoutMs: 4000 }),
        ),
      );
      const all = loads.flat();
      await onAll(all, everybody);
      for (const members of [
        ['s1', 's2', 's3'],
        ['s2', 's3'],
        ['s1', 's3'],
        ['s1', 's2'],
      ]) {
        await farm.members(members);
        await onAll(all, everybody);
      }
      for (const stats of await stopAll(all)) assertUnharmed(stats);
      assertSingle(await sniffer.mark());
      for (const fault of faults) await farm.lab.heal(fault);
    });
  }

  for (const way of waysOf(['directed'])) {
    test(`neighbours learn that the server they send to leaves, IPv${way.family}`, async () => {
      await farm.members(['s1', 's2', 's3']);
      const load = await farm.load('tcp', way);
      await load.until(({ answers }) => answers > 0, 30_000);
      await load.stop();
      const director = await farm.director(way);
      assert.ok(director !== null);
      await farm.members(['s1', 's2', 's3'].filter((name) => name !== director));
      // No client sends requests in the meantime, so only announcements of the servers can change
      // the neighbour table.
      await eventually(`another server than ${director}`, async () => {
        const now = await farm.director(way);
        return now === null || now === director ? null : now;
      });
    });
  }

  test('no agent has ended', async () => {
    assert.deepEqual(await farm.agents(), agents);
  });
});

describe('planned moves', { skip, timeout: 600_000 }, () => {
  let farm: Farm;
  before(async () => {
    farm = await Farm.up({ on: ['s1', 's2'], lab: { xdpPass: false } });
  });
  after(async () => farm?.down());

  for (const way of waysOf()) {
    test(`no client has to send its SYN again, ${way.mode}, IPv${way.family}`, async () => {
      await farm.members(['s1', 's2']);
      await farm.owned('spread', even);
      const agent = farm.cluster.client(farm.host('s1'));
      const sniffer = await farm.lab.sniff();
      const stalls = await watchStalls(farm.cluster);
      // A SYN is sent again only after a second, which is too late for these clients.
      const load = await farm.load('tcp', way, { count: 50, intervalMs: 50, timeoutMs: 900 });
      await everybody(load);
      await load.mark('moves');
      await farm.members(['s1', 's2', 's3']);
      await agent.power(way.mode, 's1', 'spread', 6);
      await everybody(load);
      await agent.power(way.mode, 's1', 'spread', 1);
      await agent.drain(way.mode, 's2', true);
      await agent.drain(way.mode, 's2', false);
      await everybody(load);
      await farm.members(['s2', 's3']);
      await everybody(load);
      const stats = await load.stop();
      assertUnharmed(stats);
      const seen = await sniffer.mark();
      assertSingle(seen);
      await sniffer.stop();
      const figures = JSON.stringify({ stats, seen });
      const lost = stats.timeouts + seen.unanswered;
      // Unlike heartbeats, agents wait for the processor as the clients do, and a handover needs several of their turns.
      if (lost > 0 && stats.worstTickUs / 1000 > leaveMs / 2)
        throw new Inconclusive('the machine was too busy for a handover', figures);
      await stalls.excuse(() => assert.equal(lost, 0, figures));
    });
  }

  test('a server that had a connection from the same port does not take the end of a held one', async () => {
    await farm.members(['s1', 's2']);
    const agent = farm.cluster.client(farm.host('s1'));
    const address = [farm.vip('directed', 4), String(farm.port('directed', 'spread', 'tcp'))];
    const client = (connection: string) => [
      process.execPath,
      '-e',
      fromPorts,
      ...address,
      connection,
    ];
    await agent.drain('directed', 's1', true);
    await farm.host('clients').exec(client('close'), { input: '' });
    await agent.drain('directed', 's1', false);
    await eventually('s2 to hold nothing', async () => {
      const { farm: state } = await farm.status('directed', 's2');
      const { buckets, holding } = state?.groups[0] ?? {};
      return (buckets === 2048 && holding === 0) || null;
    });
    const { child } = await farm.host('clients').spawn(client('keep-alive'));
    assert.ok(child.stdin !== null && child.stdout !== null);
    await once(child.stdout, 'data');
    const drained = agent.drain('directed', 's1', true);
    await eventually('s2 to own everything', async () => {
      const { farm: state } = await farm.status('directed', 's2');
      return state?.groups[0]?.buckets === 4096 || null;
    });
    child.stdin.end();
    assert.equal(await text(child.stdout), '40 closed\n');
    assert.equal((await drained).drain?.outcome, 'drained');
  });
});
