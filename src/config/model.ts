/**
 * The typed model of cluster.xml and userconfig.xml. Durations are in ms, and the unit is the last
 * part of a name.
 */
import type { AlertsConfig } from './alerts-model.ts';
import type { MirrorPace, mirrorProfiles } from '../core/mirror/timing.ts';
import type { DefaultPrim } from '../core/mirror/types.ts';
import type { RebootLimits } from '../core/recovery/reboot.ts';
import type { Rule } from '../core/checks/failover-rules.ts';
import type { DnsConfig } from './dns-model.ts';
import type { FloatConfig } from './float-model.ts';
import type { ProviderConfig } from './provider-model.ts';
import type { ServerCheckConfig } from './server-checks.ts';

export type { DefaultPrim } from '../core/mirror/types.ts';

export interface BackupConfig {
  /** A location of restic, without credentials. */
  readonly repository: string;
  /** The name of the secret with the password. */
  readonly secret: string;
  /** Null if backups are made only on request. */
  readonly everyMs: number | null;
  /** "all", or rules of `restic forget` such as "within=2d daily=14". */
  readonly keep: string;
  /** The time between rehearsals of the latest backup, or null if there is no schedule. */
  readonly rehearseEveryMs: number | null;
  /** The module's signature without this element, on which no takeover depends. */
  readonly signatureWithout: string;
}

export interface DrillConfig {
  /** A script in bin/, or null if the health gate alone decides. */
  readonly probe: string | null;
  /** The time between scheduled rehearsals, or null if there is no schedule. */
  readonly everyMs: number | null;
  readonly timeoutMs: number;
  /** @deprecated It has no effect, because a rehearsal holds no changes back. */
  readonly backlogBytes: number;
  /** A folder for the changes of a rehearsal. Without one, they are kept in memory. */
  readonly scratch?: string;
  /** The limit of its memory. By default, that is half of what is available. */
  readonly memoryBytes?: number;
  /** The module is at risk until its secondary is proven, and rehearses whenever it is not. */
  readonly proof?: boolean;
}

/** How other servers observe the virtual IPs of a module. */
export interface ProbeConfig {
  readonly enabled: boolean;
  readonly intervalMs: number;
  /** The id of the server that sends the probes. With null, the module's other servers do. */
  readonly observer: number | null;
  /** The TCP ports of the clients. If there are none, they are derived from the module. */
  readonly ports: readonly number[];
  readonly pingsRouters: boolean;
  /** Absent if it follows from the arrival; see `settleMsOf`. */
  readonly settleMs?: number;
}

export interface ClusterNode {
  /**
   * 0 to 63: the `id` in cluster.xml, or by default the lowest free number in the order of first
   * mention.
   */
  readonly id: number;
  readonly name: string;
}

export interface LanNode {
  readonly node: number;
  readonly addr: string;
  /**
   * The local address to bind to if it differs from `addr` (behind NAT), otherwise the same as
   * `addr`.
   */
  readonly laddr: string;
}

export interface Lan {
  readonly name: string;
  /**
   * True for the network that commands and calls between the servers use. There is exactly one; by
   * default it is the first that contains all nodes.
   */
  readonly command: boolean;
  readonly nodes: readonly LanNode[];
}

/**
 * Where the records are stored that decide which server of a mirror is primary. Host names are
 * refused everywhere.
 */
export type ArbiterConfig =
  /** All mirrors are manual mirrors. */
  | { readonly type: 'operator' }
  /**
   * `holdfast witness` on another machine. The cluster's CA signed its certificate, which contains
   * this name.
   */
  | {
      readonly type: 'witness';
      readonly name: string;
      readonly addr: string;
      readonly port: number;
    }
  | {
      readonly type: 'etcd';
      /** `http://ADDR:PORT` or `https://ADDR:PORT`. */
      readonly endpoints: readonly string[];
      /** The prefix of all keys; begins and ends with "/". */
      readonly prefix: string;
      /** PEM files. Null means the CA certificates of the system, or no client certificate. */
      readonly caFile: string | null;
      readonly certFile: string | null;
      readonly keyFile: string | null;
    }
  | BucketConfig
  /** A directory that all servers have mounted. */
  | { readonly type: 'directory'; readonly path: string }
  /** The records are on the disk of this node, which serves them to the others. */
  | { readonly type: 'static'; readonly node: number }
  /**
   * The records are on the disks of the cluster's two nodes, each of which can switch off the
   * other's power.
   */
  | {
      readonly type: 'fence';
      /** The folder with one NODE.conf per node, which describes its power switch. */
      readonly path: string;
      /** How long a server that is not primary waits before it fences the other one. */
      readonly delayMs: number;
      /** A fence agent that takes longer has failed. */
      readonly timeoutMs: number;
      readonly nodes: readonly [number, number];
    };

