/**
 * The typed interface to native/beat: heartbeats, failure detection and lease renewal. The heartbeat thread runs in
 * the `holdfastd` process, which also starts and restarts the agent. The agent communicates with it through shared
 * memory and one stream socket (its doorbell), so that a dead or stopped agent does not affect the heartbeats.
 */

import assert from 'node:assert';
import { Socket } from 'node:net';
import { HoldfastError, messageOf } from '../errors.ts';
import { agree, tooFarApart, type Versions } from '../system/protocol-versions.ts';
import { encodeConfigure, encodeModules, encodeOffers, encodeSignal } from './beat-commands.ts';
import { type BeatOffers, reportReader } from './beat-offers.ts';
import { decodeEvents, decodeStats, layout } from './beat-records.ts';
import { type BeatTally, decodeTally } from './beat-tally.ts';
import { loadAddon } from './load.ts';

/** The address of one peer on one network. */
export interface BeatAddress {
  readonly node: number;
  readonly addr: string;
  /**
   * The position of the network among those that the peer is on. Heartbeats to the peer use the peer's numbering.
   */
  readonly number: number;
}

/** One `<lan>` of cluster.xml, from the point of view of this node. */
export interface BeatLan {
  readonly name: string;
  /** This node's address on the network, to which the socket binds. */
  readonly local: string;
  readonly port: number;
  readonly peers: readonly BeatAddress[];
}

export interface BeatConfig {
  /** First 8 bytes of the configuration's identity, in hex. Heartbeats of another cluster are refused. */
  readonly clusterId: string;
  readonly me: number;
  /** The HMAC-SHA256 key, 32 bytes. */
  readonly key: Uint8Array;
  /** A second key that is accepted, but never used to sign; see Beat.takesTwoKeys. */
  readonly otherKey?: Uint8Array | null | undefined;
  readonly lans: readonly BeatLan[];
  readonly heartbeatMs: number;
  /** Silence on all networks after which a peer is suspect. */
  readonly suspectMs: number;
  /**
   * If given, a peer that asks as well is suspect after 1.5 intervals of silence and this time of unanswered
   * questions, in whole ms. An older holdfastd ignores it.
   */
  readonly askMs?: number | undefined;
  readonly leaseMs: number;
  /** Leases are no longer renewed if the agent has not confirmed for this long that it is alive. */
  readonly agentDeadlineMs: number;
  /** Path of the pinned lease map; null if there are no leases yet. */
  readonly leaseMap: string | null;
}

/**
 * Bits of BeatModule.flags, which every heartbeat carries. consent is for mirrors: the lease of the other server
 * may depend on this heartbeat, if that server knows an epoch at least as new.
 */
export const moduleFlag = { running: 1, ready: 2, draining: 4, consent: 8 } as const;

/** What the renewal of a module's leases depends on. */
export type BeatLease =
  /** For a farm: on the view. */
  | {
      readonly rule: 'view';
      /** Silent nodes whose agents are still in contact. The lease does not wait for their echoes. */
      readonly spoken?: bigint;
    }
  /** The leases are not renewed, and their slots are 0. */
  | { readonly rule: 'off' }
  /**
   * The leases are renewed as long as the agent confirms at least every leaseMs that it is alive. Under this rule and
   * the next, they end at once if the peer holds a later epoch.
   */
  | { readonly rule: 'own'; readonly peer?: number; readonly leaseMs: number }
  /**
   * The leases are renewed until leaseMs after the send time of this node's newest heartbeat that a consenting
   * heartbeat of the peer echoes. That heartbeat must not name a later epoch than the one announced here.
   */
  | { readonly rule: 'peer'; readonly peer: number; readonly leaseMs: number };

/** What each heartbeat of this node says about one module. */
export interface BeatModule {
  /** The fnv1a32 hash of the module's name. */
  readonly key: number;
  readonly flags: number;
  readonly viewEpoch: number;
  /**
   * The members of that view: bit n is the node with id n. A mirror has no view. It gives the incarnation of the
   * register if this server holds the epoch, and otherwise 0.
   */
  readonly viewMembers: bigint;
  /** Lease slots that are renewed for this module; may be empty. */
  readonly leaseSlots: readonly number[];
  readonly lease: BeatLease;
}

