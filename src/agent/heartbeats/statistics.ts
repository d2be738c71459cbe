import type { ClusterConfig } from '../../config/model.ts';
import { shortestSuspectMs } from '../../config/silence.ts';
import type { Beat } from '../../native/beat.ts';
import { lansOf } from '../peers/peers.ts';
import type { DetectionStatus } from '../../contract/timing.ts';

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
