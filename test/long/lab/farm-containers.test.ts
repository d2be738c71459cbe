/** Tests a farm in containers: veths with all offloads, and no XDP program at the other end. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import {
  assertUnharmed,
  Farm,
  onAll,
  settledStats,
  skip,
  stopAll,
  waysOf,
} from '../../support/lab/support.ts';

describe('a farm of containers', { skip, timeout: 120_000 }, () => {
  let farm: Farm;
  before(async () => {
    farm = await Farm.up({ lab: { offloads: true, xdpPass: false } });
  });
  after(async () => farm?.down());

  for (const kind of ['tcp', 'udp'] as const) {
    test(`answers all clients, ${kind}`, async () => {
      const loads = await onAll(waysOf(), (way) => farm.load(kind, way, { count: 50 }));
      for (const stats of await onAll(loads, (load) => settledStats(load, 150))) {
        assertUnharmed(stats);
        assert.deepEqual(Object.keys(stats.servers).toSorted(), ['s1', 's2', 's3']);
      }
      await stopAll(loads);
    });
  }
});
