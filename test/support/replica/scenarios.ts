/** Provides the faults of the fault table, for its tests and for those of planted bugs. */
import { randomBytes } from 'node:crypto';
import { open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Duo } from './duo.ts';
import { until } from './pair.ts';
import { closedAndEqual, fill, mib } from './rows.ts';

/**
 * Makes changes that only the primary has: a new file, a new folder with a file, and different data
 * in an existing file.
 */
export async function tailOfItsOwn(duo: Duo): Promise<void> {
  await duo.prim.request('cut', { ms: 600_000 });
  const bytes = 'printf XYZ | dd of=shared bs=1 seek=5000 conv=notrunc status=none';
  await duo.sh(duo.prim, `echo own >only; mkdir sub; echo own >sub/only; ${bytes}`);
}

/**
 * Lets the primary die during writes, with changes that only it has. The secondary takes over and
 * continues, and the old primary returns. Requires disks.
 */
export async function primDiesAndReturns(
  duo: Duo,
  how: 'kill' | 'pull',
  seed: number,
): Promise<void> {
  await duo.sh(duo.prim, 'head -c 9000 /dev/zero >shared; sync shared');
  await duo.primAgain();
  await duo.begin(seed);
  await delay(400);
  await tailOfItsOwn(duo);
  // Writes everything to the disk, so that the primary still has changes after a power cut that the
  // engine must detect.
  await duo.disk(duo.prim).sync();
  await duo.crash(duo.prim, how);
  await duo.takeOver();
  await duo.check(duo.prim, 'fsync');
  await duo.begin(seed + 1);
  await delay(300);
  await duo.secondReturns();
  await duo.inSync();
  await delay(200);
  await duo.finish();
}

/**
 * Lets both servers acknowledge writes without each other; the first one is stopped cleanly.
 * Returns the event of the refusal, and copies of both directories from the moment when they were
 * connected again.
 */
export async function fork(duo: Duo) {
  await duo.sh(duo.prim, 'echo both >both; sync -f .');
  await duo.primAgain();
  await duo.crash(duo.second);
  await duo.alone();
  await duo.sh(duo.prim, 'echo a >own-a; echo a >>both; sync own-a both');
  await duo.prim.request('close');
  await duo.secondReturns();
  await duo.takeOver();
  await duo.sh(duo.prim, 'echo b >own-b; echo bb >>both; sync own-b both');
  const copies = { prim: await duo.copy(duo.prim), second: await duo.copy(duo.second) };
  await duo.openSecond();
  await delay(1500); // further attempts must be refused as well
  await duo.assertEqual(copies.prim, duo.prim.seen);
  await duo.assertEqual(copies.second, duo.second.seen);
  const said = await duo.heard(duo.prim, 'peer', { state: 'refused', reason: 'fork' });
  return { said, copies };
}

export const resyncRing = 4 * mib;
export const resyncTree = 16;
/** So slow that a fault can happen in the middle of a resync. */
export const slowly = { ring: resyncRing, resyncrate: 4 * mib };

/**
 * Overwrites a whole tree while the secondary is absent, lets the secondary return, and waits until
 * this share of the tree has been sent. Returns a copy of the secondary's previous directory.
 */
export async function inTheMiddle(duo: Duo, share: number): Promise<string> {
  const tree = join(duo.prim.seen, 'tree');
  await fill(tree, resyncTree);
  await duo.sh(duo.prim, 'mkdir old; echo old >old/file; ln old/file old/link; sync -f .');
  await duo.settled();
  await duo.second.request('close');
  const before = await duo.copy(duo.second);
  await duo.alone();
  await fill(tree, resyncTree);
  await duo.sh(duo.prim, 'mv old new; echo new >new/file; rm new/link; rm tree/f1; sync -f .');
  await duo.openSecond();
  const sent = await duo.figure(duo.prim, 'bytes_sent');
  await until('a part is sent', async () => {
    return (await duo.figure(duo.prim, 'bytes_sent')) - sent >= share * resyncTree * mib;
  });
  await until('it is being applied', async () => {
    const { state, applied_bytes: applied = '0' } = (await duo.second.status()).all;
    return state === 'inconsistent' && Number(applied) > mib;
  });
  return before;
}

