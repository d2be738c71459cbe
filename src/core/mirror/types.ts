/**
 * The types of a mirror: its input (events), its output (effects), what the two servers send each other
 * (messages), what the arbiter stores (record), and what must survive a power failure (durable). All of them are
 * plain readonly JSON data.
 *
 * Times are milliseconds of one local monotonic clock (CLOCK_BOOTTIME), and arrive with the events.
 */
import type { LadderLimit, LadderOrder, Tries } from '../recovery/ladder.ts';
import type { Links, Message, StatusMessage } from './messages.ts';
import type { Moment } from './status.ts';
import type { MirrorTiming } from './timing.ts';
import type { HealthAction, ScriptAction } from '../module/types.ts';
import type { Report } from '../../messages/events.ts';
import type { Why } from '../../messages/reason.ts';

export type { HealthAction, Message, ScriptAction, StatusMessage };

/** alone: the primary stays primary. lastprim: the server that an operator last made primary, or else the first one. */
export type DefaultPrim = 'alone' | 'lastprim' | { readonly node: number };

export interface MirrorConfig extends LadderLimit {
  readonly me: number;
  readonly peer: number;
  /** Names of the nodes, by id, for messages. */
  readonly names: Readonly<Record<number, string>>;
  /** False for a mirror without <rfs>. It has nothing to copy, so its copies always count as in sync. */
  readonly hasData: boolean;
  readonly timing: MirrorTiming;
  readonly defaultPrim: DefaultPrim;
  /** While the secondary has a long backlog, or a mirror that runs with this one could not follow, `defaultPrim` causes no swap. */
  readonly stays?: boolean;
  /** If false, the application counts as healthy once start_prim has succeeded. */
  readonly hasHealth: boolean;
  /** How long the application may take to answer after start_prim; 0 means no limit. */
  readonly startMs: number;
  /** The action to take if the application does not answer. */
  readonly healthAction: HealthAction | 'swap';
}

/**
 * The arbiter's record of a mirror. It changes only by compare-and-swap, and is durable before the arbiter answers.
 * There is only ever one record for each incarnation and epoch.
 */
export interface ArbiterRecord {
  /** Increases each time the register is recreated. Older registers are refused permanently. */
  readonly incarnation: number;
  readonly epoch: number;
  readonly primary: number;
  /** The servers that have every acknowledged change, in ascending order. */
  readonly inSync: readonly number[];
  /** Identifies the writer of the record (writer.ts). It is not a time, although format 1 calls it one. */
  readonly leaseMs: number;
}

/** State that is on disk before anything that depends on it happens. */
export interface Durable {
  /** Data of an older epoch is neither accepted nor served. */
  readonly promised: number;
  /** Newest record of the register that this server knows. */
  readonly record: ArbiterRecord | null;
  /** Registers of a lower incarnation are abandoned. */
  readonly incarnation: number;
  /** Set by an operator with `failover on|off`. */
  readonly failover: boolean;
  /** Where the service belongs with defaultprim `lastprim`; null if it belongs nowhere yet. */
  readonly home: number | null;
  /** Why clients would not get the application's data here, so that only an order makes this server primary. */
  readonly lacksData?: string | undefined;
  /** The incarnation that the peer last accepted from this server, in place of the arbiter (agreement.ts). */
  readonly agreed?: number | undefined;
}

/**
 * The state of this server's copy, from the engine's superblock. none: it never had one. inSync: it completed a
 * resynchronisation, or was the primary's. It then has everything acknowledged up to its own epoch; only the
 * arbiter's record tells whether there is more. stale: it is marked as left behind. inconsistent: it is in the
 * middle of a resynchronisation. failed: its disk has failed.
 */
export type CopyState = 'none' | 'inSync' | 'stale' | 'inconsistent' | 'failed';

/** The state of the peer's copy, as the primary's engine reports it. */
export type PeerCopy =
  | 'none'
  /** A resync is under way. */
  | 'resync'
  /** Everything was sent, but the peer has not confirmed yet that its copy is whole. */
  | 'caughtUp'
  /** Every acknowledgement waits for the peer, and its copy is whole. Both facts are durable. */
  | 'inSync';

export type Reach = 'silent' | 'heard' | 'both';

/** The agent also reports a stopped module, as STOP. */
export type ShownState = 'STOP' | 'WAIT' | 'ALONE' | 'PRIM' | 'SECOND';
export type Readiness = 'NotReady' | 'Transient' | 'Ready';

