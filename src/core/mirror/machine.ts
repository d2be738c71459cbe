/**
 * The core of an automatic mirror. On each of the two servers, it decides whether that server is primary, follows
 * or waits. It is pure: (state, event) -> [state, effects]. src/agent/mirror/automatic/runner.ts drives it.
 *
 *            start        prestart ok            a primary is there
 *   stopped ─────▶ prestart ─────▶ waiting ───────────────────────────▶ secondOpening (engine)
 *   STOP           WAIT            WAIT │ ▲                                 │ ▼
 *     ▲                                 │ │ role ended                  secondStarting (start_second)
 *     │ poststop                  claim │ │                                 │ ▼
 *     └──────────── poststop ◀── granted│ ├─────────────── …Closing ◀─── second ───┐ claim granted:
 *                      ▲                ▼ │                          SECOND        │ it has all, and
 *                      │          primOpening (engine) ◀───────── stop_second ◀────┘ the record says so
 *                      │                │ ▼
 *                      │           primStarting (start_prim)
 *                      │                │ ▼                 the old lease is over, the application answers
 *                      │           primGate ◀──▶ prim: the address answers
 *                      │           ALONE: inSync = {me}      PRIM: inSync = {me, peer}
 *                      │                │
 *                      └── primClosing ◀┴─ primForcing ◀─ primStopping (address shut first)
 *                               ▲              │ after a failure, until the peer can take over
 *                               └──────── primResting ──▶ primStarting
 *
 * The register R = {epoch, primary, inSync, …} changes only by compare-and-swap, one epoch at a time:
 *   claim    {e, *, S ∋ me}       -> {e+1, me, {me}}          a server that is in sync becomes primary
 *   degrade  {e, me, {me, peer}}  -> {e+1, me, {me}}          a primary whose peer is lost continues alone
 *   join     {e, me, {me}}        -> {e+1, me, {me, peer}}    the peer is up to date, and writes wait for it
 *                                                             (or nothing was written: hand-back.ts)
 * On an operator's order, the two servers together replace a register that they cannot reach (agreement.ts).
 *
 * Invariants (sim checks them after every event):
 *  1. An acknowledged change is on every server in R.inSync. A change is acknowledged when all servers in
 *     `required` have it, and required ⊇ R.inSync at all times. `required` grows before a join is requested. It
 *     shrinks only after a degrade has succeeded, with a later epoch.
 *  2. A server serves under an epoch only after its own swap to that epoch has succeeded, never from memory. At
 *     most one server therefore serves under an epoch, and the next one knows it.
 *  3. A server that claims has a consistent copy and is in R.inSync. Every primary is therefore up to date.
 *  4. A promise is durable before the server serves or accepts data under it. Older data is refused.
 *  5. The virtual IP answers on one server only. While R.inSync contains the peer, the lease depends on the
 *     consent of the peer. A claiming server first withdraws its consent, and opens the virtual IP no earlier
 *     than G after its last consent. If the clock of the former primary stood still meanwhile, its lease ends with
 *     the first heartbeat of the new one.
 *  6. A register that is older than what this server knows has no effect here.
 *  7. The application runs only in the prim… phases. The virtual IP opens when the application answers and the
 *     grace period has passed. It closes before the application is told to stop.
 *  8. Messages change what is tried, never what is allowed: each of them may be lost, late or duplicated. The
 *     only exception is `released`, which stays true.
 *
 * types.ts: types. state.ts: memory. rules.ts: guards. phase.ts: starting and
 * stopping. start.ts: waiting. claim.ts: becoming primary. secondary.ts, primary.ts: the
 * two roles. arbiter.ts: the register. orders.ts, loops.ts: operators and checkers.
 * successor.ts, links.ts: whether to give up the role.
 * reports.ts: announcements. status.ts: display. docs/internals/mirror-core.md explains the reasons.
 */
