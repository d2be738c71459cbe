/**
 * Decides what follows when the application of a manual mirror fails. It is stopped, and started again after a pause,
 * whichever step the ladder has reached. The role and the engine stay: only an operator could restore a role, and the
 * writes of a primary would wait for a secondary that had stopped.
 */
import type { RuleAction } from '../checks/failover-rules.ts';
import { waitOf } from '../recovery/backoff.ts';
import {
  climb,
  type Fault,
  followLadder,
  noLadder,
  overcome,
  tryRepair,
} from '../recovery/ladder.ts';
import type { ManualEvent, ManualFacts, ManualState, ManualWork, Recovery } from './types.ts';
import { isReason, reason, type Why } from '../../messages/reason.ts';

export const noRecovery: Recovery = {
  ladder: noLadder,
  loops: [],
  isActive: false,
  hold: null,
  gate: 'untried',
};

export function amend({ state }: ManualWork, change: Partial<Recovery>): void {
  state.recovery = { ...state.recovery, ...change };
}

/** Returns whether an application that has answered before does not answer now. */
export const isSilent = ({ gate }: Recovery): boolean => gate === 'down' || gate === 'busy';

/** Returns whether the application may hang because its writes wait for the secondary. No restart would help it. */
export function isExcused({ phase, role }: ManualState, facts: ManualFacts): boolean {
  return phase === 'serving' && role === 'prim' && (!facts.ready || facts.stalled);
}

/** Returns why the application may not start now, apart from its peer, or null if it may. */
export function obstacleOf({ role, recovery, veto }: ManualState, nowMs: number): Why | null {
  const check = role === 'prim' ? (recovery.hold ?? veto) : null;
  return waitOf(recovery.ladder.setback, nowMs) ?? (check && reason('waiting', { reason: check }));
}

/** Counts a failure, and has the application restarted. Instead of a stop, it waits for an operator. */
export function recover(work: ManualWork, wanted: RuleAction, by: Why, fault: Fault = {}): void {
  const { state, facts, rules } = work;
  const limits = { ...facts.settings, mayReboot: false };
  const asked = { ...fault, action: wanted, by, role: state.role };
  const { action, ladder, loops, cause, limit } = climb(state.recovery, asked, limits, facts.nowMs);
  const step = action === 'stop' || action === 'wait' ? action : 'restart';
  const message = limit ?? (step === action ? cause : reason('action', { action: 'restart', by }));
  let { setback } = ladder;
  if (step === 'stop' && setback !== null) setback = { ...setback, kind: 'refusal' };
  const gate = state.recovery.gate === 'untried' ? 'untried' : 'down';
  amend(work, { ladder: { ...ladder, setback }, loops, gate, isActive: true });
  state.goal = state.action = step === 'stop' && !rules.failureKeepsRole ? 'stop' : 'restart';
  state.why = [message];
  const data = { event: 'action', action: step, by, loops: loops.length } as const;
  work.effects.push({ kind: 'record', record: 'check', message, data });
}

function mayAct({ state, facts, rules }: ManualWork): boolean {
  if (isExcused(state, facts) && rules.waitingWritesExcuse) return false;
  return state.phase === 'serving' && (state.goal === 'up' || !rules.monitorYieldsToStop);
}

export function onFault(work: ManualWork, { verb, by, canRepair }: Event<'fault'>): void {
  if (!mayAct(work)) return;
  const ladder = canRepair ? tryRepair(work.state.recovery.ladder, by, work.facts.nowMs) : null;
  if (ladder === null) return recover(work, verb, by);
  amend(work, { ladder });
  work.effects.push({ kind: 'repair', by });
}

export function onHealth(work: ManualWork, { up, why, overdue, alive }: Event<'health'>): void {
  const { gate } = work.state.recovery;
  if (up) return amend(work, { gate: 'up' });
  if (gate === 'untried') return;
  amend(work, { gate: alive === true ? 'busy' : 'down' });
  if (alive !== true && (gate === 'up' || overdue)) onSilent(work, why);
}

function onSilent(work: ManualWork, why: Why): void {
  const { healthAction } = work.facts.settings;
  if (!mayAct(work) || healthAction === 'noaction' || healthAction === 'wait') return;
  const by = reason('rule', { label: 'health', reason: why });
  recover(work, healthAction, by, { why: reason('noAnswer', { reason: why }) });
}

/** Call this after every event. It enforces a hold and the time limit for an answer, and notes a recovery. */
export function supervise(work: ManualWork): void {
  const { state, facts } = work;
  const { nowMs, settings } = facts;
  if (!settings.hasHealth && state.recovery.gate !== 'untried') amend(work, { gate: 'untried' });
  const { hold, gate } = state.recovery;
  if (hold !== null && state.role === 'prim' && mayAct(work)) recover(work, 'wait', hold);
  const isAwaited = mayAct(work) && gate === 'down' && settings.startMs > 0;
  state.answerByMs = isAwaited ? (state.answerByMs ?? nowMs + settings.startMs) : null;
  if (state.answerByMs !== null && nowMs >= state.answerByMs) {
    state.answerByMs = null;
    onSilent(work, reason('startLimit', { seconds: Math.round(settings.startMs / 1000) }));
  }
  const isWell = state.phase === 'serving' && state.goal === 'up' && !isSilent(state.recovery);
  if (isWell && state.why.some((why) => isReason(why, 'action'))) state.why = [];
  const followed = followLadder(state.recovery.ladder, isWell, nowMs);
  const ladder = isWell ? overcome(followed, nowMs) : followed;
  if (ladder !== state.recovery.ladder) amend(work, { ladder });
}

type Event<Kind> = Extract<ManualEvent, { kind: Kind }>;
