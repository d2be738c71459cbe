/** The interface of the agent. The API, the command line and the lab share these types. */
import type { BucketRace } from '../core/bucket-race.ts';
import type { ClusterConfig } from '../config/model.ts';
import type { ErrorRecord } from '../errors.ts';
import type { BackupStatus } from './backup.ts';
import type { FloatStatus } from './float.ts';
import type { Incident } from './incident.ts';
import type { Protection, ProtectionCommands } from './protection.ts';
import type { ObservationCommands } from './observation.ts';
import type { RunningOperation } from './running-operations.ts';
import type { Activity } from './planned-work.ts';
import type { ReleaseStatus } from './upgrade.ts';

import type { Service } from '../core/checks/services.ts';
import type { ConfigurationCommands } from './configuration.ts';
import type { TimingQuery, TimingRow, DetectionStatus } from './timing.ts';
import type { CodedReason } from '../messages/reason.ts';

export type { ConfigVersion, Draft, Prepared, StoredConfig } from './configuration.ts';
export type { TimingQuery, TimingRow, DetectionStatus } from './timing.ts';

/**
 * `STOP`: not running. `WAIT`: starting, stopping, or waiting for something. `UP`: running, in a farm or a light module.
 * `PRIM`, `SECOND`: the two servers of a mirror. `ALONE`: primary while the secondary is not in sync.
 */
export type ModuleState = 'STOP' | 'WAIT' | 'ALONE' | 'UP' | 'PRIM' | 'SECOND';
/** Shown in red, magenta and green. */
export type Readiness = 'NotReady' | 'Transient' | 'Ready';

/** The part of one group's buckets that this node has. */
export interface GroupStatus {
  readonly name: string;
  readonly buckets: number;
  readonly power: number;
  /** Buckets that this node keeps only because it still has connections from them. */
  readonly holding: number;
}

/** A farm, as this server sees it. */
export interface FarmStatus {
  readonly viewEpoch: number;
  readonly leader: string | null;
  readonly members: readonly string[];
  readonly serving: boolean;
  readonly draining: boolean;
  readonly groups: readonly GroupStatus[];
  readonly vips: readonly string[];
  readonly hook: string | null;
  readonly device: string | null;
  /** Why a faster hook is not used. */
  readonly hookReasons: readonly string[];
}

/**
 * How a drain ended. `timeout`: there were connections left at the end of `drain_timeout`, which
 * the new owners refuse. `undone`: another command cancelled the drain. `left` is the number of
 * buckets with remaining connections, each from one client or more.
 */
export interface DrainResult {
  readonly outcome: 'drained' | 'timeout' | 'undone';
  readonly left: number;
}

/** The result of comparing both servers. */
export interface VerifyStatus {
  readonly running: boolean;
  /** Number of files and bytes compared so far. */
  readonly figures: Readonly<Record<string, number>>;
  /** One entry for each file that differs, up to 1000; `differing` counts all of them. */
  readonly differences: readonly Readonly<Record<string, string>>[];
  readonly differing: number;
}

/**
 * How a server becomes the secondary of a mirror. `fullsync`: its copy is ignored, and everything
 * comes from the primary. `discard`: changes that it acknowledged while it was alone are undone.
 */
export const secondWays = ['plain', 'fullsync', 'discard'] as const;
export type SecondWay = (typeof secondWays)[number];

/** How a resynchronisation shares the disks and the network with a busy application. */
export const resyncSpeeds = ['normal', 'hurry', 'yield'] as const;
export type ResyncSpeed = (typeof resyncSpeeds)[number];

/** A distant copy, as its primary sees it. */
export interface DistantStatus {
  readonly node: string;
  /** `none` means that the replication engine does not answer. */
  readonly state: 'connected' | 'lost' | 'refused' | 'none';
  /** Why the copy is refused, otherwise empty. */
  readonly reason: string;
  /**
   * True if the copy is connected, contains the primary's state of some moment, and receives all
   * changes since then.
   */
  readonly inSync: boolean;
  /** False if it is not known what the copy lacks, so that everything is compared. */
  readonly isKnown: boolean;
  /** Size of the changes that are not durable in the copy yet, as far as known. */
  readonly lagBytes: number;
  /** Age of the oldest change that is not durable in the copy yet; 0 if there is none. */
  readonly lagMs: number;
  /** The resynchronisation that is under way, or null. */
  readonly resync: {
    readonly kind: string;
    readonly leftBytes: number;
    readonly bytesPerS: number;
  } | null;
  readonly sentBytes: number;
  /**
   * Number of changes that did not fit into the copy's ring. The files they affect are sent later
   * in their state at that time.
   */
  readonly diverted: number;
}

