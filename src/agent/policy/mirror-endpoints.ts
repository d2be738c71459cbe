/** Determines the servers of a mirror and the addresses at which one of them reaches the others. */
import type { ClusterConfig, LanNode, ModuleConfig, RfsConfig } from '../../config/model.ts';

/** The addresses at which a server exchanges the changes of a mirror. */
export interface Places {
  /** This server's own address, on which a secondary waits for its primary. */
  readonly listen: string;
  /** The server whose copy synchronous writes wait for if this server is primary. */
  readonly peer: string;
  /** The distant copies that this server supplies if it is primary, in the engine's order. */
  readonly distant: readonly string[];
  /** The addresses from which a primary calls the peer, and then each distant copy. */
  readonly from: readonly string[];
}

/** Returns the ids of all servers of a mirror: its own two, then those of the distant copies. */
export function serversOf({ servers, rfs }: ModuleConfig): readonly number[] {
  return [...servers, ...(rfs?.distant ?? []).map(({ node }) => node)];
}

/** Returns whether the copy on this server is a distant copy. */
export function isDistant({ rfs }: ModuleConfig, me: number): boolean {
  return rfs?.distant.some(({ node }) => node === me) ?? false;
}

/**
 * Returns the ids of the distant copies that a primary on this server has, in the engine's order.
 * After a disaster, the distant server is primary. The mirror's first server is then its peer, and
 * the second one counts as a distant copy.
 */
export function distantOf(config: ModuleConfig, me: number): readonly number[] {
  const { servers, rfs } = config;
  if (rfs === null) return [];
  return isDistant(config, me) ? servers.slice(1) : rfs.distant.map(({ node }) => node);
}

/**
 * Returns the addresses for this server, or null if it has no part in the mirror or cluster.xml
 * lacks the addresses of the others. `primary` is the server that is known to be primary, or null.
 * If that is a distant server, a secondary waits for it on the network of that server.
 */
export function placesOf(
  config: ModuleConfig,
  cluster: ClusterConfig,
  me: number,
  primary: number | null,
): Places | null {
  const { servers, rfs } = config;
  if (rfs === null || !serversOf(config).includes(me)) return null;
  const at = (lan: string, node: number): LanNode | undefined =>
    cluster.lans.find(({ name }) => name === lan)?.nodes.find((one) => one.node === node);
  const own = lanOf(rfs, me);
  const [first = -1] = servers.filter((node) => node !== me);
  const isFed = primary !== null && !isDistant(config, me);
  const listen = at(isFed ? lanOf(rfs, primary, own) : own, me);
  const peer = at(own, first);
  const distant = distantOf(config, me).map((node) => at(lanOf(rfs, node, own), node));
  if (listen === undefined || peer === undefined) return null;
  const known = distant.flatMap((place) => place?.addr ?? []);
  if (known.length < distant.length) return null;
  const lans = [own, ...distantOf(config, me).map((node) => lanOf(rfs, node, own))];
  const from = lans.map((lan) => (at(lan, me) ?? listen).laddr);
  return { listen: listen.laddr, peer: peer.addr, distant: known, from };
}

/**
 * Returns the network that a server uses for replication, which is `other` for the mirror's own
 * two.
 */
function lanOf(rfs: RfsConfig, node: number, other = rfs.lan): string {
  return rfs.distant.find((one) => one.node === node)?.lan ?? other;
}
