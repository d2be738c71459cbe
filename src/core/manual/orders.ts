/** The operator's orders to a manual mirror: which are refused, and when each is answered. */
import { noLadder } from '../recovery/ladder.ts';
import { blame, highestEpoch, isResting, isToStop, setGoal, start } from './phase.ts';
import { amend, obstacleOf } from './recovery.ts';
import { shownText } from './status.ts';
import type {
  ManualOrder,
  ManualOther,
  ManualRefusal,
  ManualRole,
  ManualWay,
  ManualWork,
  Pending,
  PrimOrder,
  SecondOrder,
  Stage,
} from './types.ts';
import { reason } from '../../messages/reason.ts';

/** A start command returns after this time at the latest, as it does for a farm. */
const answerMs = 60_000;

export function onOrder(work: ManualWork, id: number, order: ManualOrder): void {
  const { state } = work;
  const { verb } = order;
  if (state.isAbandoned) return answer(work, id, impossible(work, verb));
  const { isActive, ladder } = state.recovery;
  if (verb === 'start' ? isActive || ladder.setback !== null : verb === 'restart' && isActive) {
    // The operator has removed the cause, so the next attempt need not wait.
    amend(work, { ladder: noLadder, loops: [] });
    state.why = [];
    return wait(work, id, { stage: 'restarting' });
  }
  switch (order.verb) {
    case 'start':
    case 'stopstart':
      return answer(work, id, { reason: 'onlyAutomatic', verb });
    case 'prim':
      return onPrim(work, id, order);
    case 'second':
      return onSecond(work, id, order);
    case 'restart':
      if (state.phase !== 'serving' || (isToStop(state) && work.rules.restartYieldsToStop)) {
        const shown = shownText(state, work.facts);
        return answer(work, id, { reason: 'notServing', state: shown, verb });
      }
      state.why = [];
      setGoal(work, 'restart');
      return wait(work, id, { stage: 'restarting' });
    case 'stop':
    case 'forcestop':
      state.why = [];
      if (state.phase === 'stopped') return answer(work, id, null);
      setGoal(work, verb === 'forcestop' ? 'force' : 'stop');
      if (verb === 'forcestop') work.effects.push({ kind: 'cancel' });
      return wait(work, id, { stage: 'stopping' });
  }
}

function onPrim(work: ManualWork, id: number, order: PrimOrder): void {
  const { state, facts, rules } = work;
  const isStopped = state.phase === 'stopped';
  const isPrim = !isStopped && state.role === 'prim';
  if (facts.isDistant && !isPrim && !order.force && rules.distantNeedsForce) {
    answer(work, id, { reason: 'needsForce' });
  } else if (isStopped) ask(work, id, { stage: 'asking', order });
  else considerAlone(work, id, order);
}

function onSecond(work: ManualWork, id: number, order: SecondOrder): void {
  const { way } = order;
  if (work.state.phase === 'stopped') return ask(work, id, { stage: 'asking', order });
  // The other ways apply only when the copy is opened.
  if (way !== 'plain') return answer(work, id, impossible(work, `second ${way}`));
  answer(work, id, hasRole(work, 'second') ? null : impossible(work, 'second'));
}

/** Returns whether the module has this role or is taking it, and is meant to keep it. */
function hasRole({ state, rules }: ManualWork, role: ManualRole): boolean {
  const isEnding = state.phase === 'unmounting' || state.phase === 'poststop';
  const stays = state.goal === 'up' || state.recovery.isActive;
  return state.role === role && stays && !(isEnding && rules.failedStartHasNoRole);
}

