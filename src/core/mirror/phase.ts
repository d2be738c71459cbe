/**
 * Starts and stops a mirror: scripts, engine and virtual IP in the right order. `ways` is the diagram from
 * machine.ts. A transition that is not in the diagram does not compile.
 */
import { repeatOrders } from './adopt.ts';
import { automatic } from './loops.ts';
import { noteAnswer } from './milestones.ts';
import { restStep } from './backoff.ts';
import { nextState, shownOf } from './status.ts';
import {
  blame,
  clearTimer,
  has,
  isAnswering,
  isPrimary,
  isSecondary,
  isSet,
  orderEngine,
  peerName,
  say,
  setTimer,
  type Work,
} from './state.ts';
import type { Down, MirrorEvent, Outcome, Phase, ScriptName } from './types.ts';
import {
  asReason,
  isRefusedOrder,
  reason,
  scriptFailure,
  type Why,
} from '../../messages/reason.ts';

const ways = {
  stopped: ['prestart'],
  prestart: ['waiting', 'poststop'],
  waiting: ['secondOpening', 'primOpening', 'poststop'],
  secondOpening: ['secondStarting', 'secondClosing'],
  secondStarting: ['second', 'secondStopping', 'secondForcing'],
  second: ['secondStopping', 'secondForcing'],
  secondStopping: ['secondForcing'],
  secondForcing: ['secondClosing', 'primOpening', 'secondStarting'],
  secondClosing: ['waiting', 'poststop'],
  primOpening: ['primStarting', 'primResting', 'primClosing'],
  primStarting: ['primGate', 'primStopping', 'primForcing'],
  primGate: ['prim', 'primStopping', 'primForcing'],
  prim: ['primGate', 'primStopping', 'primForcing'],
  primStopping: ['primForcing'],
  primForcing: ['primClosing', 'primStarting', 'primResting'],
  primResting: ['primClosing', 'primStarting'],
  primClosing: ['waiting', 'poststop'],
  poststop: ['stopped', 'prestart'],
} as const satisfies Record<Phase, readonly Phase[]>;

/** Changes the phase, and logs each change. Apart from `adopt`, nothing else sets the phase. */
function move<F extends Phase>(work: Work, from: F, to: (typeof ways)[F][number], why: Why) {
  if (work.phase !== from) throw new Error(`not in ${from}, but in ${work.phase}`);
  const before = shownOf(work);
  work.phase = to;
  work.proposes = 0;
  work.out.cause = why;
  const epoch = work.durable.record?.epoch ?? 0;
  const shown = shownOf(work);
  const message = reason('mirrorPhase', {
    was: before.state,
    wasReady: before.readiness,
    from,
    ...shown,
    to,
    reason: why,
  });
  const { after } = asReason(why).values;
  const data = { event: 'phase', from, to, before, shown, why, epoch } as const;
  say(work, 'transition', message, typeof after === 'string' ? { ...data, after } : data);
}

function run(work: Work, script: ScriptName, force = false): void {
  const { phase, action } = work;
  const current = phase === 'prestart' ? 'STOP' : phase.endsWith('Starting') ? 'WAIT' : null;
  work.out.effects.push({
    kind: 'run',
    script,
    current: current ?? (phase === 'poststop' ? 'WAIT' : shownOf(work).state),
    next: nextState(work, phase),
    action,
    force,
  });
}

export function toPrestart(work: Work, why: Why): void {
  if (work.phase === 'stopped') move(work, 'stopped', 'prestart', why);
  else move(work, 'poststop', 'prestart', why);
  work.pendingDown = null;
  run(work, 'prestart');
}

/** Enters `waiting`, without a role. `ms` is how long to wait for the other server to report or take over. */
function toWaiting(work: Work, ms: number): void {
  const { phase } = work;
  if (phase === 'prestart')
    move(work, phase, 'waiting', reason('scriptDone', { script: 'prestart' }));
  else if (phase === 'primClosing') move(work, phase, 'waiting', work.why[0] ?? work.action);
  else if (phase === 'secondClosing') move(work, phase, 'waiting', work.why[0] ?? work.action);
  work.after = 'stop';
  work.read = false;
  work.refusal = null;
  clearTimer(work, 'retry', 'headStart', 'leave', 'look');
  setTimer(work, 'ask', ms);
}

