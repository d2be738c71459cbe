/** The times on which the decisions of a farm rely. */
import type { ClusterConfig, ModuleConfig } from '../../config/model.ts';
import { shortestSuspectMs } from '../../config/silence.ts';
import type { FarmTiming } from '../../core/farm/types.ts';
import { suspectMs } from '../policy/deadlines.ts';

export type ClusterTimes = Omit<FarmTiming, 'drainTimeoutMs'>;

interface TimingPorts {
  readonly cluster: () => ClusterConfig;
  readonly peerTable: { entries(): Iterable<readonly [number, { readonly asks: boolean }]> };
}

/**
 * Returns the times in force. A farm waits for the slowest server to notice a silence, so the
 * shorter time of `ask` counts only if every peer is known to ask.
 */
export function clusterTimes(ports: TimingPorts): ClusterTimes {
  const cluster = ports.cluster();
  const peers = ports.peerTable.entries();
  const { heartbeatMs, leaseMs, agentDeadlineMs } = cluster;
  const allAsk = cluster.askMs !== undefined && [...peers].every(([, { asks }]) => asks);
  const suspect = allAsk ? shortestSuspectMs(cluster) : suspectMs(cluster);
  const standby = cluster.askMs !== undefined;
  return { heartbeatMs, suspectMs: suspect, leaseMs, agentDeadlineMs, standby };
}

/**
 * Adds standby for a module whose servers all receive every packet. In `vmac_directed`, most clients of a lost server
 * need the next view anyway, and naming heirs would delay it.
 */
export function timesFor<Times extends ClusterTimes>({ vip }: ModuleConfig, times: Times): Times {
  const isFlooded = vip?.interfaces.some((one) => one.virtualInterface?.type === 'vmac_invisible');
  return isFlooded ? { ...times, standby: true } : times;
}

/**
 * Returns the timing with which a running farm continues. It keeps a longer lease, because a server
 * whose agent hangs has not learnt of the shorter one.
 */
export function retimed(timing: FarmTiming, times: ClusterTimes): FarmTiming {
  const leaseMs = Math.max(timing.leaseMs, times.leaseMs);
  const { heartbeatMs, suspectMs: suspect, standby = false } = times;
  return { ...timing, heartbeatMs, suspectMs: suspect, leaseMs, standby };
}