/** A bucket of an object store that has S3's conditional writes. */
export interface BucketConfig {
  readonly type: 'bucket';
  /** The bucket, or a prefix in it, without a final "/". */
  readonly url: string;
  readonly region: string;
  /** The name of the secret with the credentials. */
  readonly secret: string;
  /** A PEM file. Null means the CA certificates of the system. */
  readonly caFile: string | null;
}

/** Settings of the web console, which are the same on all servers. */
export interface ConsoleConfig {
  readonly port: number;
  /** Nobody has more rights than this in the console. */
  readonly maxRole: 'monitor' | 'control' | 'admin';
  /** How people reach the console through a reverse proxy, without a "/" at the end; otherwise null. */
  readonly publicUrl: string | null;
  /** The addresses whose `X-Forwarded-For` is believed. */
  readonly trustProxy: readonly string[];
}

export interface ClusterConfig {
  readonly nodes: readonly ClusterNode[];
  readonly lans: readonly Lan[];
  /** The UDP port of the heartbeats. */
  readonly port: number;
  readonly heartbeatMs: number;
  /** How many consecutive heartbeats must be missing on all networks before a peer is suspect. */
  readonly lostCount: number;
  /** If given, a peer that was silent for 1.5 intervals is asked this long, and then suspect. */
  readonly askMs?: number;
  readonly leaseMs: number;
  readonly agentDeadlineMs: number;
  /** Null if none is configured; all mirrors are then manual mirrors. */
  readonly arbiter: ArbiterConfig | null;
  /** Null if the file does not mention the console; see `consoleOf` for the defaults. */
  readonly console: ConsoleConfig | null;
  /** Null if the file does not mention alerts; nobody is told about them then. */
  readonly alerts: AlertsConfig | null;
  /**
   * SHA-256 of the canonical content as hex. Nodes with the same configuration have the same
   * signature.
   */
  readonly signature: string;
}

export type Mode = 'mirror' | 'farm' | 'light';
export type AutomaticAction = 'restart' | 'stopstart' | 'stop' | 'wait' | 'noaction' | 'reboot';
export type CheckWhen = 'prim' | 'second' | 'both' | 'pre';

export interface ServiceConfig {
  readonly mode: Mode;
  readonly boot: 'on' | 'off' | 'auto' | 'ignore';
  readonly bootDelayMs: number;
  readonly maxloop: number;
  readonly loopIntervalMs: number;
  /** Neither maxloop nor loop_interval is written, and the server may not reboot: no limit applies. */
  readonly keepsTrying: boolean;
  readonly automaticReboot: boolean;
  readonly reboot: RebootLimits;
  /** For mirrors: if false, a secondary that loses its primary waits. An operator can override this. */
  readonly failover: boolean;
  /** For mirrors: which server becomes primary once both are in sync. */
  readonly defaultPrim: DefaultPrim;
}

export interface VirtualAddr {
  readonly addr: string;
  /** Prefix length; by default 32 or 128. */
  readonly prefix: number;
  readonly where: 'alias' | 'one_side_alias';
  readonly check: boolean;
  /** Whether the connections to this address are counted. */
  readonly connections: boolean;
  readonly line: number;
}

export interface VirtualInterface {
  readonly type: 'vmac_invisible' | 'vmac_directed';
  /**
   * The farm's MAC address, by default 5a:fe: and the first virtual IP in hex. Null in
   * vmac_directed.
   */
  readonly mac: string | null;
  readonly addrs: readonly VirtualAddr[];
}

/** How clients arrive at an address. */
export type Arrival = 'arp' | 'balancer' | 'provider' | 'route';

export interface BalancerConfig {
  /** The health port, which listens only while this server should get new clients. */
  readonly port: number;
  /** The address on which it listens, or null for all. */
  readonly addr: string | null;
  readonly mode: 'proxy' | 'passthrough';
  /** How long the balancer needs to notice that the port has closed or opened. */
  readonly noticeMs: number;
}

