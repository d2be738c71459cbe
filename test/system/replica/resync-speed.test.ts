/** Tests the operator's choice of speed for a resync. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, until } from '../../support/replica/pair.ts';

test('a hurry ends a resync that its limit would stretch to hours, and does not outlast it', {
  skip: cannotRun,
  timeout: 120_000,
}, async (t) => {
  const ground = await Ground.make();
  const duo = await Duo.start(ground, { open: { resyncrate: 4096, ring: 4 << 20 } });
  t.after(() => duo.end().then(() => ground.end()));
  const shown = async (name: string) => (await duo.prim.status()).all[name];
  const part = async () => {
    await duo.second.quit();
    await duo.alone();
  };

  await part();
  await duo.sh(duo.prim, 'head -c 40M /dev/urandom >large');
  await duo.secondReturns();
  await until('the time that remains', async () => Number(await shown('resync_seconds_left')) > 0);
  await assert.rejects(duo.prim.request('speed', { speed: 'fast' }), /no such speed/);
  await duo.prim.request('speed', { speed: 'hurry' });
  await duo.inSync();
  await duo.settled();
  assert.equal(await duo.sh(duo.second, 'cksum large'), await duo.sh(duo.prim, 'cksum large'));

  await until('the end of the resync', async () => (await shown('resync_speed')) === 'none');
  await part();
  assert.equal(await shown('resync_speed'), 'normal');
});

test('what remains includes a rewritten file, and all of a first copy', {
  skip: cannotRun,
  timeout: 120_000,
}, async (t) => {
  const ground = await Ground.make();
  const duo = await Duo.start(ground, { open: { resyncrate: 1 << 18, ring: 4 << 20 } });
  t.after(() => duo.end().then(() => ground.end()));
  const mib = async (name: string) => Number((await duo.prim.status()).all[name]) / 2 ** 20;
  await duo.sh(duo.prim, 'echo short >large');
  await duo.settled();
  await duo.second.quit();
  await duo.alone();
  await duo.sh(duo.prim, 'head -c 40M /dev/urandom >large');
  const lacking = (await mib('dirty_bytes')) + (await mib('ring_used'));
  assert.ok(lacking > 39 && lacking < 42, `${lacking} MiB`);

  await duo.sh(duo.second, 'rm large');
  await duo.secondReturns({ fullsync: 1 });
  await until('the first copy', async () => (await mib('resync_sent')) > 0.4);
  const left = await mib('resync_left');
  assert.ok(left > 20 && left <= 40, `${left} MiB`);
});
