/**
 * The life cycle of one farm or light module on one node, as users of SafeKit know it:
 *
 *            start           prestart ok        start_both ok       health up
 *   stopped ───────▶ prestart ─────────▶ starting ────────▶ opening ────────▶ serving
 *   STOP NotReady    WAIT Transient      UP Transient       UP Transient      UP Ready
 *      ▲                                                       ▲  health down    │
 *      │ poststop                                              └──── (action) ◀──┤
 *      │                                                                         │ stop
 *   poststop ◀─── forcing ◀─── stopping ◀──────────────────── closing ◀──────────┘
 *   STOP Trans.   (stop_both   (stop_both)   VIP closed and     the gate shuts
 *                  force)                    buckets given up
 *
 * Invariants
 * 1. The gate is open only in `serving`: a virtual IP answers only while the application does, and it is
 *    closed before the application is told to stop.
 * 2. Only one script runs at a time. Each is answered by scriptDone before the next one starts.
 * 3. stop_both runs twice, the second time with `force`, before poststop.
 * 4. The application does not start while a check forbids it: from prestart, the module then goes to `waiting`
 *    (WAIT NotReady), and on to `starting` as soon as the check allows it.
 * 5. Automatic actions are counted, and each that did not help leads to the next step of the ladder (core/recovery/ladder.ts).
 *    The pause before the next attempt is also spent in `waiting`.
 *
 * The code is pure: the time arrives with the events, and scripts and the gate are effects.
 *
 * types.ts: types. phase.ts: the transitions and their scripts. check-state.ts: what the checks
 * (core/checks/machine.ts) learn. src/agent/module/runner.ts performs the effects.
 */

import {
  climb,
  type Fault,
  followLadder,
  noLadder,
  overcome,
  tryRepair,
} from '../recovery/ladder.ts';
import { countingLoops } from '../recovery/loops.ts';
import type {
  After,
  ModuleEffect,
  ModuleEvent,
  ModulePhase,
  ModuleSettings,
  ModuleState,
  ModuleVerb,
} from './types.ts';

import {
  blame,
  closingToStopping,
  forcingToPoststop,
  forcingToStarting,
  openingToServing,
  poststopToPrestart,
  poststopToStopped,
  prestartToPoststop,
  prestartToStarting,
  runScript,
  servingToOpening,
  shownState,
  startingToOpening,
  startingToStopping,
  stoppedToPrestart,
  stoppingToForcing,
  transition,
  upToClosing,
  waitingToPoststop,
  waitingToStarting,
  type Step,
} from './phase.ts';
import { type Setback, waitOf } from '../recovery/backoff.ts';
import { reason, scriptFailure, type Why } from '../../messages/reason.ts';

export { shownState } from './phase.ts';
export type * from './types.ts';

export function initialModule(settings: ModuleSettings): ModuleState {
  return {
    settings,
    phase: 'stopped',
    after: 'stop',
    action: 'stop',
    health: null,
    healthWhy: '',
    loops: [],
    ladder: noLadder,
    awaitedSinceMs: null,
    closeByMs: null,
    why: [],
    pending: null,
    hold: null,
    veto: null,
    pause: null,
  };
}

/** Returns when the machine needs a tick, or null if it needs none. */
export function moduleDeadline(state: ModuleState): number | null {
  const { phase, closeByMs, awaitedSinceMs, settings } = state;
  if (phase === 'closing') return closeByMs;
  const { setback } = state.ladder;
  const isPaused = phase === 'waiting' && state.pause !== null;
  if (isPaused && setback !== null && setback.kind !== 'refusal') return setback.untilMs;
  const isLimited = phase === 'opening' && awaitedSinceMs !== null && settings.startMs > 0;
  return isLimited ? awaitedSinceMs + settings.startMs : null;
}

/** Returns why the module has not reached the state that it should have. */
export function moduleReasons({ phase, health, healthWhy, hold, veto, pause, why }: ModuleState) {
  if (phase === 'waiting' && hold === null && pause !== null) return [pause];
  const obstacle = hold ?? veto;
  if (phase === 'waiting' && obstacle !== null)
    return [reason('waiting', { reason: obstacle }), ...why];
  if (phase !== 'opening' || health === true) return why;
  const waiting =
    health === null
      ? reason('awaitsFirstAnswer')
      : reason('awaitsNextAnswer', { reason: healthWhy });
  return [waiting, ...why];
}

/** Returns how many automatic actions count at this time. */
export function loopCount(state: ModuleState, nowMs: number): number {
  return countingLoops(state.loops, state.settings, nowMs).length;
}

/** Returns the last failure of a started module, unless its application has overcome it by this time. */
export function moduleSetback({ phase, ladder }: ModuleState, nowMs: number): Setback | null {
  if (phase === 'stopped') return null;
  return (phase === 'serving' ? overcome(ladder, nowMs) : ladder).setback;
}

