/** The deadlines that follow a failure, and the counts of heartbeats by which they are chosen. */
import type { TimingProfile } from '../config/model.ts';
import type { Counts, Silences } from '../core/peers/false-suspicions.ts';

/**
 * Which chains to return: those of a module, or those that a profile would result in for a mirror
 * in this cluster.
 */
export interface TimingQuery {
  readonly module: string | null;
  readonly profile: TimingProfile | null;
}

/** A deadline in the chain that follows a failure. */
export interface TimingRow {
  /** What the chain belongs to: `cluster`, `mirror NAME` or `profile NAME`. */
  readonly of: string;
  readonly name: string;
  readonly ms: number;
  readonly meaning: string;
}

/**
 * What a node has counted of the other nodes' heartbeats since its heartbeat interval last changed.
 */
export interface DetectionStatus {
  readonly node: string;
  /**
   * When counting began (CLOCK_BOOTTIME, ms). A different time means that the counters were reset.
   */
  readonly sinceMs: number;
  readonly heartbeatMs: number;
  /** A peer is suspect after this many intervals without a heartbeat on any network. */
  readonly lostCount: number;
  /** With `ask`: a peer that answers no question is suspect after this silence instead. */
  readonly askSuspectMs?: number;
  /** Lateness of the heartbeat thread's timer, in us. */
  readonly latenessUs: Counts;
  /** How often a virtual IP was silent for a moment because its lease was renewed too late. */
  readonly leasesLapsed: number;
  readonly peers: readonly {
    readonly node: string;
    /** On all networks together. These silences determine when a peer is suspect. */
    readonly silences: Silences;
    readonly lans: readonly {
      readonly name: string;
      readonly silences: Silences;
      /** How often this many consecutive heartbeats were lost; 16 also counts longer losses. */
      readonly bursts: Counts;
      readonly received: number;
      readonly lost: number;
      readonly jitterUs: number;
    }[];
  }[];
}
