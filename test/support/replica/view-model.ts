/**
 * Compares views with the model of `replica_tool history`, whose threads overwrite, truncate,
 * rename, link and remove at random, and change owners, times, xattrs and ACLs.
 */
import assert from 'node:assert/strict';
import { Duo, type DuoOptions, type Round } from './duo.ts';
import { type Ground, run, tool, until } from './pair.ts';
import { randomOf } from './prefix.ts';
import { type HeldView, holdView } from './view.ts';

/** Begins every finding about a view, because timing decides which check meets a bug first. */
export const wrongView = 'the view is wrong';

const aboutView = <T>(check: Promise<T>): Promise<T> =>
  check.catch((cause: unknown) => assert.fail(`${wrongView}: ${String(cause)}`));

/** Asserts that a view is the end of a round, or with `none` a state that it has passed through. */
async function assertState(view: HeldView, round: Round, least: 'all' | 'none'): Promise<void> {
  const base = round.base === null ? [] : ['--base', round.base];
  const args = ['check-prefix', round.log, view.seen, '--least', least, ...base];
  const { code, out } = await run(tool, args);
  assert.equal(code, 0, `${wrongView}: it differs from the model: ${out}`);
}

async function moreChanges({ second, round }: Duo, count: number): Promise<void> {
  const wanted = (await second.status()).applied + count;
  await until('more changes', async () => {
    assert.equal(round?.out, 'ready\n');
    return (await second.status()).applied >= wanted;
  });
}

async function begin(duo: Duo, seed: number): Promise<Round> {
  await duo.begin(seed);
  assert.ok(duo.round !== null);
  return duo.round;
}

/**
 * Each view is read for the first time at another stage, because the kernel's cache would hide a
 * fault afterwards.
 */
async function compare(duo: Duo, seed: number): Promise<void> {
  const random = randomOf(seed);
  const someChanges = () => moreChanges(duo, 100 + random(1500));
  const first = await begin(duo, 2 * seed);
  await someChanges();
  const midway = await holdView(duo.second);
  await someChanges();
  await first.stop();
  // What the secondary has received need not be applied yet.
  const end = (await duo.prim.status()).last;
  await until('all is received', async () => (await duo.prim.status()).received >= end);
  const hold = () => holdView(duo.second);
  const [early, late, last] = await Promise.all([hold(), hold(), hold()]);
  // Link counts of folders depend on the file system, so this copy is on the same one.
  const copy = `${duo.prim.dir}.copy`;
  await duo.sh(duo.prim, `cp -a . ${copy}`);

  await begin(duo, 2 * seed + 1);
  const assertEnd = async (view: HeldView): Promise<void> => {
    await assertState(view, first, 'all');
    await aboutView(duo.assertEqual(duo.prim.space.seen(copy), view.seen));
    await aboutView(view.release());
  };
  await assertEnd(early);
  await someChanges();
  await Promise.all([assertState(midway, first, 'none'), assertEnd(late)]);
  await aboutView(midway.release());
  await duo.finish();

  // New files get the inode numbers that have become free.
  await duo.sh(duo.prim, 'rm -rf ./*; for name in $(seq 100); do echo new >$name; done');
  await duo.settled();
  await assertEnd(last);
  await duo.assertEqual();
}

export async function compareViews(
  ground: Ground,
  seed: number,
  options?: DuoOptions,
): Promise<void> {
  const duo = await Duo.start(ground, options);
  try {
    await compare(duo, seed);
  } catch (cause) {
    throw new Error(`HOLDFAST_SEED=${seed}: ${String(cause)}`, { cause });
  } finally {
    await duo.end();
  }
}
