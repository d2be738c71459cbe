/**
 * Reboots of this server by Holdfast: whether there may be one, how it goes, and what is remembered of it.
 *
 *   idle -> recording -> leaving -> rebooting -> forcing -> lasting -> idle
 *
 *   recording   the record becomes durable and the alert is sent, within 5 s; a disk that fails does not prevent the reboot
 *   leaving     farms drain, mirrors swap and all modules stop, within `grace`
 *   rebooting   the service manager was asked to reboot, and has `grace` for it
 *   forcing     it was asked to reboot without stopping services, and has `grace` for that
 *   lasting     the kernel was asked, if `last` says so; a server that is still running then needs an operator
 *
 * Reboots are counted for the whole server, because each one interrupts all of its modules. There is at most one for
 * each boot, so that an interruption between any two steps neither loses nor doubles it. A boot that ended without a
 * record and without an orderly end of the agent counts as one, too: it may have been a reboot whose record could not
 * be written. For this, the beginning of each boot is recorded as well. If not even that was possible, the reboot could
 * not be counted, and might be repeated without end. It is therefore refused.
 *
 * Ages are measured in the time that the server has been running, which continues from boot to boot in the record. The
 * wall clock is only for people: it may jump, and then it must neither end the count nor keep it forever.
 *
 * This module is pure: the time (CLOCK_BOOTTIME) arrives with the events, and the host performs the effects.
 */

export type LastResort = 'none' | 'reset' | 'panic';

/** `<reboot>` */
export interface RebootLimits {
  readonly max: number;
  readonly withinMs: number;
  readonly graceMs: number;
  readonly last: LastResort;
}

export interface Reboot {
  /** Id of the boot that it ended. */
  readonly boot: string;
  /** Running time of the server at that moment. */
  readonly ranMs: number;
  readonly wallMs: number;
  /** Null if the server went down without a record. */
  readonly module: string | null;
  readonly cause: string;
  readonly limits: RebootLimits;
}

/** What survives a reboot. */
export interface RebootRecord {
  /** The boot in which this was written, and the one before it. */
  readonly boot: string;
  readonly former: string;
  /** The agent is running and has not ended in an orderly way. */
  readonly isOpen: boolean;
  /** Running time of the server at `atMs` of this boot. */
  readonly ranMs: number;
  readonly atMs: number;
  readonly reboots: readonly Reboot[];
  /** The reboot of this boot has been given up. */
  readonly gaveUp: boolean;
}

export type RebootPhase = 'idle' | 'recording' | 'leaving' | 'rebooting' | 'forcing' | 'lasting';

export interface RebootState {
  readonly record: RebootRecord;
  readonly phase: RebootPhase;
  /** When the phase ends even if nothing happens; null while idle. */
  readonly byMs: number | null;
  /** How many more ticks the phase `recording` waits for the disk after the one at `byMs`. */
  readonly waits?: number;
  /** The disk has a record of this boot, so that its end will be counted. */
  readonly isTraced: boolean;
}

/** In which way the server is to reboot. */
export type RebootWay = 'reboot' | 'force' | 'reset' | 'panic';

export type RebootEvent = { readonly nowMs: number } /** A module needs a reboot. */ & (
  | {
      readonly kind: 'want';
      readonly module: string;
      readonly cause: string;
      readonly wallMs: number;
      readonly limits: RebootLimits;
    }
  /** The answer to `write`. `ok`: the record is durable. */
  | { readonly kind: 'written'; readonly record: RebootRecord; readonly ok: boolean }
  /** The record is durable, but `written` may still be waiting for the logs. */
  | { readonly kind: 'stored'; readonly record: RebootRecord }
  /** No module is running any more. */
  | { readonly kind: 'left' }
  /** An operator has given an order for a module. */
  | { readonly kind: 'order'; readonly module: string }
  /** Whether any module may reboot this server. Only then does an end without notice count. */
  | { readonly kind: 'armed'; readonly on: boolean }
  /** The agent ends in an orderly way. */
  | { readonly kind: 'end' }
  | { readonly kind: 'tick' }
);