export function waitingToPrimOpening(work: Work, force: boolean, why: Why): void {
  move(work, 'waiting', 'primOpening', why);
  openPrim(work, force);
}

function openPrim(work: Work, force: boolean): void {
  const epoch = work.durable.record?.epoch ?? 0;
  clearTimer(work, 'ask', 'headStart', 'retry', 'call');
  work.order = 'start';
  work.isKnown = true;
  work.called = null;
  work.handOver = false;
  work.isOnTrial = work.peer.status?.handOver === true || (work.isOnTrial && work.unused !== null);
  work.suspecting = false;
  work.refusal = null;
  work.engine = {
    ...work.engine,
    role: 'prim',
    peer: 'unknown',
    peerCopy: 'none',
    permit: epoch,
    alone: true,
  };
  work.out.effects.push({ kind: 'vip', vip: 'probe' });
  orderEngine(work, { what: 'prim', epoch, force });
}

export function waitingToSecondOpening(work: Work, floor: number, why: Why): void {
  const way =
    work.order === 'secondFullsync'
      ? 'fullsync'
      : work.order === 'secondDiscard'
        ? 'discard'
        : 'plain';
  move(work, 'waiting', 'secondOpening', why);
  clearTimer(work, 'ask', 'retry', 'call');
  work.order = 'start';
  work.isKnown = true;
  work.called = null;
  work.handOver = false;
  work.swapTried = false;
  work.suspecting = false;
  work.engine = { ...work.engine, role: 'second', peer: 'unknown', peerCopy: 'none' };
  orderEngine(work, { what: 'second', floor, way });
}

/** Adds the virtual IP for the application, but keeps it shut: the other server may still answer for it. */
function primOpeningToStarting(work: Work): void {
  move(work, 'primOpening', 'primStarting', reason('engineOpen'));
  work.out.effects.push({ kind: 'vip', vip: 'on' });
  run(work, 'start_prim');
}

function primStartingToGate(work: Work): void {
  move(work, 'primStarting', 'primGate', reason('scriptDone', { script: 'start_prim' }));
  work.health = null;
  if (work.config.startMs > 0) setTimer(work, 'answer', work.config.startMs);
  work.out.effects.push({ kind: 'watch', on: true });
  noteAnswer(work);
}

/** Opens the virtual IP once the application answers and no other server can still answer for the address. */
export function settleGate(work: Work): void {
  if (work.phase !== 'primGate' || isSet(work, 'grace') || !isAnswering(work)) return;
  move(work, 'primGate', 'prim', reason('answers'));
  clearTimer(work, 'answer');
  work.why = [];
  work.isOnTrial = false;
  work.out.effects.push({ kind: 'vip', vip: 'open' });
}

export function primToGate(work: Work, why: Why): void {
  work.out.effects.push({ kind: 'vip', vip: 'shut' });
  move(work, 'prim', 'primGate', why);
}

function leavePrim(work: Work, forced: boolean, why: Why): void {
  work.out.effects.push({ kind: 'vip', vip: 'shut' }, { kind: 'watch', on: false });
  clearTimer(work, 'answer');
  const to = forced ? 'primForcing' : 'primStopping';
  if (work.phase === 'prim') move(work, 'prim', to, why);
  else if (work.phase === 'primGate') move(work, 'primGate', to, why);
  else move(work, 'primStarting', to, why);
  run(work, 'stop_prim', forced);
}

function leaveSecond(work: Work, forced: boolean, why: Why): void {
  const to = forced ? 'secondForcing' : 'secondStopping';
  if (work.phase === 'second') move(work, 'second', to, why);
  else move(work, 'secondStarting', to, why);
  clearTimer(work, 'leave', 'headStart');
  run(work, 'stop_second', forced);
}

/** Promotes a secondary whose claim was granted: its scripts stop, and then its engine opens as primary. */
export function promote(work: Work, why: Why): void {
  const down: Down = { after: 'prim', action: 'failover', forced: false };
  work.leaving = false;
  if (work.phase === 'secondStarting') {
    work.pendingDown = work.pendingDown ?? down;
    return;
  }
  if (work.phase !== 'second') return;
  work.pendingDown = null;
  work.after = 'prim';
  work.action = 'failover';
  leaveSecond(work, false, why);
}

