/**
 * One network device with the farm modules on it. A device has a single filter, so the virtual IPs, rules and
 * tables of all its modules are merged into one FilterConfig and committed by one flip.
 *
 * The order matters. To open a virtual IP, first load the filter with empty tables, then add the address, so
 * that the kernel never answers for an unfiltered virtual IP. To close it, remove the addresses first and the
 * filter last.
 *
 * A virtual IP that the filter no longer knows is not guarded: a packet that was sent from it a moment ago, and
 * still waits for the MAC address of a neighbour, would leave the server. A part of the filter can therefore
 * stay as a guard, without its addresses.
 */
import { isIPv4 } from 'node:net';
import { bucketCount, nobody, tableFlag } from '../../core/farm/types.ts';
import {
  bucketOfHost,
  type Filter,
  type FilterClaim,
  type FilterConfig,
  type FilterCounters,
  type FilterInfo,
  filterLimits,
  type FilterRule,
  type FilterTable,
  type FilterTunnel,
  type FilterVip,
  type OpenFilterOptions,
  type WhichSockets,
} from '../../native/filter.ts';
import { packConfig } from '../../native/filter-abi.ts';
import type { Link, LinkAddress } from '../../native/link.ts';
import { DeviceHook } from './device-hook.ts';
import { quietKernel } from './arp-sysctls.ts';
import { type ServedVip, servedVips } from './served-vips.ts';

/**
 * Neighbours are told again after this time, because Linux treats two announcements within a second
 * as one.
 */
const announceAgainMs = 1300;
/**
 * Time from a link coming up to the announcement. A server that was alone until then must not
 * attract the clients of the others.
 */
const linkSettleMs = 2000;

/** A virtual IP of a module on this device. */
export interface PartVip {
  readonly addr: string;
  readonly mode: FilterVip['mode'];
  readonly farmMac: string | null;
  /** The group whose table determines which server answers ARP and ND; -1 means every server. */
  readonly arpGroup: number;
  /** @see FilterVip.anyProto */
  readonly anyProto?: boolean;
  /** @see FilterVip.dynamicPorts */
  readonly dynamicPorts?: boolean;
  /** If given, packets reach other servers through the tunnel, on one of these networks. */
  readonly tunnelLans?: readonly string[];
  /** @see FilterVip.isHidden */
  readonly isHidden?: boolean;
  readonly isUnannounced?: boolean;
  /** @see Link.addAddress */
  readonly isRouted?: boolean;
  /** A TCP port at which each server answers for itself, whoever owns the sender's bucket. */
  readonly healthPort?: number;
}

/** A rule in which `vips` and `group` are numbers within its module. */
export interface PartRule extends Omit<FilterRule, 'vips' | 'table'> {
  readonly vips: readonly number[];
  readonly group: number;
}

/** The part of one module on this device. */
export interface DevicePart {
  readonly vips: readonly PartVip[];
  readonly rules: readonly PartRule[];
  /** One table per group, in the order of the module's groups. */
  readonly tables: readonly FilterTable[];
  readonly leaseSlot: number;
  /**
   * If true, the addresses are not on this server, and no packet leaves from them while the lease
   * is off. There are no rules then.
   */
  readonly isGuard?: true;
}

/** The server that answers for a virtual IP. */
export interface VipAnswerer {
  readonly addr: string;
  readonly farmMac: string | null;
  readonly node: number;
}

/** The result of checking and repairing a device. */
export interface DeviceUpkeep {
  /** What had been removed by others and was restored, each as the subject of a sentence. */
  readonly mended: readonly string[];
  /** Why the rest cannot be restored; empty if everything is there. */
  readonly failed: string;
}

/** The TCP and UDP packets that have arrived for a virtual IP, whichever server answered them. */
export interface ClientPackets {
  readonly addr: string;
  /** The places of the rules that were counted. Counts from different places cannot be compared. */
  readonly rules: string;
  readonly packets: number;
}

export interface DeviceOptions {
  readonly device: string;
  readonly pinDir: string;
  readonly hashKey: Uint8Array;
  readonly me: number;
  readonly link: Link;
  readonly openFilter: (options: OpenFilterOptions) => Filter;
  /** Called when `tunnelled` has changed. */
  readonly onTunnelled?: () => void;
}

interface PartPlace {
  readonly vip: number;
  readonly table: number;
  readonly rule: number;
}