/** How far a distant copy was behind when its primary last reported it. */
export interface BehindStatus {
  readonly primary: string;
  /** False if the copy may have lacked more or less than `bytes`. */
  readonly isKnown: boolean;
  /**
   * True during a resynchronisation. If the copy became primary now, it would return to its last
   * complete state.
   */
  readonly inRun: boolean;
  readonly bytes: number;
  readonly ms: number;
  /** Time since that report. */
  readonly ageMs: number;
}

/** What a secondary has acknowledged, but must still write to its files and sync before it can serve. */
export interface BacklogStatus {
  readonly bytes: number;
  /** The estimated time that this adds to a takeover now; null until the disk's rate has been measured. */
  readonly takeoverMs: number | null;
}

/** The replication engine of a mirror on this node. */
export interface ReplicaStatus {
  readonly role: 'prim' | 'second' | 'none';
  readonly peer: string;
  /**
   * `connected`, or why there is no connection, in the engine's words: lost, refused, left, none.
   */
  readonly peerState: string;
  readonly peerReason: string;
  /** True if this primary acknowledges writes without its peer. */
  readonly alone: boolean;
  readonly epoch: number;
  /** The TCP port for replication. */
  readonly port: number;
  /** The network of cluster.xml that it uses. Servers with older versions do not report it. */
  readonly lan?: string;
  /** What the engine replicates. For a volume, that is its store. */
  readonly directories: readonly string[];
  /** Absent if the mirror has none. */
  readonly volumes?: readonly VolumeStatus[];
  /** The distant copies that a primary supplies, in the order of the configuration. */
  readonly distant: readonly DistantStatus[];
  /**
   * Only on the server of a distant copy; null elsewhere, and as long as its primary has reported
   * nothing.
   */
  readonly behind: BehindStatus | null;
  /** Shown on both servers. Absent unless the secondary is in sync, and with engines before 0.3.0. */
  readonly backlog?: BacklogStatus;
  /** The complete status of the engine under its own names; empty while it does not answer. */
  readonly engine: Readonly<Record<string, string>>;
  /** The last comparison since the module was started, or null. */
  readonly verify: VerifyStatus | null;
}

export interface VolumeStatus {
  /** Where the primary mounts it. */
  readonly dir: string;
  /** The replicated directory that holds its image. */
  readonly store: string;
  readonly configuredBytes: number;
  /** The figures of its file system, as `df` shows them; null unless it is mounted on this server. */
  readonly sizeBytes: number | null;
  readonly freeBytes: number | null;
}

