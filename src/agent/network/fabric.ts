/**
 * What the modules of a node share in the kernel and on the network: devices with their filters, lease slots,
 * and the part of the heartbeats that describes modules.
 */
import { existsSync } from 'node:fs';
import { isIPv4 } from 'node:net';
import { join } from 'node:path';
import { arrivalDevice } from './arrival.ts';
import { arrivalOf } from '../../config/arrival.ts';
import type { ClusterConfig, Lan, ModuleConfig, VipInterface } from '../../config/model.ts';
import { isNear, nearest } from '../../config/reach.ts';
import { isTunnelled } from '../../config/tunnel.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { Beat, BeatConfig, BeatModule } from '../../native/beat.ts';
import { nameKey } from '../../native/beat-commands.ts';
import { bucketOfHost, type Filter, type OpenFilterOptions } from '../../native/filter.ts';
import { pinLeases } from '../../native/guest-guard.ts';
import type { Link, LinkAddress } from '../../native/link.ts';
import { type DeviceUpkeep, FarmDevice } from './device.ts';
import { Links } from '../../machine/interfaces.ts';
import { lansOf, type PeerTable } from '../peers/peers.ts';
import { Settling } from './link-settling.ts';
import { suspectMs } from '../policy/deadlines.ts';
import { Tunnel } from './tunnel.ts';

/** For this long after a boot, any missing address may still appear. */
const bootMs = 120_000;
/** Number of slots in the lease map; see native/filter/farm_abi.h. */
export const leaseSlotCount = 64;

export interface FabricOptions {
  readonly me: number;
  readonly beat: Beat;
  readonly link: Link;
  readonly peers: PeerTable;
  readonly openFilter: (options: OpenFilterOptions) => Filter;
  /** The folder for pinned BPF objects. */
  readonly pinDir: string;
  readonly clusterId: string;
  readonly beatKey: Uint8Array;
  /** Heartbeats that are signed with this key are accepted too. */
  readonly otherBeatKey?: Uint8Array | null;
  readonly hashKey: Uint8Array;
}

export class Fabric {
  readonly #options: FabricOptions;
  readonly #devices = new Set<FarmDevice>();
  readonly #slots = new Map<string, number>();
  readonly #announced = new Map<string, BeatModule>();
  /** The device that has this node's address on each network, or had it last. */
  readonly #lanDevices = new Map<string, string>();
  /** The devices and addresses of this server, and their changes. */
  readonly links: Links;
  readonly tunnel: Tunnel;
  readonly #settling: Settling;
  #cluster: ClusterConfig;
  #beatKeys: Pick<BeatConfig, 'key' | 'otherKey'>;
  /** Nodes whose heartbeats are silent, but whose agents can be reached. */
  #spoken = 0n;
  #onAnnounced: () => void = () => undefined;
  /**
   * True until all modules that a previous agent left running are back. Until then, their parts and
   * announcements are only collected.
   */
  #gathering = true;