export type StartOrder =
  | 'start'
  /** Become primary, even if no server ever was. Refused if the copy is out of date. */
  | 'prim'
  /** Become primary with the present copy, and discard what the other server has acknowledged since. */
  | 'primforce'
  | 'second'
  | 'secondFullsync'
  | 'secondDiscard';

export type MirrorVerb =
  | StartOrder
  | 'stop'
  | 'forcestop'
  | 'stopstart'
  /** Restarts the application, but not the engine. */
  | 'restart'
  | 'swap'
  | 'swapNosync'
  | 'failoverOn'
  | 'failoverOff';

/** An order to the replication engine. An engine that gets a new role first closes its old one in an orderly way. */
export type EngineOrder =
  /**
   * Mounts the directories, and acknowledges without the peer from the start, as `epoch` permits. Accepts no stream
   * of an older epoch. `force` allows a copy that is not whole (primforce).
   */
  | { readonly what: 'prim'; readonly epoch: number; readonly force: boolean }
  /** To a primary: from here on, nothing waits for the peer under `epoch`. */
  | { readonly what: 'alone'; readonly epoch: number }
  /** To a primary: the record names the peer from this epoch on. Nothing becomes less strict. */
  | { readonly what: 'joined'; readonly epoch: number }
  /** Accepts the stream of a primary whose epoch is at least `floor`, and never that of an older one. */
  | {
      readonly what: 'second';
      readonly floor: number;
      readonly way: 'plain' | 'fullsync' | 'discard';
    }
  /** Sends the remaining changes to the peer, and unmounts the directories. */
  | { readonly what: 'close' };

export type ScriptName =
  'prestart' | 'start_prim' | 'stop_prim' | 'start_second' | 'stop_second' | 'poststop';

export type ArbiterAnswer =
  /** The answer to a read; null if there is no record. `why` warns that no swap could be stored, which the core ignores. */
  | { readonly outcome: 'record'; readonly record: ArbiterRecord | null; readonly why?: string }
  | { readonly outcome: 'won' }
  /** The swap failed. The register holds this record instead, or none if null. */
  | { readonly outcome: 'lost'; readonly record: ArbiterRecord | null }
  /** The swap may have taken effect, or may still do so. */
  | { readonly outcome: 'unknown'; readonly why: string }
  /** Nothing was changed, and nothing will be. */
  | { readonly outcome: 'unreachable'; readonly why: string };

interface At {
  readonly nowMs: number;
}

/** How an order to a script or the engine has ended. */
export interface Outcome {
  readonly ok: boolean;
  readonly why: Why;
  /** Only an operator can remove the cause. */
  readonly isRefusal?: boolean;
  /** The engine has certainly not served the directories, not even for a moment. */
  readonly isUnopened?: boolean;
}

