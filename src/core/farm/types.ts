/**
 * The types of the farm machine: its input (events), its output (effects), what nodes send each other (messages) and
 * what is remembered (state). All of it is plain readonly data. The only values that are not JSON are bigint (node
 * masks, bit n = node n) and Uint8Array (bucket tables).
 *
 * Times are milliseconds of one local monotonic clock (CLOCK_BOOTTIME), and arrive with the events.
 */

/** One more than the highest node id. A node mask is one u64. */
export const nodeCountMax = 64;
export const bucketCount = 4096;
/** One bit for each bucket: bucket b is bit b & 7 of byte b >> 3. */
export const bitmapBytes = bucketCount / 8;
/** The owner of a bucket that no node serves, and the leader of a node that follows none. */
export const nobody = 255;
/** Bits of CompiledTable.flags. native/filter/farm_abi.h explains them. */
export const tableFlag = {
  own: 1,
  hold: 2,
  quiet: 4,
  sessions: 8,
  heir: 16,
  bound: 32,
  kept: 64,
  relay: 128,
} as const;
/**
 * Bits of a module's part of a heartbeat. The first three are native/beat's moduleFlag. open: the filter of this
 * node may accept new clients, because its table owns a bucket. standby: its heartbeat thread may vote.
 */
export const summaryFlag = { running: 1, ready: 2, draining: 4, open: 8, standby: 16 } as const;

export type Reach = 'silent' | 'heard' | 'both';

export interface FarmTiming {
  readonly heartbeatMs: number;
  /** Silence on all networks after which a peer is suspect. */
  readonly suspectMs: number;
  readonly leaseMs: number;
  /** An agent that gives no sign of life for this long is hung, and its lease expires. */
  readonly agentDeadlineMs: number;
  /** How long a previous owner may hold connections in a bucket. */
  readonly drainTimeoutMs: number;
  /** Views name heirs, which take over from a lost member without waiting for the next view. */
  readonly standby?: boolean;
}

export interface FarmGroup {
  readonly name: string;
  /** The power of each node, by id: an integer from 0 to 2^24. A node without an entry has 0. */
  readonly powers: Readonly<Record<number, number>>;
}

export interface FarmConfig {
  readonly me: number;
  /** Ids of all nodes that may run this module, this one included. */
  readonly nodes: readonly number[];
  /** In the order of the configuration, at most groupCountMax. Each group has its own bucket table. */
  readonly groups: readonly FarmGroup[];
  readonly timing: FarmTiming;
  /** The filter should remember UDP sessions. */
  readonly sessions?: boolean;
  /** One member gets all buckets of the only group; see float.ts. */
  readonly float?: { readonly preempt: boolean; readonly preemptDelayMs: number } | undefined;
}

export const groupCountMax = 16;

/** A numbered view: which nodes are members, and which of them serves each bucket. It never changes once issued. */
export interface View {
  readonly epoch: number;
  readonly leader: number;
  /** Bit n means that node n is a member. The leader is always the lowest member. */
  readonly members: bigint;
  /** For each group, the owner of each bucket (bucketCount bytes; nobody = 255). */
  readonly owners: readonly Uint8Array[];
  /** Previous owners that may still hold connections, by node id. Each has a bitmap of buckets for each group. */
  readonly holders: Readonly<Record<number, readonly Uint8Array[]>>;
  /** For each member, the newest mark (see StatusMessage) that the leader knew when it made this view. */
  readonly marks: Readonly<Record<number, number>>;
  /** For each group and member, the power from which the shares were calculated. Only for display. */
  readonly powers: readonly Readonly<Record<number, number>>[];
  /**
   * For each member, the epoch since which it has been in every view. UDP sessions that it remembers from before
   * may have moved to others. Absent if a member has an older version that does not remember sessions. The owner of
   * a bucket then answers all its datagrams.
   */
  readonly stays?: Readonly<Record<number, number>> | undefined;
  /** For each group, the member that inherits each bucket if its owner is lost. Absent without standby. */
  readonly heirs?: readonly Uint8Array[] | undefined;
  /** Absent unless buckets are being handed over (handover.ts). */
  readonly moves?: Moves | undefined;
}

export interface Moves {
  /** For each group, the next owner of each bucket, or `nobody` if the bucket stays. */
  readonly to: readonly Uint8Array[];
  /** The present owners relay the SYNs of these buckets instead of accepting them. */
  readonly relayed: boolean;
}

