/**
 * The transitions of a module's life cycle, each with its scripts and other effects. machine.ts decides which of them
 * takes place.
 */
import type { ModuleEffect, ModulePhase, ModuleState, ScriptAction } from './types.ts';
import { isSameReason, reason, type Why } from '../../messages/reason.ts';

export type Step = readonly [ModuleState, readonly ModuleEffect[]];

/** Maximum number of reasons kept for `why`. */
const whyMax = 8;

/** Returns the state and readiness that users see. */
export function shownState(phase: ModulePhase): {
  readonly state: 'STOP' | 'WAIT' | 'UP';
  readonly readiness: 'NotReady' | 'Transient' | 'Ready';
} {
  switch (phase) {
    case 'stopped':
      return { state: 'STOP', readiness: 'NotReady' };
    case 'prestart':
      return { state: 'WAIT', readiness: 'Transient' };
    case 'waiting':
      return { state: 'WAIT', readiness: 'NotReady' };
    case 'starting':
    case 'opening':
    case 'closing':
    case 'stopping':
    case 'forcing':
      return { state: 'UP', readiness: 'Transient' };
    case 'serving':
      return { state: 'UP', readiness: 'Ready' };
    case 'poststop':
      return { state: 'STOP', readiness: 'Transient' };
  }
}

export function stoppedToPrestart(state: ModuleState, action: ScriptAction): Step {
  const asked: ModuleState = { ...state, after: 'start', action, pending: null };
  const [next, effects] = transition(asked, 'prestart', 'start', []);
  return [next, [...effects, runScript('prestart', next, false)]];
}

/** The application starts, unless a check or its last failure does not allow it yet. */
export function prestartToStarting(state: ModuleState): Step {
  const obstacle = state.hold ?? state.pause ?? state.veto;
  if (obstacle === null) return toStarting(state, reason('scriptDone', { script: 'prestart' }));
  return transition(state, 'waiting', obstacle, []);
}

export function waitingToStarting(state: ModuleState): Step {
  return toStarting(state, reason('allowed'));
}

export function waitingToPoststop(state: ModuleState): Step {
  const [next, effects] = transition(state, 'poststop', state.action, []);
  return [next, [...effects, runScript('poststop', next, false)]];
}

function toStarting(state: ModuleState, cause: Why): Step {
  const [next, effects] = transition(state, 'starting', cause, [{ kind: 'farm', on: true }]);
  return [next, [...effects, runScript('start_both', next, false)]];
}

export function prestartToPoststop(state: ModuleState): Step {
  const isAgain = state.after === 'start' && state.action === 'stopstart' && state.why.length === 0;
  const [next, effects] = transition(
    { ...state, after: isAgain ? 'start' : 'stop' },
    'poststop',
    state.why[0] ?? 'stop',
    [],
  );
  return [next, [...effects, runScript('poststop', next, false)]];
}

export function startingToOpening(state: ModuleState, nowMs: number): Step {
  const started: ModuleState = { ...state, health: null, healthWhy: '', awaitedSinceMs: nowMs };
  const [next, effects] = transition(
    started,
    'opening',
    reason('scriptDone', { script: 'start_both' }),
    [{ kind: 'watch', on: true }],
  );
  if (state.settings.hasHealth) return [next, effects];
  const [open, more] = openingToServing({ ...next, health: true });
  return [open, [...effects, ...more]];
}

export function startingToStopping(state: ModuleState): Step {
  const [next, effects] = transition(state, 'stopping', state.why[0] ?? state.action, []);
  return [next, [...effects, runScript('stop_both', next, false)]];
}

export function openingToServing(state: ModuleState): Step {
  const answering: ModuleState = { ...state, why: [], awaitedSinceMs: null };
  return transition(answering, 'serving', reason('answers'), [{ kind: 'gate', open: true }]);
}

/** Closes the gate because the application does not answer. The health check reports when it answers again. */
export function servingToOpening(state: ModuleState): Step {
  return transition(state, 'opening', state.why[0] ?? '', [{ kind: 'gate', open: false }]);
}

export function upToClosing(state: ModuleState, nowMs: number): Step {
  const closing: ModuleState = { ...state, closeByMs: nowMs + state.settings.closeTimeoutMs };
  return transition(closing, 'closing', state.action, [
    { kind: 'watch', on: false },
    { kind: 'gate', open: false },
  ]);
}

export function closingToStopping(state: ModuleState): Step {
  const [next, effects] = transition({ ...state, closeByMs: null }, 'stopping', state.action, []);
  return [next, [...effects, runScript('stop_both', next, false)]];
}

export function stoppingToForcing(state: ModuleState): Step {
  const [next, effects] = transition(state, 'forcing', state.action, []);
  return [next, [...effects, runScript('stop_both', next, true)]];
}

export function forcingToStarting(state: ModuleState): Step {
  const [next, effects] = transition(state, 'starting', 'restart', []);
  return [next, [...effects, runScript('start_both', next, false)]];
}

export function forcingToPoststop(state: ModuleState): Step {
  const [next, effects] = transition(state, 'poststop', state.action, [
    { kind: 'farm', on: false },
  ]);
  return [next, [...effects, runScript('poststop', next, false)]];
}

export function poststopToPrestart(state: ModuleState): Step {
  const [next, effects] = transition(state, 'prestart', 'stopstart', []);
  return [next, [...effects, runScript('prestart', next, false)]];
}

export function poststopToStopped(state: ModuleState): Step {
  return transition({ ...state, after: 'stop', pending: null }, 'stopped', state.action, []);
}

/** Changes the phase, and records each change. Only `adopt` sets the phase without it. */
export function transition(
  state: ModuleState,
  to: ModulePhase,
  cause: Why,
  effects: readonly ModuleEffect[],
): Step {
  const from = state.phase;
  const [before, shown] = [shownState(from), shownState(to)];
  const values = { was: before.state, wasReady: before.readiness, from, ...shown, to };
  const record: ModuleEffect = {
    kind: 'record',
    record: 'transition',
    message: reason('modulePhase', { ...values, reason: cause }),
    data: { event: 'phase', from, to, before, shown, why: cause, cause },
  };
  return [{ ...state, phase: to }, [record, ...effects]];
}

export function runScript(
  script: Extract<ModuleEffect, { kind: 'run' }>['script'],
  state: ModuleState,
  force: boolean,
): ModuleEffect {
  const { action } = state;
  const next = state.after === 'stop' ? 'STOP' : 'UP';
  const current = script === 'prestart' ? 'STOP' : script === 'start_both' ? 'WAIT' : 'UP';
  return {
    kind: 'run',
    script,
    current: script === 'poststop' ? 'WAIT' : current,
    next,
    action,
    force,
  };
}

export function blame(state: ModuleState, why: Why): ModuleState {
  const others = state.why.filter((old) => !isSameReason(old, why));
  return { ...state, why: [why, ...others].slice(0, whyMax) };
}