export type MirrorEvent =
  /** The first event, which comes only once: the server or its agent has started, and the module is stopped. */
  | (At & { readonly kind: 'boot'; readonly durable: Durable; readonly copy: CopyState })
  /**
   * The agent was restarted while the server kept running. The state of the previous agent replaces that of
   * `mirrorInit`. Answers that it was waiting for are lost. lapsed: the lease expired meanwhile.
   */
  | (At & { readonly kind: 'adopt'; readonly state: MirrorState; readonly lapsed: boolean })
  /** auto: the checker or rule that gave the order, which then counts towards maxloop; null if a person did. */
  | (At & LadderOrder & { readonly verb: MirrorVerb | 'reboot'; readonly auto: Why | null })
  /** A checker or rule asks to `wait`. This server is not primary until the hold is lifted, with null as `why`. */
  | (At & { readonly kind: 'hold'; readonly why: Why | null })
  /** The directories are not those of this server's copy, or it lacks room, so it takes no new role. null lifts that. */
  | (At & { readonly kind: 'data'; readonly why: Why | null })
  /** This server must not claim, for example because a ping target is unreachable. null lifts the veto. */
  | (At & { readonly kind: 'veto'; readonly why: Why | null })
  | (At & { readonly kind: 'lacksData'; readonly why: string | undefined })
  | (At & { readonly kind: 'links'; readonly links: Links })
  | (At & { readonly kind: 'arbiter'; readonly id: number; readonly answer: ArbiterAnswer })
  /** From native/beat. heardMs: when the newest heartbeat of the peer arrived, or -1 if none ever did. */
  | (At & {
      readonly kind: 'peer';
      readonly reach: Reach;
      readonly boot: string;
      readonly hung: boolean;
      readonly ended?: boolean;
      readonly heardMs: number;
    })
  /** From the peer's agent. */
  | (At & { readonly kind: 'message'; readonly message: Message })
  /** The kernel's lease of the virtual IP has been renewed, or has expired. */
  | (At & { readonly kind: 'lease'; readonly held: boolean })
  /** The answer to the `engine` effect with this id. */
  | (At & Outcome & { readonly kind: 'engineDone'; readonly id: number })
  /** The connection to the other engine, as this one sees it. left: the other engine said that it was leaving. */
  | (At & { readonly kind: 'enginePeer'; readonly peer: 'connected' | 'lost' | 'left' })
  /**
   * From a primary's engine. epoch: that of the newest `prim` or `alone` order that the engine had carried out when
   * it reported this. alone: it was still acknowledging without the peer under that order. From the end of a
   * resynchronisation on, it does not, whether the peer is connected or not.
   */
  | (At & {
      readonly kind: 'peerCopy';
      readonly copy: PeerCopy;
      readonly epoch: number;
      readonly alone: boolean;
    })
  /** Whether there are files in the directories of a server that has no copy yet; null if unknown. */
  | (At & { readonly kind: 'files'; readonly files: boolean | null })
  /** The state of this server's own copy, whatever its role. */
  | (At & { readonly kind: 'copy'; readonly copy: CopyState })
  /** The engine died, and its directories are gone. */
  | (At & { readonly kind: 'engineGone'; readonly why: Why })
  /** This server's disk has not responded for too long; null if it responds again. */
  | (At & { readonly kind: 'stall'; readonly why: Why | null })
  | (At & Outcome & { readonly kind: 'scriptDone' })
  | (At & {
      readonly kind: 'health';
      readonly up: boolean;
      readonly why: string;
      /** Maintenance prevented the action when the application stopped answering, and has ended. */
      readonly overdue?: boolean;
      /** True if the application is alive but not ready, and false in the first result after that. */
      readonly alive?: boolean;
    })
  /** The durable state could not be saved. */
  | (At & { readonly kind: 'persistFailed'; readonly why: string })
  | (At & { readonly kind: 'tick' });

export type MirrorEffect =
  /**
   * Must be durable before the next effect. If saving fails, the remaining effects are not performed, but answered
   * as failed (arbiter unreachable, engineDone and scriptDone not ok), and then comes persistFailed.
   */
  | { readonly kind: 'persist'; readonly durable: Durable }
  /** One question at a time. Each is answered by an `arbiter` event with its id, at the latest after its time limit. */
  | { readonly kind: 'arbiterRead'; readonly id: number }
  /** Succeeds only if the register holds exactly `from`, or no record if `from` is null. */
  | {
      readonly kind: 'arbiterSwap';
      readonly id: number;
      readonly from: ArbiterRecord | null;
      readonly to: ArbiterRecord;
    }
  /** The message may be lost. */
  | { readonly kind: 'send'; readonly message: Message }
  /** One order at a time, answered by engineDone. */
  | { readonly kind: 'engine'; readonly id: number; readonly order: EngineOrder }
  /**
   * Sets what the heartbeats say about the module, and how the beat thread renews the lease. When the call
   * returns, the beat thread acts accordingly.
   * consent: only heartbeats with consent keep the peer's lease alive, and only if their epoch is not above the
   * peer's own.
   * lease off: the filter is shut at once. peer: the lease is renewed for leaseMs from the send time of this
   * server's newest heartbeat that a *consenting* heartbeat of the peer echoes. own: the lease is renewed as long
   * as the agent confirms that it is alive.
   * incarnation: that of the register, only if this server holds the epoch. The peer's lease then ends at once if
   * it belongs to an earlier record.
   */
  | {
      readonly kind: 'announce';
      readonly epoch: number;
      readonly incarnation?: number;
      readonly running: boolean;
      readonly serving: boolean;
      readonly consent: boolean;
      readonly lease: 'off' | 'peer' | 'own';
      readonly leaseMs: number;
    }
  /**
   * probe: check whether another machine answers for the address (for the log and the alert). on: add the
   * addresses, with the filter still shut. open: answer while the lease runs, and announce the address. shut: shut
   * the filter. off: reset connections and remove the addresses.
   */
  | { readonly kind: 'vip'; readonly vip: 'probe' | 'on' | 'open' | 'shut' | 'off' }
  /** One script at a time, answered by scriptDone. */
  | {
      readonly kind: 'run';
      readonly script: ScriptName;
      readonly current: ShownState;
      readonly next: ShownState;
      readonly action: MirrorAction;
      readonly force: boolean;
    }
  /** Ends the running script, which is still answered by scriptDone. */
  | { readonly kind: 'cancel' }
  /** The shown state has changed, which the `transition` script is told. It is not answered. */
  | ({ readonly kind: 'transition' } & Moment)
  /** Starts or stops checking whether the application answers. `health` events report the result. */
  | { readonly kind: 'watch'; readonly on: boolean }
  /** As for the other modules, see core/module/types.ts. */
  | { readonly kind: 'repair' | 'reboot'; readonly by: Why }
  | Report<'transition' | 'refusal' | 'check' | 'arbiter' | 'peer'>;