/** Handles `prim` for a module that is running. */
function considerAlone(work: ManualWork, id: number, { alone, force }: PrimOrder): void {
  const { state, facts, rules } = work;
  const isOpen = state.phase !== 'prestart' && state.phase !== 'opening';
  if (!isOpen || !hasRole(work, 'prim')) return answer(work, id, impossible(work, 'prim'));
  // A secondary that has lost its power counts as connected until `sendtimeout`, but writes wait for it already.
  if (facts.ready && !facts.stalled) return answer(work, id, null);
  // After a disaster, no other server has a copy to wait for.
  const isOrdered = alone || (facts.isDistant && force);
  if (!isOrdered && rules.aloneNeedsOrder) return answer(work, id, { reason: 'needsAlone' });
  ask(work, id, { stage: 'checking' });
}

export function onAnswers(work: ManualWork, id: number, others: readonly ManualOther[]): void {
  const { state, facts, rules } = work;
  const pending = state.pending.find((one) => one.id === id);
  const primary = others.find(({ role }) => role === 'prim');
  const epoch = Math.max(0, ...others.map((other) => other.epoch));
  if (pending?.stage === 'asking') {
    const { order } = pending;
    const rival = rules.roleMustBeFree ? rivalOf(work, order.verb, others) : undefined;
    const refusal = objection(work, order.verb, rival, others);
    if (refusal !== null) return answer(work, id, refusal);
    // Another order may have arrived while the other servers were being asked.
    if (state.phase !== 'stopped') return answer(work, id, impossible(work, order.verb));
    start(work, order.verb, {
      order: wayOf(order),
      heard: { primary: primary?.id ?? null, epoch },
    });
    wait(work, id, { stage: 'rising', order, byMs: facts.nowMs + answerMs });
  } else if (pending?.stage === 'checking') {
    const refusal = objection(work, 'prim', rules.aloneNeedsNoRival ? primary : undefined, others);
    if (refusal !== null) return answer(work, id, refusal);
    const next = highestEpoch(work, epoch) + 1;
    const isStored = rules.epochIsDurableFirst;
    work.effects.push({ kind: isStored ? 'store' : 'alone', id, epoch: next });
    wait(work, id, { stage: isStored ? 'storing' : 'telling', epoch: next });
  }
}

function wayOf(order: PrimOrder | SecondOrder): ManualWay['order'] {
  if (order.verb === 'prim') return order.force ? 'force' : null;
  return order.way === 'plain' ? null : order.way;
}

/**
 * Returns the server that already has the role. There may be only one primary, and one secondary
 * among the mirror's own two servers. A server that cannot be reached prevents nothing, because the
 * engines do not acknowledge writes without each other.
 */
function rivalOf(
  { facts }: ManualWork,
  wanted: ManualRole,
  others: readonly ManualOther[],
): ManualOther | undefined {
  const primary = others.find(({ role }) => role === 'prim');
  if (wanted === 'prim') return primary;
  // If a distant copy has become primary, both of the mirror's own servers may be its secondaries.
  if (facts.isDistant || primary?.isDistant === true) return undefined;
  return others.find(({ role, isDistant }) => role === 'second' && !isDistant);
}

/** Returns the refusal for a rival, or for a server that uses a different port. */
function objection(
  { facts, effects }: ManualWork,
  verb: ManualRole,
  rival: ManualOther | undefined,
  others: readonly ManualOther[],
): ManualRefusal | null {
  if (rival !== undefined) {
    return { reason: 'roleTaken', state: rival.state, node: rival.name, verb };
  }
  for (const { name, port, isDistant } of others) {
    if (port === facts.port) continue;
    const refusal = { reason: 'otherPort', own: facts.port, other: port, node: name } as const;
    // Nothing waits for a distant copy, and certainly not an order to the other servers.
    if (!isDistant) return refusal;
    effects.push({ kind: 'warn', refusal });
  }
  return null;
}

