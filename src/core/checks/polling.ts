/**
 * One monitor looks at something again and again, one look at a time. This machine decides when the next look begins,
 * how long it may take, and what its result means:
 *
 *              due                time is up             failed, excused
 *   resting ────────▶ looking ─────────────────▶ judging ───────────────▶ ending
 *      ▲                 │ ▲                        │ │                     │
 *      │                 │ └──────── wait ──────────┘ │ answer              │ the look has really ended
 *      └─────────────────┴────────────────────────────┴─────────────────────┘
 *
 * `judging` asks core/overload whether the time was too short because the whole server is overloaded.
 *
 * The code is pure: the time and a random number arrive with the events, and everything that happens is an effect.
 */

export interface LookSettings {
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** The number of consecutive failures after which the state is `down`. */
  readonly failures: number;
  /** The number of consecutive successes that end the state `down`; 1 by default. */
  readonly successes?: number;
  /** The interval while the state is not `up`, for a resource whose recovery must be noticed quickly. */
  readonly eagerMs: number | null;
  /**
   * What a look without an answer means. fail: a failure. warn: a warning, and a resource without a result is up.
   * nothing: only a warning.
   */
  readonly onTimeout: 'fail' | 'warn' | 'nothing';
}

export interface LooksState {
  readonly settings: LookSettings;
  readonly phase: 'resting' | 'looking' | 'judging' | 'ending';
  readonly state: 'init' | 'up' | 'down';
  /** Consecutive failures. */
  readonly failed: number;
  /** Consecutive successes. */
  readonly passed?: number;
  /** The last check had no clear result yet, and the reason has been reported. */
  readonly isUnsure: boolean;
  /** Why the application is alive but not ready, or null. It stays until a look succeeds or the state is `down`. */
  readonly alive: string | null;
  /** When the look began. */
  readonly begunMs: number;
  /** When the machine needs a tick: the next look is due, or the time of this one is up. Null while it needs none. */
  readonly dueMs: number | null;
  /** The time of this look has been extended because the agent itself was late. */
  readonly isExtended: boolean;
  /** The next look begins as soon as this one has ended. */
  readonly isPoked: boolean;
}

/** failed: the look counts as a failure. excused: it counts for nothing. wait: it gets its timeout once more. */
export type LateVerdict = 'failed' | 'excused' | 'wait';

export type LookEvent =
  | { readonly kind: 'tick'; readonly nowMs: number }
  /** `why` is null if all is well, and undefined if the look cannot tell, which leaves the last result valid. */
  | {
      readonly kind: 'ended';
      readonly nowMs: number;
      readonly chance: number;
      readonly why: string | null | undefined;
      /** Why the look cannot tell yet, if that makes the last result invalid. */
      readonly unsure?: string | null;
      /** What the application has answered, if it is alive but not ready. */
      readonly alive?: string | null;
    }
  | { readonly kind: 'judged'; readonly nowMs: number; readonly verdict: LateVerdict }
  | { readonly kind: 'poke'; readonly nowMs: number };

export type LookEffect =
  | { readonly kind: 'look' }
  /** Ends the look, which is still answered by `ended`. */
  | { readonly kind: 'abort' }
  /** Asks for a verdict on a look without an answer; answered by `judged`. */
  | { readonly kind: 'judge' }
  /** init: the state cannot be known yet. */
  | { readonly kind: 'state'; readonly state: 'init' | 'up' | 'down'; readonly reason: string }
  /** A look got no answer, which the settings do not count as a failure. */
  | { readonly kind: 'warn'; readonly reason: string }
  /** The application is alive but not ready; null: that has ended. */
  | { readonly kind: 'alive'; readonly reason: string | null }
  /** There was an answer, whatever it said. `isWell` is false for definite failures. */
  | { readonly kind: 'answered'; readonly tookMs: number; readonly isWell: boolean };

type Step = readonly [LooksState, readonly LookEffect[]];

/** Random variation of the interval, as a fraction of it. It keeps checks with the same interval apart. */
const jitter = 0.1;
const firstWithinMs = 500;
/**
 * If the tick for a timeout comes later than this fraction of the timeout, the agent or the whole virtual machine was
 * paused. The answer may have arrived unread, or the application was paused as well, so the look gets its full time
 * again.
 */
const pausedFraction = 0.5;

/** @param promptly the first look is due at once instead of at a random time within the first 500 ms */
export function initialLooks(
  settings: LookSettings,
  { nowMs, chance, promptly }: { nowMs: number; chance: number; promptly: boolean },
): LooksState {
  const firstMs = promptly ? 0 : Math.min(firstWithinMs, settings.intervalMs) * chance;
  return {
    settings,
    phase: 'resting',
    state: 'init',
    failed: 0,
    isUnsure: false,
    alive: null,
    begunMs: 0,
    dueMs: nowMs + firstMs,
    isExtended: false,
    isPoked: false,
  };
}

/** Time from the start of the application to the first look. A monitor that runs before it starts has none. */
export function delayOf({
  when,
  delayMs,
}: {
  readonly when: string;
  readonly delayMs: number;
}): number {
  return when === 'pre' ? 0 : delayMs;
}

