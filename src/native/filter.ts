/** The typed interface to native/filter: the packet filter that decides which server answers a client. */
import { uptime } from 'node:os';
import { HoldfastError, messageOf } from '../errors.ts';
import { addressBytes, maxRules, packConfig, reasonNames, usedRules } from './filter-abi.ts';
import { builtFile, loadAddon } from './load.ts';

/** Where the filter is attached, best first. */
export type Hook = 'xdp-native' | 'xdp-generic' | 'tc';

/** How incoming packets reach every server. See docs/concepts/farm.md. */
export type DeliveryMode = 'vmac_invisible' | 'vmac_directed';

/** Which properties of a client are hashed to a bucket. */
export type HashMode = 'on_addr' | 'on_port' | 'on_ipid';

/** Number of buckets of one table. */
export const bucketCount = 4096;

/** Bits of FilterTable.flags. */
export const bucketFlag = {
  own: 1,
  hold: 2,
  quiet: 4,
  sessions: 8,
  heir: 16,
  bound: 32,
  kept: 64,
  relay: 128,
} as const;

/** One virtual IP, as the filter needs it. */
export interface FilterVip {
  readonly addr: string;
  readonly mode: DeliveryMode;
  /** The farm MAC that answers ARP and ND in vmac_invisible; null in vmac_directed. */
  readonly farmMac: string | null;
  /** Index in the node's lease map. The VIP is silent once that lease has expired. */
  readonly leaseSlot: number;
  /**
   * The table whose owner of the requester's bucket answers ARP and ND, and ICMP that no rule names. If it is -1,
   * the table of the VIP's first rule applies to ICMP and, in vmac_directed, to ARP and ND. In vmac_invisible,
   * every live server then answers ARP and ND, with the same farm MAC.
   */
  readonly arpTable: number;
  /** In directed mode: broadcast ARP and multicast ND for the address get no answer. */
  readonly isHidden?: boolean;
  /** If true, the table for ICMP also decides about all other traffic that no rule names. */
  readonly anyProto?: boolean;
  /** If true, that table decides about TCP ports from 1024 up that listen on the VIP itself. */
  readonly dynamicPorts?: boolean;
  /** If true, packets for other servers go into FilterConfig.tunnel, which needs the hook tc. */
  readonly isTunnelled?: boolean;
}

/** Traffic to a VIP that is shared among the servers. Traffic to a VIP that no rule matches is dropped. */
export interface FilterRule {
  /** Indexes in FilterConfig.vips. */
  readonly vips: readonly number[];
  readonly proto: 'tcp' | 'udp' | 'icmp';
  /** Only for TCP and UDP. A rule for ICMP covers all of it. */
  readonly portLow: number;
  readonly portHigh: number;
  /** on_port is for tcp and udp, and on_ipid only for udp. ICMP is always hashed by the client's address. */
  readonly hash: HashMode;
  /** Index in FilterConfig.tables. */
  readonly table: number;
}

/** One bucket table, compiled for this node. All three arrays have bucketCount entries. */
export interface FilterTable {
  /** Bits of bucketFlag. */
  readonly flags: Uint8Array;
  /** Node id of the owner; 255 if there is none. */
  readonly owner: Uint8Array;
  /**
   * Node id of the next server to ask if this one does not have the socket of a connection; 255 if this server is
   * the last. The holders of a bucket are asked one after another, starting from its owner.
   */
  readonly holder: Uint8Array;
  /**
   * Identifies the table, and this server's present stay in the farm. When it changes, the UDP sessions in buckets
   * with the flag `sessions` are forgotten. If it is absent, none are remembered.
   */
  readonly stay?: number;
  /** A number from 0 to 65535, which is the same on two servers whose tables come from the same view. */
  readonly view: number;
  /** The same number of the view to which the flag `kept` refers. */
  readonly pledged?: number;
}

/** Maximum number of VIPs, rules, tables, lease slots and nodes in one filter. */
export const filterLimits = { vips: 32, rules: 64, tables: 16, leases: 64, nodes: 64 } as const;

/** Everything that one filter enforces. It is replaced as a whole, in one atomic step. */
export interface FilterConfig {
  readonly vips: readonly FilterVip[];
  readonly rules: readonly FilterRule[];
  readonly tables: readonly FilterTable[];
  /** The cluster's SipHash key, 16 bytes. */
  readonly hashKey: Uint8Array;
  /** This node's id, 0 to 63. */
  readonly me: number;
  /** The MAC address of each node on this device's network, by node id; null if unknown. */
  readonly macs: readonly (string | null)[];
  readonly tunnel?: FilterTunnel | undefined;
}

export interface FilterTunnel {
  /** The index of its device. */
  readonly index: number;
  /** The largest packet that fits into it. Clients are told a corresponding MSS. */
  readonly mtu: number;
}