/** An automatic mirror, as this server sees it. */
export interface AutomaticStatus {
  readonly role: 'primary' | 'secondary' | 'none';
  /** Its current phase of starting or stopping; see `Phase` in src/core/mirror/types.ts. */
  readonly phase: string;
  /** The newest record of the arbiter's register that this server knows, or null. */
  readonly record: {
    readonly incarnation: number;
    readonly epoch: number;
    readonly primary: string;
    /** The servers that have every acknowledged change. */
    readonly inSync: readonly string[];
  } | null;
  /** This server neither accepts nor serves anything of an older epoch. */
  readonly promised: number;
  /**
   * The state of this server's copy, regardless of the other one. `inSync`: complete. `stale`:
   * known to be outdated. `inconsistent`: in the middle of a resynchronisation.
   */
  readonly copy: 'none' | 'inSync' | 'stale' | 'inconsistent' | 'failed';
  /** Present if the copy is closed, and its journal in `journaldir` may have changes that its files lack. */
  readonly needsJournal?: boolean;
  /** Present if the application has data that this server would not serve, and says which. */
  readonly lacksData?: string;
  /**
   * How long the application may take to start after a planned move, judging by its starts on this server. Null if none
   * has been measured. Older versions have no such limit.
   */
  readonly startLimitMs?: number | null;
  readonly arbiter: {
    /** A description such as "witness w1 (10.0.0.9:9530)". */
    readonly text: string;
    /** `unknown`: not asked yet. `bad`: the arbiter answers, but its answers cannot be used. */
    readonly state: 'ok' | 'silent' | 'bad' | 'unknown';
    readonly why: string;
  };
  /**
   * Which server's permission the virtual IP needs to answer here, and whether it may answer now.
   */
  readonly lease: { readonly rule: 'off' | 'own' | 'peer'; readonly held: boolean };
  readonly peer: {
    readonly node: string;
    readonly reach: 'silent' | 'heard' | 'both' | 'unknown';
    /** As reported by the peer; null if nothing has been heard from it. */
    readonly state: ModuleState | null;
    readonly readiness: Readiness | null;
  };
  /** Whether this server may take over, as set by `failover on|off`. */
  readonly failover: boolean;
  readonly defaultPrim: string;
  /**
   * The server to which the service returns if `defaultprim` is `lastprim`; null if there is none
   * yet.
   */
  readonly home: string | null;
  readonly vip: {
    readonly addrs: readonly string[];
    readonly open: boolean;
    readonly device: string | null;
    readonly hook: string | null;
  } | null;
}

/** The virtual IPs of a light module that are on one network card, and can move to others together. */
export interface CardsStatus {
  readonly addrs: readonly string[];
  /** The card that has them; null if none does. */
  readonly device: string | null;
  /** Why they are not on the first card, or cannot be reached, as a sentence; otherwise empty. */
  readonly why: string;
  /** All cards; the preferred one comes first. */
  readonly cards: readonly { readonly device: string; readonly link: boolean }[];
}

/** A module on one server. */
export interface ModuleStatus {
  readonly name: string;
  readonly mode: 'mirror' | 'farm' | 'light';
  readonly state: ModuleState;
  readonly readiness: Readiness;
  /** One sentence for each reason why the module cannot reach its next state. */
  readonly why: readonly string[];
  /** The same as codes and values, in the same order. Servers with older versions do not report them. */
  readonly reasons?: readonly CodedReason[];
  /** Number of automatic actions within `loop_interval`, and its limit. */
  readonly loopCount: number;
  readonly maxloop: number;
  /** Present if no limit applies, so that the module keeps trying. */
  readonly keepsTrying?: true;
  /** Why the health check fails, while this member of a farm serves because none does better. */
  readonly failsOpen?: string;
  /** Present if the application does not start on this server, or keeps failing there. */
  readonly failure?: {
    readonly why: string;
    readonly reason?: CodedReason;
    readonly needsOperator: boolean;
  };
  readonly signature: string;
  readonly resources: Readonly<Record<string, 'init' | 'up' | 'down' | 'unknown'>>;
  readonly farm: FarmStatus | null;
  /** Whether this server should get new clients. Missing if unknown, and in the answers to orders. */
  readonly takesClients?: boolean;
  /** The health port (`::` stands for all addresses) and the routes, which have no port. */
  readonly offers?: readonly {
    readonly addr: string;
    readonly port: number | null;
    readonly active: boolean;
  }[];
  /** Present if the module has floating addresses. */
  readonly float?: FloatStatus;
  /** Null if the module is not a mirror, or is stopped. */
  readonly replica: ReplicaStatus | null;
  /** Null unless the module is an automatic mirror. */
  readonly pair: AutomaticStatus | null;
  /** Null unless the module is in maintenance. Servers with older versions do not report it. */
  readonly maintenance?: MaintenanceStatus | null;
  /** Present if the module has a repository for backups. The answers to orders may lack it. */
  readonly backup?: BackupStatus;
  /** Present while a drill or an evacuation is under way on this server. */
  readonly activity?: Activity;
  /** Present while something is under way for the module on this server. Older versions report only `activity`. */
  readonly operations?: readonly RunningOperation[];
  /** Present from the beginning of an evacuation until the module is started again. */
  readonly evacuated?: true;
  /** The mirror with which this one runs, if there is one. */
  readonly runsWith?: string;
  /** The modules after which this one starts, if there are any. */
  readonly runsAfter?: readonly string[];
  /** Missing unless the module is a light one with virtual IPs, and on servers with older versions. */
  readonly cards?: readonly CardsStatus[];
  /** True if the template of the module has changed, so that `module update` is due. Servers with older versions do not report it. */
  readonly updateAvailable?: boolean;
  /** Present if the module needs `module update` because scripts work as root on its service's files. It lists the files to renew. */
  readonly unsafeScripts?: readonly string[];
  /** Whether a failure would be survived. The answers to orders lack it, and servers with older versions do not report it. */
  readonly protection?: Protection;
}

