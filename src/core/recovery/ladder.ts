/**
 * The recovery ladder: decides what follows when a check fails, whatever the mode of the module.
 *
 *   repair -> restart -> stopstart -> reboot -> stop
 *
 * A check begins with its repair script, or else with its own action. If it fails again before the module has been
 * Ready for ten minutes, the next step follows. Only automatic_reboot="on" makes a reboot possible; without it,
 * stopstart is repeated at growing intervals (backoff.ts). If the configuration has a maxloop, the first action above it
 * stops the module. core/recovery/reboot.ts limits the reboots, and the module stays stopped when there are too many.
 *
 * `by` is the name of the check, script or rule that asks, or a reason with that name as its `label`.
 */
import { countingLoops, type LoopLimit, loopsMax } from './loops.ts';
import { pauseMs, type Setback } from './backoff.ts';
import { labelOf, reason, type Why } from '../../messages/reason.ts';

/** The steps that are actions on the module, in their order. */
const actions = ['restart', 'stopstart', 'reboot'] as const;
export type LadderAction = (typeof actions)[number];
export type LadderStep = 'repair' | LadderAction;

export interface Ladder {
  /** Since when the module has been Ready; null if it is not. */
  readonly readyMs: number | null;
  /** The last step that each check has led to since the module was last Ready for long enough. */
  readonly tried: Readonly<Record<string, LadderStep>>;
  /** How many actions each check has led to in that time. */
  readonly counts: Readonly<Record<string, number>>;
  readonly setback: Setback | null;
}

/** What a module remembers of its automatic actions. */
export interface Tries {
  readonly ladder: Ladder;
  /** Times of the automatic actions that still count towards maxloop. */
  readonly loops: readonly number[];
}

/** An order that may come from a check. */
export interface LadderOrder {
  readonly kind: 'order';
  /** The check has a script that may repair the fault. */
  readonly canRepair?: boolean;
}

export interface LadderLimit extends LoopLimit {
  /** automatic_reboot="on" */
  readonly mayReboot: boolean;
  /** Nobody could serve during a reboot, or after it, so only a check that asks for one gets it. */
  readonly mustStay?: boolean;
}

export const noLadder: Ladder = { readyMs: null, tried: {}, counts: {}, setback: null };

/** A module that has been Ready for this long has recovered: whatever was done last has helped. */
const recoveredMs = 10 * 60_000;
/** An application that has crashed must be Ready for this long before it no longer counts as failing. */
const steadyMs = 60_000;

/** Call this after every event, with the readiness that it led to. */
export function followLadder(ladder: Ladder, isReady: boolean, nowMs: number): Ladder {
  const { readyMs } = ladder;
  const hasRecovered = readyMs !== null && nowMs - readyMs >= recoveredMs;
  const isNews = isReady === (readyMs === null);
  const forgets = hasRecovered && Object.keys({ ...ladder.tried, ...ladder.counts }).length > 0;
  if (!isNews && !forgets) return ladder;
  const kept = forgets ? { ...ladder, tried: {}, counts: {} } : ladder;
  return { ...kept, readyMs: isReady ? (readyMs ?? nowMs) : null };
}

/** Call this while the application runs in the role that has failed. Forgets the failure once it is overcome. */
export function overcome(ladder: Ladder, nowMs: number): Ladder {
  const { setback, readyMs } = ladder;
  if (setback === null) return ladder;
  const isSteady = setback.kind !== 'crash' || nowMs - (readyMs ?? nowMs) >= steadyMs;
  return isSteady ? { ...ladder, setback: null } : ladder;
}

/**
 * Returns the ladder with the repair script of a check as its last step, or null if the script has already run without
 * lasting success. A repair does not count towards maxloop, because the application keeps running.
 */
export function tryRepair(ladder: Ladder, by: Why, nowMs: number): Ladder | null {
  const known = followLadder(ladder, true, nowMs);
  const name = labelOf(by);
  return known.tried[name] === undefined ? noted(known, name, 'repair') : null;
}

