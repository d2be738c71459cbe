/** Carries out the orders of operators, checkers and rules. */
import { automaticSwapObstacle, handOver, plannedSwapObstacle } from './primary.ts';
import { type Fault, noLadder } from '../recovery/ladder.ts';
import { automatic, repair } from './loops.ts';
import { noteAnswer } from './milestones.ts';
import { goDown, isUp, primToGate, startAgain, toPrestart } from './phase.ts';
import { shownOf } from './status.ts';
import { isNeeded } from './successor.ts';
import {
  blame,
  clearTimer,
  isAnswering,
  isPrimaryYet,
  isSecondary,
  persist,
  say,
  setTimer,
  type Work,
} from './state.ts';
import type { Down, MirrorEvent, MirrorVerb, StartOrder } from './types.ts';
import { isSameReason, reason, type Why, wrongState } from '../../messages/reason.ts';

export function onOrder(work: Work, event: MirrorEvent & { kind: 'order' }): void {
  const { verb, auto, canRepair } = event;
  if (auto !== null) return onAutomatic(work, verb, auto, canRepair);
  work.out.ordered = true;
  // After an administrator's order, the count and the ladder of automatic actions begin again.
  work.loops = [];
  // These orders do not say that the cause of a failure on this server has been removed.
  const isAside = verb.startsWith('swap') || verb.startsWith('failover');
  work.ladder = isAside ? { ...noLadder, setback: work.ladder.setback } : noLadder;
  work.why = [];
  if (work.phase === 'primResting' && retries.includes(verb)) return onRetry(work);
  switch (verb) {
    case 'start':
    case 'prim':
    case 'primforce':
    case 'second':
    case 'secondFullsync':
    case 'secondDiscard':
      return onStart(work, verb);
    case 'stop':
      return onStop(work, { after: 'stop', action: 'stop', forced: false });
    case 'forcestop':
      return onStop(work, { after: 'stop', action: 'stop', forced: true });
    case 'stopstart':
      if (work.phase === 'stopped') return onStart(work, 'start');
      return goDown(work, { after: 'start', action: 'stopstart', forced: false }, verb);
    case 'restart':
      return onRestart(work);
    case 'swap':
    case 'swapNosync':
      return onSwap(work, verb === 'swap');
    case 'failoverOn':
      persist(work, { failover: true });
      if (work.parked?.follow === true) work.parked = null;
      return;
    case 'failoverOff':
      return persist(work, { failover: false });
    case 'reboot':
      return refuseOrder(work, verb, reason('onlyForRules'));
  }
}

/** These orders make a resting primary try again at once. */
const retries: readonly string[] = ['start', 'restart', 'prim', 'primforce'];

function onRetry(work: Work): void {
  work.after = 'start';
  work.action = 'start';
  if (work.hold === null) startAgain(work);
}

/** The names of orders on the command line, where they differ. */
const words: Readonly<Partial<Record<StartOrder, string>>> = {
  secondFullsync: 'second fullsync',
  secondDiscard: 'second discard',
};

function refuseOrder(
  work: Work,
  verb: string,
  why: Why,
  refusal = reason('orderRefused', { verb, reason: why }),
): void {
  blame(work, refusal);
  say(work, 'refusal', refusal, { verb, why });
}

function onStart(work: Work, order: StartOrder): void {
  const { phase } = work;
  work.mayPropose = order === 'prim' || order === 'primforce';
  if (phase === 'stopped') {
    work.parked = null;
    work.order = order;
    work.action = 'start';
    return toPrestart(work, order);
  }
  if (phase === 'prestart' || phase === 'waiting') {
    work.parked = null;
    work.pendingDown = null;
    work.order = order;
    work.read = false;
    if (order !== 'start') clearTimer(work, 'ask', 'retry');
    // If the last call was answered, call again at once. A call without an answer yet continues.
    if (work.called === null) clearTimer(work, 'call');
    return;
  }
  if (order === 'start') {
    if (isUp(work)) {
      // Cancel a stop of a secondary that has not begun yet.
      work.parked = null;
      if (work.leaving) work.pendingDown = null;
      work.leaving = false;
      return;
    }
    if (phase === 'poststop') {
      work.after = 'start';
      work.order = 'start';
      return;
    }
    return refuseOrder(work, words[order] ?? order, reason('stopping'));
  }
  // A secondary that has lost its primary but cannot take over by itself gives up its role, and then carries out
  // the order.
  const isStuck = phase === 'second' && work.suspecting;
  if (isStuck && (order === 'prim' || order === 'primforce')) {
    work.order = order;
    return goDown(work, { after: 'wait', action: 'stopwait', forced: false }, order);
  }
  const has = isPrimaryYet(work)
    ? order.startsWith('prim')
    : isSecondary(work) && order === 'second';
  const [verb, shown] = [words[order] ?? order, shownOf(work)];
  if (!has) refuseOrder(work, verb, reason('ownState', { ...shown }), wrongState(verb, shown));
}

function onStop(work: Work, down: Down): void {
  work.parked = null;
  work.order = 'start';
  goDown(work, down, down.forced ? 'forcestop' : 'stop');
}

