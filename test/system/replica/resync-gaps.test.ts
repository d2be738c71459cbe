/** Tests power cuts while the large writes of a resync bypass the target's journal. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, until } from '../../support/replica/pair.ts';
import { closedAndEqual, fill, mib, withDuo } from '../../support/replica/rows.ts';

const options = { open: { ring: 16 * mib, resyncrate: 12 * mib }, disksMib: [256, 256] } as const;

/** Suspends the target just after it has reported that its files have records that its journal lacks. */
async function pauseInAGap(duo: Duo): Promise<void> {
  await until('an open gap', async () => {
    const { all, applied } = await duo.second.status();
    return Number(all['applied_bytes']) > 4 * mib && applied > Number(all['durable']);
  });
  await duo.second.pause();
}

/** Begins a resync that overwrites files and creates others. Returns a copy of its base. */
async function begin(duo: Duo): Promise<string> {
  const tree = join(duo.prim.seen, 'tree');
  await fill(tree, 6);
  await duo.settled();
  const base = await duo.copy(duo.second);
  await duo.second.quit();
  await duo.alone();
  await fill(tree, 40);
  await duo.secondReturns();
  await pauseInAGap(duo);
  return base;
}

async function end(duo: Duo): Promise<void> {
  await duo.secondReturns();
  await duo.inSync();
  await duo.settled();
  await closedAndEqual(duo);
}

describe('a power cut with a gap in the journal', { skip: cannotRun, timeout: 600_000 }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  test('the target gets the records again, and the resync continues', () =>
    withDuo(ground, options, async (duo) => {
      await begin(duo);
      await duo.crash(duo.second, 'pull');
      await duo.secondReturns();
      await pauseInAGap(duo);
      await duo.crash(duo.second, 'kill');
      await end(duo);
      const starts = duo.prim.events.filter(({ values }) => values['state'] === 'started');
      assert.deepEqual(
        starts.slice(-3).map(({ values }) => values['kind']),
        ['dirty', 'resume', 'resume'],
      );
    }));

  test('the records have left the ring meanwhile, and are stated again', () =>
    withDuo(ground, options, async (duo) => {
      await begin(duo);
      await duo.crash(duo.second, 'pull');
      await fill(join(duo.prim.seen, 'more'), 18);
      await end(duo);
    }));

  test('the source loses its power too, and returns', () =>
    withDuo(ground, options, async (duo) => {
      await begin(duo);
      await duo.crash(duo.second, 'pull');
      await duo.crash(duo.prim, 'pull');
      await duo.primReturns({ resyncrate: 0 });
      await end(duo);
    }));

  test('the source never returns, and the target goes back to its base', () =>
    withDuo(ground, options, async (duo) => {
      const base = await begin(duo);
      await duo.crash(duo.second, 'pull');
      await duo.crash(duo.prim);
      await duo.secondReturns();
      await duo.takeOver({ force: 1 });
      await duo.assertEqual(base, duo.prim.seen);
    }));
});