/** The phase of the module. Its shown state and readiness follow from it (status.ts). */
export type Phase =
  | 'stopped'
  | 'prestart'
  | 'waiting'
  | 'secondOpening'
  | 'secondStarting'
  | 'second'
  | 'secondStopping'
  | 'secondForcing'
  | 'secondClosing'
  | 'primOpening'
  | 'primStarting'
  | 'primGate'
  | 'prim'
  | 'primStopping'
  | 'primForcing'
  | 'primResting'
  | 'primClosing'
  | 'poststop';

/** What follows once the module has stopped or left its role. */
export type After = 'stop' | 'start' | 'wait' | 'prim' | 'restart';

/** A question to the arbiter that has not been answered yet. */
export interface Asked {
  readonly id: number;
  readonly what: 'read' | 'create' | 'claim' | 'degrade' | 'join' | 'call' | 'answer';
  /** For a read: the newest record that was known when it was asked. */
  readonly from: ArbiterRecord | null;
  readonly to: ArbiterRecord | null;
}

export type TimerName =
  /** The server waits for the other one to report or take over. */
  | 'ask'
  /** The primary has a head start before this server claims. */
  | 'headStart'
  /** A link of this server has changed too recently to move the service. */
  | 'link'
  /** The secondary may still claim because of a link that this server has lost. */
  | 'giveWay'
  /** A link of the peer has returned too recently for defaultprim. */
  | 'peerLink'
  /** The old primary's lease may still be running. */
  | 'grace'
  /** The arbiter is not asked again before this time. */
  | 'retry'
  /** The secondary waits for the primary's permission to leave, or a resting primary for its secondary. */
  | 'leave'
  /** The status is due again. */
  | 'status'
  /** The register is due to be read again. */
  | 'look'
  /** The application must have answered by this time. */
  | 'answer'
  /** A primary may still answer this server's call. After an answer, no other call is made before this time. */
  | 'call'
  /** Another server with this server's name was noticed recently. */
  | 'namesake';

export interface PeerView {
  readonly reach: Reach | 'unknown';
  readonly boot: string;
  readonly hung: boolean;
  /** Its kernel has closed the connection to its agent. Nothing that protects the data depends on this. */
  readonly ended: boolean;
  readonly heardMs: number;
  readonly status: StatusMessage | null;
  /** Length of the peer's lease, as it last reported it, even if it is silent at present; 0 if it never did. */
  readonly leaseMs: number;
}

export interface EngineView {
  readonly role: 'none' | 'prim' | 'second';
  /** The order that has not been answered yet. */
  readonly pending: { readonly id: number; readonly order: EngineOrder } | null;
  /** The order to give after that. */
  readonly next: EngineOrder | null;
  readonly peer: 'unknown' | 'connected' | 'lost' | 'left';
  readonly peerCopy: PeerCopy;
  /** Epoch of the newest `prim` or `alone` order. Reports of the engine from before that order do not count. */
  readonly permit: number;
  /** For a primary: nothing waits for the peer, as far as is known. */
  readonly alone: boolean;
}

