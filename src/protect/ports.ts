/** Finds the ports of an application, and judges whether a virtual IP would lead to them. */
import { isIPv6 } from 'node:net';
import type { OwnAddress } from '../config/reach.ts';
import type { RunningService } from '../contract/agent.ts';
import type { ServicePort } from '../core/checks/services.ts';
import { isEphemeral, listeningSockets, socketInodes } from '../system/sockets.ts';
import { type Unit, unique } from './commands.ts';
import { ownInterfaces } from '../system/own-interfaces.ts';

export const isLoopback = (addr: string): boolean => /^(?:::1$|(?:::ffff:)?127\.)/.test(addr);
export const isWildcard = (addr: string): boolean => addr === '0.0.0.0' || addr === '::';
export const portText = ({ port, protocol }: ServicePort): string => `${port}/${protocol}`;

export const ownAddresses = (): OwnAddress[] =>
  Object.entries(ownInterfaces()).flatMap(([label, all = []]) =>
    all.map(({ address, cidr }) => ({
      device: label.replace(/:.*/, ''),
      addr: address,
      prefix: Number(cidr?.split('/')[1]),
    })),
  );

/** Returns the address at which a port answers on every server, if there is one. */
export function loopbackOf({ addrs }: ServicePort): string | undefined {
  if (addrs.includes('0.0.0.0')) return '127.0.0.1';
  if (addrs.some(isLoopback) || !addrs.includes('::')) return addrs.find(isLoopback);
  // `::` may accept only IPv6, or the server may have only IPv4.
  return ownAddresses().some(({ addr }) => addr === '::1') ? '::1' : '127.0.0.1';
}

export const placesText = (ports: readonly ServicePort[]): string =>
  unique(
    ports.flatMap(({ addrs, port }) =>
      addrs.map((one) => `${isIPv6(one) ? `[${one}]` : one}:${port}`),
    ),
  ).join(', ');

export const answersAt = ({ addrs }: ServicePort, vips: readonly string[]): boolean =>
  vips.some((vip) =>
    ['::', vip, isIPv6(vip) ? '::' : '0.0.0.0'].some((one) => addrs.includes(one)),
  );

/** Name servers and time servers bind each address that they find, so only a start shows whether they take a new one. */
export const mayAnswerAt = (port: ServicePort, vips: readonly string[]): boolean =>
  answersAt(port, vips) || (port.addrs.some(isLoopback) && !port.addrs.every(isLoopback));

/**
 * Returns the ports for clients. A service such as DHCP binds each address of one device. Before it has
 * started beside the virtual IP, that looks like a fixed address, so it counts only if nothing else does.
 */
export function servedPorts(ports: readonly ServicePort[], vips: readonly string[]): ServicePort[] {
  const served = ports.filter((one) => mayAnswerAt(one, vips));
  if (served.length > 0) return served;
  return ports.filter(({ protocol, addrs }) => {
    const own = addrs.filter((addr) => !isLoopback(addr) && !isWildcard(addr));
    return own.length >= (protocol === 'udp' ? 1 : 2);
  });
}

function portAt(place: string, isTcp: boolean): ServicePort[] {
  const [, addr, port] = /^\[?([\da-f.:*]+?)\]?(?:%\S+)?:(\d+)$/.exec(place) ?? [];
  if (addr === undefined) return [];
  return [
    { protocol: isTcp ? 'tcp' : 'udp', port: Number(port), addrs: [addr.replace('*', '::')] },
  ];
}

/** Returns the ports of these processes, or of all. */
export async function openPorts(pids: readonly string[] | null): Promise<ServicePort[]> {
  if (pids?.length === 0) return [];
  const inodes = pids?.flatMap((pid) => socketInodes(pid));
  return (await listeningSockets())
    .filter(({ inode }) => inodes?.includes(inode) ?? true)
    .map(({ protocol, port, addr }) => ({ protocol, port, addrs: [addr] }));
}

/** Returns the ports of units and of further processes, in ascending order. */
export async function portsOf(
  units: readonly Unit[],
  services: readonly RunningService[],
  pids: readonly string[],
): Promise<ServicePort[]> {
  const all = units.flatMap(({ id, words }) => [
    ...(services.find(({ unit }) => unit === id)?.ports ?? []),
    ...words('Listen').flatMap((word, at, list) => portAt(word, list[at + 1] === '(Stream)')),
  ]);
  const merged = new Map<string, ServicePort>();
  for (const one of [...all, ...(await openPorts(pids))]) {
    const addrs = unique([...(merged.get(portText(one))?.addrs ?? []), ...one.addrs]);
    merged.set(portText(one), { ...one, addrs });
  }
  return [...merged.values()].toSorted((a, b) => a.port - b.port);
}

export const isFixed = ({ port }: ServicePort): boolean => !isEphemeral(port);