import { decideAcceptance } from './agreement.ts';
import { askRead, type Found, isOvertaken, noteFound, onAnswer } from './arbiter.ts';
import { onCalled, onForeign } from './clone-detection.ts';
import { extendGrace, granted, outlastLease } from './claim.ts';
import { followLadder, overcome } from '../recovery/ladder.ts';
import { decidePrimary, ownRecord, sameRecord, stepDown } from './primary.ts';
import { onLinks, onPeerLinks } from './links.ts';
import { notePrimary } from './milestones.ts';
import { onCopy, onHealth, onHold, onOrder, onStartLimit, onSwap } from './orders.ts';
import {
  onEngineClosed,
  onEngineOpened,
  onScriptDone,
  settleEngine,
  settleGate,
  settleRest,
  reenter,
} from './phase.ts';
import { decideReturn, isReturn, onReturned } from './hand-back.ts';
import { mirrorRules, type MirrorRules } from './rules.ts';
import { shownOf } from './status.ts';
import { decideSecond } from './secondary.ts';
import { decideWaiting, onFiles } from './start.ts';
import {
  blame,
  clearTimer,
  doubt,
  has,
  isPrimary,
  isPrimaryYet,
  isSame,
  isSecondary,
  isSecondaryYet,
  mayWrite,
  orderEngine,
  persist,
  promise,
  setTimer,
  type Work,
} from './state.ts';
import { onPersistFailed, retrySave, scheduleSave } from './unsaved.ts';
import { isCall } from './writer.ts';
import { tellBeats, tellShown, tellStatus } from './reports.ts';
import type { ArbiterRecord, MirrorEffect, MirrorEvent, MirrorState, TimerName } from './types.ts';
import { reason, type Why } from '../../messages/reason.ts';

export type * from './types.ts';
export { mirrorRules, type MirrorRule, type MirrorRules, without } from './rules.ts';
export { mirrorReasons, mirrorWhy, namesakeOf, shownOf } from './status.ts';
export { mirrorProfiles, mirrorTiming, timingFaults } from './timing.ts';
export { blankDurable, mirrorInit } from './state.ts';

/** One decision may lead to another. More rounds than this in one event are a bug. */
const roundsMax = 16;

/** Handles one event. The effects must be performed in order. `rules` is for the simulator's planted bugs. */
export function mirrorStep(
  state: MirrorState,
  event: MirrorEvent,
  rules: MirrorRules = mirrorRules,
): readonly [MirrorState, readonly MirrorEffect[]] {
  const out: Work['out'] = { effects: [], rules, cause: '', tell: false, ordered: false };
  // Without the empty spread, V8 would clone the state, and take five times as long to add `out`.
  const work: Work = { ...{}, ...state, nowMs: Math.max(state.nowMs, event.nowMs), out };
  perform(work, event);
  settle(work);
  work.ladder = followLadder(work.ladder, shownOf(work).readiness === 'Ready', work.nowMs);
  if (work.phase === work.ladder.setback?.role && work.pendingDown === null) {
    work.ladder = overcome(work.ladder, work.nowMs);
  }
  tellBeats(work);
  tellShown(work);
  tellStatus(work);
  // Removing the last field is much cheaper than a second copy.
  const next: MirrorState & { out?: unknown } = work;
  delete next.out;
  return [next, out.effects];
}

/** Makes the decisions that follow from the changed state, until no more do. */
function settle(work: Work): void {
  settleEngine(work);
  settleGate(work);
  scheduleSave(work);
  for (let round = 0; round < roundsMax; round += 1) {
    const before = work.phase;
    const asked = work.asked;
    decideAcceptance(work);
    decideReturn(work);
    decideWaiting(work);
    decideSecond(work);
    decidePrimary(work);
    settleRest(work);
    if (work.phase === before && work.asked === asked) return;
  }
  throw new Error(`no rest in ${work.phase}`);
}