export interface VipInterface {
  /** Name of the network interface. Null means the one on the network of the module's first lan. */
  readonly name: string | null;
  /**
   * All names in the order of the file, for an address that moves between several network cards.
   * Empty if there is no name.
   */
  readonly cards: readonly string[];
  readonly check: boolean;
  readonly hook: 'auto' | 'tc' | 'xdp-native' | 'xdp-generic';
  /** Absent for ARP; see `arrivalOf`. */
  readonly arrival?: Arrival;
  /** The addresses of a proxy. No server has them, so `virtualInterface` leaves them out. */
  readonly proxied?: readonly string[];
  readonly arpreroute: boolean;
  readonly arpIntervalMs: number;
  /** The repeated announcements of `arpreroute` end after this time. */
  readonly arpElapseMs: number;
  readonly virtualInterface: VirtualInterface | null;
}

export interface LoadRule {
  /** A virtual IP, or null for all of the module. */
  readonly virtualAddr: string | null;
  /** 0 to 65535 for `*` and for the protocols arp and icmp. */
  readonly portLow: number;
  readonly portHigh: number;
  readonly proto: 'tcp' | 'udp' | 'arp' | 'icmp';
  readonly filter: 'on_addr' | 'on_port' | 'on_ipid';
  readonly line: number;
}

export interface LoadGroup {
  readonly name: string;
  /**
   * Power of every node of cluster.xml by node id. Without `<cluster>` each power is 1; with it,
   * nodes that it does not name have 0.
   */
  readonly powers: Readonly<Record<number, number>>;
  readonly rules: readonly LoadRule[];
}

export interface VipConfig {
  readonly tcpreset: boolean;
  /** The time without client packets that raises an alert; `auto` if it is learned. */
  readonly idleMs: number | 'auto' | 'off';
  readonly interfaces: readonly VipInterface[];
  readonly groups: readonly LoadGroup[];
}

export interface UserConfig {
  readonly stopTimeoutMs: number;
  readonly forceStopTimeoutMs: number;
  readonly logging: 'userlog' | 'none';
  readonly userlogKib: number;
  readonly vars: Readonly<Record<string, string>>;
}

export interface CheckBase {
  readonly ident: string;
  readonly when: CheckWhen;
  readonly action: AutomaticAction;
  /** Present for `action="swap"`, which moves a mirror and has no action on this server. */
  readonly swaps?: true;
  /** Consecutive failures after which the resource is down. */
  readonly failures: number;
  /** Time after the start of the application during which the check does not run. */
  readonly delayMs: number;
  /** warn: a check without an answer leads to an alert, not to a failure. */
  readonly onTimeout: 'fail' | 'warn';
  /** File in bin/ that runs before the action and may repair the fault. */
  readonly repair: string | null;
  readonly line: number;
}

