/** Names the state of a mirror, for people and scripts. */
import { lacksOnlySpace, noLink, withoutMonitors } from './messages.ts';
import { has, isAnswering, isPrimaryYet, isSecondaryYet, isWhole } from './state.ts';
import type { MirrorAction, MirrorState, Phase, Readiness, ShownState } from './types.ts';
import { failureOf, waitOf } from '../recovery/backoff.ts';
import {
  asReason,
  isReason,
  isSameReason,
  reason,
  type Why,
  withCauses,
} from '../../messages/reason.ts';
import { sentenceOf } from '../../messages/wording.ts';
import { isLeaderHold } from '../checks/dependency-holds.ts';

export interface Shown {
  readonly state: ShownState;
  readonly readiness: Readiness;
}

/** Returns state and readiness in SafeKit's terms. */
export function shownOf(state: MirrorState): Shown {
  return { state: stateOf(state), readiness: readinessOf(state) };
}

/** What scripts are told about a state. Without a record, the numbers are 0. */
export interface Moment extends Shown {
  readonly action: MirrorAction;
  readonly incarnation: number;
  readonly epoch: number;
}

export function momentOf(state: MirrorState): Moment {
  const { incarnation = 0, epoch = 0 } = state.durable.record ?? {};
  // A secondary is promoted in the same way whether its primary is lost or hands the service over.
  const isSwap = state.action === 'failover' && state.peer.status?.handOver === true;
  return { ...shownOf(state), action: isSwap ? 'swap' : state.action, incarnation, epoch };
}

export function shownText(state: MirrorState): string {
  const { state: name, readiness } = shownOf(state);
  return `${name} (${readiness})`;
}

function stateOf(state: MirrorState): ShownState {
  if (isPrimaryYet(state)) return has(state.durable.record, state.config.peer) ? 'PRIM' : 'ALONE';
  if (isSecondaryYet(state)) return 'SECOND';
  return state.phase === 'stopped' || state.phase === 'poststop' ? 'STOP' : 'WAIT';
}

function readinessOf(state: MirrorState): Readiness {
  switch (state.phase) {
    case 'stopped':
    case 'primResting':
      return 'NotReady';
    case 'waiting': {
      const { ask, call } = state.timers;
      const isAsking = ask !== undefined || call !== undefined || state.asked !== null;
      return state.refusal === null && isAsking ? 'Transient' : 'NotReady';
    }
    case 'second':
      if (state.copy === 'failed' || state.suspecting) return 'NotReady';
      return isInSync(state) ? 'Ready' : 'Transient';
    case 'prim':
      return state.lapsed || isFrozen(state) ? 'Transient' : 'Ready';
    default:
      return 'Transient';
  }
}

/** Returns true if this server is a secondary in sync: it has everything acknowledged, and the record says so. */
export function isInSync(state: MirrorState): boolean {
  if (!hasAll(state)) return false;
  return !state.config.hasData || state.engine.peer === 'connected';
}

/** Returns true if this copy contains everything acknowledged under the newest record that this server knows. */
function hasAll(state: MirrorState): boolean {
  return isWhole(state) && has(state.durable.record, state.config.me);
}

/** Returns true if synchronous writes on this primary wait for a peer that is not there. */
export function isFrozen(state: MirrorState): boolean {
  const { config, durable, engine, peer } = state;
  if (!has(durable.record, config.peer)) return false;
  if (peer.reach === 'silent' || peer.reach === 'heard') return true;
  return config.hasData && (engine.peer === 'lost' || engine.peer === 'left');
}

/** Returns the next state, as it is passed to the script of this phase. */
export function nextState(state: MirrorState, phase: Phase): ShownState {
  if (phase === 'prestart') return 'WAIT';
  if (phase === 'primStarting') return 'ALONE';
  if (phase === 'secondStarting') return 'SECOND';
  switch (state.after) {
    case 'prim':
      return 'ALONE';
    case 'wait':
      return state.action === 'swap' ? 'SECOND' : 'WAIT';
    case 'restart':
      return stateOf(state);
    case 'stop':
    case 'start':
      return 'STOP';
  }
}

/** Returns what is known of another server with this server's identity (its copy or its original), or null. */
export function namesakeOf(state: MirrorState): Why | null {
  const { config, timers, durable, called, refusal } = state;
  if (timers.namesake !== undefined) {
    const name = config.names[config.me] ?? `node ${config.me}`;
    return reason('namesakeWaits', { node: name });
  }
  const wasAnswered = timers.call !== undefined && called === null;
  return wasAnswered && durable.record?.primary === config.me ? refusal : null;
}