/** What was attached, and why. */
export interface FilterInfo {
  readonly device: string;
  readonly hook: Hook;
  /** Sentences that say why the wanted hook is not used. */
  readonly reasons: readonly string[];
  /** True when a filter pinned by an earlier process was taken over without a gap. */
  readonly adopted: boolean;
  /** Why the filter cannot see connections behind DNAT. It is absent if the filter sees them. */
  readonly conntrackRefused?: string;
}

/** Packets by reason. The names are metric labels. */
export interface FilterCounters {
  readonly reasons: Readonly<Record<string, number>>;
  /** For each rule, in the order of FilterConfig.rules. */
  readonly rules: readonly { readonly accepted: number; readonly dropped: number }[];
}

/** Another host that used a VIP of vmac_directed as its own address (in ARP, or in a neighbour advertisement). */
export interface FilterClaim {
  readonly mac: string;
  /** When the last such frame arrived (CLOCK_BOOTTIME, ms). */
  readonly atMs: number;
}

/** The result of checking an open filter. */
export interface FilterUpkeep {
  /** What was missing and has been restored. */
  readonly mended: readonly string[];
  /** Why the rest cannot be restored; empty if the filter is complete. */
  readonly failed: string;
  /** If false, nothing filters the packets of the device, and it must not have any VIP. */
  readonly decides: boolean;
}

export interface Filter {
  info(): FilterInfo;
  /**
   * Restores parts of the filter that others have removed: programs, links and pins. The present configuration
   * stays in force, even on a device that was created again.
   */
  mend(): FilterUpkeep;
  /**
   * Moves the filter to a hook without a gap, or to tc if that hook cannot be used. While the filter has VIPs, a
   * move that could reset the card needs `mayReset`. The filter of another version moves at the first commit.
   */
  choose(hook: Hook | 'auto', mayReset: boolean): void;
  /** Replaces the whole configuration with a single store, so that no packet sees half of it. */
  commit(config: FilterConfig): void;
  /** Lets the VIPs of a lease slot answer for `forMs` from now. For the agent, holdfastd does this. */
  renewLease(slot: number, forMs: number): void;
  counters(): FilterCounters;
  /** Returns the other host that has used the VIP with this index since the last commit, or null. */
  claim(vip: number): FilterClaim | null;
  /**
   * Returns, for each table, the buckets that still have a local TCP socket or a live UDP session: bit n of the
   * 512-byte map is bucket n. Walks sock_diag outside the JavaScript thread.
   */
  socketBuckets(config: FilterConfig, which?: WhichSockets): Promise<readonly Uint8Array[]>;
  /**
   * Detaches and unpins the filter. The VIPs must be removed first. If the process ends without this call, the
   * filter stays in place.
   */
  detach(): void;
}

/**
 * `halfOpen` selects only TCP connections whose handshake is not complete, and `closing` those that were closed here
 * and whose end the client has not acknowledged yet. The default is `all`.
 */
export type WhichSockets = 'all' | 'halfOpen' | 'closing';

export interface OpenFilterOptions {
  readonly device: string;
  /**
   * Folder on a bpffs, which is mounted there if there is none. It contains `leases` and one folder for each
   * device.
   */
  readonly pinDir: string;
  /** The default is native XDP where it is harmless, and otherwise tc. An adopted filter stays where it is. */
  readonly hook?: Hook | 'auto';
  /** The default is build/Release/farm.bpf.o of this package. */
  readonly objectPath?: string;
  /** For tests: false simulates a kernel before 6.6, which has no tcx. */
  readonly tcx?: boolean;
}

/** The NativeFilter that native/filter/addon.cc exports. */
export interface NativeFilter {
  info(): FilterInfo;
  mend(): FilterUpkeep;
  choose(hook: Hook | 'auto', mayReset: boolean): void;
  /** Returns how long it took to copy and activate the configuration, in ns. */
  commit(config: Uint8Array): number;
  counters(): Float64Array;
  claim(vip: number): { readonly atMs: number; readonly mac: readonly number[] } | null;
  sockets(config: Uint8Array, halfOpenOnly?: boolean, closingOnly?: boolean): Promise<Uint8Array[]>;
  detach(): void;
  testRun(
    program: 'xdp' | 'tc' | 'host' | 'egress',
    packet: Uint8Array,
    repeat: number,
    flags?: number,
  ): { verdict: number; ns: number; packet: Uint8Array };
  setLease(slot: number, until: bigint): void;
  setStandby(at: number, word: bigint): void;
}

/** An open program or attachment of the addon. It is removed when it is closed. */
export interface NativeFd {
  close(): void;
}