export interface MirrorState extends Tries {
  readonly config: MirrorConfig;
  /** Random number of this agent. It distinguishes this server's records from those of a copy of the server. */
  readonly run: number;
  readonly nowMs: number;
  readonly bootMs: number;
  readonly phase: Phase;
  readonly after: After;
  readonly action: MirrorAction;
  /** The start order, as far as it still has to be carried out. */
  readonly order: StartOrder;
  readonly durable: Durable;
  /** The last attempt to save `durable` failed. */
  readonly unsaved: boolean;
  readonly copy: CopyState;
  /** As in the event `files`. */
  readonly files: boolean | null;
  /** The register has been read, and need not be read again yet. */
  readonly read: boolean;
  /** Why the arbiter did not answer last time; null if it did. */
  readonly arbiterWhy: string | null;
  /** Why its answer cannot be used: the register was rolled back, is of an older incarnation, or is empty. */
  readonly arbiterBad: Why | null;
  /** The record that it last returned; null if there was none, or no answer yet. */
  readonly seen: ArbiterRecord | null;
  readonly asked: Asked | null;
  /**
   * Swaps with an unknown outcome, all to the next epoch. One of them may have taken effect, or may still do so.
   */
  readonly unsure: readonly ArbiterRecord[];
  readonly arbiterId: number;
  /**
   * No other server is serving under this server's name, as far as can be known: this server has had a role since
   * it started, or its call was not answered.
   */
  readonly isKnown: boolean;
  /** This server's copy is the one for which the register names it, not an older one from a snapshot. */
  readonly isCurrent: boolean;
  /** The record with which this server called; null if it has not called, or was answered. */
  readonly called: ArbiterRecord | null;
  /** This server has called again before callAgainMs was over, which it does only once. */
  readonly hasCalledEarly: boolean;
  /** An operator has ordered this server to be primary, and it has not proposed that to its peer yet. */
  readonly mayPropose: boolean;
  /** As in StatusMessage; 0 means none. */
  readonly proposes: number;
  readonly accepts: number;
  readonly peer: PeerView;
  readonly engine: EngineView;
  readonly engineId: number;
  /** @see StatusMessage */
  readonly released: number;
  readonly handOver: boolean;
  readonly leaving: boolean;
  /** The primary is lost, as far as this secondary knows. */
  readonly suspecting: boolean;
  /**
   * When this server withdrew its consent to the other server's lease; null while it gives consent. Once a claim is
   * granted, a time by which the consent had certainly ended.
   */
  readonly dissentMs: number | null;
  /** The kernel's lease of the virtual IP has expired. */
  readonly lapsed: boolean;
  /** The automatic swap to defaultprim has been tried. */
  readonly swapTried: boolean;
  /** The service was handed to this server, and its application has not answered yet. */
  readonly isOnTrial: boolean;
  /** The newest record of this server, if it has acknowledged nothing since the peer handed over. */
  readonly unused: { readonly record: ArbiterRecord; readonly peerBoot: string } | null;
  /** As in the `Down` that is being carried out. */
  readonly mayRest: boolean;
  readonly hold: Why | null;
  /** Why this server's data cannot be used; null if nothing is known against it. */
  readonly data: Why | null;
  /** The module waits for an operator or, with `follow`, for a primary. */
  readonly parked: { readonly why: Why; readonly follow: boolean } | null;
  readonly veto: Why | null;
  readonly links: Links;
  /** Why this server's disk does not respond; null if it does. */
  readonly stalled: Why | null;
  readonly health: boolean | null;
  /** A stop that waits until something else has ended. */
  readonly pendingDown: Down | null;
  readonly timers: Readonly<Partial<Record<TimerName, number>>>;
  /** Why this server does not become primary, or what it waits for; null if nothing prevents it. */
  readonly refusal: Why | null;
  /** Why the module is not in the requested state, newest reason first. */
  readonly why: readonly Why[];
  /** What was last reported. It is reported again only after a change. */
  readonly told: { readonly status: string; readonly announce: string; readonly shown: string };
}

export type MirrorAction = ScriptAction | 'stopwait' | 'swap' | 'failover';

/**
 * A request to stop the module or end its role. forced: running scripts are interrupted, and the stop script runs
 * only with `force`. forHold: a checker's `wait` caused it. It is cancelled when the hold is lifted, if nothing has
 * been stopped by then.
 */
export interface Down {
  readonly after: After;
  readonly action: MirrorAction;
  readonly forced: boolean;
  readonly forHold?: true;
  /** A failure caused it, so a primary may keep its engine open for the other server (backoff.ts). */
  readonly mayRest?: true;
}