export type RebootEffect =
  /** Answered by `written`, after everything that `tell` leads to. */
  | { readonly kind: 'write'; readonly record: RebootRecord }
  /** Sends the alert that the server is about to reboot. */
  | { readonly kind: 'tell'; readonly reboot: Reboot }
  | { readonly kind: 'leave'; readonly byMs: number }
  | { readonly kind: 'reboot'; readonly way: RebootWay }
  /** The server must not reboot, so the module stays stopped. */
  | {
      readonly kind: 'refuse';
      readonly module: string;
      readonly cause: string;
      readonly why: string;
    }
  /** The server is still running after everything was tried. */
  | { readonly kind: 'failed'; readonly reboot: Reboot };

/** Guards that tests remove one at a time, to see that they find the damage. */
export interface RebootRules {
  /** The record is written before anything else happens. */
  readonly recordsFirst: boolean;
  /** A server reboots only if the disk has a record of this boot. */
  readonly needsTrace: boolean;
  /** A boot without an orderly end counts. */
  readonly countsSilence: boolean;
  /** At most one reboot counts for each boot. */
  readonly oncePerBoot: boolean;
  /** A disk that does not answer prevents no reboot. */
  readonly limitsRecording: boolean;
  /** Time in which the agent was blocked does not count against the disk. */
  readonly excusesBlocking: boolean;
  /** A new agent continues with the reboot of the previous one. */
  readonly carriesOn: boolean;
  /** Ages are measured in running time and not by the wall clock. */
  readonly ignoresWallClock: boolean;
}

export const rebootRules: RebootRules = {
  recordsFirst: true,
  needsTrace: true,
  countsSilence: true,
  oncePerBoot: true,
  limitsRecording: true,
  excusesBlocking: true,
  carriesOn: true,
  ignoresWallClock: true,
};

/**
 * The disk gets 5 s, in many short waits. A write makes no progress while the agent is blocked, and however long that
 * lasts, it uses up only one of them.
 */
const recordWaits = 50;
const recordWaitMs = 100;
/** The running time is written this often while reboots count. A power failure loses no more of it. */
const keepMs = 10 * 60_000;
/** The longest `within`, in running time: older reboots are forgotten. */
export const withinMaxMs = 30 * 86_400_000;

type Step = readonly [RebootState, readonly RebootEffect[]];

/**
 * Begins with what the previous agent left, in this boot or an earlier one.
 * @param stored the record on disk
 * @param kept the one in memory, which is newer, but does not survive the boot
 */
export function beginReboots(
  stored: RebootRecord | null,
  kept: RebootRecord | null,
  now: { readonly boot: string; readonly nowMs: number; readonly wallMs: number },
  rules: RebootRules = rebootRules,
): Step {
  const { boot, nowMs, wallMs } = now;
  const found = kept?.boot === boot ? kept : stored;
  const isTraced = stored?.boot === boot && stored.isOpen;
  if (found === null) {
    const blank = { boot, former: '', isOpen: false, ranMs: 0, atMs: nowMs, gaveUp: false };
    return [{ record: { ...blank, reboots: [] }, phase: 'idle', byMs: null, isTraced }, []];
  }
  if (found.boot === boot) {
    const idle: RebootState = { record: found, phase: 'idle', byMs: null, isTraced };
    const reboot = currentReboot(found);
    if (reboot === null || found.gaveUp || !rules.carriesOn) return [idle, []];
    const recording = toRecording(idle, nowMs, rules);
    // An orderly end of the previous agent has closed the record.
    const [state, effects] = write(recording, nowMs, { isOpen: true });
    return [state, [{ kind: 'tell', reboot }, ...effects]];
  }
  const isKnown = rules.oncePerBoot && currentReboot(found) !== null;
  const silent: Reboot = {
    boot: found.boot,
    ranMs: found.ranMs,
    wallMs,
    module: null,
    cause: 'the server went down without notice',
    limits: noLimits,
  };
  const counts = found.isOpen && rules.countsSilence && !isKnown;
  const record: RebootRecord = {
    boot,
    former: found.boot,
    isOpen: false,
    ranMs: found.ranMs,
    atMs: nowMs,
    gaveUp: false,
    reboots: counts ? [...found.reboots, silent] : found.reboots,
  };
  return [{ record, phase: 'idle', byMs: null, isTraced }, [{ kind: 'write', record }]];
}