/** What runs on a server, by systemd unit or by program. */
export interface RunningService extends Service {
  /** The module that watches it, or null. */
  readonly module: string | null;
}

/** While it lasts, the checks of a module lead to no action. */
export interface MaintenanceStatus {
  readonly untilWallMs: number;
  readonly leftMs: number;
  readonly reason: string;
}

export interface MaintenanceOrder {
  readonly forMs: number;
  readonly reason: string;
}

/** The answer to `drain`. Servers with older versions do not report how the drain ended. */
export interface DrainedModule extends ModuleStatus {
  readonly drain?: DrainResult;
}

/** Another server of the cluster, as this one sees it. */
export interface PeerStatus {
  readonly node: string;
  readonly id: number;
  readonly reach: 'silent' | 'heard' | 'both' | 'self';
  readonly lans: readonly { readonly name: string; readonly up: boolean; readonly rttUs: number }[];
  /** Whether the channel to the peer is open. */
  readonly connected: boolean;
  /** True if the peer has the same cluster configuration; null while this is unknown. */
  readonly sameConfig: boolean | null;
}

/** A condition that needs the attention of an operator. */
export interface Alert {
  readonly id: string;
  readonly severity: 'warning' | 'critical';
  readonly message: string;
  readonly sinceWallMs: number;
  /** The key of the incident that it is a consequence of, or null. Servers with older versions do not report it. */
  readonly cause?: string | null;
  /** Present if planned work explains it, so that it is in no incident. */
  readonly planned?: true;
}

/** A server with its modules, its peers and its alerts. */
export interface NodeStatus {
  readonly node: string;
  readonly id: number;
  readonly version: string;
  readonly clusterSignature: string;
  readonly startedWallMs: number;
  readonly modules: readonly ModuleStatus[];
  readonly peers: readonly PeerStatus[];
  readonly alerts: readonly Alert[];
  /** The faults of the whole cluster, the gravest first. Servers with older versions do not report them. */
  readonly incidents?: readonly Incident[];
  /** The channels to which alerts are sent. Servers with older versions do not report them. */
  readonly alertChannels?: readonly string[];
  /** What runs, and what is installed. Servers with older versions do not report it. */
  readonly release?: ReleaseStatus;
  /** What is under way on this server, oldest first. Servers with older versions do not report it. */
  readonly operations?: readonly RunningOperation[];
}

/** A record of the event journal, such as a transition, a refusal, an alert or a command. */
export interface EventRecord {
  /** Position in this node's journal, counted from 1 without gaps. */
  readonly seq: number;
  readonly wallMs: number;
  readonly bootMs: number;
  readonly node: string;
  readonly module: string | null;
  readonly kind:
    | 'transition'
    | 'refusal'
    | 'view'
    | 'script'
    | 'alert'
    | 'command'
    | 'check'
    | 'config'
    | 'peer';
  readonly text: string;
  /** The details. If it has `event`, it is one of the events that programs can act on. */
  readonly data: Readonly<Record<string, unknown>>;
}

/** The arguments with which a part of the agent records an event. */
export type NewEvent = [kind: EventRecord['kind'], text: string, data: EventRecord['data']];

/** What is wrong with a userconfig.xml on one node. */
export interface ConfigReview {
  readonly errors: readonly ErrorRecord[];
  readonly warnings: readonly ErrorRecord[];
}

