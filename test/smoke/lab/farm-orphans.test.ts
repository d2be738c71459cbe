/** Tests a power cut of one server: what its own clients see, and that all others see nothing. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import {
  assertSingle,
  assertUnharmed,
  everybody,
  Farm,
  onAll,
  skip,
  stopAll,
  waysOf,
} from '../../support/lab/support.ts';

const everyone = ['s1', 's2', 's3'];

describe('a server whose power is pulled', { skip, timeout: 240_000 }, () => {
  let farm: Farm;
  before(async () => {
    // Without XDP at the switch, the filters run at tc, as they do on real cards.
    farm = await Farm.up({ on: ['s1'], lab: { xdpPass: false } });
  });
  after(async () => farm?.down());

  const switchOn = async (name: string) => {
    await farm.host(name).boot();
    await farm.cluster.startAgent(farm.host(name));
    await farm.members(everyone);
  };

  test('its connections are reset, also where another server holds some of the same clients', async () => {
    const keep = () =>
      onAll(waysOf(), (way) => farm.load('keep', { ...way, service: 'sticky' }, { count: 50 }));
    const held = await keep();
    await onAll(held, (load) => everybody(load));
    await farm.members(everyone);
    await farm.owned('sticky', { s1: 1366, s2: 1365, s3: 1365 });
    // The same clients connect again: s1 still holds their old connections, and the new ones go to
    // the owner of their bucket.
    const kept = await keep();
    await onAll(kept, (load) => everybody(load));
    const before = await onAll(kept, (load) => load.clients());
    await farm.host('s2').power();
    await farm.settled(['s1', 's3']);
    await onAll([...held, ...kept], (load) => everybody(load));
    for (const [i, stats] of (await stopAll(kept)).entries()) {
      const orphans = (before[i] ?? []).filter(({ server }) => server === 's2').length;
      assert.ok(orphans > 0, 'some connections were with it');
      assertUnharmed({ ...stats, resets: stats.resets - orphans });
      assert.equal(stats.moves, orphans, JSON.stringify(stats));
    }
    for (const stats of await stopAll(held)) {
      assertUnharmed(stats);
      assert.deepEqual(stats.clientsByServer, { s1: 50 });
    }
    await switchOn('s2');
  });

  for (const victim of ['s2', 's1']) {
    const role = victim === 's1' ? 'leader' : 'follower';
    test(`${role}: its connections are reset when used, all others live on`, async () => {
      const survivors = everyone.filter((name) => name !== victim);
      const sniffer = await farm.lab.sniff();
      const kept = await onAll(waysOf(), (way) =>
        farm.load('keep', way, { count: 50, intervalMs: 500 }),
      );
      const fresh = await onAll(waysOf(), (way) =>
        onAll(['tcp', 'udp'] as const, (kind) =>
          farm.load(kind, way, { count: 25, first: 100, intervalMs: 500, timeoutMs: 300 }),
        ),
      );
      const all = [...kept, ...fresh.flat()];
      await onAll(all, (load) => everybody(load));
      const before = await onAll(kept, (load) => load.clients());
      await farm.host(victim).power();
      await farm.settled(survivors);
      await onAll(all, (load) => everybody(load));
      for (const [i, load] of kept.entries()) {
        const stats = await load.stop();
        const orphans = (before[i] ?? []).filter(({ server }) => server === victim).length;
        assert.ok(orphans > 0, 'some connections were with it');
        // One RST for each connection of the failed server, and none for those of the others.
        assertUnharmed({ ...stats, resets: stats.resets - orphans });
        assert.equal(stats.moves, orphans, JSON.stringify(stats));
        assert.equal(stats.clientsByServer[victim] ?? 0, 0, JSON.stringify(stats));
      }
      for (const stats of await stopAll(fresh.flat())) {
        assert.equal(stats.doubles, 0, JSON.stringify(stats));
        assert.equal(stats.clientsByServer[victim] ?? 0, 0, JSON.stringify(stats));
      }
      assertSingle(await sniffer.stop());
      await switchOn(victim);
    });
  }
});