const noLimits: RebootLimits = { max: 0, withinMs: 0, graceMs: 0, last: 'none' };

export function stepReboots(
  state: RebootState,
  event: RebootEvent,
  rules: RebootRules = rebootRules,
): Step {
  const { nowMs } = event;
  switch (event.kind) {
    case 'want':
      return onWant(state, event, rules);
    case 'written': {
      const { record, ok } = event;
      const traced = ok && record.isOpen ? { ...state, isTraced: true } : state;
      // The answer to an earlier record says nothing about this one.
      const isAnswer = state.phase === 'recording' && currentReboot(record) !== null;
      return isAnswer ? next(traced, nowMs, rules) : [traced, []];
    }
    case 'stored':
      return [event.record.isOpen ? { ...state, isTraced: true } : state, []];
    case 'left':
      return state.phase === 'leaving' ? next(state, nowMs, rules) : [state, []];
    case 'order': {
      const { boot, reboots } = state.record;
      const kept = reboots.filter(
        (one) =>
          (one.boot === boot && state.phase !== 'idle') ||
          (one.module !== null && one.module !== event.module),
      );
      return kept.length === reboots.length
        ? [state, []]
        : write(state, nowMs, { reboots: kept, gaveUp: false });
    }
    case 'armed':
      return event.on === state.record.isOpen
        ? [state, []]
        : write(state, nowMs, { isOpen: event.on });
    case 'end':
      return state.record.isOpen ? write(state, nowMs, { isOpen: false }) : [state, []];
    case 'tick':
      if (state.byMs !== null)
        return nowMs >= state.byMs ? onDue(state, nowMs, rules) : [state, []];
      return nowMs >= (rebootDeadline(state) ?? Infinity) ? write(state, nowMs, {}) : [state, []];
  }
}

/** Returns when the machine needs a tick, or null if it needs none. */
export function rebootDeadline({ byMs, record }: RebootState): number | null {
  return byMs ?? (record.reboots.length > 0 ? record.atMs + keepMs : null);
}

/** Returns the reboots that count against this limit. */
export function countingReboots(
  { reboots, ranMs, atMs }: RebootRecord,
  withinMs: number,
  nowMs: number,
): readonly Reboot[] {
  const ranNowMs = ranMs + nowMs - atMs;
  return reboots.filter((one) => ranNowMs - one.ranMs < withinMs);
}

/** Returns the reboot by Holdfast with which this boot began, for as long as it counts; null if there was none. */
export function rebootBefore(record: RebootRecord, nowMs: number): Reboot | null {
  const found = record.reboots.find((one) => one.boot === record.former && one.module !== null);
  if (found === undefined) return null;
  return countingReboots(record, found.limits.withinMs, nowMs).includes(found) ? found : null;
}

/** Returns the steps that are left, with the time until each: another process takes them when the agent ends. */
export function stepsLeft(
  state: RebootState,
  nowMs: number,
): readonly { readonly inMs: number; readonly way: RebootWay }[] {
  const steps: { inMs: number; way: RebootWay }[] = [];
  let at = state;
  while (at.phase !== 'idle' && at.byMs !== null) {
    const { byMs } = at;
    const [after, effects] = next(at, byMs, rebootRules);
    for (const effect of effects) {
      if (effect.kind === 'reboot')
        steps.push({ inMs: Math.max(0, byMs - nowMs), way: effect.way });
    }
    at = after;
  }
  return steps;
}

/** Returns the reboot that was ordered in the boot of the record. */
function currentReboot({ boot, reboots }: RebootRecord): Reboot | null {
  return reboots.find((one) => one.boot === boot) ?? null;
}