  constructor(cluster: ClusterConfig, options: FabricOptions) {
    this.#cluster = cluster;
    this.#options = options;
    this.#beatKeys = { key: options.beatKey, otherKey: options.otherBeatKey };
    this.links = new Links(options.link);
    this.tunnel = new Tunnel({
      ...options,
      cluster: () => this.#cluster,
      devices: () => this.devices(),
    });
    this.#settling = new Settling({
      isUp: (device) => options.link.devices().some(({ name, up }) => up && name === device),
      nowMs: () => options.beat.nowMs(),
      restMs: () => suspectMs(this.#cluster) + 2 * this.#cluster.heartbeatMs,
    });
    this.#configureBeat();
  }

  get clusterId(): string {
    return this.#options.clusterId;
  }

  get link(): Link {
    return this.#options.link;
  }

  /**
   * Returns the name of the cluster's server that has reported this MAC address as its own, or null
   * if there is none.
   */
  serverOf(mac: string): string | null {
    for (const [network, device] of this.#networks()) {
      const id = this.#options.peers.macs(network, this.#macOf(device) ?? '').indexOf(mac);
      if (id >= 0) return this.#cluster.nodes.find((node) => node.id === id)?.name ?? null;
    }
    return null;
  }

  /** Returns the tag with which a probe's packet from this address names a bucket; see farm_abi.h. */
  probeTag(from: string, bucket: number): number {
    return 0xf000b000 + bucketOfHost(this.#options.hashKey, from) * 0x10000 + bucket;
  }

  /** Signs heartbeats with `key`, and accepts `other` as well. Resolves when that is in force. */
  async setBeatKeys(key: Uint8Array, other: Uint8Array | null): Promise<void> {
    this.#beatKeys = { key, otherKey: other };
    this.#configureBeat();
    await this.#options.beat.configured?.();
  }

  setCluster(cluster: ClusterConfig): void {
    this.#cluster = cluster;
    this.#configureBeat();
    this.updateMacs();
    this.#updateTunnel();
  }

  /**
   * Returns the lease slot of a module, which is the previous one if an earlier agent had assigned
   * one.
   */
  takeSlot(module: string, wanted: number | null): number {
    const taken = new Set(this.#slots.values());
    const known = this.#slots.get(module);
    if (known !== undefined) return known;
    let slot = wanted !== null && !taken.has(wanted) ? wanted : 0;
    while (taken.has(slot)) slot++;
    if (slot >= leaseSlotCount) throw new HoldfastError('HF-AGENT-011', { max: leaseSlotCount });
    this.#slots.set(module, slot);
    return slot;
  }

  /** Makes the heartbeat thread write the leases, even if no filter reads them. */
  keepLeases(): void {
    const { pinDir } = this.#options;
    if (existsSync(join(pinDir, 'leases'))) return;
    // A filter that has lost its pins puts its own map there.
    this.lookAfter();
    pinLeases(pinDir);
    this.#configureBeat();
  }

  releaseSlot(module: string): void {
    this.#slots.delete(module);
  }

  /**
   * Returns one device for each interface of the module, opened if necessary. HF-AGENT-008, -020
   * and -021 mean that something is missing that may appear later than this agent. They are not the
   * module's fault, and the caller should try again. `lans` are the networks that the configuration
   * refers to (Configured.clusterOf).
   */
  devicesFor(
    config: ModuleConfig,
    node: string,
    lans: readonly Lan[] = this.#cluster.lans,
  ): readonly FarmDevice[] {
    const { name: module } = config;
    const interfaces = config.vip?.interfaces ?? [];
    const names = interfaces.map((iface) => {
      const name = this.deviceName(config, iface, lans);
      if (name === null) throw new HoldfastError('HF-AGENT-008', { node, module });
      return name;
    });
    const there = new Set(this.#options.link.devices().map(({ name }) => name));
    const missing = names.find((name) => !there.has(name));
    if (missing !== undefined) {
      throw new HoldfastError('HF-AGENT-020', { device: missing, module });
    }
    const devices = names.map((name) => this.#open(name));
    const isSingle = config.service.mode === 'mirror' || config.float !== undefined;
    const wishes = interfaces.map((iface) => {
      if (isTunnelled(config, iface)) return 'tc';
      return iface.hook === 'auto' && isSingle ? 'any' : iface.hook;
    });
    for (const device of devices) {
      const own = wishes.filter((_wish, at) => devices[at] === device);
      this.#settling.watch(device.name, () => device.hook.ask(module, own));
    }
    const device = names.find((name) => !this.#gathering && !this.#settling.isReady(name));
    if (device !== undefined) throw new HoldfastError('HF-AGENT-021', { device });
    return devices;
  }

  /** Returns the device of an interface without opening it, or null if none fits. */
  deviceName(config: ModuleConfig, iface: VipInterface, lans = this.#cluster.lans): string | null {
    return iface.name ?? this.#deviceOf(config, iface, lans);
  }

  /** Detaches the filters of devices that no module uses. */
  closeDevices(devices: readonly FarmDevice[]): void {
    for (const device of devices) {
      // Until everything that a previous agent left is back, other modules may have their virtual
      // IPs on these devices.
      if (this.#gathering || device.modules().length > 0) continue;
      this.#devices.delete(device);
      device.close();
    }
  }

  devices(): readonly FarmDevice[] {
    return [...this.#devices];
  }

  /**
   * Puts the collected parts and announcements in force, after everything that the previous agent
   * left is back.
   */
  release(): void {
    this.#gathering = false;
    this.#say();
    // The first commit of each filter must already name the tunnel.
    this.#updateTunnel();
    for (const device of this.#devices) device.release();
    this.closeDevices(this.devices());
  }

  announce(module: string, entry: BeatModule): void {
    this.#announced.set(module, entry);
    this.#say();
  }

  silence(module: string): void {
    if (this.#announced.delete(module)) this.#say();
  }

  /** Returns what the heartbeats currently announce about the modules. */
  announced(): readonly BeatModule[] {
    return this.#gathering ? [] : [...this.#announced.values()];
  }

  /** Sets a function to call after each change of the announcements. */
  onAnnounced(listener: () => void): void {
    this.#onAnnounced = listener;
  }

  /** Sets the nodes whose echoes the leases of farms do not wait for. */
  setSpoken(nodes: bigint): void {
    this.#spoken = nodes;
    this.#say();
  }

  #say(): void {
    this.#tellBeat();
    if (!this.#gathering) this.#onAnnounced();
  }

  /**
   * Announces all modules at once, because a module that is missing in the heartbeats counts as
   * ended.
   */
  #tellBeat(): void {
    if (this.#gathering) return;
    const spoken = this.#spoken;
    const modules = this.announced().map((module) =>
      module.lease.rule === 'view' ? { ...module, lease: { ...module.lease, spoken } } : module,
    );
    this.#options.beat.announce(modules);
  }

  /**
   * Resolves when the heartbeat thread has applied the announcements, which proves that it is
   * running.
   */
  beating(): Promise<void> {
    this.#tellBeat();
    return this.#options.beat.announced();
  }

  /**
   * Returns the networks on which this node's address in cluster.xml is missing on all devices.
   * `all` is true if every one of its addresses is missing.
   */
  missingAddresses(): { readonly lans: readonly { lan: string; addr: string }[]; all: boolean } {
    const there = new Set(this.#options.link.addresses().map(({ addr }) => addr));
    const own = this.#cluster.lans.flatMap(({ name, nodes }) =>
      nodes
        .filter(({ node }) => node === this.#options.me)
        .map(({ laddr }) => ({ lan: name, addr: laddr })),
    );
    const lans = own.filter(({ addr }) => !there.has(addr));
    return { lans, all: own.length > 0 && lans.length === own.length };
  }

  /** Restores what others have removed on the devices of all modules; see FarmDevice.lookAfter. */
  lookAfter(): readonly (DeviceUpkeep & { readonly device: string })[] {
    let all: readonly LinkAddress[];
    try {
      all = this.#options.link.addresses();
    } catch {
      return []; // The next attempt follows in a second.
    }
    const found = this.devices().map((device) => {
      const { name } = device;
      try {
        return { device: name, ...device.lookAfter(all) };
      } catch (error) {
        return { device: name, mended: [], failed: messageOf(error) };
      }
    });
    // The heartbeat thread may have looked for the lease map while it was not pinned.
    if (found.some(({ mended }) => mended.length > 0)) this.#configureBeat();
    // The farms report what cannot be restored in the tunnel.
    const mended = this.#updateTunnel();
    return mended.length === 0
      ? found
      : [...found, { device: this.tunnel.name, mended, failed: '' }];
  }

  #updateTunnel(): readonly string[] {
    return this.#gathering ? [] : this.tunnel.update();
  }

  /**
   * Returns the MAC address of this node's device on each network. This includes a device that has
   * lost its address, because it still answers clients, and the other servers still forward to it.
   */
  ownMacs(): Readonly<Record<string, string>> {
    const macs: Record<string, string> = {};
    for (const [network, device] of this.#networks()) {
      const mac = this.#macOf(device);
      if (mac !== null) macs[network] = mac;
    }
    return macs;
  }

  /** Gives the devices the MAC addresses of the peers, which only vmac_directed needs. */
  updateMacs(): void {
    const networks = this.#networks();
    for (const device of this.#devices) {
      const own = this.#macOf(device.name);
      if (own === null) continue;
      const lists = networks.flatMap(([network, name]) =>
        name === device.name ? [this.#options.peers.macs(network, own)] : [],
      );
      const macs = lists[0]?.map((_mac, id) => lists.findLast((list) => list[id])?.[id] ?? null);
      if (macs !== undefined) device.setMacs(macs);
    }
  }

  /**
   * Returns the networks with this node's device on each. One that cluster.xml lacks is known to
   * the peers by its virtual IPs.
   */
  #networks(): readonly (readonly [network: string, device: string | null])[] {
    const lans = this.#cluster.lans.map((lan) => [lan.name, this.#lastDeviceOfLan(lan)] as const);
    const others = this.devices().filter(({ name }) => lans.every(([, device]) => device !== name));
    return [
      ...lans,
      ...others.flatMap((one) => one.addrs().map((addr) => [addr, one.name] as const)),
    ];
  }

  #open(name: string): FarmDevice {
    const known = this.devices().find((each) => each.name === name);
    if (known !== undefined) return known;
    const { link, me, hashKey, openFilter, pinDir } = this.#options;
    // A newly opened filter takes over the pinned lease map, which must be the one that the other
    // filters use.
    this.lookAfter();
    const onTunnelled = () => void this.#updateTunnel();
    const options = { device: name, pinDir, hashKey, me, link, openFilter, onTunnelled };
    const device = new FarmDevice(options, this.#gathering);
    this.#devices.add(device);
    // The first filter pins the lease map. Before that, there was nothing to renew.
    this.#configureBeat();
    this.updateMacs();
    return device;
  }

  #configureBeat(): void {
    this.#options.beat.configure(this.#beatConfig());
  }

  #beatConfig(): BeatConfig {
    const { me, clusterId, pinDir } = this.#options;
    const leaseMap = join(pinDir, 'leases');
    const cluster = this.#cluster;
    return {
      clusterId,
      me,
      ...this.#beatKeys,
      lans: cluster.lans.flatMap((lan) => {
        const own = lan.nodes.find((entry) => entry.node === me);
        if (own === undefined) return [];
        const peers = lan.nodes.filter((entry) => entry.node !== me);
        return [
          {
            name: lan.name,
            local: own.laddr,
            port: cluster.port,
            peers: peers.map(({ node, addr }) => {
              return { node, addr, number: lansOf(cluster, node).indexOf(lan) };
            }),
          },
        ];
      }),
      heartbeatMs: cluster.heartbeatMs,
      suspectMs: suspectMs(cluster),
      askMs: cluster.askMs,
      leaseMs: cluster.leaseMs,
      agentDeadlineMs: cluster.agentDeadlineMs,
      leaseMap: existsSync(leaseMap) ? leaseMap : null,
    };
  }

  /**
   * Chooses the device for an interface that names none. A farm uses the device on which it is
   * already running, or else the one on the farm network that contains its address, or else the one
   * on its first network. A mirror uses the device whose network contains its address, or else the
   * one on its first network, and so do floating addresses. Without ARP, the routes come first.
   */
  #deviceOf(config: ModuleConfig, iface: VipInterface, lans: readonly Lan[]): string | null {
    if (arrivalOf(iface) !== 'arp') {
      const routed = arrivalDevice(this.#options.link, iface);
      // On a wrong device, clients would pass by the filter, and after a boot routes come late.
      const mayCome = !this.#gathering && !iface.proxied && this.#options.beat.nowMs() < bootMs;
      if (routed !== null || mayCome) return routed;
    }
    const vip = iface.virtualInterface?.addrs[0]?.addr;
    if (config.service.mode !== 'mirror' && !config.float)
      return this.#deviceOfFarm(config, vip, lans);
    const own = this.#options.link.addresses();
    const near = vip === undefined ? null : nearestDevice(own, vip);
    // After a boot, the network of the virtual IP may appear later than that of the heartbeats.
    if (near !== null || (!this.#gathering && this.#mayCome(own, vip))) return near;
    return this.#deviceOfLan(config.heart?.heartbeats[0]?.lan ?? config.farmLans[0], lans);
  }

  #deviceOfFarm(
    config: ModuleConfig,
    vip: string | undefined,
    lans: readonly Lan[],
  ): string | null {
    const used = this.devices().find((device) => device.modules().includes(config.name));
    if (used !== undefined && config.vip?.interfaces.length === 1) return used.name;
    const devices = config.farmLans.map((lan) => this.#deviceOfLan(lan, lans));
    const own = this.#options.link.addresses().filter(({ device }) => devices.includes(device));
    const near = vip === undefined ? null : nearestDevice(own, vip);
    return near ?? devices[0] ?? null;
  }

  /**
   * Returns whether an address of this node is still missing on all devices and could be in the
   * network of the virtual IP.
   */
  #mayCome(own: readonly LinkAddress[], vip: string | undefined): boolean {
    const there = new Set(own.map(({ addr }) => addr));
    const missing = this.#cluster.lans
      .flatMap(({ nodes }) => nodes)
      .filter(({ node, laddr }) => node === this.#options.me && !there.has(laddr));
    if (this.#options.beat.nowMs() < bootMs) return missing.length > 0;
    // The prefix length is unknown until the address exists, so the most common one is assumed.
    return missing.some(({ laddr }) => {
      const likely = { addr: laddr, prefix: isIPv4(laddr) ? 24 : 64 };
      return vip !== undefined && isNear(likely, vip);
    });
  }

  #deviceOfLan(
    lanName: string | undefined,
    lans: readonly Lan[] = this.#cluster.lans,
  ): string | null {
    const lan = lans.find((entry) => entry.name === lanName);
    const own = lan?.nodes.find((entry) => entry.node === this.#options.me);
    if (own === undefined) return null;
    const found = this.#options.link.addresses().find((entry) => entry.addr === own.laddr);
    return found?.device ?? null;
  }

  #lastDeviceOfLan({ name, nodes }: Lan): string | null {
    if (!nodes.some(({ node }) => node === this.#options.me)) return null;
    const device = this.#deviceOfLan(name);
    if (device !== null) this.#lanDevices.set(name, device);
    return device ?? this.#lanDevices.get(name) ?? null;
  }

  #macOf(device: string | null): string | null {
    if (device === null) return null;
    return this.#options.link.devices().find((entry) => entry.name === device)?.mac ?? null;
  }
}

/**
 * Returns the device with the smallest network that contains the address, or null if there is none.
 */
export function nearestDevice(addresses: readonly LinkAddress[], other: string): string | null {
  return nearest(addresses, other)?.device ?? null;
}

/** Returns the key of a module in heartbeats. */
export const moduleKey = nameKey;
