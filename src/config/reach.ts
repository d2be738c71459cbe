/**
 * Checks that virtual IPs belong to the networks of the server on which the configuration is
 * checked.
 */
import { arrivalOf } from './arrival.ts';
import { HoldfastError } from '../errors.ts';
import type { ClusterConfig, ModuleConfig, VipInterface } from './model.ts';
import { edgeOfNetwork, isLinkLocal, parseAddress } from './values.ts';

/** An address of a network device, with the prefix length of its network. */
export interface OwnAddress {
  readonly device: string;
  readonly addr: string;
  readonly prefix: number;
}

/**
 * Returns whether an address is in the network of a device's address. A /32 or /128 address has no
 * network.
 */
export function isNear(
  { addr, prefix }: Pick<OwnAddress, 'addr' | 'prefix'>,
  other: string,
): boolean {
  const [own, wanted] = [parseAddress(addr), parseAddress(other)];
  if (own === null || own.family !== wanted?.family || prefix >= own.bytes.length * 8) return false;
  return own.bytes.every(
    (byte, at) => masked(byte, at, prefix) === masked(wanted.bytes[at] ?? 0, at, prefix),
  );
}

/** Returns the part of a byte that belongs to the network. */
function masked(byte: number, at: number, prefix: number): number {
  const bits = Math.min(8, Math.max(0, prefix - at * 8));
  return byte & (0xff << (8 - bits)) & 0xff;
}

/** Returns the first address of the network of `addr`, which stands for the network in routes. */
export function networkOf(addr: string, prefix: number): string {
  const address = parseAddress(addr);
  const bytes = (address?.bytes ?? []).map((byte, at) => masked(byte, at, prefix));
  if (address?.family === 'ipv4') return bytes.join('.');
  const groups = bytes.flatMap((byte, at) =>
    at % 2 === 0 ? [(byte * 256 + (bytes[at + 1] ?? 0)).toString(16)] : [],
  );
  return parseAddress(groups.join(':'))?.text ?? addr;
}

/** Returns the smallest network that contains an address, or null if there is none. */
export function nearest(addresses: readonly OwnAddress[], other: string): OwnAddress | null {
  const near = addresses.filter((entry) => isNear(entry, other));
  return near.toSorted((a, b) => b.prefix - a.prefix)[0] ?? null;
}

export interface ReachProblems {
  readonly errors: readonly HoldfastError[];
  readonly warnings: readonly HoldfastError[];
}

/**
 * Finds virtual IPs that clients could not reach on this server. Finds nothing on a machine that is
 * not a server of the cluster.
 */
export function checkReach(
  config: ModuleConfig,
  cluster: ClusterConfig,
  all: readonly OwnAddress[],
  file: string,
): ReachProblems {
  const errors: HoldfastError[] = [];
  const warnings: HoldfastError[] = [];
  const there = new Set(all.map(({ addr }) => addr));
  const isServer = cluster.lans.some(({ nodes }) => nodes.some(({ laddr }) => there.has(laddr)));
  const farm = farmDevices(config, cluster, all);
  for (const iface of isServer ? (config.vip?.interfaces ?? []) : []) {
    const own = all.filter(({ device }) =>
      iface.name === null ? (farm?.has(device) ?? true) : iface.cards.includes(device),
    );
    for (const { addr, line } of iface.virtualInterface?.addrs ?? []) {
      const place = { file, line };
      const found = nearest(own, addr);
      const rivals = isLinkLocal(addr) ? own : all;
      const taken = rivals.find((entry) => entry.addr === addr && isNear(entry, addr));
      const address = parseAddress(addr);
      const what = found && address ? edgeOfNetwork(address, found.prefix) : null;
      if (taken !== undefined) {
        const values = { addr, device: taken.device };
        warnings.push(new HoldfastError('HF-CONFIG-140', values, place));
      } else if (found === null && arrivalOf(iface) !== 'arp') {
        continue;
      } else if (found === null && hasOwnNetwork(config, iface, addr)) {
        continue;
      } else if (found === null && own.length > 0 && isRouted(config, iface, addr, all)) {
        continue;
      } else if (found === null) {
        warnings.push(new HoldfastError('HF-CONFIG-141', { addr, where: placeOf(iface) }, place));
      } else if (what !== null) {
        const values = { addr, prefix: found.prefix, what };
        errors.push(new HoldfastError('HF-CONFIG-083', values, place));
      } else if (arrivalOf(iface) === 'route') {
        warnings.push(new HoldfastError('HF-ROUTE-012', { addr }, place));
      }
    }
  }
  return { errors, warnings };
}

/** Returns whether the configuration itself names the network of a light module's address. */
function hasOwnNetwork({ service }: ModuleConfig, iface: VipInterface, addr: string): boolean {
  const found = iface.virtualInterface?.addrs.find((one) => one.addr === addr);
  const whole = parseAddress(addr)?.family === 'ipv4' ? 32 : 128;
  return service.mode === 'light' && found !== undefined && found.prefix < whole;
}

/**
 * Returns whether a floating address is meant to be outside the server's networks: its device is
 * named, and it stands alone or has a route to its network.
 */
function isRouted(
  { float }: ModuleConfig,
  iface: VipInterface,
  addr: string,
  all: readonly OwnAddress[],
): boolean {
  // If another device is in its network, the wrong one was probably named.
  if (float === undefined || iface.name === null || nearest(all, addr) !== null) return false;
  const prefix = iface.virtualInterface?.addrs.find((one) => one.addr === addr)?.prefix ?? 0;
  const network = `${networkOf(addr, prefix)}/${prefix} `;
  return (
    !isNear({ addr, prefix }, addr) || (float.routes ?? []).some(({ to }) => to.startsWith(network))
  );
}

/**
 * Returns the devices on a farm's networks, which it uses unless a device is named. Returns null if
 * any device of the server is possible.
 */
function farmDevices(
  { service, farmLans, float }: ModuleConfig,
  { lans }: ClusterConfig,
  all: readonly OwnAddress[],
): ReadonlySet<string> | null {
  if (service.mode !== 'farm' || float !== undefined) return null;
  const nodes = lans.filter(({ name }) => farmLans.includes(name)).flatMap((lan) => lan.nodes);
  const devices = all.filter(({ addr }) => nodes.some(({ laddr }) => laddr === addr));
  return devices.length === 0 ? null : new Set(devices.map(({ device }) => device));
}

function placeOf({ cards }: VipInterface): string {
  return cards.length === 0 ? 'this server' : `${cards.join(' and ')} of this server`;
}
