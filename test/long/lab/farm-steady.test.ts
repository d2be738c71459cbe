/** Tests an undisturbed farm of three servers: which server answers which client, and how often. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import {
  assertSingle,
  assertUnharmed,
  eventually,
  Farm,
  modes,
  onAll,
  patientTiming,
  settledStats,
  skip,
  stopAll,
  waysOf,
} from '../../support/lab/support.ts';

const everyone = ['s1', 's2', 's3'];

describe('a farm of three servers', { skip, timeout: 300_000 }, () => {
  let farm: Farm;
  let agents: readonly string[];
  before(async () => {
    farm = await Farm.up({ lab: { clients: 3 }, timing: patientTiming });
    agents = await farm.agents();
  });
  after(async () => farm?.down());

  for (const kind of ['tcp', 'keep', 'udp'] as const) {
    test(`each request is answered exactly once, ${kind}`, async () => {
      const sniffer = await farm.lab.sniff();
      const loads = await onAll(waysOf(), (way) => farm.load(kind, way, { intervalMs: 1000 }));
      const stats = await onAll(loads, (load) => settledStats(load, 500));
      await stopAll(loads);
      assertSingle(await sniffer.stop());
      for (const one of stats) {
        assertUnharmed(one);
        assert.equal(one.answers, one.requests);
        assert.equal(one.late + one.timeouts, 0, JSON.stringify(one));
        assert.deepEqual(Object.keys(one.servers).toSorted(), everyone);
      }
    });
  }

  test('directed: whichever server the neighbours of a network send to, one answers', async () => {
    const ways = waysOf(['directed']);
    await onAll(farm.lab.clients, async ({ name: clients }) => {
      const sniffer = await farm.lab.sniff(clients);
      const loads = await onAll(['tcp', 'udp'] as const, (kind) =>
        onAll(ways, (way) => farm.load(kind, way, { clients, count: 50, intervalMs: 1000 })),
      );
      for (const load of loads.flat()) {
        const stats = await settledStats(load, 150);
        assertUnharmed(stats);
        assert.equal(stats.answers, stats.tries, JSON.stringify(stats));
        assert.deepEqual(Object.keys(stats.servers).toSorted(), everyone);
      }
      await stopAll(loads.flat());
      assertSingle(await sniffer.stop());
    });
  });

  test('on_addr: a client stays with its server, whatever the protocol and the port', async () => {
    for (const way of waysOf()) {
      const sticky = { ...way, service: 'sticky' } as const;
      const loads = await onAll(['tcp', 'udp'] as const, (kind) =>
        farm.load(kind, sticky, { intervalMs: 250 }),
      );
      const [tcp, udp] = await onAll(loads, async (load) => {
        const stats = await settledStats(load, 500);
        assertUnharmed(stats);
        assert.equal(stats.moves, 0, JSON.stringify(stats));
        assert.deepEqual(Object.keys(stats.clientsByServer).toSorted(), everyone);
        return (await load.clients()).map(({ addr, server }) => `${addr} ${server}`);
      });
      assert.deepEqual(tcp, udp);
      await stopAll(loads);
    }
  });

  test('on_port: each connection of a client is shared anew, each datagram socket once', async () => {
    const tcp = await onAll(waysOf(), (way) =>
      farm.load('tcp', way, { count: 10, intervalMs: 50 }),
    );
    await onAll(tcp, async (load) => {
      // Each client sends 40 requests. The probability that the same server gets all of them is
      // 3^-39.
      await load.until(({ answers }) => answers >= 500, 60_000);
      for (const client of await load.clients())
        assert.ok(client.moves > 0, JSON.stringify(client));
    });
    await stopAll(tcp);
    const udp = await onAll(waysOf(), (way) => farm.load('udp', way, { intervalMs: 250 }));
    for (const stats of await onAll(udp, (load) => settledStats(load, 300))) {
      assert.equal(stats.moves, 0, JSON.stringify(stats));
    }
    await stopAll(udp);
  });

  test('on_ipid: each datagram of a socket is shared anew', async () => {
    const loads = await onAll(modes, (mode) =>
      farm.load('udp', { mode, family: 4, service: 'shares' }, { count: 10, intervalMs: 50 }),
    );
    await onAll(loads, async (load) => {
      const stats = await settledStats(load, 500);
      assertUnharmed(stats);
      assert.equal(stats.answers, stats.tries, JSON.stringify(stats));
      for (const client of await load.clients())
        assert.ok(client.moves > 0, JSON.stringify(client));
    });
    await stopAll(loads);
  });

  for (const way of waysOf()) {
    test(`a ping is answered exactly once, ${way.mode}, IPv${way.family}`, async () => {
      const before = await onAll(farm.cluster.hosts, (host) => farm.echoes(host, way.family));
      const load = await farm.load('icmp', way, { intervalMs: 500 });
      const stats = await settledStats(load, 300);
      await load.stop();
      assertUnharmed(stats);
      assert.equal(stats.answers, stats.tries, JSON.stringify(stats));
      const now = await onAll(farm.cluster.hosts, (host) => farm.echoes(host, way.family));
      const answered = now.map((count, i) => count - (before[i] ?? 0));
      assert.equal(
        answered.reduce((sum, count) => sum + count, 0),
        stats.tries,
      );
      assert.ok(
        answered.every((count) => count > 0),
        answered.join(),
      );
    });
  }

  test('a virtual IP that somebody takes away is there again; no server speaks as one of IPv6', async () => {
    const host = farm.host('s2');
    const vips = waysOf().map(({ mode, family }) => farm.vip(mode, family));
    const shown = async () => (await host.exec(['ip', '-o', 'addr'])).stdout;
    const lines = (text: string) =>
      vips.map((vip) => text.split('\n').find((line) => line.includes(` ${vip}/`)));
    const before = await shown();
    for (const [i, line] of lines(before).entries()) {
      assert.ok(line !== undefined, before);
      assert.equal(line.includes('deprecated'), vips[i]?.includes(':'), line);
      const [, device = '', , addr = ''] = line.split(/\s+/);
      await host.exec(['ip', 'addr', 'del', addr, 'dev', device]);
    }
    await eventually('all of them again', async () =>
      lines(await shown()).every((line) => line !== undefined) ? true : null,
    );
    // Resets the setting as `sysctl --system` does, and removes the filter like a network manager
    // that sets up the device again.
    const setting = `net.ipv4.conf.${host.device()}.arp_announce`;
    await host.exec(['sysctl', '-qw', `${setting}=0`]);
    await host.exec(['tc', 'qdisc', 'del', 'dev', host.device(), 'clsact'], { check: false });
    const client = farm.cluster.client(host);
    await eventually('the setting is told of', async () => {
      const events = await client.events();
      return events.some(({ text }) => text.includes(`removed the setting ${setting}`)) || null;
    });
    assert.equal((await host.exec(['sysctl', '-n', setting])).stdout.trim(), '2');
    assert.deepEqual(
      (await client.status()).alerts.filter(({ id }) => id.endsWith('.filter')),
      [],
    );
  });

  test('a server whose network device is renamed takes its share of what another one had', async (t) => {
    const host = farm.host('s2');
    const rename = async (from: string, to: string) =>
      (await host.exec(['ip', 'link', 'set', from, 'name', to], { check: false })).code === 0;
    if (!(await rename(host.device(), 'lan.0'))) {
      return t.skip('this kernel renames no device that is up');
    }
    await farm.members(['s1', 's2']);
    const sniffer = await farm.lab.sniff();
    const loads = await onAll(waysOf(), (way) => farm.load('udp', way));
    for (const stats of await onAll(loads, (load) => settledStats(load, 300))) {
      assert.equal(stats.answers, stats.tries, JSON.stringify(stats));
      assert.deepEqual(Object.keys(stats.servers).toSorted(), ['s1', 's2']);
    }
    await stopAll(loads);
    assertSingle(await sniffer.stop());
    assert.ok(await rename('lan.0', host.device()));
    await farm.members(everyone);
  });

  test('no agent has ended', async () => {
    assert.deepEqual(await farm.agents(), agents);
  });
});