export function stepModule(before: ModuleState, event: ModuleEvent): Step {
  const [stepped, first] = step(before, event);
  const [state, more] = released({
    ...stepped,
    pause: waitOf(stepped.ladder.setback, event.nowMs),
  });
  const isReady = shownState(state.phase).readiness === 'Ready';
  const ladder = followLadder(state.ladder, isReady, event.nowMs);
  return [
    { ...state, ladder: isReady ? overcome(ladder, event.nowMs) : ladder },
    [...first, ...more],
  ];
}

function step(state: ModuleState, event: ModuleEvent): Step {
  switch (event.kind) {
    case 'command':
      return onCommand(state, event.verb, event.nowMs);
    case 'scriptDone':
      return onScriptDone(state, event);
    case 'health':
      return onHealth(state, event);
    case 'order':
      return onOrder(state, event);
    case 'hold':
      return onHold(state, event);
    case 'veto':
      return [{ ...state, veto: event.why }, []];
    case 'closed':
      return state.phase === 'closing' ? closingToStopping(state) : [state, []];
    case 'adopt':
      return adopt(state, event);
    case 'settings': {
      const next = { ...state, settings: event.settings };
      // Without a health check, the application counts as healthy.
      const opens = next.phase === 'opening' && !next.settings.hasHealth;
      return opens ? openingToServing({ ...next, health: true }) : [next, []];
    }
    case 'tick': {
      const dueMs = moduleDeadline(state);
      if (dueMs === null || event.nowMs < dueMs) return [state, []];
      if (state.phase === 'closing') return closingToStopping(state);
      return state.phase === 'opening' ? onStartLimit(state, event.nowMs) : [state, []];
    }
  }
}

function onCommand(state: ModuleState, verb: ModuleVerb, nowMs: number): Step {
  // After an administrator's command, the count and the ladder of automatic actions begin again.
  const fresh: ModuleState = { ...state, loops: [], ladder: noLadder, why: [] };
  switch (verb) {
    case 'start':
      if (state.phase === 'stopped') return stoppedToPrestart(fresh, 'start');
      if (isUpward(state.phase)) return [{ ...fresh, pending: null }, []];
      return refuse(state, 'start', reason('stopping'));
    case 'stop':
      if (state.phase === 'stopped') return [fresh, []];
      return leave(fresh, 'stop', nowMs);
    case 'stopstart':
      if (state.phase === 'stopped') return stoppedToPrestart(fresh, 'stopstart');
      return leave(fresh, 'stopstart', nowMs);
    case 'restart':
      if (state.phase !== 'serving' && state.phase !== 'opening') {
        return refuse(state, 'restart', reason('notRunning'));
      }
      return leave(fresh, 'restart', nowMs);
    case 'forcestop':
      return forceStop(fresh);
  }
}

/** An action that follows from a check. A module that is already on its way down does not take it. */
function onOrder(
  state: ModuleState,
  { verb, by, canRepair, nowMs }: Extract<ModuleEvent, { kind: 'order' }>,
): Step {
  if (state.phase !== 'serving' && state.phase !== 'opening') return [state, []];
  const ladder = canRepair === true ? tryRepair(state.ladder, by, nowMs) : null;
  if (ladder !== null) return [{ ...state, ladder }, [{ kind: 'repair', by }]];
  return automatic(state, verb, by, nowMs);
}

/** The action `wait` of a check: the application is stopped, and does not start until the hold is lifted. */
function onHold(state: ModuleState, { why, nowMs }: Extract<ModuleEvent, { kind: 'hold' }>): Step {
  const held: ModuleState = { ...state, hold: why };
  if (why === null) return [held, []];
  switch (state.phase) {
    case 'opening':
    case 'serving':
      return state.hold === null ? automatic(held, 'wait', why, nowMs) : [held, []];
    case 'closing':
    case 'stopping':
    case 'forcing':
      // A restart would start the application without looking at the hold.
      return [state.after === 'restart' ? { ...held, after: 'start' } : held, []];
    case 'stopped':
    case 'prestart':
    case 'waiting':
    case 'starting':
    case 'poststop':
      return [held, []];
  }
}

function released(state: ModuleState): Step {
  const isFree = state.phase === 'waiting' && (state.hold ?? state.pause ?? state.veto) === null;
  return isFree ? waitingToStarting(state) : [state, []];
}

type Answer = Extract<ModuleEvent, { kind: 'scriptDone' }>;