/** The whole addon. Everything except NativeFilter, bucketOf and attachPass is for tests and benchmarks. */
export interface FilterAddon {
  readonly NativeFilter: new (options: {
    device: string;
    pinDir: string;
    hook: Hook | 'auto' | 'none' | 'shadow';
    objectPath: string;
    tcx?: boolean;
  }) => NativeFilter;
  /** Sizes and offsets of farm_abi.h. */
  layout(): Record<string, number> & { reasons: string[] };
  /** Returns the bucket of a host by its IPv4 address alone. Both arguments are bytes. */
  bucketOf(hashKey: Uint8Array, addr: Uint8Array): number;
  /** Attaches an XDP program that passes everything, which the far end of a veth needs for XDP_TX. */
  attachPass(device: string): NativeFd;
  /** Moves this thread, and the processes that it starts, into separate namespaces. */
  sandbox(): void;
  /** Switches generic receive offload of a device on or off. */
  setGro(device: string, on: boolean): void;
  loadProgram(objectPath: string, name: string): NativeFd;
  attachProgram(program: NativeFd, device: string, native: boolean): NativeFd;
  /** Attaches it in the same way as the filter. Without tcx, it stays until clsact is deleted. */
  attachAtTc(program: NativeFd, device: string): NativeFd;
  /** Sends many frames from `device`, by means of the veth pair `from` and `to`. See native/filter/generator.h. */
  readonly Generator: new (
    objectPath: string,
    from: string,
    to: string,
    device: string,
  ) => FrameGenerator;
}

export interface FrameGenerator {
  /** Sends at least `count` frames like this one, from random clients. Returns the ns per frame. */
  send(frame: Uint8Array, count: number): number;
}

let filterAddon: FilterAddon | undefined;

export function loadFilterAddon(): FilterAddon {
  return (filterAddon ??= loadAddon('filter') as FilterAddon);
}

/** Returns the bucket that decides which server answers a host's ARP requests. */
export function bucketOfHost(hashKey: Uint8Array, addr: string): number {
  return loadFilterAddon().bucketOf(hashKey, addressBytes(addr));
}

/** Returns the path of the BPF object that the build creates. */
export function filterObjectPath(): string {
  return builtFile('farm.bpf.o');
}

class FilterImpl implements Filter {
  readonly #native: NativeFilter;
  readonly #device: string;
  #rules = 0;

  constructor(native: NativeFilter, device: string) {
    this.#native = native;
    this.#device = device;
  }

  info(): FilterInfo {
    return this.#native.info();
  }

  mend(): FilterUpkeep {
    return this.#native.mend();
  }

  choose(hook: Hook | 'auto', mayReset: boolean): void {
    this.#native.choose(hook, mayReset);
  }

  commit(config: FilterConfig): void {
    const packed = packConfig(config);
    try {
      this.#native.commit(packed);
    } catch (error) {
      const values = { device: this.#device, reason: messageOf(error) };
      throw new HoldfastError('HF-NATIVE-012', values, null, error);
    }
    this.#rules = usedRules(packed);
  }

  renewLease(slot: number, forMs: number): void {
    // The uptime is the filter's clock, CLOCK_BOOTTIME, rounded down. So a lease never ends late.
    this.#native.setLease(slot, forMs > 0 ? BigInt(Math.floor(uptime() * 1e9 + forMs * 1e6)) : 0n);
  }

  counters(): FilterCounters {
    const flat = this.#native.counters();
    const reasons: Record<string, number> = {};
    for (const [at, name] of reasonNames.entries()) reasons[name] = flat[at] ?? 0;
    const rules = [];
    for (let rule = 0; rule < Math.min(this.#rules, maxRules); rule++) {
      const at = reasonNames.length + 2 * rule;
      rules.push({ accepted: flat[at] ?? 0, dropped: flat[at + 1] ?? 0 });
    }
    return { reasons, rules };
  }

  claim(vip: number): FilterClaim | null {
    const found = this.#native.claim(vip);
    if (found === null) return null;
    const mac = found.mac.map((byte) => byte.toString(16).padStart(2, '0')).join(':');
    return { mac, atMs: found.atMs };
  }

  async socketBuckets(config: FilterConfig, which?: WhichSockets): Promise<readonly Uint8Array[]> {
    const packed = packConfig(config);
    try {
      return await this.#native.sockets(packed, which === 'halfOpen', which === 'closing');
    } catch (error) {
      throw new HoldfastError('HF-NATIVE-013', { reason: messageOf(error) }, null, error);
    }
  }

  detach(): void {
    this.#native.detach();
  }
}

/**
 * Attaches the filter to a device, or adopts the one that an earlier process left there. Until the first commit, a
 * new filter has no VIPs and passes everything, and an adopted one continues unchanged. Throws HF-NATIVE-010 with
 * the reason if no hook is available.
 */
export function openFilter(options: OpenFilterOptions): Filter {
  const { NativeFilter } = loadFilterAddon();
  try {
    const native = new NativeFilter({
      device: options.device,
      pinDir: options.pinDir,
      hook: options.hook ?? 'auto',
      objectPath: options.objectPath ?? filterObjectPath(),
      tcx: options.tcx ?? true,
    });
    return new FilterImpl(native, options.device);
  } catch (error) {
    const values = { device: options.device, reason: messageOf(error) };
    throw new HoldfastError('HF-NATIVE-010', values, null, error);
  }
}