export function onDone(work: ManualWork, id: number): void {
  const pending = work.state.pending.find((one) => one.id === id);
  if (pending?.stage === 'storing') {
    const { epoch } = pending;
    work.effects.push({ kind: 'alone', id, epoch });
    wait(work, id, { stage: 'telling', epoch });
  } else if (pending?.stage === 'telling') {
    const { epoch } = pending;
    const message = reason('aloneByOrder', { epoch });
    work.effects.push({ kind: 'record', record: 'transition', message, data: { epoch } });
    wait(work, id, { stage: 'alone' });
  }
}

export function onFailed(work: ManualWork, id: number, cause: unknown): void {
  const isPending = work.state.pending.some((one) => one.id === id);
  if (isPending) answer(work, id, { reason: 'failed', cause });
}

/** Answers all orders. The next agent continues with those that have taken effect. */
export function onAbandon(work: ManualWork): void {
  work.state.isAbandoned = true;
  for (const pending of work.state.pending) {
    const { id, stage } = pending;
    if (pending.stage === 'asking') answer(work, id, impossible(work, pending.order.verb));
    else if (stage === 'checking' || stage === 'storing')
      answer(work, id, impossible(work, 'prim'));
    else answer(work, id, null);
  }
}

/** Continues with each order whose wait is over. */
export function review(work: ManualWork): void {
  for (const pending of work.state.pending) reviewOne(work, pending);
}

function reviewOne(work: ManualWork, pending: Pending): void {
  const { state, facts, rules } = work;
  const { id } = pending;
  const obstacle = state.phase === 'waiting' ? obstacleOf(state, facts.nowMs) : null;
  switch (pending.stage) {
    case 'asking':
    case 'telling':
      return;
    case 'rising': {
      const isLate = state.phase === 'starting' && facts.nowMs > pending.byMs;
      if (isResting(state) || facts.waits || isLate) risen(work, id, pending.order);
      return;
    }
    case 'checking':
    case 'storing':
      if (isToStop(state) && rules.aloneEndsWithStop) answer(work, id, impossible(work, 'prim'));
      return;
    case 'alone':
      if (state.phase === 'stopped' && rules.failedStartIsReported) notStarted(work, id, 'prim');
      else if (isResting(state) && (state.phase !== 'waiting' || obstacle !== null))
        answer(work, id, null);
      return;
    case 'restarting':
      if (state.phase === 'stopped' && rules.failedRestartIsReported)
        notStarted(work, id, state.role);
      else if (obstacle !== null)
        answer(work, id, { reason: 'notStarted', role: state.role, why: obstacle });
      else if (isResting(state) && state.goal !== 'restart') answer(work, id, null);
      return;
    case 'stopping':
      if (state.phase === 'stopped') answer(work, id, null);
  }
}

/** Continues with an order whose start has come as far as it can by itself. */
function risen(work: ManualWork, id: number, order: PrimOrder | SecondOrder): void {
  const { state, facts } = work;
  if (state.phase === 'stopped') return notStarted(work, id, order.verb);
  if (order.verb === 'second' || !(order.alone || facts.isDistant)) return answer(work, id, null);
  if (facts.isDistant) {
    blame(work, reason('distantForced', { reason: order.lacks }));
  }
  considerAlone(work, id, order);
}

function notStarted(work: ManualWork, id: number, role: ManualRole): void {
  const [why = reason('wasStopped')] = work.state.why;
  answer(work, id, { reason: 'notStarted', role, why });
}

function impossible({ state, facts }: ManualWork, verb: string): ManualRefusal {
  return { reason: 'impossible', state: shownText(state, facts), verb };
}

function ask(work: ManualWork, id: number, stage: Stage): void {
  work.effects.push({ kind: 'ask', id });
  wait(work, id, stage);
}

function wait({ state }: ManualWork, id: number, stage: Stage): void {
  state.pending = [...state.pending.filter((one) => one.id !== id), { ...stage, id }];
}

function answer({ state, effects }: ManualWork, id: number, refusal: ManualRefusal | null): void {
  state.pending = state.pending.filter((one) => one.id !== id);
  effects.push({ kind: 'answer', id, refusal });
}