export class FarmDevice {
  readonly hook: DeviceHook;
  readonly #options: DeviceOptions;
  readonly #filter: Filter;
  readonly #parts = new Map<string, DevicePart>();
  /** Where the virtual IPs, tables and rules of each module begin in the filter's configuration. */
  #places: ReadonlyMap<string, PartPlace> = new Map();
  /** Modules whose addresses are all on the device. */
  readonly #added = new Map<string, readonly PartVip[]>();
  #macs: readonly (string | null)[] = [];
  #tunnel: FilterTunnel | undefined;
  #gathering: boolean;
  /**
   * True if something was restored while the link was down. The neighbours are told once it is up.
   */
  #isUnheard = false;

  /** With `gathering`, parts are collected without effect until `release`. */
  constructor(options: DeviceOptions, gathering: boolean) {
    this.#gathering = gathering;
    this.#options = options;
    const { device, pinDir } = options;
    quietKernel(device);
    this.#filter = options.openFilter({ device, pinDir, hook: 'tc' });
    this.hook = new DeviceHook(this.#filter, gathering);
  }

  /** Returns the current name, because a device may be renamed while it is in use. */
  get name(): string {
    return this.info().device;
  }

  info(): FilterInfo {
    return this.#filter.info();
  }

  counters(): FilterCounters {
    return this.#filter.counters();
  }

  /**
   * Returns how many packets the rules of a module have accepted here and left to other servers. The counters belong to
   * the places of the rules, and begin anew when `place` changes.
   */
  traffic(module: string): {
    readonly place: number;
    readonly accepted: number;
    readonly dropped: number;
  } {
    const place = this.#places.get(module)?.rule ?? 0;
    const count = this.#parts.get(module)?.rules.length ?? 0;
    const own = this.counters().rules.slice(place, place + count);
    return {
      place,
      accepted: own.reduce((sum, { accepted }) => sum + accepted, 0),
      dropped: own.reduce((sum, { dropped }) => sum + dropped, 0),
    };
  }

  /**
   * Returns the packets for each virtual IP of a module that has a rule for TCP or UDP. The filter counts by rule, so
   * addresses that share a rule share its packets. Pings do not count, because they come from monitoring.
   */
  clientPackets(module: string): readonly ClientPackets[] {
    const part = this.#parts.get(module);
    const first = this.#places.get(module)?.rule;
    if (part === undefined || first === undefined) return [];
    const counted = this.counters().rules;
    return part.vips.flatMap(({ addr }, vip) => {
      const places = part.rules.flatMap(({ vips, proto }, at) =>
        proto !== 'icmp' && vips.includes(vip) ? [first + at] : [],
      );
      const own = places.flatMap((place) => counted[place] ?? []);
      const packets = own.reduce((sum, { accepted, dropped }) => sum + accepted + dropped, 0);
      return places.length === 0 ? [] : [{ addr, rules: places.join(), packets }];
    });
  }

  modules(): readonly string[] {
    return [...this.#parts.keys()];
  }

  /** Sets the MAC addresses of the cluster's nodes on this device's network, by node id. */
  setMacs(macs: readonly (string | null)[]): void {
    if (JSON.stringify(macs) === JSON.stringify(this.#macs)) return;
    this.#macs = macs;
    if (this.#parts.size > 0 && !this.#gathering) this.#commit();
  }

  /** Returns the virtual IPs that need the tunnel. */
  tunnelled(): readonly PartVip[] {
    return [...this.#parts.values()].flatMap(tunnelledOf);
  }

  setTunnel(tunnel: FilterTunnel): void {
    const former = this.#tunnel;
    if (tunnel.index === former?.index && tunnel.mtu === former.mtu) return;
    if (!this.#gathering && this.tunnelled().length > 0)
      this.#filter.commit({ ...this.#merge(), tunnel });
    this.#tunnel = tunnel;
  }

  /**
   * Sets the part of a module. Its addresses are added once the filter knows them. If the filter
   * refuses the part, the previous one stays. Anything left half done is completed by calling this
   * again.
   */
  setPart(module: string, part: DevicePart): void {
    const before = this.#parts.get(module);
    if (part.isGuard === true && before !== undefined) this.#removeAddresses(module, before);
    this.#parts.set(module, part);
    if (this.#gathering) return;
    try {
      this.#commit();
    } catch (error) {
      if (before === undefined) this.#parts.delete(module);
      else this.#parts.set(module, before);
      throw error;
    }
    if (!sameVips(tunnelledOf(before), tunnelledOf(part))) this.#options.onTunnelled?.();
    this.#addAddresses(module, part);
  }

  /** Encodes the configuration that `setPart` would commit, and discards it. Throws if it does not fit. */
  practise(module: string, part: DevicePart): void {
    packConfig(this.#layOut(new Map(this.#parts).set(module, part)).config);
  }

  /**
   * Ends the collecting of parts while an agent takes over an active filter. All parts are
   * committed together, because a commit without one of them would silence it for a moment.
   */
  release(): void {
    if (!this.#gathering) return;
    this.#gathering = false;
    this.hook.release();
    this.#commit();
    for (const [module, part] of this.#parts) this.#addAddresses(module, part);
  }

  /**
   * Removes the addresses and rules of a module. Returns true if no module is left on the device.
   */
  removePart(module: string): boolean {
    this.hook.forget(module);
    const part = this.#parts.get(module);
    if (part !== undefined) {
      this.#removeAddresses(module, part);
      this.#parts.delete(module);
      this.#forget();
      if (tunnelledOf(part).length > 0) this.#options.onTunnelled?.();
    }
    return this.#parts.size === 0;
  }

  /**
   * Restores what others have removed. A network manager that restarts removes addresses that it does
   * not know, the kernel removes IPv6 addresses when a link goes down, and a device may be recreated.
   * @param all the current addresses of this server.
   */
  lookAfter(all: readonly LinkAddress[]): DeviceUpkeep {
    if (this.#gathering || this.#parts.size === 0) return { mended: [], failed: '' };
    const filter = this.#filter.mend();
    const vips = [...this.#added.values()].flat();
    if (!filter.decides) {
      // Without the filter, every server would answer for these addresses, whatever the leases and
      // tables say.
      const bare = vips.filter((vip) => this.#entries(vip, all).length > 0);
      for (const vip of bare) this.#removeAddress(vip);
      return { mended: [], failed: filter.failed };
    }
    const settings = quietKernel(this.name).map((name) => `the setting ${name}`);
    const macs = this.#allowMacs(vips).map((mac) => `the entry for the farm MAC address ${mac}`);
    const gone = vips.filter((vip) => !this.#isWhole(vip, all));
    for (const vip of gone) this.#addAddress(vip);
    const programs = filter.mended.map((what) => `of the packet filter, ${what}`);
    const addresses = gone.map(({ addr }) => `the virtual IP ${addr}`);
    this.#tellOf(programs.length + addresses.length > 0);
    return { mended: [...programs, ...settings, ...macs, ...addresses], failed: filter.failed };
  }

  /** Returns whether the device is on and has a carrier. */
  isUp(): boolean {
    const { name } = this;
    return this.#options.link.devices().some((device) => device.up && device.name === name);
  }

  /**
   * Announces the virtual IPs of a module to the neighbours once, with the MAC address of the farm
   * or of this device.
   */
  announce(module: string): void {
    const { name } = this;
    const mac = this.#options.link.devices().find((device) => device.name === name)?.mac;
    const part = this.#parts.get(module);
    if (mac === undefined || part === undefined) return;
    for (const vip of part.vips.filter(({ isUnannounced }) => !isUnannounced))
      this.#options.link.announce(name, vip.addr, vip.farmMac ?? mac);
  }

  /** Returns the virtual IPs of a module at which this server answers at least some clients. */
  served(module: string): readonly ServedVip[] {
    const part = this.#parts.get(module);
    return part === undefined || part.isGuard === true ? [] : servedVips(this, part);
  }

  /** Returns the virtual IPs of all modules. */
  addrs(): readonly string[] {
    return [...this.#parts.values()].flatMap(({ vips }) => vips.map(({ addr }) => addr));
  }

  /** Returns the module for which the filter serves or guards an address. */
  moduleOf(addr: string): string | undefined {
    return [...this.#parts].find(([, { vips }]) => vips.some((vip) => vip.addr === addr))?.[0];
  }

  /**
   * Returns the IPv4 addresses of a farm module for which another server answers requests from this
   * one, with that server. `from` is this server's own address on the device.
   * @deprecated The path probes use `served`.
   */
  answerers(module: string, from: string): readonly VipAnswerer[] {
    const part = this.#parts.get(module);
    if (part === undefined || part.isGuard === true) return [];
    const bucket = bucketOfHost(this.#options.hashKey, from);
    return part.vips.flatMap(({ addr, farmMac, arpGroup }) => {
      const node = part.tables[arpGroup]?.owner[bucket] ?? nobody;
      const isOther = isIPv4(addr) && node !== nobody && node !== this.#options.me;
      return isOther ? [{ addr, farmMac, node }] : [];
    });
  }

  /**
   * Returns who else has used this virtual IP as a sender, and when (CLOCK_BOOTTIME), or null if
   * nobody has since the last commit.
   */
  claim(module: string, addr: string): FilterClaim | null {
    const place = this.#places.get(module);
    const at = this.#parts.get(module)?.vips.findIndex((vip) => vip.addr === addr) ?? -1;
    return place === undefined || at < 0 ? null : this.#filter.claim(place.vip + at);
  }

  /**
   * Returns the buckets in which this node still has TCP sockets, for each group of the module.
   * Empty if the module has no part here.
   */
  async socketBuckets(module: string, which?: WhichSockets): Promise<readonly Uint8Array[]> {
    const part = this.#parts.get(module);
    if (part === undefined) return [];
    const config = this.#merge();
    // The tables move if another module opens or closes its addresses during the count.
    const first = this.#places.get(module)?.table ?? 0;
    const maps = await this.#filter.socketBuckets(config, which);
    return maps.slice(first, first + part.tables.length);
  }

  /** Detaches the filter. Call this only when no module is left. */
  close(): void {
    this.#filter.detach();
  }

  #addAddresses(module: string, part: DevicePart): void {
    if (part.isGuard === true || sameVips(this.#added.get(module) ?? [], part.vips)) return;
    for (const vip of part.vips) this.#addAddress(vip);
    this.#added.set(module, part.vips);
  }

  /**
   * Always adds the address with the prefix length of a single host. With that of the network it
   * could become the first address of the network on the device. The kernel would then leave out
   * the route to the network when the server's own address comes back.
   */
  #addAddress(vip: PartVip): void {
    const { link } = this.#options;
    if (vip.farmMac !== null) link.allowMac(this.name, vip.farmMac);
    // An agent of an older version may have added the address with another prefix length. In IPv6,
    // an address can exist only once.
    const others = this.#entries(vip, link.addresses()).filter(
      ({ prefix }) => prefix !== wholePrefix(vip.addr),
    );
    for (const { addr, prefix } of others) link.removeAddress(this.name, addr, prefix);
    link.addAddress(this.name, vip.addr, wholePrefix(vip.addr), vip.isRouted);
  }

  #removeAddress(vip: PartVip): void {
    const { link } = this.#options;
    for (const { addr, prefix } of this.#entries(vip, link.addresses()))
      link.removeAddress(this.name, addr, prefix);
  }

  #removeAddresses(module: string, part: DevicePart): void {
    if (part.isGuard === true) return;
    this.#added.delete(module);
    for (const vip of part.vips) {
      this.#removeAddress(vip);
      if (vip.farmMac !== null) this.#options.link.disallowMac(this.name, vip.farmMac);
    }
  }

  /**
   * Returns the entries of a virtual IP on this device. There are two if somebody added it with
   * another prefix length.
   */
  #entries({ addr }: PartVip, all: readonly LinkAddress[]): readonly LinkAddress[] {
    return all.filter((entry) => entry.addr === addr && entry.device === this.name);
  }

  #isWhole(vip: PartVip, all: readonly LinkAddress[]): boolean {
    return this.#entries(vip, all).some(({ prefix }) => prefix === wholePrefix(vip.addr));
  }

  /**
   * Makes the device accept the farm MAC addresses again. Returns those that it had stopped
   * accepting.
   */
  #allowMacs(vips: readonly PartVip[]): readonly string[] {
    const macs = new Set(vips.flatMap(({ farmMac }) => farmMac ?? []));
    return [...macs].filter((mac) => this.#options.link.allowMac(this.name, mac) !== 'before');
  }

  /**
   * Informs the neighbours after something was restored. If the link is down, waits until it is up.
   */
  #tellOf(isMended: boolean): void {
    const isUp = (isMended || this.#isUnheard) && this.isUp();
    if (isMended && isUp) this.#announceAll();
    else if (isUp) setTimeout(() => this.#announceAll(), linkSettleMs).unref();
    this.#isUnheard = (isMended || this.#isUnheard) && !isUp;
  }

  /** Informs all neighbours that know an outdated MAC address of a virtual IP. */
  #announceAll(): void {
    const announce = (): void => {
      for (const module of this.#added.keys()) {
        try {
          this.announce(module);
        } catch {
          // The kernel refuses as long as the lease blocks the virtual IP, as it should.
        }
      }
    };
    announce();
    setTimeout(announce, announceAgainMs).unref();
  }

  /**
   * Removes a part from the filter. If that fails, either the device is gone, or the filter keeps a
   * virtual IP that no server has.
   */
  #forget(): void {
    try {
      if (!this.#gathering) this.#commit();
    } catch {
      return;
    }
  }

  #commit(): void {
    this.#filter.commit(this.#merge());
  }

  #merge(): FilterConfig {
    const { config, places } = this.#layOut(this.#parts);
    this.#places = places;
    return config;
  }

  #layOut(all: ReadonlyMap<string, DevicePart>) {
    const vips: FilterVip[] = [];
    const rules: FilterRule[] = [];
    const tables: FilterTable[] = [];
    const places = new Map<string, PartPlace>();
    const isGuard = ([, part]: readonly [string, DevicePart]): boolean => part.isGuard === true;
    const parts = [...all].toSorted((a, b) => Number(isGuard(a)) - Number(isGuard(b)));
    let localTable: number | undefined;
    for (const [name, part] of parts) {
      // If space is short, addresses that are in use take precedence over those that are only
      // guarded.
      if (part.isGuard && vips.length + part.vips.length > filterLimits.vips) continue;
      const firstVip = vips.length;
      // The first matching rule decides. This one is outside the part, so checks are no clients.
      const health = healthRule(part, firstVip);
      if (health !== null) {
        localTable ??= tables.push(ownedBy(this.#options.me)) - 1;
        rules.push({ ...health, table: localTable });
      }
      const firstTable = tables.length;
      places.set(name, { vip: firstVip, table: firstTable, rule: rules.length });
      for (const { arpGroup, tunnelLans, ...vip } of part.vips) {
        vips.push({
          ...vip,
          ...(tunnelLans && { isTunnelled: true }),
          leaseSlot: part.leaseSlot,
          arpTable: arpGroup < 0 ? -1 : firstTable + arpGroup,
        });
      }
      for (const { vips: ownVips, group, ...rule } of part.rules) {
        rules.push({
          ...rule,
          vips: ownVips.map((vip) => firstVip + vip),
          table: firstTable + group,
        });
      }
      for (const [group, table] of part.tables.entries()) {
        tables.push({ ...table, stay: stayOf(table, part.leaseSlot, group) });
      }
    }
    const config: FilterConfig = {
      vips,
      rules,
      tables,
      hashKey: this.#options.hashKey,
      me: this.#options.me,
      macs: this.#macs,
      tunnel: this.#tunnel,
    };
    return { config, places };
  }
}

/**
 * Returns the `FilterTable.stay` of a module's table. It is different for each table, whatever the
 * table's place in the configuration.
 */
function stayOf({ stay = 0 }: FilterTable, leaseSlot: number, group: number): number {
  const { leases, tables } = filterLimits;
  return stay === 0 ? 0 : (stay * leases + leaseSlot) * tables + group;
}

function healthRule(part: DevicePart, firstVip: number): Omit<FilterRule, 'table'> | null {
  const port = part.vips.find(({ healthPort }) => healthPort)?.healthPort;
  if (port === undefined || part.isGuard) return null;
  const vips = part.vips.flatMap(({ healthPort }, at) => (healthPort ? firstVip + at : []));
  return { vips, proto: 'tcp', portLow: port, portHigh: port, hash: 'on_addr' };
}

/** Returns a table in which this server, or nobody, owns all buckets. */
export function ownedBy(node: number | null): FilterTable {
  return {
    flags: new Uint8Array(bucketCount).fill(node === null ? 0 : tableFlag.own),
    owner: new Uint8Array(bucketCount).fill(node ?? nobody),
    holder: new Uint8Array(bucketCount).fill(nobody),
    view: 0,
  };
}

function tunnelledOf(part: DevicePart | undefined): readonly PartVip[] {
  return part?.vips.filter(({ tunnelLans }) => tunnelLans !== undefined) ?? [];
}

function sameVips(a: readonly PartVip[], b: readonly PartVip[]): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

function wholePrefix(addr: string): number {
  return isIPv4(addr) ? 32 : 128;
}