export type ModuleVerb = 'start' | 'stop' | 'restart' | 'stopstart' | 'forcestop';

/** What the API can ask of the agent. Rejections are HoldfastErrors. */
export interface Agent extends ConfigurationCommands {
  readonly node: string;
  readonly protection?: ProtectionCommands;
  readonly observation?: ObservationCommands;
  status(): NodeStatus;
  /** Resolves when the command has been carried out, not just accepted. */
  command(module: string, verb: ModuleVerb): Promise<ModuleStatus>;
  /**
   * Unpacks a .safe archive as module `name`. Refuses if a different one exists and `replace` is false.
   */
  installModule(name: string, archive: Uint8Array, replace: boolean): Promise<ModuleStatus>;
  packageModule(name: string): Promise<Uint8Array>;
  uninstallModule(name: string): Promise<void>;
  /**
   * Returns everything that `applyConfig` would refuse a module's userconfig.xml for, or warn
   * about. Changes nothing. The module need not be installed if `isDraft` is true.
   */
  reviewConfig(name: string, xml: string | null, isDraft?: boolean): Promise<ConfigReview>;
  /**
   * Stores `xml`, if given, and puts the module's configuration in force. If it is refused, nothing
   * changes.
   */
  applyConfig(name: string, xml: string | null): Promise<ModuleStatus>;
  /**
   * Moves the buckets of a node away and waits until its connections have ended, up to the module's
   * limit.
   */
  drain(module: string, node: string, on: boolean): Promise<DrainedModule>;
  /**
   * Sets the power of a node in one group, or in all groups if `group` is null. It applies until it
   * is changed or the module stops.
   */
  power(module: string, node: string, group: string | null, power: number): Promise<ModuleStatus>;
  /**
   * Makes this node the primary of a mirror. If it is already primary and its peer is away, `alone`
   * confirms that it should acknowledge writes without the peer. `force` also accepts a copy that
   * is known to be outdated, and lets the server of a distant copy continue alone. Resolves when
   * the application is running or waits for the peer. For an automatic mirror, the order is `prim`,
   * or `primforce` with `force`; the mirror decides itself whether to continue alone.
   */
  prim(module: string, alone: boolean, force: boolean): Promise<ModuleStatus>;
  /** Makes this node the secondary of a mirror. */
  second(module: string, way: SecondWay): Promise<ModuleStatus>;
  /**
   * For automatic mirrors, on either server: moves the application to the other server. Without
   * `sync`, the server that it leaves keeps its copy as it is until `start`. Resolves when the
   * application has moved, or cannot move. Without `force`, it is refused if an inspection shows that it would fail.
   */
  swap(module: string, sync: boolean, force?: boolean): Promise<ModuleStatus>;
  /** For automatic mirrors: sets whether this server may take over if the primary is lost. */
  failover(module: string, on: boolean): Promise<ModuleStatus>;
  /** Sets the state of a resource that one of the module's own checkers monitors. */
  setResource(
    module: string,
    resource: string,
    state: 'up' | 'down',
    reason: string,
  ): Promise<ModuleStatus>;
  /** Begins maintenance of a module on this server, or ends it if `order` is null. */
  maintain(module: string, order: MaintenanceOrder | null): Promise<ModuleStatus>;
  /** Compares both servers while the application is running. Resolves with the result. */
  verify(module: string): Promise<VerifyStatus>;
  /** Sets the speed for each copy that lacks changes, until that copy is in sync again. */
  resync(module: string, speed: ResyncSpeed): Promise<ModuleStatus>;
  /** Returns the services that run on this server, without Holdfast itself. */
  processes(): Promise<readonly RunningService[]>;
  /** Returns events, newest last. With `after`, only records with a higher `seq`. */
  events(options: {
    readonly after: number;
    readonly limit: number;
    readonly module: string | null;
  }): readonly EventRecord[];
  onEvent(listener: (event: EventRecord) => void): () => void;
  /**
   * Returns the last lines of the module's user log (script output), or of the agent's own log if
   * `module` is null.
   */
  log(module: string | null, lines: number): Promise<readonly string[]>;
  /** Returns why the module is in its current state: its refusals and conditions, newest first. */
  why(module: string): readonly string[];
  /** Returns the chains of deadlines that are in force, or those that a profile would result in. */
  timing(query: TimingQuery): readonly TimingRow[];
  /** Returns statistics about the heartbeats of the other nodes, which help to choose timeouts. */
  detection(): DetectionStatus;
  /** Returns metrics in the Prometheus text format. */
  metrics(): string;
  /** Returns the cluster.xml in force, as text and as a model. */
  cluster(): { readonly xml: string; readonly config: ClusterConfig };
  /**
   * Returns the modules of this node that would have no valid configuration with a new cluster.xml.
   * Changes nothing. Throws what `applyCluster` would reject with.
   */
  checkCluster(xml: string): readonly ModuleLoss[];
  /** Tests the bucket of a cluster.xml, if it is a new one. Rejects with HF-BUCKET-…. */
  checkArbiter?(xml: string): Promise<void>;
  /** Tests the bucket in force, and trusts it again if it passes. Rejects with HF-BUCKET-…. */
  retestArbiter?(): Promise<void>;
  /** Competes with the other servers for an object in the bucket of a cluster.xml. Rejects with HF-BUCKET-…. */
  raceForArbiter?(xml: string, id: string): Promise<BucketRace>;
  /** Removes the object of that race. Never rejects. */
  endArbiterRace?(xml: string, id: string): Promise<void>;
  /**
   * Checks a cluster.xml, stores it durably and applies it without a restart. If it is refused,
   * nothing changes.
   */
  applyCluster(xml: string): Promise<void>;
  /**
   * Ends the agent. Calls that the API forwards to other nodes are not handled in this interface;
   * see api/proxy.ts.
   */
  shutdown(): Promise<void>;
}

