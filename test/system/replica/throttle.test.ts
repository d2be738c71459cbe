/** Tests that a bulk writer is slowed down before it fills the journal of a secondary whose disk stands still. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runIn } from '../../support/replica/disk.ts';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, until } from '../../support/replica/pair.ts';

const mib = 1024 * 1024;
const live = { skip: cannotRun, timeout: 120_000 };

test('small syncs pass a throttled writer, which survives a killed worker', live, async () => {
  const ground = await Ground.make();
  const open = { journal: 64 * mib };
  const duo = await Duo.start(ground, { disksMib: [0, 160], statesApart: true, open });
  const { prim, second } = duo;
  const freeze = (flag: string) => runIn(second.space, 'fsfreeze', [flag, duo.disk(second).path]);
  const backlog = () => duo.figure(prim, 'backlog_bytes');
  try {
    await freeze('--freeze');
    const bulk = duo.sh(prim, 'dd if=/dev/urandom of=bulk bs=256k count=320 conv=fsync');
    try {
      await until('a long backlog', async () => (await backlog()) > 53 * mib);
      let isSynced = false;
      const small = duo.sh(prim, 'for n in 1 2 3 4 5; do echo $n >>small; sync small; done');
      void small.then(() => (isSynced = true));
      await until('the small file is synced', async () => isSynced);
      assert.equal(await duo.figure(second, 'journal_full'), 0);
      assert.ok((await duo.figure(prim, 'throttled')) > 0);
      await prim.kill('worker');
    } finally {
      await freeze('--unfreeze');
    }
    await bulk;
    await prim.request('checkpoint');
    await until('no backlog', async () => (await backlog()) === 0);
    assert.equal(await duo.figure(second, 'journal_used'), 0);
    assert.equal(await duo.figure(prim, 'allowed_rate'), 0);
    assert.equal(await duo.sh(second, 'cksum bulk small'), await duo.sh(prim, 'cksum bulk small'));
  } finally {
    await duo.end();
    await ground.end();
  }
});
