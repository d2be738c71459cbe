/**
 * A primary gives up its role only if some server can obtain it afterwards. That takes the arbiter. A primary that cannot
 * reach it asks its secondary, because the fault may be in its own network. If neither can, it keeps the role, and starts
 * its application again in place.
 */
import { isUnwritten } from './agreement.ts';
import { has, isPrimary, primaryPeer } from './state.ts';
import type { MirrorState } from './types.ts';
import { reason, type Why } from '../../messages/reason.ts';

/** Returns true if the other server would become primary. One that lacks data does so only in a swap. */
export const isPeerWilling = ({ peer: { status }, handOver }: MirrorState): boolean =>
  status?.refuses === null || (handOver && status?.awaitsOrder === true);

/** Returns true if the other server would take over, provided that it reaches the arbiter. */
export function canTakeOver(state: MirrorState): boolean {
  const { peer, durable, config, isOnTrial, action } = state;
  const { reach, status } = peer;
  if (reach !== 'both' || status?.role !== 'secondary' || !isPeerWilling(state)) return false;
  return has(durable.record, config.peer) && (status.failover || isOnTrial || action === 'swap');
}

export const hasSuccessor = (state: MirrorState): boolean =>
  canTakeOver(state) && state.peer.status?.reachesArbiter === true;

function arbiterFault(state: MirrorState): Why | null {
  const { arbiterBad, arbiterWhy } = state;
  return arbiterBad ?? arbiterWhy ?? (isUnwritten(state) ? reason('registerUnwritten') : null);
}

/** Returns why no server could become primary if this one gave up the role, or null if one could. */
export function whyStranded(state: MirrorState): Why | null {
  const fault = arbiterFault(state);
  return fault === null || hasSuccessor(state)
    ? null
    : reason('arbiterUnusable', { reason: fault });
}

/** A resting primary asks its secondary at once, because its own question to the arbiter may take seconds to fail. */
export const doubtsArbiter = (state: MirrorState): boolean =>
  state.phase === 'primResting' || arbiterFault(state) !== null;

/** Returns true if this secondary can tell its doubting primary that the arbiter answers. */
export const reachesArbiter = (state: MirrorState): boolean =>
  primaryPeer(state)?.doubtsArbiter === true && state.read && state.arbiterBad === null;

/** Returns true if the service would end with this server's role. Without the arbiter, a primary needs its secondary too. */
export function isNeeded(state: MirrorState): boolean {
  if (isPrimary(state)) return whyStranded(state) !== null;
  const leader = primaryPeer(state);
  const isCutOff = leader?.doubtsArbiter === true && !reachesArbiter(state);
  return isCutOff && has(leader.record, state.config.me);
}