export type Reach =
  /** Nothing has been heard on any network since the freshness points. */
  | 'silent'
  /** This node hears the peer, but the peer does not hear this node. */
  | 'heard'
  /** Both directions work. */
  | 'both';

/**
 * After openBeat, everything that is known first arrives as events. A peer that was never heard gets its first
 * event (silent) suspectMs + heartbeatMs after it was configured. Before that, nothing is known about it.
 */
export type BeatEvent =
  | {
      readonly kind: 'peer';
      readonly node: number;
      readonly reach: Reach;
      /** Random number that the peer's holdfastd chose when it started. A new one means that it has restarted. */
      readonly boot: bigint;
      /** The peer reports that its agent has not confirmed in time that it is alive. */
      readonly hung: boolean;
      /** The peer and this node judge each other by questions. */
      readonly asks?: boolean;
      /** When its newest heartbeat arrived on any network (CLOCK_BOOTTIME, ms); -1 if none ever did. */
      readonly heardMs: number;
      /** When the change happened (CLOCK_BOOTTIME, ms). */
      readonly atMs: number;
    }
  | {
      /** The module summary of a peer has changed. All values are 0 if the peer no longer has the module. */
      readonly kind: 'module';
      readonly node: number;
      readonly key: number;
      readonly flags: number;
      readonly viewEpoch: number;
      readonly viewMembers: bigint;
      readonly atMs: number;
    }
  | {
      /** One network to one peer has become silent, or has come back. */
      readonly kind: 'lan';
      readonly node: number;
      readonly lan: number;
      readonly up: boolean;
      readonly atMs: number;
    }
  | {
      /**
       * The leases of a module were withheld or granted again, and why. With the rules own and peer, they have
       * expired or are running again.
       */
      readonly kind: 'lease';
      /** The module's key. */
      readonly key: number;
      readonly renewing: boolean;
      readonly why: LeaseWhy;
      readonly atMs: number;
    }
  | {
      /**
       * Something in the configuration does not work. It is tried again every second. errno is 0 when it works
       * again.
       */
      readonly kind: 'fault';
      readonly what: FaultWhat;
      /** Index in BeatConfig.lans; 0 for lease_map. */
      readonly lan: number;
      readonly errno: number;
      readonly atMs: number;
    };

export type LeaseWhy = 'ok' | 'agent_hung' | 'not_echoed' | 'excluded_by_view' | 'no_consent';
export type FaultWhat = 'bind' | 'send' | 'lease_map';

/** Counters of the heartbeat thread since holdfastd started. Their names are metric labels. */
export interface BeatStats {
  /** Random number that holdfastd chose when it started. */
  readonly boot: bigint;
  readonly sent: number;
  readonly sendErrors: number;
  /** Heartbeats that were accepted. */
  readonly received: number;
  readonly badMac: number;
  readonly replayed: number;
  readonly malformed: number;
  /** Heartbeats from another cluster, or for another node or network. */
  readonly foreign: number;
  /** Authentic heartbeats from a boot of the peer that has not yet proven that it is alive. */
  readonly unproven: number;
  readonly eventsLost: number;
  readonly bindRetries: number;
  readonly leasesRenewed: number;
  /** Renewals of a lease that had already expired, so that its address was silent for a moment. */
  readonly leasesLapsed: number;
  readonly agentRestarts: number;
  readonly worstLatenessUs: number;
  /** Whether SCHED_FIFO (realtime) and mlockall (locked) are in force. */
  readonly realtime: boolean;
  readonly locked: boolean;
  readonly peers: readonly {
    readonly node: number;
    readonly lan: number;
    readonly up: boolean;
    readonly lastHeardMs: number;
    readonly received: number;
    readonly lost: number;
    readonly rttUs: number;
    readonly jitterUs: number;
    /** Most consecutive heartbeats that were lost. */
    readonly longestBurst: number;
    /** The worst lateness of the peer's own timer in the last minute, as the peer reports it. */
    readonly peerLatenessUs: number;
  }[];
}

/** The versions of the commands and of the shared memory that this agent speaks (native/beat/shm.h). */
const keeperVersions: Versions = [1, 4];

