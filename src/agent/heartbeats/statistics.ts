import type { ClusterConfig } from '../../config/model.ts';
import { shortestSuspectMs } from '../../config/silence.ts';
import type { Counts, Silences } from '../../core/peers/false-suspicions.ts';
import type { Beat } from '../../native/beat.ts';
import { lansOf } from '../peers/peers.ts';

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

/** Reads the counters of the heartbeat thread, and adds the names of nodes and networks. */
export function detectionStatus(cluster: ClusterConfig, me: number, beat: Beat): DetectionStatus {
  const tally = beat.tally();
  const stats = beat.stats();
  const nameOf = (id: number) => cluster.nodes.find((node) => node.id === id)?.name;
  const lans = lansOf(cluster, me);
  return {
    node: nameOf(me) ?? '',
    sinceMs: tally.sinceMs,
    heartbeatMs: tally.heartbeatMs,
    lostCount: cluster.lostCount,
    ...(cluster.askMs === undefined ? {} : { askSuspectMs: shortestSuspectMs(cluster) }),
    latenessUs: tally.latenessUs,
    leasesLapsed: stats.leasesLapsed,
    peers: tally.peers.flatMap((peer) => {
      const node = nameOf(peer.node);
      if (node === undefined) return [];
      const seen = peer.lans.flatMap(({ lan, silences, bursts }) => {
        const name = lans[lan]?.name;
        const row = stats.peers.find((one) => one.node === peer.node && one.lan === lan);
        if (name === undefined || row === undefined) return [];
        const { received, lost, jitterUs } = row;
        return [{ name, silences, bursts, received, lost, jitterUs }];
      });
      return [{ node, silences: peer.silences, lans: seen }];
    }),
  };
}
