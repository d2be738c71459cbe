/** Updates a cluster of dda1a99c, which has no member list, and then renews all of its keys. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { KeysStatus } from '../../src/contract/answers/keys.ts';
import { thisVersion } from './servers.ts';
import { builder, healthyCluster, mixedMs, skip } from './update-healthy.ts';
import { becomes, installOverReleased, moduleOf } from './update-world.ts';

/** The package restarts the witness, and a server may ask it at that moment. */
const witnessAway = /the arbiter cannot be used/;

test('a healthy cluster of dda1a99c is updated', { skip, timeout: 1_200_000 }, async (t) => {
  const cluster = await healthyCluster(t, builder.fourthVersion());
  const { staysProtected, assertUnnoticed, upgrade } = cluster;
  const { s1, s2, witness } = cluster.world;
  const keys = async () => JSON.parse(await s1.holdfast('cluster', 'keys', '--json')) as KeysStatus;

  async function assertRenewalIsRefused(): Promise<void> {
    const { code, said } = await s1.attempt('holdfast cluster keys renew');
    assert.match(said, /HF-KEYS-00[24]/);
    assert.notEqual(code, 0);
    assert.equal((await keys()).secretWallMs, null);
  }

  await t.test('a new primary beside an old server moves nothing', () =>
    assertUnnoticed(async () => {
      await installOverReleased(s1, t);
      await assertRenewalIsRefused();
      await delay(mixedMs);
    }),
  );

  await t.test('neither does the second server', () =>
    assertUnnoticed(async () => {
      await installOverReleased(s2, t);
      await staysProtected();
      await assertRenewalIsRefused();
    }),
  );

  await t.test('`upgrade` needs one swap', upgrade);

  await t.test('the update of the witness moves nothing', () =>
    assertUnnoticed(async () => {
      await assertRenewalIsRefused();
      await witness.install(thisVersion, 'holdfast-witness');
      await staysProtected();
    }, witnessAway),
  );

  await t.test('neither does a renewal of all keys', () =>
    assertUnnoticed(async () => {
      const former = (await keys()).members.flatMap((member) => member.keys);
      assert.equal(former.length, 3, 'the cluster has listed its members by itself');
      await s2.holdfast('cluster', 'keys', 'renew');
      await staysProtected();
      const { members, secretWallMs, pending } = await keys();
      const areNew = members.map((member) => member.keys.map((key) => !former.includes(key)));
      assert.deepEqual({ areNew, pending }, { areNew: [[true], [true], [true]], pending: [] });
      assert.notEqual(secretWallMs, null);
    }),
  );

  await t.test('replication and the witness accept the new keys at a swap', async () => {
    const [from, to] = (await moduleOf(s1, 'db')).state === 'PRIM' ? [s1, s2] : [s2, s1];
    const { starts } = await cluster.world.underLoad(async () => {
      await from.holdfast('swap', 'db');
      await becomes(to, 'db', 'PRIM');
      await staysProtected();
    });
    assert.equal(starts, 1);
  });
});
