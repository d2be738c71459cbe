/** Updates a mirror, a floating address and a farm from 8f956a3e, which has no path probe. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { unprotected } from '../../bench/path/site.ts';
import { builder, healthyCluster, mixedMs, skip } from './update-healthy.ts';
import { installOverReleased } from './update-world.ts';

test('a healthy cluster of 8f956a3e is updated', { skip, timeout: 900_000 }, async (t) => {
  const cluster = await healthyCluster(t, builder.thirdVersion());
  const { statuses, staysProtected, assertUnnoticed, upgrade } = cluster;
  const { s1, s2 } = cluster.world;

  await t.test('a new primary beside an old server moves nothing, and warns only of that', () =>
    assertUnnoticed(async () => {
      await installOverReleased(s1, t);
      await delay(mixedMs);
      const all = await statuses();
      assert.notEqual(all[0]?.version, all[1]?.version);
      for (const text of unprotected(all)) assert.doesNotMatch(text, /^\S+ is down/);
    }),
  );

  await t.test('neither does the second server, and all modules are then protected', () =>
    assertUnnoticed(async () => {
      await installOverReleased(s2, t);
      await staysProtected();
    }),
  );

  await t.test('they are protected again after the one swap of `upgrade`', upgrade);
});