export interface HttpCheck {
  readonly kind: 'http';
  readonly addr: string;
  readonly port: number;
  readonly path: string;
  readonly tls: boolean;
  /** For the Host header and for TLS; null means the address. */
  readonly host: string | null;
  /** Ranges of status codes that count as success. */
  readonly status: readonly (readonly [number, number])[];
  /** What the body must contain; null means anything. */
  readonly text: string | null;
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

/** The protocols whose servers `<greeting>` knows, with their usual ports. */
export const greetingPorts = {
  smtp: 25,
  imap: 143,
  pop3: 110,
  ftp: 21,
  ssh: 22,
  redis: 6379,
  postgresql: 5432,
  mysql: 3306,
  mqtt: 1883,
  smb: 445,
  smtps: 465,
  imaps: 993,
  pop3s: 995,
  mqtts: 8883,
} as const;
export type GreetingProtocol = keyof typeof greetingPorts;

export interface GreetingCheck {
  readonly kind: 'greeting';
  readonly protocol: GreetingProtocol;
  readonly addr: string;
  readonly port: number;
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

export type CheckConfig =
  | (CheckBase & {
      readonly kind: 'tcp';
      readonly addr: string;
      readonly port: number;
      readonly intervalMs: number;
      readonly timeoutMs: number;
    })
  | (CheckBase & HttpCheck)
  | (CheckBase & GreetingCheck)
  | (CheckBase & {
      readonly kind: 'script';
      readonly exec: string;
      readonly arg: string;
      readonly intervalMs: number;
      readonly timeoutMs: number;
    })
  | (CheckBase & {
      readonly kind: 'ping';
      /** Hosts, separated by single spaces. */
      readonly addr: string;
      /** Whether one of the hosts must answer, or all of them. */
      readonly need: 'any' | 'all';
      readonly intervalMs: number;
      readonly timeoutMs: number;
    })
  | (CheckBase & {
      readonly kind: 'intf';
      /** An address of the device; empty if it is given by name. */
      readonly localAddr: string;
      readonly device?: string;
    })
  | (CheckBase & { readonly kind: 'ip'; readonly addr: string; readonly intervalMs: number })
  | (CheckBase & { readonly kind: 'custom'; readonly exec: string; readonly arg: string })
  | (CheckBase & {
      readonly kind: 'module';
      readonly name: string;
      /** With this, the agent knows the answer itself, and the fields below do not apply. */
      readonly run?: 'after' | 'with';
      readonly addr: string | null;
      readonly port: number;
      readonly intervalMs: number;
      readonly timeoutMs: number;
    })
  | (CheckBase & { readonly kind: 'splitbrain'; readonly exec: string; readonly arg: string })
  | ServerCheckConfig;

/**
 * The health gate: a virtual IP opens only while this check succeeds. It comes from `<ready>` in
 * the `<farm>` of a farm or the `<heart>` of a mirror. Without it, virtual IPs open as soon as the
 * start script has succeeded.
 */
export interface ReadyConfig {
  readonly kind: 'tcp' | 'http' | 'greeting' | 'script';
  /** Except for script: address (127.0.0.1 by default) and port. */
  readonly addr: string;
  readonly port: number;
  /** The URL path for http, or a file in bin/ for script. */
  readonly path: string;
  /** For http, as in the monitor. They are only there if they were given. */
  readonly tls?: boolean;
  readonly host?: string | null;
  readonly status?: readonly (readonly [number, number])[];
  /** For http in a farm: the virtual IP stays open while no other server answers any better. */
  readonly failOpen?: boolean;
  /** For greeting. */
  readonly protocol?: GreetingProtocol;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** The number of consecutive failures after which the virtual IP closes. */
  readonly failures: number;
  /**
   * For mirrors and light modules: how long after the start script the check may take to succeed for
   * the first time; 0 means no limit.
   */
  readonly startTimeoutMs: number;
  /** What happens to the application after these failures. */
  readonly action: AutomaticAction;
}

/** A `<proc>` of `<errd>`. */
export interface ProcConfig {
  readonly name: string;
  readonly service: boolean;
  /** POSIX extended regular expressions. Null means the exact name, or any command line. */
  readonly nameRegex: string | null;
  readonly argRegex: string | null;
  readonly atLeast: number;
  /** -1 means no limit. */
  readonly atMost: number;
  /** An AutomaticAction, or a file in bin/. */
  readonly action: string;
  readonly restartServices: readonly string[];
  readonly when: CheckWhen | 'sec' | 'custom';
  /** Number of poll intervals before the first check. */
  readonly startAfter: number;
  readonly line: number;
}

export interface ErrdConfig {
  readonly pollMs: number;
  readonly procs: readonly ProcConfig[];
}

export interface FailoverConfig {
  readonly extends: boolean;
  readonly periodMs: number;
  readonly handleTimeMs: number;
  /** Empty if the rules have no effect in this module. */
  readonly rules: readonly Rule[];
}

/** The `<inspect>` of a module. Its paths are absolute, without a trailing slash. */
export interface InspectConfig {
  /** The files that the units use are recorded, and each of them must be accounted for. */
  readonly observes?: boolean;
  /** A mirror's standby adopts the primary's edits once a rehearsal has passed with them. */
  readonly follows?: boolean;
  /** Files and directories that must be the same on all servers. */
  readonly compared: readonly string[];
  /** Files and directories that may differ, and need no replication. */
  readonly ignored: readonly string[];
}

export interface VirtualHostname {
  readonly name: string;
  readonly envFile: string;
  readonly when: 'prim' | 'second' | 'both';
}

/** A `<heartbeat>` of a mirror. */
export interface HeartbeatConfig {
  /** Name of a network in cluster.xml. */
  readonly lan: string;
  /** Name of its resource. `flow` marks the replication network. */
  readonly ident: string;
  readonly pulseMs: number;
  readonly timeoutMs: number;
  readonly line: number;
}

export type TimingProfile = keyof typeof mirrorProfiles;

export interface HeartConfig {
  readonly heartbeats: readonly HeartbeatConfig[];
  readonly timing: TimingProfile;
  /**
   * When the peer becomes suspect, and how long a lease lasts. The values are those of the profile,
   * unless `suspect` and `lease` override them. `heartbeatMs` is that of cluster.xml.
   */
  readonly pace: MirrorPace;
}

/** Excludes a part of a replicated directory from replication. */
export interface SkipPattern {
  /**
   * `path` excludes a path below the directory with everything in it. `regex` is a POSIX extended
   * regular expression for such paths.
   */
  readonly kind: 'path' | 'regex';
  readonly value: string;
  /** If true, only what matches is replicated. */
  readonly only: boolean;
}

export interface ReplicatedDir {
  /** Absolute path without a trailing slash. */
  readonly dir: string;
  readonly skip: readonly SkipPattern[];
  /** Paths below the directory that must exist before it is replicated. */
  readonly toCheck: readonly string[];
  /** The SELinux context of all files in the mount. Without it, the policy chooses one. */
  readonly context?: string;
  /** Present if this directory is the store of a volume, which is mounted at that other `dir`. */
  readonly volume?: { readonly dir: string; readonly bytes: number };
  readonly line: number;
}

/** A `<distant>` of a mirror: a distant copy, for which no write waits. */
export interface DistantConfig {
  readonly node: number;
  /** The node's name in cluster.xml. */
  readonly name: string;
  /** The network of cluster.xml on which both servers of the mirror reach the node. */
  readonly lan: string;
  readonly line: number;
}

export interface RfsConfig {
  /**
   * When the peer acknowledges a change: `none` = when it is durable there, `second` = when it has
   * been received.
   */
  readonly async: 'none' | 'second';
  /**
   * What waits for the acknowledgement: `fsync` = synchronous writes only, `strict` = every change.
   */
  readonly ack: 'fsync' | 'strict';
  /** Whether NFS may export the directories. It is absent if not. */
  readonly exported?: boolean;
  /** Size of the ring, which keeps changes in memory until the peer has them. */
  readonly ringBytes: number;
  /** Size of the secondary's journal, which holds changes until they are in the directory. */
  readonly journalBytes: number;
  /** The folder of the journal, if it is not the state folder. */
  readonly journalDir?: string;
  readonly sendTimeoutMs: number;
  readonly lockTimeoutMs: number;
  /** A primary gives up its role if its disk does not respond for this long; 0 means never. */
  readonly diskTimeoutMs: number;
  /** Maximum rate of a resynchronisation; 0 means whatever bandwidth the application leaves. */
  readonly resyncBytesPerS: number;
  /** TCP port; null means 5600 + (number of the module - 1) * 4. */
  readonly port: number | null;
  /** The replication network, by its name in cluster.xml. */
  readonly lan: string;
  /** In the order of the file, by which the replication engine numbers them. */
  readonly distant: readonly DistantConfig[];
  readonly directories: readonly ReplicatedDir[];
}

export interface ModuleConfig {
  readonly name: string;
  readonly service: ServiceConfig;
  /** The networks of a farm, by their names in cluster.xml; empty in other modes. */
  readonly farmLans: readonly string[];
  readonly ready: ReadyConfig | null;
  /** The other nodes take over the buckets of a draining node after this time at the latest. */
  readonly drainTimeoutMs: number;
  /** Whether the UDP sessions of a farm stay with their server while buckets move. */
  readonly udpSessions: boolean;
  /** Whether a farm admits TCP ports that its application opens at a virtual IP, without a rule. */
  readonly dynamicPorts?: boolean;
  readonly vip: VipConfig | null;
  /** Present if the module is a farm whose virtual IPs are on one server at a time. */
  readonly float?: FloatConfig;
  /** Null unless the module is a mirror. */
  readonly heart: HeartConfig | null;
  /** Ids of a mirror's two servers; empty in other modes. */
  readonly servers: readonly number[];
  /** Also null in a mirror without replication, where only the virtual IP moves. */
  readonly rfs: RfsConfig | null;
  /** Null unless names in DNS follow the primary of a mirror. */
  readonly dns: DnsConfig | null;
  /** Absent unless the module declares itself fit for rehearsals. */
  readonly drill?: DrillConfig;
  readonly backup?: BackupConfig;
  /** Absent unless the file has `<probe>`; see `probeOf` for the defaults. */
  readonly probe?: ProbeConfig;
  readonly balancer?: BalancerConfig;
  readonly provider?: ProviderConfig;
  readonly user: UserConfig | null;
  readonly checks: readonly CheckConfig[];
  readonly errd: ErrdConfig | null;
  readonly failover: FailoverConfig | null;
  readonly inspect?: InspectConfig;
  readonly virtualHostnames: readonly VirtualHostname[];
  /** SHA-256 of the file with expanded macros, as hex. */
  readonly signature: string;
  /**
   * The same for the file as it is written. It is equal on all servers, whatever their environment
   * variables are.
   */
  readonly fileSignature: string;
}