function perform(work: Work, event: MirrorEvent): void {
  switch (event.kind) {
    case 'boot':
      work.durable = event.durable;
      work.copy = event.copy;
      work.bootMs = event.nowMs;
      return;
    case 'adopt':
      return onAdopt(work, event);
    case 'order':
      return onOrder(work, event);
    case 'hold':
      return onHold(work, event.why);
    case 'data':
      work.data = event.why;
      return;
    case 'veto':
      work.veto = event.why;
      return;
    case 'lacksData':
      return persist(work, { lacksData: event.why });
    case 'links':
      return onLinks(work, event.links);
    case 'stall':
      work.stalled = event.why;
      return;
    case 'arbiter':
      return onFound(work, onAnswer(work, event.id, event.answer));
    case 'peer':
      return onPeer(work, event);
    case 'message':
      return onMessage(work, event);
    case 'lease':
      return onLease(work, event.held);
    case 'engineDone':
      return onEngineDone(work, event);
    case 'enginePeer':
      work.engine = { ...work.engine, peer: event.peer };
      if (event.peer !== 'connected') work.engine = { ...work.engine, peerCopy: 'none' };
      return;
    case 'peerCopy':
      return onPeerCopy(work, event);
    case 'files':
      return onFiles(work, event.files);
    case 'copy':
      return onCopy(work, event.copy);
    case 'engineGone':
      return onEngineGone(work, event.why);
    case 'scriptDone':
      return onScriptDone(work, event);
    case 'health':
      return onHealth(work, event);
    case 'persistFailed':
      return onPersistFailed(work, event.why);
    case 'tick':
      return onTick(work);
  }
}

function onTick(work: Work): void {
  for (const [name, at] of Object.entries(work.timers)) {
    if (at > work.nowMs) continue;
    clearTimer(work, name as TimerName);
    if (name === 'status') work.out.tell = true;
    if (name === 'answer') onStartLimit(work);
    if (name !== 'look') continue;
    work.read = false;
    retrySave(work);
    // A register that is missing or was replaced is noticed before it is needed.
    if (isPrimary(work)) askRead(work);
  }
}

function onFound(work: Work, found: Found): void {
  if (found.what === 'nothing') return;
  work.read = true;
  if (found.what === 'done') {
    const { record } = found;
    if (isCall(record)) return onCalled(work, record);
    if (mayWrite(work)) return ownRecord(work, record);
    if (mayServe(work, record)) return granted(work, record);
    // This server cannot use the epoch, so it does not ask for the next one at once.
    setTimer(work, 'retry', work.config.timing.pollMs);
    if (isReturn(work, record)) return onReturned(work, record);
    return promise(work, record);
  }
  const { record } = found;
  if (record === null) return;
  const known = work.durable.record;
  if (mayWrite(work) && record.primary === work.config.me && !isSame(record, known)) {
    return onForeign(work, record);
  }
  noteFound(work, record);
  if (isOvertaken(work, record)) return stepDown(work, record);
  if (mayWrite(work) && isSame(record, known)) sameRecord(work, record);
}

/**
 * Returns true if this server may serve under a record that it wrote. A record that also names the peer does not
 * count: it was requested in an earlier role, and a primary starts alone.
 */
function mayServe(work: Work, record: ArbiterRecord): boolean {
  const { me, peer } = work.config;
  if (record.primary !== me || has(record, peer)) return false;
  // With a hold, the application does not start, but the engine has to pass on what is now the only current copy.
  if (work.data !== null) return false;
  if (work.parked !== null || work.pendingDown !== null) return false;
  return work.phase === 'waiting' || (isSecondary(work) && !work.leaving);
}

function onPeer(work: Work, event: MirrorEvent & { kind: 'peer' }): void {
  const { reach, boot, hung, heardMs, ended = false } = event;
  const { peer } = work;
  const isReborn = peer.boot !== '' && boot !== peer.boot;
  const isLost = reach === 'silent' || isReborn;
  work.peer = { ...peer, reach, boot, hung, ended, heardMs, status: isLost ? null : peer.status };
  extendGrace(work);
  // The peer may know nothing of this server.
  if (isReborn || (reach === 'both' && peer.reach !== 'both')) work.out.tell = true;
}