function closePrim(work: Work, why: Why): void {
  work.out.effects.push({ kind: 'vip', vip: 'off' });
  const { phase } = work;
  work.lapsed = false;
  if (phase === 'primForcing') move(work, phase, 'primClosing', why);
  else if (phase === 'primResting') move(work, phase, 'primClosing', why);
  else if (phase === 'primOpening') move(work, phase, 'primClosing', why);
  // A swap that has failed goes back even if failover is off.
  work.handOver ||= work.isOnTrial && work.mayRest;
  clearTimer(work, 'look', 'leave');
  orderEngine(work, { what: 'close' });
}

function closeSecond(work: Work, why: Why): void {
  if (work.phase === 'secondForcing') move(work, 'secondForcing', 'secondClosing', why);
  else move(work, 'secondOpening', 'secondClosing', why);
  orderEngine(work, { what: 'close' });
}

function toPoststop(work: Work, why: Why): void {
  const { phase } = work;
  if (phase === 'prestart') move(work, phase, 'poststop', why);
  else if (phase === 'waiting') move(work, phase, 'poststop', why);
  else if (phase === 'secondClosing') move(work, phase, 'poststop', why);
  else if (phase === 'primClosing') move(work, phase, 'poststop', why);
  clearTimer(work, 'ask', 'retry', 'headStart', 'leave', 'look', 'call');
  work.called = null;
  work.pendingDown = null;
  work.refusal = null;
  run(work, 'poststop');
}

/**
 * Stops the module or ends its role, whatever its phase. A running script is allowed to finish first, unless
 * `forced` interrupts it.
 */
export function goDown(work: Work, down: Down, why: Why): void {
  switch (work.phase) {
    case 'stopped':
      return;
    case 'prestart':
    case 'secondStarting':
    case 'primStarting':
      work.pendingDown = further(work.pendingDown, down);
      if (down.forced) work.out.effects.push({ kind: 'cancel' });
      return;
    case 'secondOpening':
    case 'primOpening':
      work.pendingDown = further(work.pendingDown, down);
      return;
    case 'waiting':
      if (down.after === 'wait') return;
      aim(work, down);
      return toPoststop(work, why);
    case 'second':
      if (mustAskLeave(work, down)) return askLeave(work, down);
      aim(work, down);
      return leaveSecond(work, down.forced, why);
    case 'primGate':
    case 'prim':
      aim(work, down);
      return leavePrim(work, down.forced, why);
    case 'primResting':
      aim(work, down);
      return closePrim(work, why);
    default:
      work.mayRest = false;
      // The forced stop script, which ends what is left of the application, is allowed to finish.
      if (down.forced && !/(?:Forcing|Closing)$/.test(work.phase))
        work.out.effects.push({ kind: 'cancel' });
      if (!(work.after === 'stop' && down.after !== 'start')) aim(work, down);
  }
}

/** Returns which of two pending requests counts: only a forced one replaces a stop. */
function further(old: Down | null, down: Down): Down {
  return old !== null && old.after === 'stop' && !down.forced ? old : down;
}

function aim(work: Work, down: Down): void {
  work.after = down.after;
  work.action = down.action;
  work.mayRest = down.mayRest === true;
  work.pendingDown = null;
  // An order that was refused earlier must not be given as the reason for the transitions that follow.
  work.why = work.why.filter((why) => !isRefusedOrder(why));
}

/**
 * Returns true if the secondary must ask the primary before it leaves. The primary waits for this copy, and can
 * continue alone without a pause if it is warned.
 */
function mustAskLeave(work: Work, down: Down): boolean {
  const { peer, durable, config } = work;
  if (down.forced || down.after === 'prim' || down.after === 'restart') return false;
  if (!has(durable.record, config.me) || !config.hasData) return false;
  if (work.engine.role === 'none') return false;
  return peer.reach === 'both' && peer.status?.role === 'primary';
}

function askLeave(work: Work, down: Down): void {
  if (!work.leaving) setTimer(work, 'leave', work.config.timing.leaveMs);
  work.leaving = true;
  work.pendingDown = further(work.pendingDown, down);
}

