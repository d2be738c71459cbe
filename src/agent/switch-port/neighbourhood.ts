/** Chooses the neighbours whose answers show that the switch port of a device works. */
import { isIP } from 'node:net';
import { arbiterAddrs } from '../../arbiter/place.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { isNear } from '../../config/reach.ts';
import type { LinkAddress, LinkRoute } from '../../native/link.ts';

export interface Neighbour {
  readonly addr: string;
  /** The address of this server from which it is asked. */
  readonly from: string;
  /** A peer is asked at its MAC address, because its other cards may answer a broadcast too. */
  readonly mac: string | null;
  readonly role: 'router' | 'peer' | 'other';
}

export interface Surroundings {
  readonly me: number;
  readonly cluster: Pick<ClusterConfig, 'lans' | 'arbiter'>;
  /** The addresses of the device without its virtual IPs, and the routes through it. */
  readonly own: readonly LinkAddress[];
  readonly routes: readonly LinkRoute[];
  readonly peers: readonly { node: number; addr: string | null; mac: string }[];
  readonly isRunning: (node: number) => boolean;
}

/** Each silent neighbour makes a survey longer, so only a few of each role are asked. */
const routersMax = 3;
const othersMax = 2;

/** Returns the address at which the peers ask for this device. */
export function ownAddress(own: readonly LinkAddress[], vips: readonly string[]): string | null {
  const near = own.find((one) => vips.some((vip) => isNear(one, vip)));
  return (near ?? own.find((one) => isNear(one, one.addr)))?.addr ?? null;
}

export function neighboursOf(around: Surroundings): readonly Neighbour[] {
  const { me, cluster, own, routes, peers, isRunning } = around;
  const found = new Map<string, Neighbour>();
  const add = (role: Neighbour['role'], addr: string | null, mac: string | null = null): void => {
    if (addr === null || found.has(addr) || own.some((one) => one.addr === addr)) return;
    const from = senderFor(own, addr);
    if (from !== null) found.set(addr, { addr, from, mac, role });
  };
  // The peers form a ring, which every partition breaks in at least two places.
  const sorted = peers.toSorted((a, b) => a.node - b.node);
  const ring = [
    ...sorted.filter(({ node }) => node > me),
    ...sorted.filter(({ node }) => node < me),
  ];
  for (const peer of [...ring.slice(0, 1), ...ring.slice(-1)]) add('peer', peer.addr, peer.mac);

  const hops = routes.toSorted((a, b) => a.prefix - b.prefix).flatMap((one) => one.gateway ?? []);
  for (const addr of [...new Set(hops)].slice(0, routersMax)) add('router', addr);

  const members = cluster.lans
    .flatMap(({ nodes }) => nodes)
    .filter(({ node }) => isRunning(node) && !peers.some((peer) => peer.node === node));
  const others = [...arbiterAddrs(cluster.arbiter), ...members.map(({ addr }) => addr)];
  const near = others.filter((addr) => own.some((one) => isNear(one, addr)));
  for (const addr of near.slice(0, othersMax)) add('other', addr);
  return [...found.values()];
}

/** A device without an IPv4 address asks as in an ARP probe (RFC 5227). */
function senderFor(own: readonly LinkAddress[], addr: string): string | null {
  const alike = own.filter((one) => isIP(one.addr) === isIP(addr));
  const sender = alike.find((one) => isNear(one, addr)) ?? alike[0];
  return sender?.addr ?? (isIP(addr) === 4 ? '0.0.0.0' : null);
}
