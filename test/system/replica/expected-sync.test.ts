/** Tests that the peer is asked to store a write early if an fsync is likely to follow it. */
import assert from 'node:assert/strict';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, until } from '../../support/replica/pair.ts';

test('a file that is synced after each write', { skip: cannotRun, timeout: 120_000 }, async () => {
  const ground = await Ground.make();
  const duo = await Duo.start(ground);
  const file = await open(join(duo.prim.seen, 'log'), 'w');
  const barriers = async () => Number((await duo.prim.status()).all['barriers']);
  /** Returns the number of barriers once the peer has stored these writes, without a sync. */
  const afterWrites = async (count: number) => {
    for (let done = 0; done < count; done++) await file.write('entry\n');
    await until('the peer has everything', async () => {
      const { durable, last } = await duo.prim.status();
      return durable === last;
    });
    return barriers();
  };
  try {
    for (let done = 0; done < 3; done++) {
      await file.write('entry\n');
      await file.datasync();
    }
    const synced = await afterWrites(0);
    await afterWrites(1);
    await until('the early barrier', async () => (await barriers()) > synced);
    assert.equal(await afterWrites(20), synced + 1, 'only the first write is hurried');

    await file.datasync();
    const unlearned = await afterWrites(0);
    assert.equal(await afterWrites(2), unlearned, 'several writes before a sync end the habit');

    // The habit returns, and the fsync still waits for the peer.
    await file.datasync();
    for (let done = 0; done < 2; done++) {
      await file.write('entry\n');
      await file.datasync();
    }
    await duo.second.pause();
    await file.write('entry\n');
    const sync = file.datasync().then(() => duo.second.standsStill);
    await delay(200);
    duo.second.goOn();
    assert.equal(await sync, false, 'the fsync returned while the peer stood still');
  } finally {
    await file.close();
    await duo.end();
    await ground.end();
  }
});