/** What every running node reports to every peer that it reaches: what it hears, and what it wants. */
export interface StatusMessage {
  readonly kind: 'status';
  /** When the sender's agent started, on the sender's clock, and then a counter. An older status is ignored. */
  readonly startedMs: number;
  readonly seq: number;
  readonly running: boolean;
  /** It has listened for long enough to lead. */
  readonly electable: boolean;
  /** Its application answers, and it has heard no rival for a while, so it may be given buckets. */
  readonly ready: boolean;
  readonly draining: boolean;
  /** The power that an operator set on this node for each group; null means as configured. */
  readonly powers: readonly (number | null)[];
  /** The node whose views it accepts, or `nobody`. */
  readonly follows: number;
  /** For a leader: its followers, each with the followMark of its request. */
  readonly followers: Readonly<Record<number, number>>;
  /**
   * Nodes that it hears (`heard`), that also hear it (`both`), and that it hears and that may accept clients
   * (`open`). The node itself is not included.
   */
  readonly heard: bigint;
  readonly both: bigint;
  readonly open: bigint;
  /** The rival view because of which it owns nothing; null if there is none. */
  readonly excludedBy: ViewName | null;
  /** Null if it has nothing to warn of. Absent if it has an older version. */
  readonly warning?: Warning | null | undefined;
  readonly epochMax: number;
  /** The view that its filter enforces; null if there is none. */
  readonly installed: ViewName | null;
  /**
   * Marks are increasing numbers of the sender. followMark: when it began to follow its leader; it accepts no view
   * from before. closeMark: when it last gave up its buckets by itself; a view from before gives it none.
   */
  readonly followMark: number;
  readonly closeMark: number;
  /** Its filter remembers UDP sessions. Absent if it has an older version. */
  readonly sessions?: boolean | undefined;
  /** It understands `View.moves`. Absent if it has an older version. */
  readonly relays?: boolean | undefined;
  /** Its `FarmTiming.standby`. Absent if it has an older version. */
  readonly standby?: boolean | undefined;
}

/** "I hear a server that may serve under this view, and it does not hear me." */
export interface Warning {
  readonly epoch: number;
  readonly members: bigint;
}

export interface ViewName {
  readonly epoch: number;
  readonly leader: number;
}

/** "I accept your views from now on. This is what I own, hold and know." */
export interface FollowMessage {
  readonly kind: 'follow';
  readonly status: StatusMessage;
  /** For each group, the buckets in which it may accept new clients. */
  readonly owned: readonly Uint8Array[];
  /** For each group, the buckets in which it has live connections, or may have them. It holds these buckets. */
  readonly sockets: readonly Uint8Array[];
  /** The newest view that it has accepted, as the base of the next one. */
  readonly view: View | null;
}

export type Message =
  | StatusMessage
  | FollowMessage
  | { readonly kind: 'view'; readonly view: View }
  /** Buckets in which a holder still had connections after it had installed this epoch. */
  | { readonly kind: 'sockets'; readonly epoch: number; readonly sockets: readonly Uint8Array[] };

/** What the host saves in case the agent dies, and returns at the next start. */
export interface Snapshot {
  readonly view: View | null;
  readonly epochMax: number;
  readonly mark: number;
  readonly closeMark: number;
  /** For each group, the buckets that the installed table may own. */
  readonly owned: readonly Uint8Array[];
  /**
   * Whether the node may own buckets. The host must clear this if the heartbeats have stopped announcing the view,
   * because the other nodes may then have taken over.
   */
  readonly settled: boolean;
  readonly powers: readonly (number | null)[];
  readonly draining: boolean;
}