export function stepLooks(looks: LooksState, event: LookEvent): Step {
  const [next, effects] = step(looks, event);
  const isAnswer = event.kind === 'ended' && effects.some(({ kind }) => kind === 'answered');
  const isOver = next.state === 'down' || (isAnswer && event.why === null);
  const alive = (isAnswer ? event.alive : null) ?? (isOver ? null : looks.alive);
  if (alive === looks.alive) return [next, effects];
  return [{ ...next, alive }, [{ kind: 'alive', reason: alive }, ...effects]];
}

function step(looks: LooksState, event: LookEvent): Step {
  switch (event.kind) {
    case 'tick':
      return onTick(looks, event.nowMs);
    case 'judged':
      return looks.phase === 'judging' ? onJudged(looks, event) : [looks, []];
    case 'ended': {
      if (looks.phase === 'resting') return [looks, []];
      const { why, nowMs, unsure = null } = event;
      if (looks.phase === 'ending') return [rest(looks, event), []];
      if (unsure !== null) return onUnsure(looks, event, unsure);
      if (why === undefined) return [rest(looks, event), []];
      const tookMs = nowMs - looks.begunMs;
      const [next, effects] = count(looks, why);
      return [rest(next, event), [{ kind: 'answered', tookMs, isWell: why === null }, ...effects]];
    }
    case 'poke':
      return [
        looks.phase === 'resting' ? { ...looks, dueMs: event.nowMs } : { ...looks, isPoked: true },
        [],
      ];
  }
}

function onTick(looks: LooksState, nowMs: number): Step {
  const { phase, dueMs, settings } = looks;
  if (dueMs === null || nowMs < dueMs) return [looks, []];
  if (phase === 'resting') {
    const begun = { phase: 'looking', begunMs: nowMs, isExtended: false, isPoked: false } as const;
    return [{ ...looks, ...begun, dueMs: nowMs + settings.timeoutMs }, [{ kind: 'look' }]];
  }
  if (phase !== 'looking') return [looks, []];
  if (!looks.isExtended && nowMs - dueMs > pausedFraction * settings.timeoutMs) {
    return [{ ...looks, isExtended: true, dueMs: nowMs + settings.timeoutMs }, []];
  }
  const reason = `no answer within ${settings.timeoutMs} ms`;
  if (settings.onTimeout === 'fail') {
    return [{ ...looks, phase: 'judging', dueMs: null }, [{ kind: 'judge' }]];
  }
  // A check that has never had an answer must not keep the application from starting.
  const isNew = looks.state === 'init' && settings.onTimeout === 'warn';
  const known: LookEffect[] = isNew ? [{ kind: 'state', state: 'up', reason }] : [];
  const state = isNew ? 'up' : looks.state;
  return [
    { ...looks, phase: 'ending', dueMs: null, state },
    [...known, { kind: 'warn', reason }, { kind: 'abort' }],
  ];
}

function onJudged(
  looks: LooksState,
  { verdict, nowMs }: Extract<LookEvent, { kind: 'judged' }>,
): Step {
  const { timeoutMs } = looks.settings;
  if (verdict === 'wait') return [{ ...looks, phase: 'looking', dueMs: nowMs + timeoutMs }, []];
  const ending: LooksState = { ...looks, phase: 'ending' };
  if (verdict === 'excused') return [ending, [{ kind: 'abort' }]];
  const [next, effects] = count(ending, `no answer within ${timeoutMs} ms`);
  return [next, [...effects, { kind: 'abort' }]];
}

/** The application has answered that it is not ready yet. Failures before that do not count any more. */
function onUnsure(
  looks: LooksState,
  event: Extract<LookEvent, { kind: 'ended' }>,
  reason: string,
): Step {
  const answered: LookEffect = {
    kind: 'answered',
    tookMs: event.nowMs - looks.begunMs,
    isWell: false,
  };
  const next: LooksState = { ...looks, state: 'init', failed: 0, isUnsure: true };
  const told: LookEffect[] = looks.isUnsure ? [] : [{ kind: 'state', state: 'init', reason }];
  return [rest(next, event), [answered, ...told]];
}

/** Counts the result of a look, and reports a change of the state. */
function count(looks: LooksState, why: string | null): Step {
  const failed = why === null ? 0 : looks.failed + 1;
  const isDown = failed >= looks.settings.failures;
  const passed = why === null ? (looks.passed ?? 0) + 1 : 0;
  const isUp = passed >= (looks.state === 'down' ? (looks.settings.successes ?? 1) : 1);
  const state = isUp ? 'up' : isDown ? 'down' : looks.state;
  const next: LooksState = { ...looks, failed, passed, state, isUnsure: false };
  if (state === looks.state || state === 'init') return [next, []];
  return [next, [{ kind: 'state', state, reason: why ?? 'answers' }]];
}

/** The time that a look has taken is part of the interval. */
function rest(
  looks: LooksState,
  { nowMs, chance }: { readonly nowMs: number; readonly chance: number },
): LooksState {
  const { intervalMs, eagerMs } = looks.settings;
  const isEager = looks.state !== 'up' && eagerMs !== null;
  const interval = isEager ? Math.min(eagerMs, intervalMs) : intervalMs;
  const nextMs = looks.begunMs + interval * (1 + jitter * (2 * chance - 1));
  const dueMs = looks.isPoked ? nowMs : Math.max(nowMs, nextMs);
  return { ...looks, phase: 'resting', dueMs };
}