/** What is known about a failure, apart from who has noticed it. */
export interface Fault {
  /** The reason for operators, if `by` does not say enough. */
  readonly why?: Why;
  /** Another attempt is of no use until an operator has acted. */
  readonly isRefusal?: boolean;
  readonly role?: Setback['role'];
}

export interface Climbed<A> extends Tries {
  /** The action that follows. */
  readonly action: A | LadderAction | 'stop';
  /** The action and who called it. */
  readonly cause: Why;
  /** Why maxloop replaced the action; null if it did not. */
  readonly limit: Why | null;
}

/**
 * Returns the action that follows from a wanted one, and counts it. `wait` does not count and never becomes a stop,
 * because it ends by itself: a connection that is lost often must not keep the application stopped once it is back.
 * Nor does a refusal, which is not repeated.
 */
export function climb<A extends string>(
  { ladder, loops }: Tries,
  wanted: Fault & { readonly action: A; readonly by: Why },
  limit: LadderLimit,
  nowMs: number,
): Climbed<A> {
  const name = labelOf(wanted.by);
  const known = followLadder(ladder, true, nowMs);
  const count = (known.counts[name] ?? 0) + 1;
  const setback: Setback = {
    kind: wanted.isRefusal === true ? 'refusal' : ladder.readyMs === null ? 'start' : 'crash',
    role: wanted.role ?? 'prim',
    why: wanted.why ?? wanted.by,
    count,
    untilMs: nowMs + pauseMs(count, nowMs - (ladder.readyMs ?? nowMs)),
  };
  if (wanted.action === 'wait' || setback.kind === 'refusal') {
    const cause = reason('action', { action: wanted.action, by: wanted.by });
    const kept = wanted.action === 'wait' ? ladder : { ...ladder, setback };
    return { ladder: kept, loops, action: wanted.action, cause, limit: null };
  }
  const { maxloop, loopIntervalMs, mayReboot, keepsTrying = false } = limit;
  const failed = { ...known, counts: { ...known.counts, [name]: count }, setback };
  const isSpared = mayReboot && limit.mustStay === true && wanted.action !== 'reboot';
  const next = nextStep(wanted.action, known.tried[name], mayReboot && !isSpared);
  const counted = [...countingLoops(loops, limit, nowMs), nowMs];
  const isLimited = !keepsTrying && loopIntervalMs > 0 && !(isSpared && next !== null);
  const isOver = isLimited && counted.length > maxloop;
  const last = mayReboot && next !== null ? 'reboot' : 'stop';
  const action = isOver ? last : (next ?? wanted.action);
  const often = { count: maxloop, seconds: Math.round(loopIntervalMs / 1000) };
  const tooOften =
    last === 'stop'
      ? reason('gaveUp', often)
      : reason('action', { action: last, by: reason('maxloop', often) });
  return {
    loops: counted.slice(-loopsMax),
    ladder: next === null ? failed : noted(failed, name, next),
    action,
    cause: reason('action', { action: next ?? wanted.action, by: wanted.by }),
    limit: isOver ? tooOften : null,
  };
}

/** Returns null for actions that are not on the ladder: they always stay as they are. */
function nextStep(
  wanted: string,
  last: LadderStep | undefined,
  mayReboot: boolean,
): LadderAction | null {
  const first = actions.findIndex((action) => action === wanted);
  if (first === -1) return null;
  const after = actions.findIndex((action) => action === last) + 1;
  const highest = actions.indexOf(mayReboot ? 'reboot' : 'stopstart');
  return actions[Math.min(Math.max(first, after), highest)] ?? null;
}

function noted(ladder: Ladder, name: string, step: LadderStep): Ladder {
  return { ...ladder, readyMs: null, tried: { ...ladder.tried, [name]: step } };
}
