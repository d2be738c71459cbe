/** The typed interface to native/link: addresses, neighbours and announcements, through rtnetlink and raw frames. */
import assert from 'node:assert';
import { writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { getSystemErrorName } from 'node:util';
import { HoldfastError } from '../errors.ts';
import {
  isRoutingDevice,
  needsParking,
  offerDevice,
  parkingDevice,
} from '../system/own-interfaces.ts';
import { loadAddon } from './load.ts';

export interface LinkDevice {
  readonly index: number;
  readonly name: string;
  readonly mac: string;
  readonly up: boolean;
  readonly mtu: number;
}

export interface LinkAddress {
  readonly device: string;
  readonly addr: string;
  readonly prefix: number;
}

/** A route to a network: through a gateway, or directly if `gateway` is null. */
export interface LinkRoute {
  readonly device: string;
  readonly to: string;
  readonly prefix: number;
  readonly gateway: string | null;
}

/** The number of the table that is used unless a rule says otherwise. */
export const mainTable = 254;

/** What to do with a route. `add` leaves an existing route to the same network as it is. */
const routeChanges = ['add', 'replace', 'remove'] as const;
export type RouteChange = (typeof routeChanges)[number];

/** How frames for a MAC address were admitted. before: they already were. */
export type Allowed = 'fdb' | 'promiscuous' | 'before';

export type LinkEvent =
  /** A device came up with carrier, lost it, or was removed. Only changes are reported. */
  | { readonly kind: 'link'; readonly device: string; readonly up: boolean }
  | {
      readonly kind: 'addr';
      readonly device: string;
      readonly addr: string;
      readonly added: boolean;
    }
  /** A qdisc or a tc filter was removed. */
  | { readonly kind: 'tc'; readonly device: string }
  /** The kernel reported more than could be kept. Read devices() and addresses() again. */
  | { readonly kind: 'overrun' };

export interface LinkConnections {
  /** One list for each address. An entry consists of the client's address, its port and the local port. */
  readonly lists: readonly Uint8Array[];
  /** The number of connections that were reset. */
  readonly reset: number;
  /** The processor time that the call took. */
  readonly cpuMs: number;
}

/** Returns the size of an entry in the list of an address. */
export const connectionBytes = (addr: string): number => (isIP(addr) === 4 ? 8 : 20);

export interface Link {
  devices(): readonly LinkDevice[];
  addresses(): readonly LinkAddress[];
  /** Adds an address (IPv6 without duplicate address detection). Does nothing if it already exists. */
  addAddress(device: string, addr: string, prefix: number, isRouted?: boolean): void;
  /** Removes an address. Does nothing if it does not exist. */
  removeAddress(device: string, addr: string, prefix: number): void;
  /**
   * Makes the network card accept frames for another MAC address (by an fdb self entry, or else promiscuous mode).
   */
  allowMac(device: string, mac: string): Allowed;
  disallowMac(device: string, mac: string): void;
  /**
   * Sends a gratuitous ARP request and reply, or an unsolicited NA with Override, once. The frames say that addr is
   * at mac, but are sent from the device's own MAC address, because a switch must not learn the location of a farm
   * MAC.
   */
  announce(device: string, addr: string, mac: string): void;
  /**
   * Asks by ARP or NS who has the address, three times within timeoutMs (1 to 60000). Resolves to the MAC address
   * of another host that answers or announces it, or to null.
   */
  probe(device: string, addr: string, timeoutMs: number): Promise<string | null>;
  /**
   * Asks by ARP or NS for `target`, with `from` as the sender at the device's own MAC address, so that the host
   * with the target learns where `from` is. Asks three times within timeoutMs, all hosts or only `via`. Resolves to
   * the MAC address that answered `from`, or to null.
   */
  ask(
    device: string,
    from: string,
    target: string,
    timeoutMs: number,
    via?: string | null,
  ): Promise<string | null>;
  /** Ends local TCP connections that use this address (SOCK_DESTROY). Resolves to their number. */
  resetConnections(addr: string): Promise<number>;
  /**
   * Lists the TCP connections of these addresses whose clients may still wait for something, and with `reset` also ends
   * them. Connections of an address with itself are left out.
   */
  connections(addrs: readonly string[], reset?: boolean): Promise<LinkConnections>;
  /**
   * Makes the clients in such a list send a segment, which this kernel answers with an RST unless it knows their
   * connection ("tickle ACK"). Returns the number of clients to which something was sent.
   */
  tickle(addr: string, list: Uint8Array): number;
  /** Switches a device on or off, as `ip link set` does. Returns whether that changed anything. */
  switchDevice(device: string, on: boolean): boolean;
  /**
   * Removes the neighbours on a device whose MAC addresses the kernel does not know, and drops the packets that wait
   * for them.
   */
  forgetUnresolved(device: string): void;
  /** Returns the routes of a table. Routes over several devices at once are missing. */
  routes(table: number): readonly LinkRoute[];
  /** Changes a route of a table. Returns whether that changed anything. */
  changeRoute(table: number, route: LinkRoute, change: RouteChange): boolean;
  /** Sets whether packets from an address use a table. Returns whether that changed anything. */
  changeRule(addr: string, table: number, on: boolean): boolean;
  /** Sets the only listener, which receives all changes from now on. */
  onEvents(listener: (event: LinkEvent) => void): void;
  /** Sends a state line to the service manager ($NOTIFY_SOCKET). Returns false if there is none. */
  notify(state: string): boolean;
  close(): void;
}

interface NativeEvent {
  readonly kind: 'link' | 'addr' | 'overrun' | 'tc';
  readonly on: boolean;
  readonly index: number;
  readonly device: string;
  readonly addr: string;
}

/** The methods whose arguments or results are different in the addon. */
type Converted = 'devices' | 'addresses' | 'ask' | 'connections' | 'routes' | 'changeRoute';

interface NativeLink extends Omit<Link, Converted | 'onEvents' | 'notify'> {
  addIdleDevice(device: string): void;
  devices(): (LinkDevice & { readonly index: number })[];
  addresses(): { readonly index: number; readonly addr: string; readonly prefix: number }[];
  ask(...question: Required<Parameters<Link['ask']>>): Promise<string | null>;
  connections(reset: boolean, ...addrs: readonly string[]): Promise<LinkConnections>;
  routes(table: number): { readonly index: number; to: string; prefix: number; gateway: string }[];
  changeRoute(
    device: string,
    table: number,
    to: string,
    prefix: number,
    gateway: string,
    change: number,
  ): boolean;
  watch(listener: (events: readonly NativeEvent[]) => void): void;
}

interface LinkAddon {
  readonly Link: new () => NativeLink;
  notify(state: string): boolean;
}

/** Converts an error of the addon (errno, syscall) to one of the registry. */
function refused(what: string, error: unknown): HoldfastError {
  const { errno, syscall } = error as { errno?: number; syscall?: string };
  const reason =
    errno === undefined ? String(error) : `${syscall ?? ''}: ${getSystemErrorName(-errno)}`;
  return new HoldfastError('HF-NATIVE-020', { what, reason }, null, error);
}

const probeMsMax = 60_000;

function checkAddress(addr: string, prefix?: number): void {
  const family = isIP(addr);
  assert(family !== 0, `${addr} is not an address`);
  assert(prefix === undefined || (prefix >= 0 && prefix <= (family === 4 ? 32 : 128)), 'prefix');
}

/** Opens the interface for the network namespace of this process. Throws HF-NATIVE-001 and HF-NATIVE-020. */
export function openLink(): Link {
  return new NetlinkLink(loadAddon('link') as LinkAddon);
}

class NetlinkLink implements Link {
  private readonly addon: LinkAddon;
  private readonly native: NativeLink;
  /** Whether each device was up when it was last reported, by index. The kernel repeats itself. */
  private readonly wasUp = new Map<number, boolean>();

  constructor(addon: LinkAddon) {
    this.addon = addon;
    this.native = new addon.Link();
  }

  private call<T>(what: string, work: () => T): T {
    try {
      return work();
    } catch (error) {
      throw refused(what, error);
    }
  }

  private allDevices(): readonly LinkDevice[] {
    return this.call('to list the devices', () => this.native.devices());
  }

  devices(): readonly LinkDevice[] {
    return this.allDevices().filter(({ name }) => !isRoutingDevice(name));
  }

  /** A parked address is listed with its card. */
  addresses(): readonly LinkAddress[] {
    const all = this.allDevices();
    const cards = all.filter(({ name }) => !isRoutingDevice(name));
    const names = new Map(cards.map(({ index, name }) => [index, name]));
    for (const parking of all.filter(({ name }) => isRoutingDevice(name))) {
      const card = cards.find(({ index }) => parkingDevice(index) === parking.name);
      if (card !== undefined) names.set(parking.index, card.name);
    }
    const list = this.call('to list the addresses', () => this.native.addresses());
    return list.flatMap(({ index, addr, prefix }) => {
      const device = names.get(index);
      return device === undefined ? [] : [{ device, addr, prefix }];
    });
  }

  /** @param isRouted gives it a dummy peer and may park it, so that routing daemons see only its offer */
  addAddress(device: string, addr: string, prefix: number, isRouted = false): void {
    checkAddress(addr, prefix);
    this.call(`to add ${addr}/${prefix} to ${device}`, () => {
      const place = isRouted ? this.routedPlace(device, addr) : device;
      this.native.addAddress(place, addr, prefix, isRouted);
      if (place !== device) this.native.removeAddress(device, addr, prefix);
    });
  }

  /** Returns the device for a routed address of a card, and prepares it. */
  private routedPlace(card: string, addr: string): string {
    const all = this.native.devices();
    const index = all.find(({ name }) => name === card)?.index;
    if (index === undefined) return card;
    const parking = parkingDevice(index);
    if (!all.some(({ name }) => name === parking)) {
      if (!needsParking()) return card;
      this.native.addIdleDevice(parking);
    }
    if (isIP(addr) === 6) writeFileSync(`/proc/sys/net/ipv6/conf/${parking}/disable_ipv6`, '0');
    this.native.switchDevice(parking, true);
    return parking;
  }

  removeAddress(device: string, addr: string, prefix: number): void {
    checkAddress(addr, prefix);
    this.call(`to remove ${addr}/${prefix} from ${device}`, () => {
      this.native.removeAddress(device, addr, prefix);
      const all = this.native.devices();
      // What was parked for a card that has been deleted since goes as well.
      const kept = all.flatMap(({ name, index }) => (name === device ? [] : parkingDevice(index)));
      for (const { name } of all) {
        if (isRoutingDevice(name) && name !== offerDevice && !kept.includes(name))
          this.native.removeAddress(name, addr, prefix);
      }
    });
  }

  allowMac(device: string, mac: string): Allowed {
    return this.call(`to let ${mac} in on ${device}`, () => this.native.allowMac(device, mac));
  }

  disallowMac(device: string, mac: string): void {
    this.call(`to shut ${mac} out on ${device}`, () => this.native.disallowMac(device, mac));
  }

  announce(device: string, addr: string, mac: string): void {
    checkAddress(addr);
    this.call(`to announce ${addr} on ${device}`, () => this.native.announce(device, addr, mac));
  }

  async probe(device: string, addr: string, timeoutMs: number): Promise<string | null> {
    checkAddress(addr);
    assert(timeoutMs >= 1 && timeoutMs <= probeMsMax, 'timeoutMs');
    try {
      return await this.native.probe(device, addr, Math.round(timeoutMs));
    } catch (error) {
      throw refused(`to probe for ${addr} on ${device}`, error);
    }
  }

  async ask(
    device: string,
    from: string,
    target: string,
    timeoutMs: number,
    via: string | null = null,
  ): Promise<string | null> {
    checkAddress(from);
    checkAddress(target);
    assert(timeoutMs >= 1 && timeoutMs <= probeMsMax, 'timeoutMs');
    try {
      return await this.native.ask(device, from, target, Math.round(timeoutMs), via);
    } catch (error) {
      throw refused(`to ask for ${target} as ${from} on ${device}`, error);
    }
  }

  async resetConnections(addr: string): Promise<number> {
    checkAddress(addr);
    try {
      return await this.native.resetConnections(addr);
    } catch (error) {
      throw refused(`to end the connections of ${addr}`, error);
    }
  }

  async connections(addrs: readonly string[], reset = false): Promise<LinkConnections> {
    for (const addr of addrs) checkAddress(addr);
    try {
      return await this.native.connections(reset, ...addrs);
    } catch (error) {
      throw refused(`to list the connections of ${addrs.join(', ')}`, error);
    }
  }

  tickle(addr: string, list: Uint8Array): number {
    checkAddress(addr);
    return this.call(`to prompt the former clients of ${addr}`, () =>
      this.native.tickle(addr, list),
    );
  }

  switchDevice(device: string, on: boolean): boolean {
    return this.call(`to switch ${device} ${on ? 'on' : 'off'}`, () =>
      this.native.switchDevice(device, on),
    );
  }

  forgetUnresolved(device: string): void {
    this.call(`to remove neighbours on ${device}`, () => this.native.forgetUnresolved(device));
  }

  routes(table: number): readonly LinkRoute[] {
    const names = new Map(this.devices().map((device) => [device.index, device.name]));
    const list = this.call('to list the routes', () => this.native.routes(table));
    return list.flatMap(({ index, to, prefix, gateway }) => {
      const device = names.get(index);
      return device === undefined ? [] : [{ device, to, prefix, gateway: gateway || null }];
    });
  }

  changeRoute(table: number, route: LinkRoute, change: RouteChange): boolean {
    const { device, to, prefix, gateway } = route;
    checkAddress(to, prefix);
    return this.call(`to ${change} the route to ${to}/${prefix} through ${device}`, () =>
      this.native.changeRoute(
        device,
        table,
        to,
        prefix,
        gateway ?? '',
        routeChanges.indexOf(change),
      ),
    );
  }

  changeRule(addr: string, table: number, on: boolean): boolean {
    checkAddress(addr);
    return this.call(`to choose the routes of ${addr}`, () =>
      this.native.changeRule(addr, table, on),
    );
  }

  onEvents(listener: (event: LinkEvent) => void): void {
    const tell = (events: readonly NativeEvent[]) => {
      for (const event of events) {
        const told = this.translate(event);
        if (told !== null) listener(told);
      }
    };
    for (const { index, up } of this.native.devices()) this.wasUp.set(index, up);
    this.call('to watch the devices', () => this.native.watch(tell));
    // Changes that happened between the two lines above are reported here, so that none is missed.
    for (const { index, name, up } of this.native.devices()) {
      tell([{ kind: 'link', on: up, index, device: name, addr: '' }]);
    }
  }

  private translate(event: NativeEvent): LinkEvent | null {
    const { kind, device, addr, on, index } = event;
    if (kind === 'overrun') return { kind };
    if (isRoutingDevice(device)) return null;
    if (kind === 'addr') return { kind, device, addr, added: on };
    if (kind === 'tc') return { kind, device };
    if (this.wasUp.get(index) === on) return null;
    this.wasUp.set(index, on);
    return { kind, device, up: on };
  }

  notify(state: string): boolean {
    return this.addon.notify(state);
  }

  close(): void {
    this.native.close();
  }
}
