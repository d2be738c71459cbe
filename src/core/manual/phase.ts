/** The phases of a manual mirror: what each one does, and which one follows it. */
import { amend, noRecovery, obstacleOf, recover } from './recovery.ts';
import type {
  Busy,
  ManualAction,
  ManualEffect,
  ManualGoal,
  ManualPhase,
  ManualRole,
  ManualSaved,
  ManualScript,
  ManualState,
  ManualWay,
  ManualWork,
} from './types.ts';
import { manualShown, ownState } from './status.ts';
import { reason, type Why } from '../../messages/reason.ts';

/** Number of newest reasons kept for `why`. */
const whyMax = 8;

/** The phases at whose beginning the virtual IPs may have to change. */
const addressPhases: readonly ManualPhase[] = [
  'starting',
  'serving',
  'stopping',
  'forcing',
  'unmounting',
];

const actions: Readonly<Record<ManualGoal, ManualAction>> = {
  up: 'start',
  stop: 'stop',
  force: 'stop',
  restart: 'restart',
};

export function isToStop({ goal }: ManualSaved): boolean {
  return goal === 'stop' || goal === 'force';
}

/** Returns whether nothing more happens without an order or news from the engine. */
export function isResting({ busy, phase }: ManualState): boolean {
  return busy === null && (phase === 'stopped' || phase === 'waiting' || phase === 'serving');
}

export function blame({ state }: ManualWork, why: Why): void {
  state.why = [why, ...state.why].slice(0, whyMax);
}

/** Returns the epoch that a new one must exceed. `heard` is the highest of the other servers. */
export function highestEpoch({ facts, rules }: ManualWork, heard: number): number {
  return Math.max(rules.epochAboveOwn ? facts.epoch : 0, rules.epochAboveHeard ? heard : 0);
}

export function follow({ state, facts, effects }: ManualWork): void {
  const { phase, action } = state;
  const isRestarting = state.goal === 'restart' || state.recovery.isActive;
  const isUp = isRestarting || phase === 'starting' || phase === 'serving';
  const primary = state.way.order === 'force' ? 'forced' : 'primary';
  const role = state.role === 'prim' && isUp ? primary : 'none';
  effects.push({ kind: 'follow', shown: manualShown(state, facts), action, role });
}

/** Starts a module that is stopped. */
export function start(work: ManualWork, role: ManualRole, way: ManualWay): void {
  const { state } = work;
  state.role = role;
  state.way = work.rules.wayIsUsedOnce ? way : { ...way, order: way.order ?? state.way.order };
  state.why = [];
  follow(work);
  state.action = 'start';
  state.goal = 'up';
  enter(work, 'prestart', role);
}

export function setGoal(work: ManualWork, goal: Exclude<ManualGoal, 'up'>): void {
  const { state } = work;
  // A normal stop does not replace a forced one.
  if (state.goal !== 'force' || goal !== 'stop') state.goal = goal;
  state.action = actions[goal];
  state.recovery = { ...noRecovery, hold: state.recovery.hold };
  if (state.phase !== 'stopped' && work.rules.goalIsSaved) save(work);
}

/** The application has lost its files, so there is nothing to wait for. */
export function onGone(work: ManualWork): void {
  blame(work, reason('mountsGone'));
  if (work.rules.goneEndsService) setGoal(work, 'force');
}

/** Takes the state of the previous agent. The phases stand still until `adopt`. */
export function onFound(work: ManualWork, saved: ManualSaved | null): void {
  const { state } = work;
  if (saved === null) return follow(work);
  state.phase = saved.phase;
  state.role = saved.role;
  state.goal = saved.goal;
  state.recovery = saved.recovery ?? noRecovery;
  if (work.rules.actionFollowsGoal) state.action = actions[saved.goal];
  state.mayHaveEngine = saved.phase === 'opening';
  state.busy = 'former';
}

export function onAdopt(work: ManualWork): void {
  if (work.rules.formerScriptEndsFirst) begin(work, { kind: 'settle' });
  else onSettled(work);
}

export function onSettled(work: ManualWork): void {
  const { phase, role } = work.state;
  const needsEngine = !['stopped', 'prestart', 'opening', 'poststop'].includes(phase);
  if (needsEngine) begin(work, { kind: 'attach', role });
  else follow(work);
}

export function onAttached(work: ManualWork, isThere: boolean): void {
  // `onOpened` has looked for the engine only in order to end it.
  if (work.state.phase === 'opening') return enter(work, 'unmounting');
  // If the directories were being unmounted, the engine may have ended as intended.
  if (!isThere && work.state.phase !== 'unmounting') onGone(work);
  follow(work);
}