export type FarmEvent =
  /**
   * The module runs here from now on. adopt: what the previous agent left during this boot, whose table is
   * still installed; null if the filter owns nothing yet.
   */
  | {
      readonly kind: 'start';
      readonly nowMs: number;
      readonly ready: boolean;
      readonly adopt: Snapshot | null;
      /** The highest epoch that was ever saved (Snapshot.epochMax), if `adopt` is null; 0 if there is none. */
      readonly epochMax: number;
    }
  | { readonly kind: 'stop'; readonly nowMs: number }
  /** The `peer` event of native/beat. After `start`, the host reports the state of all peers. */
  | {
      readonly kind: 'peer';
      readonly nowMs: number;
      readonly node: number;
      readonly reach: Reach;
      readonly boot: bigint;
      readonly hung: boolean;
      /** The peer is silent, but its agent reports that it hears this node. */
      readonly hears?: boolean;
    }
  /** The `module` event of native/beat with the key of this module. */
  | {
      readonly kind: 'summary';
      readonly nowMs: number;
      readonly node: number;
      readonly flags: number;
      readonly viewEpoch: number;
      readonly viewMembers: bigint;
    }
  | {
      readonly kind: 'message';
      readonly nowMs: number;
      readonly from: number;
      readonly message: Message;
    }
  /** The health gate has opened or closed. planned: the application still answers for a moment. */
  | {
      readonly kind: 'ready';
      readonly nowMs: number;
      readonly on: boolean;
      readonly planned?: boolean;
    }
  | { readonly kind: 'drain'; readonly nowMs: number; readonly on: boolean }
  /** An operator has set the power of this node. group null: for all groups. power null: as configured. */
  | {
      readonly kind: 'power';
      readonly nowMs: number;
      readonly group: number | null;
      readonly power: number | null;
    }
  /** The answer to the `install` effect with the same number: the filter enforces its tables. */
  | { readonly kind: 'installed'; readonly nowMs: number; readonly install: number }
  /**
   * For each group, the buckets in which this node has TCP sockets or UDP sessions (Filter.socketBuckets). beganMs:
   * when the walk over the sockets began. Needed about once a second while the table holds buckets, once before
   * `start`, and when `count` asks for it.
   */
  | {
      readonly kind: 'sockets';
      readonly nowMs: number;
      readonly beganMs: number;
      readonly groups: readonly Uint8Array[];
    }
  /** The agents have connected. Messages that were sent to this node earlier count as lost. */
  | { readonly kind: 'connected'; readonly nowMs: number; readonly node: number }
  /**
   * The `lease` event of native/beat with the reason agent_hung: this node's lease was withheld, and others may
   * have taken over.
   */
  | { readonly kind: 'lapsed'; readonly nowMs: number }
  /**
   * Everything that the heartbeats brought at once, in order. It is evaluated as a whole: after a pause of the
   * agent, the first items may be long out of date, and the last ones describe the present.
   */
  | { readonly kind: 'news'; readonly nowMs: number; readonly news: readonly FarmNews[] }
  | { readonly kind: 'tick'; readonly nowMs: number };

type Untimed<E> = E extends FarmEvent ? Omit<E, 'nowMs'> : never;

/** An event from the heartbeats, without the time that it shares with the others. */
export type FarmNews = Untimed<
  Extract<FarmEvent, { readonly kind: 'peer' | 'summary' | 'lapsed' }>
>;

/** The table of one group, in the form that native/filter expects (FilterTable). */
export interface CompiledTable {
  readonly flags: Uint8Array;
  readonly owner: Uint8Array;
  readonly holder: Uint8Array;
  readonly view: number;
  /** The epoch since which this node's memory of UDP sessions counts; 0 if it does not count. */
  readonly stay: number;
  /** The tag of the view to which the flag `kept` refers. */
  readonly pledged?: number;
}

/** Requests to the host, to be performed in order. */
export type FarmEffect =
  /** Switch the filter to these tables, then answer with `installed`. A later install replaces this one. */
  | {
      readonly kind: 'install';
      readonly install: number;
      readonly epoch: number;
      readonly tables: readonly CompiledTable[];
    }
  /** Beat.announce for this module. serving: the lease slots must be renewed. */
  | {
      readonly kind: 'announce';
      readonly viewEpoch: number;
      readonly viewMembers: bigint;
      readonly flags: number;
      readonly serving: boolean;
    }
  /** The message may be lost when the channel breaks. The machine repeats what matters. */
  | { readonly kind: 'send'; readonly to: number; readonly message: Message }
  /** One line in the log and one event record. */
  | {
      readonly kind: 'record';
      readonly record: 'view' | 'transition' | 'refusal';
      readonly text: string;
      readonly data: Readonly<Record<string, unknown>>;
    }
  /**
   * Announce the virtual IPs by gratuitous ARP or unsolicited NA. Either the node `gone` no longer answers or, if
   * it is `nobody`, the addresses have just opened.
   */
  | { readonly kind: 'gratuitous'; readonly gone: number }
  /**
   * Walk over the sockets now and answer with `sockets`. This node may hold connections that no other node knows
   * of.
   */
  | { readonly kind: 'count' }
  /**
   * Save the snapshot in place of the last one before the next effect. A later start needs it. If saving fails,
   * continue to serve.
   */
  | { readonly kind: 'persist'; readonly snapshot: Snapshot };