function onScriptDone(state: ModuleState, event: Answer): Step {
  switch (state.phase) {
    case 'prestart':
      if (state.pending !== null) return runPending(state, state.pending);
      if (event.ok) return prestartToStarting(state);
      return prestartToPoststop(
        blame(state, scriptFailure('prestart', event.why, event.isRefusal)),
      );
    case 'starting':
      if (state.pending !== null) return runPending(state, state.pending);
      return onStarted(state, event);
    case 'stopping':
      return stoppingToForcing(
        event.ok ? state : blame(state, scriptFailure('stop_both', event.why)),
      );
    case 'forcing':
      if (state.after === 'restart') return forcingToStarting(state);
      return forcingToPoststop(state);
    case 'poststop':
      return state.after === 'start' ? poststopToPrestart(state) : poststopToStopped(state);
    // A script that forcestop cancelled may answer late.
    case 'stopped':
    case 'waiting':
    case 'opening':
    case 'serving':
    case 'closing':
      return [state, []];
  }
}

/** A hold that was lifted while start_both was running has no effect. */
function onStarted(state: ModuleState, { ok, why, isRefusal = false, nowMs }: Answer): Step {
  const { hold } = state;
  if (ok && hold === null) return startingToOpening(state, nowMs);
  const fault = { why: scriptFailure('start_both', why, isRefusal), isRefusal };
  const known = ok ? state : blame(state, fault.why);
  if (hold !== null) return automatic(known, 'wait', hold, nowMs);
  return automatic(known, 'stopstart', 'start_both', nowMs, fault);
}

function onHealth(state: ModuleState, event: Extract<ModuleEvent, { kind: 'health' }>): Step {
  const { alive, nowMs } = event;
  // A recovery may take as long as it needs. The limit for the first answer begins again when it ends.
  const limit = alive === undefined ? {} : { awaitedSinceMs: alive ? null : nowMs };
  const known: ModuleState = { ...state, ...limit, health: event.up, healthWhy: event.why };
  if (alive === true && state.phase === 'serving') {
    return servingToOpening(blame(known, reason('notReady', { reason: event.why })));
  }
  if (state.phase === 'opening' && event.up) return openingToServing(known);
  const isOverdue = state.phase === 'opening' && event.overdue === true;
  if (event.up || (state.phase !== 'serving' && !isOverdue)) return [known, []];
  const silent = blame(known, reason('noAnswer', { reason: event.why }));
  const [closed, effects] = isOverdue ? [silent, []] : servingToOpening(silent);
  const [next, more] = onSilent(closed, event.why, event.nowMs);
  return [next, [...effects, ...more]];
}

/** Handles the time limit for the first answer, which begins again if no action follows, as during maintenance. */
function onStartLimit(state: ModuleState, nowMs: number): Step {
  const why = reason('startLimit', { seconds: Math.round(state.settings.startMs / 1000) });
  const silent = blame(state, reason('noAnswer', { reason: why }));
  return onSilent({ ...silent, awaitedSinceMs: nowMs }, why, nowMs);
}

function onSilent(state: ModuleState, why: Why, nowMs: number): Step {
  const { healthAction } = state.settings;
  if (healthAction === 'noaction' || healthAction === 'wait') return [state, []];
  const fault = { why: reason('noAnswer', { reason: why }) };
  return automatic(
    state,
    healthAction,
    reason('rule', { label: 'health', reason: why }),
    nowMs,
    fault,
  );
}

/** Carries out an action that nobody ordered, and counts it. */
function automatic(
  state: ModuleState,
  wanted: 'restart' | 'stopstart' | 'reboot' | 'stop' | 'wait',
  by: Why,
  nowMs: number,
  fault: Fault = {},
): Step {
  const climbed = climb(state, { ...fault, action: wanted, by }, state.settings, nowMs);
  const { cause, limit, loops, ladder } = climbed;
  const action = scriptActionOf[climbed.action];
  const aimed: ModuleState = {
    ...(limit === null ? blame(state, cause) : blame(blame(state, cause), limit)),
    loops,
    ladder,
    after: afterOf(action),
    action,
  };
  const [next, effects] =
    state.phase === 'starting' ? startingToStopping(aimed) : upToClosing(aimed, nowMs);
  const message = limit ?? cause;
  const data = { event: 'action', action: climbed.action, by, loops: loops.length } as const;
  const reboot: ModuleEffect[] = climbed.action === 'reboot' ? [{ kind: 'reboot', by }] : [];
  return [next, [{ kind: 'record', record: 'check', message, data }, ...effects, ...reboot]];
}

/** wait: the module is stopped and started, and waits in between. reboot: it is started after the boot. */
const scriptActionOf = {
  restart: 'restart',
  stopstart: 'stopstart',
  wait: 'stopstart',
  reboot: 'stop',
  stop: 'stop',
} as const;

function afterOf(action: 'restart' | 'stopstart' | 'stop'): After {
  return action === 'restart' ? 'restart' : action === 'stopstart' ? 'start' : 'stop';
}