export interface Beat {
  /** The version in which this agent and the running holdfastd speak. An update leaves holdfastd running. */
  readonly version: number;
  /** The versions of the heartbeats that the running holdfastd speaks. */
  readonly heartbeats: Versions;
  /** Missing if the running holdfastd is too old for them. */
  readonly offers?: BeatOffers;
  /** False if the running holdfastd is so old that it ignores `otherKey`, and forgets its peers when `key` changes. */
  readonly takesTwoKeys?: boolean;
  configure(config: BeatConfig): void;
  /**
   * Resolves when the heartbeat thread uses the newest configuration, and never if holdfastd is lost. Without
   * `takesTwoKeys`, it resolves at once.
   */
  configured?(): Promise<void>;
  /**
   * Sets the module part of the heartbeats and the leases to renew, and sends it at once. After it returns, no
   * heartbeat with older content answers one that arrives from then on.
   */
  announce(modules: readonly BeatModule[]): void;
  /**
   * Resolves when the heartbeat thread acts on the newest announcement: leases that it withdrew are 0, and
   * heartbeats have the new content. Never resolves if holdfastd is lost.
   */
  announced(): Promise<void>;
  /**
   * Confirms that the agent is alive. Must be called at least every quarter of agentDeadlineMs, and of leaseMs for
   * leases with the rule own.
   */
  confirm(): void;
  /** Tells the service manager that everything is serving (READY=1). */
  ready(): void;
  /** Sets the listener, which is called with each batch of events, in order. */
  onEvents(listener: (events: readonly BeatEvent[]) => void): void;
  /** Delivers the events that have already arrived, without waiting until the event loop notices the doorbell. */
  poll(): void;
  /** Sets a listener for the end of the process that runs the heartbeat thread. The agent must then end too. */
  onLost(listener: () => void): void;
  stats(): BeatStats;
  /** Returns the counters from which timeouts are chosen. */
  tally(): BeatTally;
  /** Returns CLOCK_BOOTTIME in ms, with a fraction. */
  nowMs(): number;
  close(): void;
}

/** The exports of beat.node. native/beat/addon.cc documents each function. */
interface BeatAddon {
  readonly BeatClient: new (socket: number, shm: number) => BeatClient;
  nowMs(): number;
  readonly layout: Readonly<Record<string, number>>;
}

interface BeatClient {
  drain(buffer: Uint8Array): number;
  lost(): number;
  restart(): void;
  confirm(): void;
  announce(modules: Uint8Array): boolean;
  isAnnounced(): boolean;
  ticket(): number;
  stats(buffer: Uint8Array): boolean;
  tally(buffer: Uint8Array): boolean;
  versions(): { readonly serves: Versions; readonly heartbeats: Versions };
  close(): void;
}

// Events per call of drain. The rest waits for the next turn of the event loop.
const batchSize = 256;

/**
 * Opens the agent's side of holdfastd, with the descriptors that it passed (socket 3, shared memory 4). Events that
 * a previous agent has left are dropped, and everything that is known is sent again. Throws HF-NATIVE-001 if the
 * addon or the descriptors do not fit, and HF-AGENT-103 if holdfastd is too old or too new.
 */
export function openBeat(fds: { socket: number; shm: number } = { socket: 3, shm: 4 }): Beat {
  return new BeatOverShm(fds);
}

class BeatOverShm implements Beat {
  readonly version: number;
  readonly heartbeats: Versions;
  readonly offers?: BeatOffers;
  readonly takesTwoKeys: boolean;
  readonly #addon: BeatAddon;
  readonly #client: BeatClient;
  readonly #socket: Socket;
  readonly #events = new Uint8Array(batchSize * layout.event);
  readonly #stats = new Uint8Array(layout.stats);
  #listener: ((events: readonly BeatEvent[]) => void) | null = null;
  readonly #lostListeners: (() => void)[] = [];
  /** The callers that wait for the heartbeat thread, each with its condition. */
  readonly #waiting = new Map<() => void, () => boolean>();
  #ticket = 0;
  #eventsLost: number;
  #draining = false;
  #closed = false;