/** What one agent can ask of another. */
export interface RemoteAgent extends Pick<Agent, 'drain' | 'power'> {
  module(name: string): Promise<ModuleStatus>;
}

/** Sends messages to peers. Implemented by cluster/transport/peer-links.ts with mutual TLS. */
export interface PeerChannel {
  /**
   * Queues a message that can be encoded as JSON. Returns false if the peer is not connected or its
   * queue is full.
   */
  send(node: number, message: unknown): boolean;
  onMessage(listener: (from: number, message: unknown) => void): void;
  onConnection(listener: (node: number, connected: boolean) => void): void;
  /**
   * Called when a peer reports that its cluster.xml does not contain this node. `admits` is true if
   * that peer is the one that writes the file.
   */
  onRefusal(listener: (node: number, admits: boolean) => void): void;
  /**
   * Called with the signature of a peer's cluster.xml when it connects and whenever the signature
   * changes.
   */
  onSignature(listener: (node: { readonly id: number }, signature: string) => void): void;
  connected(node: number): boolean;
  /** Returns true if the peer's agent seems to have ended: its kernel closed the connection, and there is no new one. */
  hasEnded(node: number): boolean;
  /**
   * Call this when a peer's heartbeats return. Connects to the peer immediately if the next attempt
   * is not due yet, if an attempt hangs, or if the connection dates from before the silence. TCP's
   * own retransmissions may be seconds apart by then.
   */
  kick(node: number): void;
  /**
   * Reports that heartbeats to one address of a peer have stopped or returned. A connection over a
   * silent address is replaced immediately with one on another network; TCP would take seconds to
   * notice.
   */
  setPath(node: number, addr: string, up: boolean): void;
  /** Reconnects to a peer, because nothing arrives over a connection that seems to be open. */
  renew(node: number): void;
  /** Reconnects what was connected from an address that this server no longer has. */
  leaveAddress(addr: string): void;
  /**
   * Returns the address from which a peer has called if cluster.xml does not contain it, otherwise
   * null.
   */
  callsFrom(node: number): string | null;
  stats(): Readonly<Record<string, number>>;
  close(): Promise<void>;
}

/** A module that would have no valid configuration with a new cluster.xml. */
export interface ModuleLoss {
  readonly module: string;
  readonly error: ErrorRecord;
}