/** Stops the module, whatever its phase. A running start script is allowed to finish first. */
function leave(state: ModuleState, verb: 'stop' | 'stopstart' | 'restart', nowMs: number): Step {
  const aimed: ModuleState = {
    ...state,
    after: afterOf(verb),
    action: verb,
  };
  switch (state.phase) {
    case 'stopped':
      return [state, []];
    case 'prestart':
    case 'starting':
      return [{ ...state, pending: verb }, []];
    case 'waiting':
      return waitingToPoststop(aimed);
    case 'opening':
    case 'serving':
      return upToClosing(aimed, nowMs);
    case 'closing':
    case 'stopping':
    case 'forcing':
    case 'poststop':
      return [aimed, []];
  }
}

/** Interrupts any running script, and runs stop_both only with `force`. */
function forceStop(state: ModuleState): Step {
  const aimed: ModuleState = { ...state, after: 'stop', action: 'stop', pending: null };
  switch (state.phase) {
    case 'stopped':
      return [state, []];
    case 'opening':
    case 'serving':
    case 'closing': {
      const [next, effects] = transition(aimed, 'forcing', 'forcestop', [
        { kind: 'gate', open: false },
        { kind: 'watch', on: false },
      ]);
      return [next, [...effects, runScript('stop_both', next, true)]];
    }
    case 'prestart':
    case 'starting':
      return [{ ...aimed, pending: 'forcestop' }, [{ kind: 'cancel' }]];
    case 'waiting':
      return waitingToPoststop(aimed);
    case 'forcing':
      // The forced stop script, which ends what is left of the application, is allowed to finish.
      return [aimed, []];
    case 'stopping':
    case 'poststop':
      // The cancelled script answers, and the module continues to stop from there.
      return [aimed, [{ kind: 'cancel' }]];
  }
}

/** Carries out a stop that was requested while a start script was running. */
function runPending(state: ModuleState, pending: NonNullable<ModuleState['pending']>): Step {
  const aimed: ModuleState = {
    ...state,
    pending: null,
    after: pending === 'stopstart' ? 'start' : 'stop',
    action: pending === 'stopstart' ? 'stopstart' : 'stop',
  };
  if (state.phase === 'prestart') return prestartToPoststop(aimed);
  if (pending !== 'forcestop') return startingToStopping(aimed);
  const [next, effects] = transition(aimed, 'forcing', 'forcestop', []);
  return [next, [...effects, runScript('stop_both', next, true)]];
}

/**
 * Takes over from the previous agent by entering its phase again. The script of that phase may have run only
 * halfway, so it runs again; SafeKit's scripts are written to allow that.
 */
function adopt(state: ModuleState, event: Extract<ModuleEvent, { kind: 'adopt' }>): Step {
  const was: ModuleState = {
    ...state,
    phase: event.phase,
    loops: event.loops,
    ladder: event.ladder,
    after: event.after,
    action: event.after === 'stop' ? 'stop' : 'start',
  };
  switch (event.phase) {
    case 'stopped':
      return [was, []];
    case 'prestart':
      return [was, [runScript('prestart', was, false)]];
    case 'waiting':
      // The checks report again first; until then, the module waits as before.
      return [{ ...was, hold: event.hold, veto: reason('checksSilent') }, []];
    case 'starting':
      return [was, [{ kind: 'farm', on: true }, runScript('start_both', was, false)]];
    case 'opening':
      // It is not known whether the application has answered, so it has its whole time again.
      return [
        { ...was, awaitedSinceMs: event.nowMs },
        [
          { kind: 'farm', on: true },
          { kind: 'watch', on: true },
        ],
      ];
    case 'serving':
      return [
        { ...was, health: true },
        [
          { kind: 'farm', on: true },
          { kind: 'gate', open: true },
          { kind: 'watch', on: true },
        ],
      ];
    case 'closing':
    case 'stopping': {
      const stopping: ModuleState = { ...was, phase: 'stopping' };
      return [stopping, [{ kind: 'farm', on: true }, runScript('stop_both', stopping, false)]];
    }
    case 'forcing':
      return [was, [{ kind: 'farm', on: true }, runScript('stop_both', was, true)]];
    case 'poststop':
      // The previous agent may not have left the farm yet.
      return [was, [{ kind: 'farm', on: false }, runScript('poststop', was, false)]];
  }
}

function refuse(state: ModuleState, verb: ModuleVerb, why: Why): Step {
  const message = reason('orderRefused', { verb, reason: why });
  const record: ModuleEffect = { kind: 'record', record: 'refusal', message, data: { verb, why } };
  return [blame(state, message), [record]];
}

function isUpward(phase: ModulePhase): boolean {
  return ['prestart', 'waiting', 'starting', 'opening', 'serving'].includes(phase);
}
