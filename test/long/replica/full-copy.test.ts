/**
 * Tests applications that fill their disk and then free space again: the other copy must keep up,
 * or recover.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { after, before, describe, test } from 'node:test';
import { runIn } from '../../support/replica/disk.ts';
import { Duo, type DuoOptions } from '../../support/replica/duo.ts';
import { cannotRun, Ground, until } from '../../support/replica/pair.ts';

/** A file system in which every changed page needs a new block, even in the state folder. */
const btrfs = ['mkfs.btrfs', '-q', '--mixed'];
const noBtrfs = spawnSync('mkfs.btrfs', ['--version']).status === 0 ? false : 'no mkfs.btrfs';

describe('a copy on a full disk', { skip: cannotRun, timeout: 600_000 }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  async function withDuo(options: DuoOptions, work: (duo: Duo) => Promise<void>): Promise<void> {
    const duo = await Duo.start(ground, { statesApart: true, ...options });
    try {
      await work(duo);
    } finally {
      await duo.end();
    }
  }

  test('of btrfs, with the state folder on it: errors, and no worker dies', {
    skip: noBtrfs,
  }, async () => {
    const options = { disksMib: [100, 0], mkfs: btrfs, statesApart: false } as const;
    await withDuo(options, async (duo) => {
      const { prim } = duo;
      const before = await duo.sh(
        prim,
        'mkdir kept; for i in $(seq 100); do true >kept/$i; done; ls',
      );
      assert.equal(before.trim(), 'kept');
      await duo.sh(prim, 'cat /dev/zero >f 2>/dev/null || true');
      // Each of these commands changes the table of ids.
      await duo.sh(prim, 'for i in $(seq 200); do true >kept/n$i; done 2>/dev/null || true');
      await duo.sh(prim, 'for i in $(seq 100); do cat kept/$i; rm kept/$i || true; done');
      assert.equal(await duo.figure(prim, 'restarts'), 0);
      await duo.sh(prim, 'rm -r f* kept; echo goes on >file; sync file');
      assert.equal(await duo.figure(prim, 'restarts'), 0);
    });
  });

  /** Runs a command on the secondary's disk, outside the replicated directory. */
  const beside = (duo: Duo, line: string): Promise<string> =>
    runIn(duo.second.space, 'sh', ['-ec', `cd ${duo.disk(duo.second).path}; ${line}`]);

  test('with a few blocks less on the secondary: it has room for all that the primary had', async () => {
    await withDuo({ disksMib: [24, 24] }, async (duo) => {
      await beside(duo, 'head -c 200000 /dev/zero >others; sync others');
      for (let round = 0; round < 2; round++) {
        await duo.sh(duo.prim, 'cat /dev/zero >big 2>/dev/null || true');
        await duo.settled();
        assert.equal((await duo.second.status()).all['state'], 'in_sync');
        await duo.sh(duo.prim, 'rm big');
        await duo.settled();
        // The reserve has been filled again.
        await until('there is a reserve', async () => {
          const blocks = await beside(duo, 'stat -c %b b/.holdfast-copy');
          return Number(blocks) > 400;
        });
      }
      await duo.assertEqual();
    });
  });

  /** Lets other files use 24 MiB of the secondary's disk. */
  async function short(duo: Duo): Promise<void> {
    await beside(duo, 'fallocate -l 24M others');
    await duo
      .sh(duo.prim, 'echo stays >stays; head -c 30000000 /dev/zero >big; sync big')
      .catch(() => undefined);
  }

  test('that others fill on the secondary: it comes back once they make room', async () => {
    await withDuo({ disksMib: [40, 40] }, async (duo) => {
      const filling = short(duo);
      await duo.heard(duo.second, 'local_failed', { errno: '28' });
      await duo.alone();
      await filling;
      await duo.sh(duo.prim, 'echo more >more');
      await beside(duo, 'rm others');
      await duo.inSync();
      await duo.settled();
      await duo.assertEqual();
    });
  });

  test('that stays smaller: it comes back once the application has made room', async () => {
    await withDuo({ disksMib: [40, 40] }, async (duo) => {
      const filling = short(duo);
      await duo.heard(duo.second, 'local_failed', { errno: '28' });
      await duo.alone();
      await filling;
      // The changes in its journal cannot be applied, whatever the primary does.
      await until('a resync is short of room', async () => {
        return (await duo.figure(duo.second, 'left_out')) > 0;
      });
      await duo.sh(duo.prim, 'rm big; echo more >more');
      await duo.inSync();
      await duo.settled();
      await duo.assertEqual();
    });
  });
});