function onWant(
  state: RebootState,
  { module, cause, wallMs, limits, nowMs }: Extract<RebootEvent, { kind: 'want' }>,
  rules: RebootRules,
): Step {
  if (state.phase !== 'idle') return [state, []];
  const { record } = state;
  const counting = rules.ignoresWallClock
    ? countingReboots(record, limits.withinMs, nowMs)
    : record.reboots.filter((one) => Math.abs(wallMs - one.wallMs) < limits.withinMs);
  if (counting.length >= limits.max) {
    const times = limits.max === 1 ? 'one reboot' : `${limits.max} reboots`;
    const why = limits.max === 0 ? 'no reboot is allowed' : `${times} did not help`;
    return [state, [{ kind: 'refuse', module, cause, why }]];
  }
  const ranMs = record.ranMs + nowMs - record.atMs;
  const reboot: Reboot = { boot: record.boot, ranMs, wallMs, module, cause, limits };
  // A reboot of this boot that was given up counts once.
  const others = record.reboots.filter(({ boot }) => boot !== record.boot || !rules.oncePerBoot);
  const reboots = [...others, reboot];
  const wanted = toRecording(state, nowMs, rules);
  const [recording, effects] = write(wanted, nowMs, { reboots, gaveUp: false, isOpen: true });
  if (rules.recordsFirst) return [recording, [{ kind: 'tell', reboot }, ...effects]];
  return next(recording, nowMs, rules);
}

function toRecording(state: RebootState, nowMs: number, rules: RebootRules): RebootState {
  const waits = rules.excusesBlocking ? recordWaits - 1 : 0;
  const byMs = rules.limitsRecording ? nowMs + (recordWaits - waits) * recordWaitMs : Infinity;
  return { ...state, phase: 'recording', byMs, waits };
}

function onDue(state: RebootState, nowMs: number, rules: RebootRules): Step {
  const { phase, waits = 0 } = state;
  if (phase !== 'recording' || waits === 0) return next(state, nowMs, rules);
  return [{ ...state, byMs: nowMs + recordWaitMs, waits: waits - 1 }, []];
}

/** Enters the next phase, because the current one is complete or has taken too long. */
function next(state: RebootState, nowMs: number, rules: RebootRules): Step {
  const reboot = currentReboot(state.record);
  if (reboot === null) return [{ ...state, phase: 'idle', byMs: null }, []];
  const { graceMs, last } = reboot.limits;
  const go = (phase: RebootPhase, way: RebootWay): Step => [
    { ...state, phase, byMs: nowMs + graceMs },
    [{ kind: 'reboot', way }],
  ];
  switch (state.phase) {
    case 'idle':
      return [state, []];
    case 'recording':
      if (state.isTraced || !rules.needsTrace) return toLeaving(state, nowMs, reboot);
      return refuseUntraced(state, nowMs, reboot);
    case 'leaving':
      return go('rebooting', 'reboot');
    case 'rebooting':
      return go('forcing', 'force');
    case 'forcing':
      if (last !== 'none') return go('lasting', last);
      return giveUp(state, nowMs, reboot);
    case 'lasting':
      return giveUp(state, nowMs, reboot);
  }
}

function toLeaving(state: RebootState, nowMs: number, { limits }: Reboot): Step {
  const byMs = nowMs + limits.graceMs;
  return [{ ...state, phase: 'leaving', byMs }, [{ kind: 'leave', byMs }]];
}

function refuseUntraced(state: RebootState, nowMs: number, { boot, module, cause }: Reboot): Step {
  const reboots = state.record.reboots.filter((one) => one.boot !== boot);
  const [idle, effects] = write({ ...state, phase: 'idle', byMs: null }, nowMs, { reboots });
  const why = 'the disk takes no record, so that nothing would limit further reboots';
  return [idle, [...effects, { kind: 'refuse', module: module ?? '', cause, why }]];
}

function giveUp(state: RebootState, nowMs: number, reboot: Reboot): Step {
  const [idle, effects] = write({ ...state, phase: 'idle', byMs: null }, nowMs, { gaveUp: true });
  return [idle, [...effects, { kind: 'failed', reboot }]];
}

/** Changes the record, brings its running time up to date, and leaves out what cannot count any more. */
function write(state: RebootState, nowMs: number, change: Partial<RebootRecord>): Step {
  const ranMs = state.record.ranMs + nowMs - state.record.atMs;
  const changed = { ...state.record, ranMs, atMs: nowMs, ...change };
  const record = { ...changed, reboots: countingReboots(changed, withinMaxMs, nowMs) };
  return [{ ...state, record }, [{ kind: 'write', record }]];
}
