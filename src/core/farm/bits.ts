/** Sets of nodes (bigint, bit n = node n) and sets of buckets (Uint8Array of bitmapBytes). */
import { bitmapBytes, bucketCount, nobody } from './types.ts';

const bits = Array.from({ length: 64 }, (_unused, node) => 1n << BigInt(node));

const halfMask = 0xffffffffn;

export function bitOf(node: number): bigint {
  return bits[node] ?? 0n;
}

export function maskHas(mask: bigint, node: number): boolean {
  return (mask & bitOf(node)) !== 0n;
}

export function maskOf(nodes: Iterable<number>): bigint {
  let mask = 0n;
  for (const node of nodes) mask |= bitOf(node);
  return mask;
}

/** Returns the node ids in a mask, lowest first. */
export function nodesOf(mask: bigint): number[] {
  const nodes: number[] = [];
  // Two 32-bit halves are used, because shifting a bigint 64 times would be the slowest part of the machine.
  pushBits(nodes, Number(mask & halfMask), 0);
  if (mask > halfMask) pushBits(nodes, Number((mask >> 32n) & halfMask), 32);
  return nodes;
}

function pushBits(nodes: number[], half: number, first: number): void {
  for (let rest = half | 0; rest !== 0; rest &= rest - 1) {
    nodes.push(first + 31 - Math.clz32(rest & -rest));
  }
}

/** Returns the lowest node in a mask, or `nobody` if it is empty. */
export function lowestOf(mask: bigint): number {
  return nodesOf(mask)[0] ?? nobody;
}

export type Bitmaps = readonly Uint8Array[];

/** Sets are never modified, so all empty ones can share this array. */
const noBuckets = new Uint8Array(bitmapBytes);

export function emptyMaps(groups: number): Bitmaps {
  return Array<Uint8Array>(groups).fill(noBuckets);
}

export function isEmpty(maps: Bitmaps): boolean {
  for (const map of maps) {
    if (map === noBuckets) continue;
    for (let i = 0; i < map.length; i++) if (map[i] !== 0) return false;
  }
  return true;
}

export function unionMaps(a: Bitmaps, b: Bitmaps): Bitmaps {
  return a.map((map, g) => {
    const other = b[g] ?? noBuckets;
    if (other === noBuckets || other === map) return map;
    if (map === noBuckets) return other;
    const result = new Uint8Array(map.length);
    for (let i = 0; i < map.length; i++) result[i] = (map[i] as number) | (other[i] as number);
    return result;
  });
}

export function commonMaps(a: Bitmaps, b: Bitmaps): Bitmaps {
  return exceptMaps(a, exceptMaps(a, b));
}

/** Returns the buckets of `a` that are not in `b`. */
export function exceptMaps(a: Bitmaps, b: Bitmaps): Bitmaps {
  return a.map((map, g) => {
    const other = b[g] ?? noBuckets;
    if (other === noBuckets) return map;
    if (contains(other, map)) return noBuckets;
    const result = new Uint8Array(map.length);
    for (let i = 0; i < map.length; i++) result[i] = (map[i] as number) & ~(other[i] as number);
    return result;
  });
}

/** Returns true if `b` contains all buckets of `a`. */
export function isWithin(a: Bitmaps, b: Bitmaps): boolean {
  return a.every((map, g) => contains(b[g] ?? noBuckets, map));
}

function contains(whole: Uint8Array, part: Uint8Array): boolean {
  if (part === noBuckets || part === whole) return true;
  for (let i = 0; i < part.length; i++) {
    if (((part[i] as number) & ~(whole[i] as number)) !== 0) return false;
  }
  return true;
}

export function sameMaps(a: Bitmaps, b: Bitmaps): boolean {
  return a.length === b.length && a.every((map, g) => sameBytes(map, b[g]));
}

export function sameBytes(a: Uint8Array, b: Uint8Array | undefined): boolean {
  if (a === b) return true;
  if (b === undefined || a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

const known = new WeakMap<Uint8Array, ReadonlyMap<number, Uint8Array>>();

/**
 * Returns the buckets of each node that owns any. The result is cached, because tables of owners are never
 * modified.
 */
export function bucketsByNode(owner: Uint8Array): ReadonlyMap<number, Uint8Array> {
  let all = known.get(owner);
  if (all === undefined) {
    all = readOwners(owner);
    known.set(owner, all);
  }
  return all;
}

function readOwners(owner: Uint8Array): ReadonlyMap<number, Uint8Array> {
  const all = new Map<number, Uint8Array>();
  let last = nobody;
  let map: Uint8Array = noBuckets;
  for (let b = 0; b < bucketCount; b++) {
    const node = owner[b] as number;
    if (node === nobody) continue;
    // Neighbouring buckets mostly have the same owner, so this lookup is rare.
    if (node !== last) {
      last = node;
      map = all.get(node) ?? new Uint8Array(bitmapBytes);
      all.set(node, map);
    }
    const i = b >> 3;
    map[i] = (map[i] as number) | (1 << (b & 7));
  }
  return all;
}

/** Returns, for each group, the buckets that a node owns. */
export function ownedBy(owners: readonly Uint8Array[], node: number): Bitmaps {
  return owners.map((owner) => bucketsByNode(owner).get(node) ?? noBuckets);
}

export function ownsAny(owners: readonly Uint8Array[], node: number): boolean {
  return owners.some((owner) => bucketsByNode(owner).has(node));
}