function onRestart(work: Work): void {
  const { phase } = work;
  if (phase !== 'prim' && phase !== 'primGate' && phase !== 'second') {
    return refuseOrder(work, 'restart', reason('notRunning'));
  }
  goDown(work, { after: 'restart', action: 'restart', forced: false }, 'restart');
}

/** docs/operate/mirror.md explains `nosync`. */
export function onSwap(work: Work, sync: boolean): void {
  const verb = sync ? 'swap' : 'swap nosync';
  if (isSecondary(work)) {
    work.out.effects.push({ kind: 'send', message: { kind: 'swap', sync } });
    return;
  }
  const obstacle = plannedSwapObstacle(work, true);
  if (obstacle !== null) return refuseOrder(work, verb, obstacle);
  persist(work, { home: work.config.peer });
  if (!sync) work.parked = { why: reason('parkedAfterSwap'), follow: false };
  handOver(work, verb, true);
}

function onAutomatic(
  work: Work,
  verb: MirrorVerb | 'reboot',
  by: Why,
  canRepair: boolean = false,
  fault: Fault = {},
): void {
  if (!isUp(work) || work.phase === 'primResting' || (canRepair && repair(work, by))) return;
  const staysSecond =
    work.phase === 'second' && isNeeded(work) && work.out.rules.leaveNeedsSuccessor;
  if (staysSecond && (verb === 'restart' || verb === 'stopstart')) {
    say(work, 'check', reason('action', { action: 'restart', by }), {
      event: 'action',
      action: 'restart',
      by,
    });
    return onRestart(work);
  }
  switch (verb) {
    case 'swap': {
      const obstacle = automaticSwapObstacle(work);
      if (obstacle !== null) return refuseOrder(work, verb, obstacle);
      const down = automatic(work, verb, by, fault);
      if (down.action !== 'swap') return goDown(work, down, work.why[0] ?? by);
      work.handOver = true;
      return goDown(work, down, by);
    }
    case 'restart':
      if (work.phase !== 'prim' && work.phase !== 'primGate' && work.phase !== 'second') return;
      return goDown(work, automatic(work, verb, by, fault), by);
    case 'stopstart':
    case 'reboot':
    case 'stop':
      return goDown(work, automatic(work, verb, by, fault), by);
    default:
      return refuseOrder(work, verb, reason('notForRules'));
  }
}

/** Handles `wait` of a checker. It forbids only the primary role, which `decidePrimary` ends. */
export function onHold(work: Work, why: Why | null): void {
  work.hold = why;
  // Nothing has been stopped yet, so cancel the stop.
  if (why === null && work.pendingDown?.forHold === true) {
    work.leaving = false;
    work.pendingDown = null;
  }
}

export function onHealth(work: Work, event: MirrorEvent & { kind: 'health' }): void {
  // Shutting the virtual IP would only keep the application from telling its clients to wait.
  if (event.alive === true && work.phase === 'prim') return;
  if (event.alive !== undefined && work.phase === 'primGate') {
    // A recovery may take as long as it needs. The limit begins again when it ends.
    if (event.alive) clearTimer(work, 'answer');
    else if (work.config.startMs > 0) setTimer(work, 'answer', work.config.startMs);
  }
  const wasAnswering = isAnswering(work);
  work.health = event.up;
  if (!wasAnswering) noteAnswer(work);
  const isOverdue = work.phase === 'primGate' && event.overdue === true;
  if (event.up || (work.phase !== 'prim' && !isOverdue)) return;
  const why = reason('noAnswer', { reason: event.why });
  if (!isOverdue) primToGate(work, why);
  onSilent(work, why);
}

/**
 * Handles the time limit for the application's first answer after its start. The limit begins again if no action
 * follows, as during maintenance.
 */
export function onStartLimit(work: Work): void {
  const { startMs } = work.config;
  if (work.phase !== 'primGate' || startMs === 0) return;
  setTimer(work, 'answer', startMs);
  // The application answers, and only the grace period keeps the virtual IP shut.
  if (isAnswering(work)) return;
  const seconds = Math.round(startMs / 1000);
  onSilent(work, reason('noAnswer', { reason: reason('startLimit', { seconds }) }));
}

function onSilent(work: Work, why: Why): void {
  blame(work, why);
  const { healthAction } = work.config;
  if (healthAction === 'noaction' || healthAction === 'wait') return;
  const cannotSwap = healthAction === 'swap' && automaticSwapObstacle(work) !== null;
  // After a swap, the clients do not wait for a second attempt: the application ran on the other server.
  const goesBack = healthAction === 'restart' && work.isOnTrial;
  onAutomatic(work, cannotSwap || goesBack ? 'stopstart' : healthAction, 'health', false, {
    why,
  });
}

const copyFailed = reason('copyFailed');

export function onCopy(work: Work, copy: Work['copy']): void {
  const was = work.copy;
  work.copy = copy;
  if (copy === 'failed') {
    if (was !== 'failed') blame(work, copyFailed);
    return;
  }
  // It accepts changes again, for example because a full disk has space again.
  work.why = work.why.filter((why) => !isSameReason(why, copyFailed));
}
