/** Finds out where an arbiter is, because it must not fail together with a server. */
import { networkInterfaces } from 'node:os';
import type { ArbiterConfig, ClusterConfig } from '../config/model.ts';
import { hostOf } from '../system/http-client.ts';
import { systemNames } from '../system/names.ts';

type Cluster = Pick<ClusterConfig, 'arbiter' | 'lans'>;

/** Returns the addresses of an arbiter. Those of a name are known once it has been used. */
export function arbiterAddrs(arbiter: ArbiterConfig | null): readonly string[] {
  if (arbiter?.type === 'witness') return [arbiter.addr];
  if (arbiter?.type === 'bucket') return systemNames.last(hostOf(arbiter.url));
  return arbiter?.type === 'etcd' ? arbiter.endpoints.map(hostOf) : [];
}

const nodeAt = ({ lans }: Cluster, addr: string): number | undefined =>
  lans.flatMap(({ nodes }) => nodes).find((one) => one.addr === addr)?.node;

/** Returns the id of the node on which the whole arbiter is, or null. */
export function arbiterNode(cluster: Cluster): number | null {
  const { arbiter } = cluster;
  if (arbiter?.type === 'static') return arbiter.node;
  const [node, ...others] = new Set(arbiterAddrs(arbiter).map((addr) => nodeAt(cluster, addr)));
  return others.length === 0 ? (node ?? null) : null;
}

/**
 * Objects to a bucket at a loopback address or a virtual IP of this server: the other server would
 * find a different store there. At an address from cluster.xml, it is only a risk.
 */
export function whyMisplaced(cluster: Cluster): string | null {
  if (cluster.arbiter?.type !== 'bucket') return null;
  const own = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const found = [hostOf(cluster.arbiter.url), ...arbiterAddrs(cluster.arbiter)]
    .filter((addr) => nodeAt(cluster, addr) === undefined)
    .find(
      (addr) => /^(?:localhost|127\.[\d.]+)$/.test(addr) || own.some((one) => one.address === addr),
    );
  return found === undefined ? null : `${found} is this server itself, and not a third place`;
}