/** Lets a secondary leave once the primary continues without it, is gone, or takes too long. */
export function secondToLeave(work: Work): void {
  const down = work.pendingDown;
  if (down === null || work.phase !== 'second') return;
  const waits = mustAskLeave(work, down) && work.timers.leave !== undefined;
  if (waits) return;
  aim(work, down);
  leaveSecond(work, down.forced, reason('mayLeave', { action: down.action, node: peerName(work) }));
}

export function onScriptDone(work: Work, event: MirrorEvent & { kind: 'scriptDone' }): void {
  const { phase, pendingDown } = work;
  const failed = event.ok ? null : event.why;
  switch (phase) {
    case 'prestart':
      if (failed !== null) blame(work, scriptFailure('prestart', failed, event.isRefusal));
      if (pendingDown !== null || failed !== null) {
        aim(work, pendingDown ?? { after: 'stop', action: 'stop', forced: false });
        return toPoststop(work, work.why[0] ?? work.action);
      }
      return toWaiting(work, work.config.timing.askMs);
    case 'secondStarting':
      if (pendingDown === null && failed === null) {
        return move(work, phase, 'second', reason('scriptDone', { script: 'start_second' }));
      }
      return endStart(work, 'start_second', event, leaveSecond);
    case 'primStarting':
      if (pendingDown === null && failed === null) return primStartingToGate(work);
      return endStart(work, 'start_prim', event, leavePrim);
    case 'secondStopping':
      if (failed !== null) blame(work, scriptFailure('stop_second', failed));
      move(work, phase, 'secondForcing', work.action);
      return run(work, 'stop_second', true);
    case 'primStopping':
      if (failed !== null) blame(work, scriptFailure('stop_prim', failed));
      move(work, phase, 'primForcing', work.action);
      return run(work, 'stop_prim', true);
    case 'secondForcing':
      return secondForced(work);
    case 'primForcing':
      return primForced(work);
    case 'poststop':
      if (work.after === 'start') return toPrestart(work, work.action);
      move(work, phase, 'stopped', work.action);
      work.action = 'stop';
      work.leaving = false;
      clearTimer(work, 'status', 'retry', 'ask', 'namesake');
      return;
    default:
      // A script that was interrupted may answer late.
      return;
  }
}

function endStart(
  work: Work,
  script: ScriptName,
  { ok, why, isRefusal = false }: Outcome,
  leave: (work: Work, forced: boolean, why: Why) => void,
): void {
  const down = work.pendingDown;
  const fault = { why: scriptFailure(script, why, isRefusal), isRefusal };
  if (!ok) blame(work, fault.why);
  aim(work, down ?? automatic(work, 'stopstart', script, fault));
  leave(work, down?.forced === true, work.why[0] ?? work.action);
}

/** Turns a restart of the scripts into a complete restart if the engine was lost meanwhile. */
function regardEngine(work: Work): void {
  if (work.after !== 'restart' || work.engine.role !== 'none') return;
  aim(work, automatic(work, 'stopstart', 'the engine'));
}

function secondForced(work: Work): void {
  regardEngine(work);
  // An epoch that could not be saved must not be served.
  if (work.after === 'prim' && work.unsaved) work.after = 'wait';
  if (work.after === 'prim') {
    move(work, 'secondForcing', 'primOpening', work.out.cause || 'failover');
    return openPrim(work, false);
  }
  if (work.after !== 'restart') return closeSecond(work, work.action);
  move(work, 'secondForcing', 'secondStarting', work.action);
  work.leaving = false;
  run(work, 'start_second');
}

/** Cancels a restart of the scripts if another server was granted the service meanwhile. */
function regardRecord(work: Work): void {
  const { record } = work.durable;
  if (work.after !== 'restart' || record === null || record.primary === work.config.me) return;
  aim(work, { after: 'wait', action: 'stopwait', forced: false });
}

function primForced(work: Work): void {
  regardEngine(work);
  regardRecord(work);
  if (work.after === 'restart') return startAgain(work);
  restOrClose(work, 'primForcing');
}

