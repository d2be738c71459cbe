/**
 * Names and addresses in a lab. Every lab has its own network namespaces, so all labs use the same
 * plan.
 */

export type Family = 4 | 6;

/** Hosts and client namespaces are both connected to the switch by a cable, and are called ends. */
export type EndKind = 'host' | 'clients';

/** The identity of an end, from which its names and addresses are derived. */
export interface End {
  readonly kind: EndKind;
  readonly name: string;
  /** Starts at 1 for hosts and at 0 for client namespaces. */
  readonly index: number;
  /** Its subnet of network 0 in a routed lab. Clients are in subnet 0. */
  readonly subnet?: number;
}

/**
 * The limits of the address plan. They allow more hosts than a cluster can have, and more clients
 * than a kernel can serve.
 */
export const hostsMax = 64;
export const clientSpacesMax = 9;
/** The number of addresses in one client namespace (a /22). */
export const clientsPerSpaceMax = 1000;

export const subnetsMax = 64;

const wide = (lan: number) => 50 + lan;

/** Returns undefined where a network is not divided. */
export const subnetOf = (end: End, lan: number) => (lan === 0 ? end.subnet : undefined);

/** The router of a routed lab, as one of the subnets sees it. */
export function routerEnd(subnet = 0): End {
  return { kind: 'host', name: 'router', index: 254, subnet };
}

/** Returns the address of a host, or of a client namespace's own interface. */
export function address(end: End, lan: number, family: Family): string {
  const last = end.kind === 'host' ? end.index : 200 + end.index;
  const subnet = subnetOf(end, lan) ?? 0;
  if (family === 4) return `10.${wide(lan)}.${subnet}.${last}`;
  const network = `fd00:${wide(lan)}${subnet === 0 ? '' : `:${subnet}`}`;
  return `${network}::${end.kind === 'host' ? end.index.toString(16) : `c${end.index}`}`;
}

export const prefixLength = { 4: 16, 6: 64 } as const;

export function addressWithPrefix(end: End, lan: number, family: Family): string {
  const isNarrow = family === 4 && subnetOf(end, lan) !== undefined;
  return `${address(end, lan, family)}/${isNarrow ? 24 : prefixLength[family]}`;
}

/** Returns a virtual IP outside all subnets; n is from 1 to 250. */
export function routedVipAddress(n: number, family: Family): string {
  return family === 4 ? `192.0.2.${n}` : `2001:db8::${n.toString(16)}`;
}

/** Returns an unused address of network 0 for a virtual IP; n is from 1 to 250. */
export function vipAddress(n: number, family: Family): string {
  return family === 4 ? `10.${wide(0)}.1.${n}` : `fd00:${wide(0)}::1:${n.toString(16)}`;
}

/** Returns the range of client addresses that are routed through a client namespace. */
export function clientRange(index: number, family: Family): string {
  return family === 4
    ? `10.${wide(0)}.${100 + 4 * index}.0/22`
    : `fd00:${wide(0)}::1:${index}:0:0/96`;
}

/** Returns the address of client n of a client namespace, counted from 0. */
export function clientAddress(index: number, n: number, family: Family): string {
  const at = n + 1;
  return family === 4
    ? `10.${wide(0)}.${100 + 4 * index + (at >> 8)}.${at & 255}`
    : `fd00:${wide(0)}::1:${index}:0:${at.toString(16)}`;
}

const hex = (value: number) => value.toString(16).padStart(2, '0');

/** Returns a MAC address that survives a power cycle, like that of a physical network card. */
export function macAddress(end: End, lan: number): string {
  return `02:68:66:${hex(lan)}:${end.kind === 'host' ? '00' : 'c0'}:${hex(end.index)}`;
}

/** The name of the network device inside the host. */
export const deviceName = (lan: number) => `eth${lan}`;

/**
 * Returns the name of the host's port on the switch. The two functions below name the additional
 * devices of a relay in its cable.
 */
export function portName(end: End, lan: number): string {
  return `${end.kind === 'host' ? 'h' : 'c'}${end.index}l${lan}`;
}
export const relayName = (end: End, lan: number) => `r${portName(end, lan)}`;
export const joinName = (end: End, lan: number) => `j${portName(end, lan)}`;

/** The packet mark of frames that came from this end. */
export const markOf = (end: End) => (end.kind === 'host' ? end.index : 1000 + end.index);

/** Returns the networks of an end. Clients are connected only to network 0. */
export function lansOf(end: End, lans: number): readonly number[] {
  return end.kind === 'host' ? Array.from({ length: lans }, (_, lan) => lan) : [0];
}
