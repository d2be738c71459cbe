/** Model of the SYNs that one filter relays to another while a bucket changes hands. */
import { tableFlag } from '../core/farm/types.ts';
import type { SimNode } from './node.ts';
import type { World } from './world.ts';

/** Returns true if the node accepts the SYNs of a bucket because its owner relays them. */
export function getsRelayed(world: World, node: SimNode, group: number, bucket: number): boolean {
  const { own, quiet, relay } = tableFlag;
  if ((node.flagsOf(group, bucket) & (own | quiet)) !== quiet) return false;
  const ownerAt = ({ filter }: SimNode): number => filter.tables[group]?.owner[bucket] ?? -1;
  const from = world.nodes[ownerAt(node)];
  if (from === undefined || !from.leaseLive) return false;
  const isReached = world.side[from.id] === world.side[node.id];
  return isReached && (from.flagsOf(group, bucket) & relay) !== 0 && ownerAt(from) === node.id;
}

/** Returns, for each group, the buckets in which the node accepts SYNs, as 32-bit words. */
export function accepting(world: World, node: SimNode): readonly Uint32Array[] {
  const { own, coming } = node.filter;
  if (coming.length === 0) return own;
  const maps = own.map((map) => map.slice());
  for (const { group, bucket } of coming) {
    const map = maps[group];
    if (map === undefined || !getsRelayed(world, node, group, bucket)) continue;
    map[bucket >> 5] = (map[bucket >> 5] ?? 0) | (1 << (bucket & 31));
  }
  return maps;
}