function restOrClose(work: Work, from: 'primOpening' | 'primForcing'): void {
  setTimer(work, 'leave', work.config.timing.handOverMs);
  if (!work.mayRest || stepOfRest(work) === 'close') return closePrim(work, work.action);
  work.out.effects.push({ kind: 'vip', vip: 'off' });
  work.lapsed = false;
  move(work, from, 'primResting', work.action);
}

/** Starts the application again, on a primary whose engine has stayed open. */
export function startAgain(work: Work): void {
  const from = work.phase === 'primResting' ? 'primResting' : 'primForcing';
  if (from === 'primResting') work.out.effects.push({ kind: 'vip', vip: 'on' });
  move(work, from, 'primStarting', work.action);
  clearTimer(work, 'leave');
  work.after = 'stop';
  work.handOver = false;
  run(work, 'start_prim');
}

const stepOfRest = (work: Work) => restStep(work, work.out.rules);

export function settleRest(work: Work): void {
  if (work.phase !== 'primResting') return;
  const step = stepOfRest(work);
  if (step === 'close') closePrim(work, work.action);
  else if (step === 'retry') startAgain(work);
}

/** Continues when the engine has opened the directories, or failed to. */
export function onEngineOpened(work: Work, { ok, why, isRefusal }: Outcome): void {
  const { phase, pendingDown } = work;
  if (phase !== 'secondOpening' && phase !== 'primOpening') return;
  if (!ok) {
    blame(work, why);
    say(work, 'check', why);
  }
  if (!ok || pendingDown !== null) {
    const fault = isRefusal === true ? ({ why, isRefusal, role: 'both' } as const) : { why };
    aim(work, pendingDown ?? automatic(work, 'stopstart', 'the engine', fault));
    if (ok && phase === 'primOpening' && pendingDown?.forHold === true) {
      return restOrClose(work, phase);
    }
    const close = phase === 'secondOpening' ? closeSecond : closePrim;
    return close(work, work.why[0] ?? work.action);
  }
  if (phase === 'secondOpening') {
    move(work, phase, 'secondStarting', reason('engineOpen'));
    return run(work, 'start_second');
  }
  // From here on, this copy contains everything that is acknowledged.
  if (work.copy !== 'failed') work.copy = 'inSync';
  primOpeningToStarting(work);
}

export function onEngineClosed(work: Work): void {
  const { phase, after } = work;
  if (phase !== 'secondClosing' && phase !== 'primClosing') return;
  // From here on, nothing is acknowledged under this epoch, and no lease of it is running.
  const { record } = work.durable;
  if (phase === 'primClosing' && record?.primary === work.config.me) work.released = record.epoch;
  work.engine = { ...work.engine, role: 'none', peer: 'unknown', peerCopy: 'none', alone: false };
  work.suspecting = false;
  work.leaving = false;
  if (after === 'stop' || after === 'start') return toPoststop(work, work.why[0] ?? work.action);
  const { timing } = work.config;
  toWaiting(work, phase === 'primClosing' ? timing.handOverMs : timing.askMs);
}

/** Restarts the module if its engine has ended, whatever else is going on: the application has lost its files. */
export function settleEngine(work: Work): void {
  const { phase, engine, pendingDown } = work;
  if (engine.role !== 'none' || pendingDown !== null || !isUp(work)) return;
  if (phase === 'primOpening' || phase === 'secondOpening' || phase === 'primResting') return;
  const why = work.why[0] ?? reason('engineEnded');
  goDown(work, automatic(work, 'stopstart', 'the engine', { why }), why);
}

export const isUp = (work: Work): boolean => isPrimary(work) || isSecondary(work);

/** Resumes the phase under a new agent, by repeating whatever the previous agent was waiting for. */
export function reenter(work: Work): void {
  const { phase, pendingDown, nowMs } = work;
  const script = repeatOrders(work);
  if (script === undefined) return;
  const isInterrupted = pendingDown?.forced === true && phase.endsWith('Starting');
  if (!isInterrupted) return run(work, script, phase.endsWith('Forcing'));
  // The previous agent may have died before it had interrupted the script.
  work.out.effects.push({ kind: 'cancel' });
  onScriptDone(work, { kind: 'scriptDone', nowMs, ok: false, why: reason('interrupted') });
}
