/**
 * Tests a copy whose disk has failed: the changes that it has acknowledged are in its journal and
 * must not be lost.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, type Side } from '../../support/replica/pair.ts';

const read = (side: Side, file = 'log'): string => readFileSync(join(side.seen, file), 'utf8');

/**
 * Makes the file unwritable, even for the engine. The engine removes the immutable flag only after
 * recording that, and a folder in place of the file `protected` prevents it.
 */
const breaks = (duo: Duo, side: Side) =>
  duo.sh(side, `mkdir ${side.state}/protected && chattr +i log`);
const mends = (duo: Duo, side: Side) =>
  duo.sh(side, `rmdir ${side.state}/protected; chattr -i log`);

describe('a copy that failed', { skip: cannotRun }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  async function withDuo(work: (duo: Duo) => Promise<void>): Promise<void> {
    const duo = await Duo.start(ground, { disksMib: [64, 64] });
    try {
      await duo.sh(duo.prim, 'echo one >log; sync log');
      await duo.settled();
      await work(duo);
    } finally {
      await mends(duo, duo.pair.b).catch(() => undefined);
      await duo.end();
    }
  }

  /**
   * Lets the secondary fail to apply a change that it has acknowledged. Then the primary is lost.
   */
  async function loses(duo: Duo, inOrder = false): Promise<Side> {
    const { prim, second } = duo;
    await duo.sh(prim, 'echo two >>log; sync log');
    await duo.crash(second);
    await breaks(duo, second);
    await duo.secondReturns();
    await duo.heard(second, 'local_failed');
    if (inOrder) await prim.request('close');
    await duo.crash(prim);
    await assert.rejects(second.request('close'), /the last checkpoint/);
    await mends(duo, second);
    return second;
  }

  test('a journal that cannot be applied at a takeover is applied once it can be', async () => {
    await withDuo(async (duo) => {
      const { prim, second } = duo;
      await duo.sh(prim, 'echo two >>log; sync log');
      await duo.settled();
      await duo.crash(prim);
      await duo.crash(second);
      await breaks(duo, second);
      [duo.prim, duo.second] = [second, prim];
      await assert.rejects(duo.primReturns(), /applying the journal/);
      await mends(duo, second);
      duo.epoch += 1;
      await duo.openPrim();
      assert.equal(read(second), 'one\ntwo\n');
    });
  });

  test('it is no primary by itself, and by force one with all that it acknowledged', async () => {
    await withDuo(async (duo) => {
      const second = await loses(duo);
      [duo.prim, duo.second] = [second, duo.prim];
      duo.epoch += 1;
      await assert.rejects(duo.openPrim(), /this copy failed/);
      await duo.openForced(second);
      assert.equal(read(second), 'one\ntwo\n');
    });
  });

  test('as a primary by force that is lost before all is compared, it compares all the same', async () => {
    await withDuo(async (duo) => {
      const second = await loses(duo, true);
      [duo.prim, duo.second] = [second, duo.prim];
      // No mark and no journal record contains this change.
      await duo.sh(duo.second, 'printf ONE | dd of=log conv=notrunc status=none');
      await duo.openForced(second);
      await duo.crash(second);
      await duo.primReturns();
      await duo.secondReturns();
      await duo.inSync();
      await duo.settled();
      await duo.assertEqual();
      assert.equal(read(second), 'one\ntwo\n');
    });
  });

  test('as a primary by force that is lost and replaced, it is compared when it returns', async () => {
    await withDuo(async (duo) => {
      const { prim } = duo;
      await duo.sh(prim, 'echo old >old; sync old');
      await duo.settled();
      // Otherwise, the changes that are still in its journal would be written again.
      await duo.second.request('close');
      await duo.openSecond();
      await duo.inSync();
      const second = await loses(duo, true);
      // No mark and no journal record contains this change.
      await duo.crash(second);
      await duo.sh(second, 'printf OLD | dd of=old conv=notrunc status=none');
      await second.launch();
      [duo.prim, duo.second] = [second, prim];
      await duo.openForced(second);
      await duo.crash(second);
      [duo.prim, duo.second] = [prim, second];
      await duo.primReturns({ force: 1 });
      await duo.alone();
      await duo.secondReturns({ discard: 1 });
      await duo.inSync();
      await duo.settled();
      await duo.assertEqual();
      assert.equal(read(second, 'old'), 'old\n');
    });
  });

  test('it keeps that when it is opened as a secondary again', async () => {
    await withDuo(async (duo) => {
      const second = await loses(duo);
      await duo.openSecond();
      await second.request('close');
      await duo.openForced(second);
      assert.equal(read(second), 'one\ntwo\n');
    });
  });
});
