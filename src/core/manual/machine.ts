/**
 * One manual mirror on one server, as a pure state machine. Only an operator decides which server
 * is primary. src/agent/mirror/manual/runner.ts performs its effects on a server, src/sim/manual-agent.ts in the
 * simulator.
 *
 *   stopped ──▶ prestart ──▶ opening ──▶ waiting ──▶ starting ──▶ serving
 *   STOP        WAIT         WAIT        PRIM        start_prim    PRIM, ALONE, SECOND
 *      ▲                       (second: straight to starting)         │ stop
 *   poststop ◀── unmounting ◀── forcing ◀── stopping ◀────────────────┘
 *
 * Invariants
 * 1. A primary first runs start_prim when the directories are mounted and synchronous writes are
 *    answered: the peer has connected, or an operator ordered this server to continue alone.
 *    Otherwise, start_prim would hang in its first fsync. `restart` does not wait for the peer again.
 * 2. The directories are unmounted only after the forced run of the stop script.
 * 3. An epoch is durable before the engine learns of it.
 * 4. A phase is saved before its work begins, and that work can be repeated by the next agent.
 * 5. Monitors never change the role. Their restarts lead from `forcing` to `waiting`, where the pause is spent.
 *
 * phase.ts has the phases, orders.ts the orders, recovery.ts the automatic actions, and rules.ts the guards.
 */
import { onAbandon, onAnswers, onDone, onFailed, onOrder, review } from './orders.ts';
import {
  advance,
  follow,
  onAdopt,
  onAttached,
  onClosed,
  onFound,
  onGone,
  onOpened,
  onRan,
  onSettled,
  save,
} from './phase.ts';
import { amend, noRecovery, onFault, onHealth, supervise } from './recovery.ts';
import { type ManualRules, manualRules } from './rules.ts';
import type {
  Busy,
  ManualEffect,
  ManualEvent,
  ManualFacts,
  ManualState,
  ManualWork,
} from './types.ts';

export const manualStart: ManualState = {
  phase: 'stopped',
  role: 'prim',
  goal: 'stop',
  action: 'start',
  way: { order: null, heard: { primary: null, epoch: 0 } },
  recovery: noRecovery,
  veto: null,
  answerByMs: null,
  busy: null,
  mayHaveEngine: false,
  isAbandoned: false,
  pending: [],
  why: [],
};

/** What each of these events ends. */
const ends: Readonly<Partial<Record<ManualEvent['kind'], Busy>>> = {
  adopt: 'former',
  settled: 'settle',
  attached: 'attach',
  addressed: 'address',
  ran: 'run',
  opened: 'open',
  closed: 'close',
};

export function manualStep(
  state: ManualState,
  event: ManualEvent,
  facts: ManualFacts,
  rules: ManualRules = manualRules,
): readonly [ManualState, readonly ManualEffect[]] {
  if (state.isAbandoned && event.kind !== 'order') return [state, []];
  const work: ManualWork = { state: { ...state }, effects: [], facts, rules };
  const ended = ends[event.kind];
  if (ended !== undefined) {
    if (ended !== state.busy) throw new Error(`a manual mirror did not expect ${event.kind}`);
    work.state.busy = null;
  }
  handle(work, event);
  if (!work.state.isAbandoned) {
    if (work.state.busy !== 'former') {
      supervise(work);
      if (work.state.recovery !== state.recovery && work.state.phase !== 'stopped') save(work);
    }
    advance(work);
    review(work);
  }
  return [work.state, work.effects];
}

function handle(work: ManualWork, event: ManualEvent): void {
  switch (event.kind) {
    case 'order':
      return onOrder(work, event.id, event.order);
    case 'answers':
      return onAnswers(work, event.id, event.others);
    case 'done':
      return onDone(work, event.id);
    case 'failed':
      return onFailed(work, event.id, event.cause);
    case 'abandon':
      return onAbandon(work);
    case 'found':
      return onFound(work, event.saved);
    case 'adopt':
      return onAdopt(work);
    case 'settled':
      return onSettled(work);
    case 'attached':
      return onAttached(work, event.isThere);
    case 'ran':
      return onRan(work, event.why, event.isRefusal);
    case 'fault':
      return onFault(work, event);
    case 'health':
      return onHealth(work, event);
    case 'hold':
      return amend(work, { hold: event.why });
    case 'veto':
      work.state.veto = event.why;
      return;
    case 'opened':
      return onOpened(work, event.why);
    case 'closed':
      return onClosed(work, event.why);
    case 'gone':
      return onGone(work);
    case 'changed':
      if (work.state.phase === 'serving') follow(work);
      return;
    case 'addressed':
    case 'tick':
      return;
  }
}

/** Returns the time after which the machine needs a `tick`, or null if it needs none. */
export function manualDeadline(
  { pending, answerByMs, recovery }: ManualState,
  nowMs: number,
): number | null {
  const rising = pending.find((one) => one.stage === 'rising');
  const times = [rising?.byMs, answerByMs, recovery.ladder.setback?.untilMs];
  const coming = times.filter((at): at is number => typeof at === 'number' && at >= nowMs);
  return coming.length === 0 ? null : Math.min(...coming);
}

/** Returns whether `open` should keep waiting for an address that is still missing. */
export function mayWaitToOpen({ goal, isAbandoned }: ManualState): boolean {
  return goal === 'up' && !isAbandoned;
}

/** Returns whether the two copies can be compared from this server. */
export function mayVerify({ phase, role }: ManualState, facts: ManualFacts): boolean {
  return phase !== 'stopped' && role === 'prim' && facts.peerConnected;
}
