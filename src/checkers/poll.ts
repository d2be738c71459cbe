import {
  initialLooks,
  type LateVerdict,
  type LookEffect,
  type LookEvent,
  type LookSettings,
  type LooksState,
  stepLooks,
} from '../core/checks/polling.ts';
import { errnoOf } from '../system/durable.ts';
import { after } from '../system/timers.ts';

/** The clock, timers and random numbers of the checkers. Tests supply their own. */
export interface Timers {
  /** Returns the time of a monotonic clock. */
  nowMs(): number;
  /** Calls back once after `ms`, unless the returned function is called before. */
  after(ms: number, call: () => void): () => void;
  /**
   * Returns a number from 0 to below 1. It spreads checks with the same interval, so that they do
   * not coincide.
   */
  random(): number;
}

/** The process's own clock. Its timers do not keep the process alive. */
export const systemTimers: Timers = {
  nowMs: () => performance.now(),
  after: (ms, call) => after(ms, call, { ref: false }),
  random: () => Math.random(),
};

/**
 * Checks once. Returns null if all is well, otherwise the reason, or undefined if the check cannot
 * tell, which leaves the last result valid. Must end soon after the signal aborts.
 */
export type Probe = (signal: AbortSignal) => Promise<string | null | undefined>;

/** A probe rejects with this if it cannot tell yet. The message says why, and the last result is no longer valid. */
export class Unsure extends Error {}

/**
 * A probe rejects with this if the application is alive, but not ready for every request. A restart would only make that
 * worse, so an alert follows instead.
 */
export class Alive extends Unsure {
  /** busy: it serves some of its clients, and counts as up. unready: it asks them to wait, and is neither up nor down. */
  readonly kind: 'busy' | 'unready';

  constructor(kind: Alive['kind'], message: string) {
    super(message);
    this.kind = kind;
  }
}

/** Without a reason, every finished probe would create an exception with a stack trace. */
const ended = new Error('the probe has ended');

/** The reason of a probe that threw, or of a connection that failed, because the agent has no descriptor left. */
const noDescriptor = /^(\S+:\d+ )?EMFILE$/;

/** What a monitor reports about its answers, so that an overloaded server can be told from a dead application. */
export interface LoadMonitor {
  /** `isWell` is false for a definite failure. */
  answered(tookMs: number, isWell: boolean): void;
  /** Judges a look that has had no answer within its timeout. */
  late(begunMs: number, timeoutMs: number): Promise<LateVerdict>;
  stop(): void;
}

export interface PollOptions {
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** The number of consecutive failures after which the state is `down`. */
  readonly failures: number;
  /** @see LookSettings */
  readonly successes?: number;
  /** The state and the number of failures with which to begin. */
  readonly initial?: Pick<LooksState, 'state' | 'failed'>;
  /**
   * The interval while the state is not `up`, for a resource whose recovery must be noticed
   * quickly.
   */
  readonly eagerMs?: number | undefined;
  /** Makes the first check start at once instead of at a random time within the first 500 ms. */
  readonly promptly?: boolean | undefined;
  /** @see LookSettings; a check without an answer that is not a failure is passed to `onWarn`. */
  readonly onTimeout?: LookSettings['onTimeout'];
  /** Without it, a check without an answer has always failed. */
  readonly load?: LoadMonitor | null;
  readonly timers: Timers;
  readonly probe: Probe;
  /** Called only when the state changes. */
  onState(state: 'init' | 'up' | 'down', reason: string): void;
  /** Called with the reason after a check without an answer, and with null after the next answer. */
  onWarn?(reason: string | null): void;
  /** Called with the reason when the application is alive but not ready, and with null when that ends or polling stops. */
  onAlive?(reason: string | null): void;
}

export interface Poll {
  /** Checks now, or once more after the check that is under way. */
  poke(): void;
  /**
   * Stops polling. Resolves when a check that is under way has ended; `onState` is not called after
   * `stop`.
   */
  stop(): Promise<void>;
}

