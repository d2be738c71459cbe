/**
 * Decides which server serves which of the 4096 buckets of a group.
 *
 * The shares follow from the powers by the largest-remainder method. They are exact in doubles, because
 * 2^24 x 4096 and 64 x 2^24 are far below 2^53. The table is derived from the previous one with as few moves as
 * the shares allow, so that a change affects only the clients that it must, and a server that returns gets its
 * own clients back. Both functions depend only on their arguments, so every node computes the same result.
 */
import { bucketCount, nobody } from './types.ts';

export const powerMax = 2 ** 24;

/** A node that may own buckets, and its power (integer, 0 to powerMax). */
export interface Weight {
  readonly node: number;
  readonly power: number;
}

/**
 * Returns the number of buckets for each node, in the order of `weights`. The sum is bucketCount, or 0 if all
 * powers are 0. `owned` is the number of buckets that each node has at present. If remainders are equal, the node
 * with more buckets wins, so that a tie moves nothing, and then the lower id.
 */
export function shares(weights: readonly Weight[], owned: readonly number[]): number[] {
  let total = 0;
  for (const { power } of weights) total += power;
  if (total === 0) return weights.map(() => 0);
  const rows = weights.map(({ node, power }, i) => {
    const exact = power * bucketCount;
    const remainder = exact % total;
    return { i, node, power, owned: owned[i] ?? 0, remainder, share: (exact - remainder) / total };
  });
  let left = bucketCount;
  for (const row of rows) left -= row.share;
  const order = rows
    .filter((row) => row.remainder > 0)
    .toSorted((a, b) => b.remainder - a.remainder || b.owned - a.owned || a.node - b.node);
  for (const row of order.slice(0, left)) row.share++;
  return rows.map((row) => row.share);
}

/** A table is never modified, and most are used several times: once for each member that may be lost. */
const counted = new WeakMap<Uint8Array, Int32Array>();

/** Returns how many buckets each node has. */
function countsOf(table: Uint8Array): Int32Array {
  const known = counted.get(table);
  if (known !== undefined) return known;
  const counts = new Int32Array(nobody + 1);
  for (let b = 0; b < bucketCount; b++) {
    const node = table[b] as number;
    counts[node] = (counts[node] as number) + 1;
  }
  counted.set(table, counts);
  return counts;
}

/**
 * Returns, by node, how many buckets each one lacks to reach its share. The number is negative if it has too many.
 */
function lacks(weights: readonly Weight[], table: Uint8Array): Int32Array {
  const counts = countsOf(table);
  const lack = new Int32Array(nobody + 1);
  for (let node = 0; node < nobody; node++) lack[node] = -(counts[node] as number);
  const share = shares(
    weights,
    weights.map(({ node }) => counts[node] ?? 0),
  );
  for (const [slot, { node }] of weights.entries()) {
    lack[node] = (share[slot] ?? 0) - (counts[node] ?? 0);
  }
  return lack;
}

/**
 * Gives the free buckets in turn to the nodes that lack some. Each of them thus gets a part of what every other
 * node had, and can give it back without taking more from one node than from another.
 */
function fill(table: Uint8Array, weights: readonly Weight[], lack: Int32Array): void {
  const takers = weights
    .map(({ node }) => ({ node, lacks: lack[node] ?? 0, credit: 0 }))
    .filter((taker) => taker.lacks > 0);
  const total = takers.reduce((sum, taker) => sum + taker.lacks, 0);
  const [first] = takers;
  if (first === undefined) return;
  for (let b = 0; b < bucketCount; b++) {
    if (table[b] !== nobody) continue;
    let next = first;
    for (const taker of takers) {
      taker.credit += taker.lacks;
      if (taker.credit > next.credit) next = taker;
    }
    next.credit -= total;
    table[b] = next.node;
  }
}

/**
 * Returns the owner of each bucket. `previous` is the table before (nobody = 255 for a free bucket). A node without
 * weight loses all its buckets, and a node above its share loses the excess. `homes` (see homeTable) decides which
 * buckets those are, so that a node that returns gets back what it had. Without it, they are the ones with the
 * highest numbers.
 */
export function buildTable(
  weights: readonly Weight[],
  previous: Uint8Array,
  homes: Uint8Array | null = null,
): Uint8Array {
  const lack = lacks(weights, previous);
  if (!hasExcess(lack) && !previous.includes(nobody)) return previous;
  const table = previous.slice();
  const wanted = homes === null ? null : buildTable(weights, homes);
  if (wanted !== null) sendHome(table, wanted, lack);
  if (wanted !== null && hasExcess(lack)) freeStrangers(table, wanted, lack);
  if (hasExcess(lack)) freeHighest(table, lack);
  fill(table, weights, lack);
  return table;
}

function hasExcess(lack: Int32Array): boolean {
  for (const count of lack) if (count < 0) return true;
  return false;
}

/** Moves buckets to the nodes that `wanted` names, as far as the shares allow. */
function sendHome(table: Uint8Array, wanted: Uint8Array, lack: Int32Array): void {
  for (let b = 0; b < bucketCount; b++) {
    const to = wanted[b] as number;
    const from = table[b] as number;
    if (from === to || (lack[to] as number) <= 0) continue;
    if (from !== nobody && !free(table, b, lack)) continue;
    table[b] = to;
    lack[to] = (lack[to] as number) - 1;
  }
}

/** Takes from the nodes that have too many buckets those that `wanted` gives to others. */
function freeStrangers(table: Uint8Array, wanted: Uint8Array, lack: Int32Array): void {
  for (let b = 0; b < bucketCount; b++) if (table[b] !== wanted[b]) free(table, b, lack);
}

function freeHighest(table: Uint8Array, lack: Int32Array): void {
  for (let b = bucketCount - 1; b >= 0; b--) free(table, b, lack);
}

/** Takes a bucket from its owner if that has too many, and returns whether it did. */
function free(table: Uint8Array, bucket: number, lack: Int32Array): boolean {
  const from = table[bucket] as number;
  if ((lack[from] as number) >= 0) return false;
  table[bucket] = nobody;
  lack[from] = (lack[from] as number) + 1;
  return true;
}

/**
 * Returns where the buckets are when every node serves with its configured power. A node with a higher id than all
 * others takes its share from them, and changes nothing among them.
 */
export function homeTable(weights: readonly Weight[]): Uint8Array {
  let table = new Uint8Array(bucketCount).fill(nobody);
  for (const slot of weights.keys()) table = buildTable(weights.slice(0, slot + 1), table).slice();
  return table;
}

/** Returns how many buckets have different owners in the two tables. */
export function movedBuckets(a: Uint8Array, b: Uint8Array): number {
  let moved = 0;
  for (let i = 0; i < bucketCount; i++) if (a[i] !== b[i]) moved++;
  return moved;
}