function onMessage(work: Work, event: MirrorEvent & { kind: 'message' }): void {
  const { message } = event;
  if (message.kind === 'swap') {
    if (isPrimary(work)) onSwap(work, message.sync);
    return;
  }
  notePrimary(work, work.peer.status, message);
  onPeerLinks(work, message);
  // What this server has read before the question does not answer it.
  if (message.doubtsArbiter === true && work.peer.status?.doubtsArbiter !== true) work.read = false;
  outlastLease(work, message.leaseMs);
  work.peer = { ...work.peer, status: message, leaseMs: message.leaseMs };
  if (message.hello) work.out.tell = true;
}

function onLease(work: Work, held: boolean): void {
  if (!isPrimary(work)) return;
  work.lapsed = !held;
  work.read = work.read && held;
}

function onEngineDone(work: Work, event: MirrorEvent & { kind: 'engineDone' }): void {
  const { engine } = work;
  if (engine.pending === null || engine.pending.id !== event.id) return;
  const { what } = engine.pending.order;
  work.engine = { ...engine, pending: null, next: null };
  const failed = event.ok ? null : event.why;
  const mayHaveServed = what === 'prim' && event.isUnopened !== true;
  if (mayHaveServed && work.out.rules.returnNeedsUnused) work.unused = null;
  if (what === 'prim' || what === 'second') onEngineOpened(work, event);
  else if (what === 'close') onEngineClosed(work);
  else if (failed !== null) onEngineGone(work, failed);
  // An order that was given just now takes precedence.
  if (engine.next !== null && work.engine.pending === null) orderEngine(work, engine.next);
}

function onPeerCopy(work: Work, event: MirrorEvent & { kind: 'peerCopy' }): void {
  // The engine reported this before it carried out the newest order.
  if (event.epoch < work.engine.permit) return;
  const alone = work.engine.alone && event.alone;
  work.engine = { ...work.engine, peerCopy: event.copy, alone };
}

function onEngineGone(work: Work, why: Why): void {
  const { engine } = work;
  if (engine.role === 'none' || engine.pending?.order.what === 'close') return;
  blame(work, reason('engineGone', { reason: why }));
  // While an engine is opening, the unanswered order passes to the next engine process.
  const isOpening = work.phase === 'primOpening' || work.phase === 'secondOpening';
  if (!isOpening) work.engine = { ...engine, role: 'none', peer: 'unknown', peerCopy: 'none' };
}

function onAdopt(work: Work, event: MirrorEvent & { kind: 'adopt' }): void {
  const { out, config, run } = work;
  const { asked } = event.state;
  const nowMs = Math.max(work.nowMs, event.state.nowMs);
  Object.assign(work, event.state, { out, config, run, nowMs });
  // The previous agent may have died before its state was on disk. What it asked the arbiter may have taken effect,
  // or may still do so.
  work.unsaved = true;
  persist(work, {});
  if (asked?.to !== null && asked?.to !== undefined) doubt(work, asked.to);
  work.asked = null;
  work.read = false;
  work.stalled = null;
  // The previous agent may have opened the engine after it had last saved its state.
  work.unused = null;
  // This agent does not know which heartbeats were answered before now.
  work.bootMs = work.nowMs;
  work.peer = { ...work.peer, reach: 'unknown', status: null };
  work.told = { status: '', announce: '', shown: work.told.shown };
  work.lapsed = event.lapsed && isPrimary(work);
  if (isPrimaryYet(work) || isSecondaryYet(work) || work.phase !== 'stopped') reenter(work);
}

/**
 * Returns when the next `tick` is due, on the clock of the events, or null if only an event can change anything.
 * Timers act only in a `tick`, and one that is early or late does no harm.
 */
export function mirrorDeadline(state: MirrorState): number | null {
  const times = Object.values(state.timers);
  const pauseEndMs = state.ladder.setback?.untilMs ?? 0;
  if (pauseEndMs > state.nowMs) times.push(pauseEndMs);
  return times.length === 0 ? null : Math.min(...times);
}