/** The source dies in the middle of a resync, and the target takes over with its previous state. */
export async function sourceDies(duo: Duo): Promise<void> {
  const old = await inTheMiddle(duo, 0.4);
  await duo.crash(duo.prim);
  await duo.takeOver({ force: 1 });
  await duo.assertEqual(old, duo.prim.seen);
}

/**
 * The target dies in the middle of a resync and returns. Returns the number of bytes that are sent
 * after that.
 */
export async function targetDies(duo: Duo, how: 'kill' | 'pull'): Promise<number> {
  await inTheMiddle(duo, 0.6);
  await duo.crash(duo.second, how);
  const sent = await duo.figure(duo.prim, 'bytes_sent');
  await duo.secondReturns();
  await duo.inSync();
  await duo.settled();
  await duo.assertEqual();
  return (await duo.figure(duo.prim, 'bytes_sent')) - sent;
}

/**
 * Fills the disk of the target in the middle of a resync. The copy stays outdated until there is
 * space again, and then becomes equal.
 */
export async function diskFills(duo: Duo): Promise<void> {
  await inTheMiddle(duo, 0.4);
  const ballast = `${duo.disk(duo.second).path}/ballast`;
  await duo.sh(duo.second, `dd if=/dev/zero of=${ballast} bs=64k status=none 2>/dev/null || true`);
  await duo.sh(duo.prim, 'head -c 20000000 /dev/urandom >big; sync big');
  await until('the copy is short of room', async () => {
    const { state, left_out: leftOut = '0' } = (await duo.second.status()).all;
    // If the resync had already ended, the copy has failed.
    return Number(leftOut) > 0 || state === 'failed';
  });
  await duo.sh(duo.second, `rm ${ballast}`);
  await duo.inSync();
  await duo.settled();
  await duo.assertEqual();
}

/** Writes once to each block of a tree while a resync reads the tree. */
export async function writtenInAResync(duo: Duo, seed: number): Promise<void> {
  const tree = join(duo.prim.seen, 'tree');
  const files = 8;
  await fill(tree, files);
  await duo.settled();
  await duo.second.request('close');
  await duo.alone();
  await fill(tree, files);
  // Changes that the ring has dropped are marked as dirty.
  await writeFile(join(tree, 'last'), randomBytes(2 * resyncRing));
  await duo.begin(seed);
  await duo.openSecond();
  await until('the resync has begun', async () => {
    return (await duo.second.status()).all['state'] === 'inconsistent';
  });
  const open8 = Array.from({ length: files }, (_, i) => open(join(tree, `f${i}`), 'r+'));
  const handles = await Promise.all(open8);
  const blocks = (files * mib) / 4096;
  // The number of blocks is not a multiple of 1021, so this reaches all of them, in an order in
  // which consecutive ones are far apart.
  for (let i = 0; i < blocks; i++) {
    const at = ((i * 1021) % blocks) * 4096;
    await handles[Math.floor(at / mib)]?.write(randomBytes(512), 0, 512, (at % mib) + 100);
    await delay(1);
  }
  for (const handle of handles) await handle.close();
  await duo.inSync();
  await duo.finish();
}

/**
 * Changes files on a stopped secondary, as an administrator might do. Both servers are then in sync
 * again and closed.
 */
export async function changedMeanwhile(duo: Duo): Promise<void> {
  await duo.sh(duo.prim, 'echo one >orders; sync orders');
  await duo.inSync();
  await duo.settled();
  await duo.second.request('close');
  await duo.sh(duo.second, ': >orders');
  await duo.openSecond();
  await duo.inSync();
  await closedAndEqual(duo);
}