/** Returns the reason about the missing links of a running mirror, or null if none is missing. */
export function linkWhy(state: MirrorState): Why | null {
  // Monitors report their failures themselves.
  const links = withoutMonitors(state.links);
  if (links.down.length === 0 || state.phase === 'stopped') return null;
  return lacksOnlySpace(links) ? reason('diskFull') : reason('cutOff', { reason: noLink(links) });
}

/** Returns the reason about a secondary that a check or its disk keeps from the primary role, or null. */
export function holdWhy({ hold, data, phase, refusal }: MirrorState): Why | null {
  const cause = hold === null || isLeaderHold(hold) ? data : hold;
  if (cause === null || phase !== 'second' || refusal !== null) return null;
  return reason('held', { reason: cause });
}

/** Explains the state for `holdfast why`, most important reason first. Empty if all is well. */
export function mirrorReasons(state: MirrorState): readonly Why[] {
  const peer = state.config.names[state.config.peer] ?? `node ${state.config.peer}`;
  const { arbiterBad, arbiterWhy, phase } = state;
  const why: Why[] = [];
  const isPeerSilent = state.peer.reach === 'silent';
  const isPeerIdle = state.suspecting && state.peer.status?.role === 'none';
  if (state.refusal !== null) why.push(state.refusal);
  for (const one of [linkWhy(state), holdWhy(state)]) if (one !== null) why.push(one);
  if (isPrimaryYet(state)) {
    if (state.copy === 'failed') why.push(reason('needsRepair'));
    if (state.stalled !== null) why.push(state.stalled);
    if (isFrozen(state)) why.push(reason('writesWait', { node: peer }));
    if (state.lapsed) why.push(reason('addressSilent'));
    if (phase === 'primGate' && !isAnswering(state)) why.push(reason('awaitsAnswer'));
    else if (phase === 'primGate') why.push(reason('awaitsLease', { node: peer }));
  }
  if (phase === 'second' && state.refusal === null) {
    if (state.copy === 'failed') why.push(reason('needsRepair'));
    // A complete copy does not become outdated because the other server has died or stopped.
    else if (!isInSync(state) && !((isPeerSilent || isPeerIdle) && hasAll(state))) {
      why.push(reason('catchingUp', { node: peer }));
    }
    if (!state.durable.failover) why.push(reason('willNotTakeOver', { node: peer }));
  }
  if (state.leaving) why.push(reason('asksToLeave', { node: peer }));
  if (phase === 'waiting' && state.refusal === null && state.timers.ask !== undefined) {
    why.push(reason('asksWhoIsFirst', { node: peer }));
  }
  if (phase === 'waiting' && state.refusal === null && state.called !== null) {
    const { primary } = state.called;
    why.push(reason('calling', { node: state.config.names[primary] ?? primary }));
  }
  const namesake = namesakeOf(state);
  if (namesake !== null && namesake !== state.refusal) why.push(namesake);
  const quotesArbiter = (one: Why) => isSameReason(asReason(one).values['reason'], arbiter);
  const arbiter =
    arbiterBad ?? (arbiterWhy === null ? null : reason('arbiterSilent', { reason: arbiterWhy }));
  if (arbiter !== null && !why.some(quotesArbiter)) {
    const primary = isSecondaryYet(state) ? state.peer.status : shownOf(state);
    const isServing =
      (isPrimaryYet(state) || isSecondaryYet(state)) && primary?.readiness !== 'NotReady';
    if (isSecondaryYet(state) && isPeerSilent) {
      why.push(reason('serviceUnknown', { reason: arbiter, node: peer }));
    } else if (isSecondaryYet(state) && isPeerIdle) {
      why.push(reason('awaitsArbiter', { reason: arbiterBad ?? arbiterWhy ?? arbiter }));
    } else if (isServing && !state.lapsed) {
      why.push(reason('unprotected', { reason: arbiter }));
    } else {
      why.push(arbiter);
    }
  }
  return [...why, ...setbackWhy(state, peer)];
}

export const mirrorWhy = (state: MirrorState): readonly string[] =>
  mirrorReasons(state).map(sentenceOf);

/** Returns the past causes, or a reason that sums them up and says what follows. */
function setbackWhy(state: MirrorState, peer: string): readonly Why[] {
  const { phase, ladder, refusal, after, hold, why } = state;
  const wait = waitOf(ladder.setback, state.nowMs);
  const isTold = (one: Why) =>
    isSameReason(one, wait) || isReason(one, 'noTakeoverWithoutOperator');
  if (wait !== null && withCauses(refusal ?? '').some(isTold)) return [];
  if (phase === 'primResting') {
    if (wait !== null && after === 'start') return [wait];
    const held = hold === null ? [] : [reason('waiting', { reason: hold })];
    return [...held, reason('awaitsTakeover', { node: peer }), ...why];
  }
  const failure = phase === 'second' ? failureOf(ladder.setback) : null;
  return failure === null ? why : [wait ?? reason('failedHere', { reason: failure })];
}