/**
 * Repeats a check, one run at a time, as core/looks decides. A run that exceeds its timeout may count as failed
 * immediately, but the next one starts only after it has really ended.
 */
export function startPolling(options: PollOptions): Poll {
  const { timers, load = null, eagerMs = null, onTimeout = 'fail', promptly = false } = options;
  const { intervalMs, timeoutMs, failures, successes = 1 } = options;
  const settings = { intervalMs, timeoutMs, failures, successes, eagerMs, onTimeout };
  const start = { nowMs: timers.nowMs(), chance: timers.random(), promptly };
  let looks: LooksState = { ...initialLooks(settings, start), ...options.initial };
  let stopped = false;
  let isWarning = false;
  let round: Promise<void> | null = null;
  let cancel = (): void => undefined;
  let abort: AbortController | null = null;

  const take = (event: LookEvent): void => {
    if (stopped) return;
    const [next, effects] = stepLooks(looks, event);
    const isDueAnew = next.dueMs !== looks.dueMs || next.phase !== looks.phase;
    looks = next;
    if (isDueAnew) arm();
    for (const effect of effects) perform(effect);
  };

  const arm = (): void => {
    cancel();
    const { dueMs } = looks;
    if (dueMs === null) return;
    const tick = (): void => take({ kind: 'tick', nowMs: Math.max(dueMs, timers.nowMs()) });
    cancel = timers.after(Math.max(0, dueMs - timers.nowMs()), tick);
  };

  const look = async (): Promise<void> => {
    const controller = new AbortController();
    abort = controller;
    let unsure: string | null = null;
    let alive: string | null = null;
    const found = await options.probe(controller.signal).catch((error: unknown) => {
      if (!(error instanceof Unsure)) return errnoOf(error);
      if (error instanceof Alive) alive = error.message;
      if (error instanceof Alive && error.kind === 'busy') return null;
      unsure = error.message;
      return undefined;
    });
    // That says nothing about the resource, and the agent could not run a script to repair it anyway.
    const isBlind = noDescriptor.test(found ?? '');
    if (isBlind && !stopped) perform({ kind: 'warn', reason: 'the agent has too many open files' });
    const why = isBlind ? undefined : found;
    // The kernel gives up on a silent host after about two minutes. That is no answer either.
    if (why?.endsWith('ETIMEDOUT') === true && !controller.signal.aborted) {
      await new Promise((resolve) => controller.signal.addEventListener('abort', resolve));
    }
    // Ends what may be left of the probe, such as questions to other addresses of the same host.
    controller.abort(ended);
    abort = null;
    round = null;
    take({ kind: 'ended', nowMs: timers.nowMs(), chance: timers.random(), why, unsure, alive });
  };

  const judged = (verdict: LateVerdict): void =>
    take({ kind: 'judged', nowMs: timers.nowMs(), verdict });

  const perform = (effect: LookEffect): void => {
    switch (effect.kind) {
      case 'look':
        round = look();
        return;
      case 'abort':
        abort?.abort();
        return;
      case 'judge':
        if (load === null) judged('failed');
        else void load.late(looks.begunMs, timeoutMs).then(judged);
        return;
      case 'state':
        options.onState(effect.state, effect.reason);
        return;
      case 'warn':
        isWarning = true;
        options.onWarn?.(effect.reason);
        return;
      case 'alive':
        options.onAlive?.(effect.reason);
        return;
      case 'answered':
        load?.answered(effect.tookMs, effect.isWell);
        if (isWarning) options.onWarn?.(null);
        isWarning = false;
        return;
    }
  };

  arm();
  return {
    poke: () => take({ kind: 'poke', nowMs: timers.nowMs() }),
    async stop() {
      if (!stopped && looks.alive !== null) options.onAlive?.(null);
      stopped = true;
      cancel();
      load?.stop();
      abort?.abort();
      await round;
    },
  };
}