export function onOpened(work: ManualWork, why: Why | null): void {
  const { state, facts, rules } = work;
  const mayBeLeft = state.mayHaveEngine && !facts.connected && rules.formerEngineIsClosed;
  state.mayHaveEngine = false;
  if (why === null) return enter(work, state.role === 'prim' ? 'waiting' : 'starting');
  blame(work, why);
  if (mayBeLeft) begin(work, { kind: 'attach', role: state.role });
  else enter(work, 'unmounting');
}

export function onClosed(work: ManualWork, why: Why | null): void {
  if (why !== null) blame(work, reason('closedUncleanly', { reason: why }));
  enter(work, 'poststop');
}

export function onRan(work: ManualWork, why: Why | null, isRefusal = false): void {
  const { state } = work;
  if (why !== null) blame(work, why);
  switch (state.phase) {
    case 'prestart':
      return enter(work, why === null && state.goal === 'up' ? 'opening' : 'poststop');
    case 'starting':
      if (why === null) amend(work, { isActive: false });
      else if (state.recovery.isActive && work.rules.failedRecoveryKeepsRole) {
        recover(work, 'restart', `start_${state.role}`, { why, isRefusal });
      } else if (state.goal === 'up') setGoal(work, 'stop');
      return enter(work, state.goal === 'up' ? 'serving' : firstOfStop(state));
    case 'stopping':
      return enter(work, work.rules.stopBeforeClose ? 'forcing' : 'unmounting');
    case 'forcing':
      if (state.goal !== 'restart') return enter(work, 'unmounting');
      state.goal = 'up';
      return enter(work, state.recovery.isActive ? 'waiting' : 'starting');
    case 'poststop':
      state.goal = 'stop';
      return enter(work, 'stopped');
    default:
      throw new Error(`a script has ended in the phase ${state.phase}, which runs none`);
  }
}

/** Goes through the phases until one waits for an effect, or has nothing to do. */
export function advance(work: ManualWork): void {
  while (work.state.busy === null) {
    const { phase } = work.state;
    carryOut(work);
    if (work.state.phase === phase) return;
  }
}

/** Begins the work of the current phase, or leaves it. */
function carryOut(work: ManualWork): void {
  const { state, facts, rules } = work;
  const { role, way } = state;
  switch (state.phase) {
    case 'stopped':
      return;
    case 'prestart':
    case 'poststop':
      return run(work, state.phase);
    case 'opening': {
      const heard = { ...way.heard, epoch: highestEpoch(work, way.heard.epoch) };
      return begin(work, { kind: 'open', role, way: { ...way, heard } });
    }
    case 'waiting':
      if (isToStop(state)) return enter(work, 'unmounting');
      if (obstacleOf(state, rules.restartsBackOff ? facts.nowMs : Infinity) !== null) return;
      if (role === 'second' || facts.ready || !rules.startNeedsPeer) enter(work, 'starting');
      return;
    case 'starting':
      return isToStop(state) ? enter(work, firstOfStop(state)) : run(work, `start_${role}`);
    case 'serving':
      if (state.goal !== 'up') enter(work, firstOfStop(state));
      return;
    case 'stopping':
    case 'forcing':
      return run(work, `stop_${role}`);
    case 'unmounting':
      return begin(work, { kind: 'close' });
  }
}

function firstOfStop({ goal }: ManualSaved): ManualPhase {
  return goal === 'force' ? 'forcing' : 'stopping';
}

function enter(work: ManualWork, phase: ManualPhase, cause?: string): void {
  const { state, facts } = work;
  const from = state.phase;
  state.phase = phase;
  const why = cause ?? state.why[0] ?? state.goal;
  const shown = manualShown(state, facts);
  const message = reason('manualPhase', { from, to: phase, ...shown, reason: why });
  const data = { event: 'phase', from, to: phase, phase, shown, why } as const;
  work.effects.push({ kind: 'record', record: 'transition', message, data });
  save(work);
  follow(work);
  if (addressPhases.includes(phase)) begin(work, { kind: 'address', phase, role: state.role });
}

export function save({ state: { phase, role, goal, recovery }, effects }: ManualWork): void {
  effects.push({
    kind: 'save',
    saved: phase === 'stopped' ? null : { phase, role, goal, recovery },
  });
}

function run(work: ManualWork, script: ManualScript): void {
  const { phase, action } = work.state;
  const own = ownState(work.state, work.facts);
  const isStop = phase === 'stopping' || phase === 'forcing';
  const current = isStop ? own : phase === 'prestart' ? 'STOP' : 'WAIT';
  const next = action === 'stop' || phase === 'poststop' ? 'STOP' : own;
  begin(work, { kind: 'run', script, force: phase === 'forcing', current, next, action });
}

function begin(work: ManualWork, effect: Extract<ManualEffect, { kind: Busy }>): void {
  work.state.busy = effect.kind;
  work.effects.push(effect);
}
