/** Tests shares according to power, cascades, and servers without any power. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, test } from 'node:test';
import {
  assertShares,
  assertSingle,
  assertUnharmed,
  Farm,
  modes,
  onAll,
  patientTiming,
  type Service,
  settledStats,
  skip,
  stopAll,
  waysOf,
} from '../../support/lab/support.ts';

describe('power', { skip, timeout: 240_000 }, () => {
  let farm: Farm;
  let agents: readonly string[];
  before(async () => {
    farm = await Farm.up({ timing: patientTiming });
    agents = await farm.agents();
  });
  beforeEach(() => farm.members(['s1', 's2', 's3']));
  after(async () => farm?.down());

  const views = async () => {
    const statuses = await onAll(farm.cluster.hosts, (host) => farm.cluster.client(host).status());
    return statuses.flatMap(({ modules }) => modules.flatMap((module) => module.farm ?? []));
  };

  /**
   * Sends requests in every way. While a bucket is still held, a change of view can cost a new UDP
   * session its first datagram, and holds end at any time. Only such a sample is taken again.
   */
  const sample = async (kind: 'tcp' | 'udp', service: Service, asked: number) => {
    // Datagrams are distributed by the port of their socket, so each socket sends only one request.
    const load = kind === 'tcp' ? { intervalMs: 1000 } : { count: asked, intervalMs: 10 * asked };
    for (;;) {
      const earlier = await views();
      const loads = await onAll(waysOf(), (way) => farm.load(kind, { ...way, service }, load));
      const all = await onAll(loads, (one) => settledStats(one, asked));
      await stopAll(loads);
      for (const stats of all) assertUnharmed(stats);
      if (kind === 'tcp' || all.every(({ timeouts }) => timeouts === 0)) return all;
      const groups = earlier.flatMap((view) => view.groups);
      const wasHeld = groups.some(({ name, holding }) => name === service && holding > 0);
      const hasChanged = (await views()).some((now, i) => now.viewEpoch !== earlier[i]?.viewEpoch);
      if (!wasHeld || !hasChanged) return all;
    }
  };

  /**
   * Waits until the servers own these buckets of a group, and checks that the requests are
   * distributed in the same way.
   */
  const assertGroup = async (
    service: Service,
    owned: Readonly<Record<string, number>>,
    asked: number,
  ) => {
    await farm.owned(service, owned);
    const sniffer = await farm.lab.sniff();
    for (const kind of ['tcp', 'udp'] as const) {
      for (const stats of await sample(kind, service, asked)) {
        if (stats.timeouts > 0) {
          assert.fail(
            `requests were lost: ${JSON.stringify(stats)}\n${await farm.cluster.story()}`,
          );
        }
        assertShares(stats, owned);
      }
    }
    assertSingle(await sniffer.stop());
  };

  test('3 : 2 : 1', () => assertGroup('shares', { s1: 2048, s2: 1365, s3: 683 }, 600));

  test('a cascade: nearly all to the strongest that lives', async () => {
    await assertGroup('cascade', { s1: 4032, s2: 63, s3: 1 }, 200);
    await farm.members(['s2', 's3']);
    await assertGroup('cascade', { s1: 0, s2: 4033, s3: 63 }, 200);
    await farm.members(['s3']);
    await assertGroup('cascade', { s1: 0, s2: 0, s3: 4096 }, 200);
    await farm.members(['s1', 's2', 's3']);
    await assertGroup('cascade', { s1: 4032, s2: 63, s3: 1 }, 200);
  });

  test('no power: no new client, in that group only', async () => {
    const agent = farm.cluster.client(farm.host('s1'));
    await onAll(modes, (mode) => agent.power(mode, 's2', 'spread', 0));
    await assertGroup('spread', { s1: 2048, s2: 0, s3: 2048 }, 300);
    for (const mode of modes) {
      const groups = (await farm.status(mode, 's2')).farm?.groups;
      const sticky = groups?.find(({ name }) => name === 'sticky');
      assert.ok(sticky !== undefined && sticky.buckets >= 1365, JSON.stringify(groups));
    }
    await onAll(modes, (mode) => agent.power(mode, 's2', 'spread', 2));
    await assertGroup('spread', { s1: 1024, s2: 2048, s3: 1024 }, 300);
  });

  test('no agent has ended', async () => {
    assert.deepEqual(await farm.agents(), agents);
  });
});
