/**
 * Decides when mirrors that run together move. A check holds each follower wherever its leader does not serve, so
 * moving the leader moves them all. Each mirror still claims its own epochs, so no safety rule depends on this file.
 */
import { afterLabel, leaderLabel } from '../checks/dependency-holds.ts';
import { failureOf } from '../recovery/backoff.ts';
import { loopCount } from './loops.ts';
import { plannedSwapObstacle } from './primary.ts';
import { has } from './state.ts';
import type { MirrorState } from './types.ts';
import { labelOf, type Why } from '../../messages/reason.ts';

export interface Member {
  readonly name: string;
  readonly state: MirrorState;
  /** No hold begins during maintenance, so such a follower stays where it is. */
  readonly inMaintenance: boolean;
}

/** Returns true if the other server would run this follower as soon as its leader served there. */
function canFollow({ peer: { reach, status }, durable, config }: MirrorState): boolean {
  if (reach !== 'both' || status?.role !== 'secondary' || status.awaitsLeader !== true)
    return false;
  return status.failover && status.failure === null && has(durable.record, config.peer);
}

/** Returns true if moving the leader would leave this follower without a server. One that is stopped loses nothing. */
export function wouldStrand({ state, inMaintenance }: Member): boolean {
  return state.phase !== 'stopped' && (inMaintenance || !canFollow(state));
}

/** Returns why a follower would leave this server if it were on its own, or null. Failures before `sinceMs` are past. */
function faultOf(follower: MirrorState, sinceMs: number): Why | null {
  const { hold, phase, ladder } = follower;
  const { setback } = ladder;
  if (hold !== null) return [leaderLabel, afterLabel].includes(labelOf(hold)) ? null : hold;
  if (setback === null) return null;
  if (phase === 'stopped') return loopCount(follower) > 0 ? setback.why : null;
  if (setback.kind !== 'refusal' && setback.untilMs < sinceMs) return null;
  // The first crash is answered by a restart in place.
  return setback.count > 1 ? setback.why : failureOf(setback);
}

/** Returns the follower for whose sake a leader that has served here since `sinceMs` moves, or null if it stays. */
export function causeToMove(
  { state: leader, inMaintenance }: Member,
  followers: readonly Member[],
  sinceMs: number,
): { readonly follower: string; readonly why: Why } | null {
  if (leader.phase !== 'prim' || inMaintenance || !leader.durable.failover) return null;
  if (plannedSwapObstacle(leader) !== null || leader.peer.status?.failure !== null) return null;
  if (followers.some(wouldStrand)) return null;
  for (const { name, state } of followers) {
    const why = faultOf(state, sinceMs);
    if (why !== null && canFollow(state)) return { follower: name, why };
  }
  return null;
}