  constructor(fds: { socket: number; shm: number }) {
    this.#addon = loadAddon('beat') as BeatAddon;
    checkLayout(this.#addon.layout);
    try {
      this.#client = new this.#addon.BeatClient(fds.socket, fds.shm);
    } catch (error) {
      const reason = messageOf(error);
      throw new HoldfastError('HF-NATIVE-001', { engine: 'beat', reason }, null, error);
    }
    const { serves, heartbeats } = this.#client.versions();
    const version = agree(keeperVersions, serves);
    if (version === null) {
      this.#client.close();
      throw tooFarApart('the running holdfastd', 'commands', keeperVersions, serves);
    }
    this.version = version;
    this.heartbeats = heartbeats;
    this.takesTwoKeys = version >= 4;
    this.#client.restart();
    this.#eventsLost = this.#client.lost();
    this.#client.confirm();
    this.#socket = new Socket({ fd: fds.socket, readable: true, writable: true });
    this.#socket.on('data', () => this.#drain());
    this.#socket.on('error', () => {});
    this.#socket.on('close', () => this.#lost());
    this.#socket.write(encodeSignal('hello'));
    if (version < 3) return;
    this.offers = {
      order: (offers) => void this.#socket.write(encodeOffers(offers)),
      onReport: (listener) => void this.#socket.on('data', reportReader(listener)),
    };
  }

  configure(config: BeatConfig): void {
    // The clock makes a ticket higher than those of the previous agents.
    if (this.takesTwoKeys)
      this.#ticket = Math.max(this.#ticket + 1, Math.ceil(this.nowMs() * 1000));
    this.#socket.write(encodeConfigure(config, this.takesTwoKeys ? this.#ticket : undefined));
  }

  configured(): Promise<void> {
    const ticket = this.#ticket;
    return this.#until(() => this.#client.ticket() >= ticket);
  }

  announce(modules: readonly BeatModule[]): void {
    if (this.#closed) return;
    assert(this.#client.announce(encodeModules(modules)), 'the shared memory takes it');
    this.#socket.write(encodeSignal('announce'));
  }

  announced(): Promise<void> {
    return this.#until(() => this.#client.isAnnounced());
  }

  async #until(holds: () => boolean): Promise<void> {
    if (holds()) return;
    await new Promise<void>((resolve) => {
      this.#waiting.set(resolve, holds);
    });
  }

  confirm(): void {
    this.#client.confirm();
  }

  ready(): void {
    this.#socket.write(encodeSignal('ready'));
  }

  onEvents(listener: (events: readonly BeatEvent[]) => void): void {
    this.#listener = listener;
    this.#drain();
  }

  poll(): void {
    this.#drain();
  }

  onLost(listener: () => void): void {
    this.#lostListeners.push(listener);
  }

  stats(): BeatStats {
    // If this fails, the previous copy remains, with counters that are a moment old.
    this.#client.stats(this.#stats);
    return decodeStats(this.#stats);
  }

  tally(): BeatTally {
    const bytes = new Uint8Array(layout.tally);
    this.#client.tally(bytes);
    return decodeTally(bytes);
  }

  nowMs(): number {
    return this.#addon.nowMs();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#socket.destroy();
    this.#client.close();
  }

  /**
   * Resolves the callers that wait for an announcement or a configuration. The thread rings after it has accepted one,
   * whether there are events or not.
   */
  #settle(): void {
    for (const [resolve, holds] of this.#waiting) {
      if (!holds()) continue;
      this.#waiting.delete(resolve);
      resolve();
    }
  }

  #drain(): void {
    this.#take();
    this.#settle();
  }

  #take(): void {
    if (this.#draining || this.#closed) return;
    // The events wait for their listener, but the doorbell must be able to ring again.
    if (this.#listener === null) return void this.#client.drain(new Uint8Array());
    const count = this.#client.drain(this.#events);
    if (count === batchSize) {
      // There may be more events. Other work comes first, so that a flood of them does not stop the agent.
      this.#draining = true;
      setImmediate(() => {
        this.#draining = false;
        this.#drain();
      });
    }
    const lost = this.#client.lost();
    if (lost !== this.#eventsLost) {
      this.#eventsLost = lost;
      this.#socket.write(encodeSignal('hello'));
    }
    if (count > 0) this.#listener(decodeEvents(this.#events, count));
  }

  #lost(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#client.close();
    for (const listener of this.#lostListeners) listener();
  }
}

function checkLayout(built: Readonly<Record<string, number>>): void {
  for (const [name, value] of Object.entries(layout)) {
    if (built[name] === value) continue;
    const reason = `it was built for another version (${name} ${built[name]}, expected ${value})`;
    throw new HoldfastError('HF-NATIVE-001', { engine: 'beat', reason });
  }
}
