/** The typed interface to native/filter/tunnel.h: the VXLAN device through which farms forward. */
import { isIPv4 } from 'node:net';
import { addressBytes, macBytes } from './filter-abi.ts';
import { builtFile, loadAddon } from './load.ts';

/** What every frame of a cluster carries, so that a stranger cannot just forge a sender. */
export interface TunnelKey {
  readonly vni: number;
  /** Six bytes, which take the place of the destination MAC address. */
  readonly token: Uint8Array;
}

/** Another server on one network. */
export interface TunnelPath {
  readonly node: number;
  readonly local: string;
  readonly remote: string;
}

export interface TunnelConfig extends TunnelKey {
  /** Frames are accepted from all of them. At most one for each node `sends`. */
  readonly paths: readonly (TunnelPath & { readonly sends: boolean })[];
  /** The only addresses for which frames are accepted, and the devices that they enter. */
  readonly cards: readonly { readonly vip: string; readonly index: number; readonly mac: string }[];
}

/** The last rounds in which a small probe and one of full size have come back, or 0. */
export interface Echoes {
  readonly small: number;
  readonly full: number;
}

export interface TunnelPrograms {
  runs(): boolean;
  echoed(remote: string): Echoes;
  /** Leaves the programs attached. */
  close(): void;
}

interface TunnelAddon {
  readonly NativeTunnel: new (
    objectPath: string,
    device: string,
    config: object,
  ) => Omit<TunnelPrograms, 'echoed'> & { echoed(remote: Uint8Array): Echoes };
  createVxlan(name: string, port: number): void;
  removeDevice(index: number): void;
}

const addon = (): TunnelAddon => loadAddon('filter') as TunnelAddon;
const wide = (addr: string): Uint8Array => addressBytes(isIPv4(addr) ? `::ffff:${addr}` : addr);

export const createVxlan = (name: string, port: number): void => addon().createVxlan(name, port);
export const removeDevice = (index: number): void => addon().removeDevice(index);

/** Attaches programs with this configuration, in the place of any former ones. */
export function attachTunnel(device: string, config: TunnelConfig): TunnelPrograms {
  const { NativeTunnel } = addon();
  const native = new NativeTunnel(builtFile('tunnel.bpf.o'), device, {
    ...config,
    paths: config.paths.map((one) => ({
      ...one,
      local: wide(one.local),
      remote: wide(one.remote),
    })),
    cards: config.cards.map((one) => ({ ...one, vip: wide(one.vip), mac: macBytes(one.mac) })),
  });
  return {
    runs: () => native.runs(),
    echoed: (remote) => native.echoed(wide(remote)),
    close: () => native.close(),
  };
}

/** The VXLAN header and the inner Ethernet header. */
const headerBytes = 8 + 14;
const probeType = 0x88b5;
const smallProbeBytes = 8;

/** Returns by how much a packet grows on its way to an address. */
export const overheadTo = (addr: string): number => (isIPv4(addr) ? 20 : 40) + 8 + headerBytes;

/** Returns the MAC address by which the filter names a node; see FARM_TUNNEL_MAC. */
export const tunnelMac = (node: number): string =>
  `06:68:66:76:78:${node.toString(16).padStart(2, '0')}`;

/** Returns the UDP payload that carries a packet through the tunnel (RFC 7348). */
export function encapsulate(key: TunnelKey, etherType: number, packet: Uint8Array): Buffer {
  const header = Buffer.alloc(headerBytes);
  header[0] = 0x08; // The VNI is valid.
  header.writeUIntBE(key.vni, 4, 3);
  header.set(key.token, 8);
  header.set(key.token, 14);
  header.writeUInt16BE(etherType, 20);
  return Buffer.concat([header, packet]);
}

/** Returns a tunnel_probe. With `fullBytes`, it is as large as a client's packet of that size. */
export function probeDatagram(key: TunnelKey, round: number, fullBytes?: number): Buffer {
  const probe = Buffer.alloc(Math.max(fullBytes ?? 0, smallProbeBytes));
  probe.writeUInt32LE(round);
  probe[4] = fullBytes === undefined ? 0 : 1;
  return encapsulate(key, probeType, probe);
}
