/**
 * Changes the cluster.xml of a cluster with a single server. Nobody else relies on its address or its name, so it
 * may change both without telling anybody.
 */
import { isIP } from 'node:net';
import type { ClusterConfig } from './model.ts';
import { isNear, type OwnAddress } from './reach.ts';
import { changeValue, editXml, elementsIn, nameIn } from './spelling.ts';

/** An address of this server that could take the place of one in cluster.xml. */
export interface Candidate extends Pick<OwnAddress, 'addr' | 'prefix'> {
  /** There is a default route through its device. */
  readonly isRouted: boolean;
}

/**
 * Returns the new address for each one that the single server of a cluster has lost: the one in the
 * same network, or else the one with a default route, or else the only one. Returns nothing for
 * addresses whose successor is not clear, and for clusters with other servers.
 */
export function movedAddresses(
  { nodes, lans }: Pick<ClusterConfig, 'nodes' | 'lans'>,
  there: readonly Candidate[],
): ReadonlyMap<string, string> {
  const moved = new Map<string, string>();
  if (nodes.length !== 1) return moved;
  const own = new Set(lans.flatMap((lan) => lan.nodes.map(({ laddr }) => laddr)));
  const free = new Set(there.filter(({ addr }) => !own.has(addr)));
  for (const former of own) {
    if (there.some(({ addr }) => addr === former)) continue;
    const open = [...free].filter(({ addr }) => isIP(addr) === isIP(former));
    const next =
      open.find((one) => isNear(one, former)) ??
      open.find(({ isRouted }) => isRouted) ??
      (open.length === 1 ? open[0] : undefined);
    if (next === undefined) continue;
    free.delete(next);
    moved.set(former, next.addr);
  }
  return moved;
}

/** Returns the text of a cluster.xml with other addresses of its servers. Everything else stays. */
export function withAddresses(xml: string, moved: ReadonlyMap<string, string>): string {
  return editXml(xml, (file) => {
    for (const node of elementsIn(file, 'node')) {
      // If both are given, `addr` is how others see the server behind a NAT gateway.
      const name = node.attributes.has('laddr') ? 'laddr' : 'addr';
      changeValue(node, name, (addr) => moved.get(addr.trim()) ?? addr);
    }
  });
}

/** Returns the text of a cluster.xml with another name for a server. Everything else stays. */
export function withName(xml: string, former: string, name: string): string {
  return editXml(xml, (file) => {
    for (const node of elementsIn(file, 'node'))
      if (nameIn(node) === former) changeValue(node, 'name', () => name);
  });
}
