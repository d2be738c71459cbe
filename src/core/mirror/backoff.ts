/**
 * Decides what a mirror does between a failure of its application and the next attempt.
 *
 * A server that claims is at first the only one with current data. If it closed its engine as soon as its application
 * had failed, the other server could never take over again. It therefore *rests*: it stays primary without the
 * application and the address, and its engine brings the other copy up to date. It also rests while no server could
 * obtain the role again (successor.ts).
 */
import { mirrorRules, type MirrorRules } from './rules.ts';
import { has, isSecondary, isSet } from './state.ts';
import { canTakeOver, hasSuccessor, whyStranded } from './successor.ts';
import type { MirrorState } from './types.ts';
import { waitOf } from '../recovery/backoff.ts';
import type { Why } from '../../messages/reason.ts';

/** Returns why the last failure keeps this server from a role at present, or null if it does not. */
export function roleWait({ ladder, nowMs }: MirrorState, role: 'prim' | 'second'): Why | null {
  const failed = ladder.setback?.role;
  return failed === role || failed === 'both' ? waitOf(ladder.setback, nowMs) : null;
}

/** Returns why the last failure keeps this server from claiming, or null if it does not. */
export function claimWait(state: MirrorState): Why | null {
  const { ladder, durable, config, peer } = state;
  const isNeeded =
    ladder.setback?.kind === 'refusal'
      ? // Only a primary can pass on the only current copy.
        ladder.setback.role === 'prim' && !has(durable.record, config.peer)
      : isSecondary(state) && peer.reach === 'silent';
  return isNeeded ? null : roleWait(state, 'prim');
}

/** Returns true if the other server could serve, but lacks data that only this one has. A hold must not keep it away. */
export function owesCopy(state: MirrorState): boolean {
  const { peer, durable, config } = state;
  const isWilling = peer.reach === 'both' && peer.status?.refuses === null;
  return isWilling && has(durable.record, config.me) && isPeerComing(state);
}

/** Returns what a primary does whose application has been stopped: rest, close its engine, or start it again in place. */
export function restStep(
  state: MirrorState,
  rules: MirrorRules = mirrorRules,
): 'rest' | 'close' | 'retry' {
  const { after, engine, durable, config, hold } = state;
  if (engine.role === 'none' || durable.record?.primary !== config.me) return 'close';
  const mustWait = hold !== null || roleWait(state, 'prim') !== null;
  if (after !== 'stop' && rules.leaveNeedsSuccessor) {
    if (whyStranded(state) !== null) return mustWait ? 'rest' : 'retry';
    if (state.asked !== null && !hasSuccessor(state)) return 'rest';
  }
  if (canTakeOver(state) || state.action === 'swap') return 'close';
  if (after === 'wait' && hold !== null && owesCopy(state)) return 'rest';
  const isComing = isPeerComing(state);
  const isCopying = isComing && engine.peer === 'connected' && engine.peerCopy !== 'none';
  const isAwaited = isComing && isSet(state, 'leave');
  const ends = after === 'stop' || (after === 'wait' && hold !== null);
  if (ends) return isAwaited || isCopying ? 'rest' : 'close';
  const isWilling = (state.peer.status?.refuses ?? null) === null;
  if (mustWait) return 'rest';
  if (after === 'start' && isAwaited && isWilling) return 'rest';
  // Closing the engine would interrupt a resynchronisation that takes longer than the pauses.
  return isCopying ? 'retry' : 'close';
}

/** Returns true if the other server is running, but cannot take over before its copy is up to date. */
function isPeerComing({ peer, durable, config }: MirrorState): boolean {
  const { reach, status } = peer;
  if (has(durable.record, config.peer) || reach === 'silent') return false;
  const isStopped = status?.state === 'STOP' && status.readiness === 'NotReady';
  return !isStopped && status?.copy !== 'failed';
}
