/** The silences after which a server is suspect, as they follow from `<lans>`. */
import type { ClusterConfig } from './model.ts';

/** Questions begin after this many intervals of silence, as in native/beat/ask.h. */
export const askAfterBeats = 1.5;

/**
 * Returns the silence after which servers suspect each other if their holdfastd can ask, in ms.
 * Without `ask`, this is pulse × slost_count.
 */
export function shortestSuspectMs({
  heartbeatMs,
  lostCount,
  askMs,
}: Pick<ClusterConfig, 'heartbeatMs' | 'lostCount' | 'askMs'>): number {
  return askMs === undefined ? heartbeatMs * lostCount : heartbeatMs * askAfterBeats + askMs;
}

/** Returns the lease of a cluster whose cluster.xml gives none, in ms. */
export function defaultLeaseMs(suspectMs: number): number {
  return Math.floor((suspectMs * 3) / 4);
}
