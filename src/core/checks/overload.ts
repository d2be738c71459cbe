/**
 * Decides what a missing answer means: the application is dead, or the whole server is overloaded.
 *
 * The witness is a tiny process. What counts is how long it was ready to run but had to wait for a processor. This needs
 * no application, it measures exactly what applications lack on an overloaded server, and it does not mistake a slow
 * machine for a busy one. It costs a few milliseconds, and runs only when a monitor got no answer in time. See
 * src/checkers/load.ts.
 *
 * If the witness ran at once, the application is to blame, and the look has failed. Otherwise, the application gets ten
 * times its timeout. If there is still no answer, the other monitors of this server decide:
 *
 *   They got answers in time       The silent application has failed.
 *   They got late answers, or      It has failed after a hundred times its timeout without a single answer, because it
 *   there are no others            may itself be what overloads the server.
 *   They got no answers            The server is to blame, and the look counts for nothing.
 *
 * A hung application is therefore restarted in time even if it has the only monitor. Refused connections and exit codes
 * do not come here, because they are never doubted.
 */
import type { LateVerdict } from './polling.ts';

export interface LoadState {
  /** The monitors whose answers come from a process on this server, which proves that processes get to run. */
  readonly proofs: ReadonlySet<string>;
  /** The two monitors that had an answer last, newest first. */
  readonly answers: readonly Answer[];
  /** Monitors without an answer that the overload excuses. */
  readonly excused: ReadonlyMap<string, Silence>;
  /** When the witness last had to wait. */
  readonly strainedMs: number;
}

export interface Silence {
  readonly sinceMs: number;
  /** The sum of the timeouts that have passed. Unlike the time since then, it does not include pauses of the agent. */
  readonly silentMs: number;
}

export interface Answer {
  readonly monitor: string;
  readonly atMs: number;
  readonly tookMs: number;
}

export interface LateLook {
  readonly monitor: string;
  readonly begunMs: number;
  readonly timeoutMs: number;
  /** How long the witness had to wait for a processor. */
  readonly waitedMs: number;
  readonly nowMs: number;
}

/**
 * The scheduler lets a new process wait for one slice of a few milliseconds for each process before it. With two busy
 * processes for each processor, the wait stays below this limit; with ten, it is above.
 */
export const strainedFromMs = 20;
/** How many times its timeout a look may take on an overloaded server. */
export const patienceFactor = 10;
/** How many timeouts without an answer are a failure if the other monitors get only late answers, or if there are none. */
const silenceFactor = 100;

export const initialLoad: LoadState = {
  proofs: new Set(),
  answers: [],
  excused: new Map(),
  strainedMs: -Infinity,
};

export function isOverloaded(load: LoadState): boolean {
  return load.excused.size > 0;
}

/** Adds a monitor to `proofs`. A plain TCP connection is no proof, because the kernel accepts it by itself. */
export function addProof(load: LoadState, monitor: string): LoadState {
  return { ...load, proofs: new Set([...load.proofs, monitor]) };
}

/** Notes a definite failure. It is an answer, but proves nothing, because the kernel alone can refuse a connection. */
export function noteFailure(load: LoadState, monitor: string): LoadState {
  return { ...load, excused: without(load.excused, monitor) };
}

/** Forgets a monitor that has stopped. */
export function forgetMonitor(load: LoadState, monitor: string): LoadState {
  const proofs = new Set([...load.proofs].filter((one) => one !== monitor));
  return { ...load, proofs, excused: without(load.excused, monitor) };
}

/** Notes that all is well. */
export function noteAnswer(load: LoadState, answer: Answer): LoadState {
  const { monitor } = answer;
  const heard = noteFailure(load, monitor);
  if (!load.proofs.has(monitor)) return heard;
  const others = load.answers.filter((one) => one.monitor !== monitor).slice(0, 1);
  return { ...heard, answers: [answer, ...others] };
}

export function judgeLate(load: LoadState, look: LateLook): readonly [LoadState, LateVerdict] {
  const { monitor, begunMs, timeoutMs, waitedMs, nowMs } = look;
  const isStrained = waitedMs >= strainedFromMs;
  const strainedMs = isStrained ? nowMs : load.strainedMs;
  const longMs = patienceFactor * timeoutMs;
  // An overload that has just ended may still have delayed the answer.
  if (strainedMs < begunMs - longMs) {
    return [noteFailure(load, monitor), 'failed'];
  }
  const former = load.excused.get(monitor) ?? { sinceMs: begunMs, silentMs: 0 };
  const { sinceMs } = former;
  const silentMs = former.silentMs + timeoutMs;
  const excused = new Map([...load.excused, [monitor, { sinceMs, silentMs }]]);
  const next: LoadState = { ...load, excused, strainedMs };
  const others = load.answers.filter((one) => one.monitor !== monitor && one.atMs > sinceMs);
  const isPossible = others.some(({ tookMs }) => tookMs <= timeoutMs);
  const isLatePossible = others.some(({ tookMs }) => tookMs <= longMs);
  const isAlone = [...load.proofs].every((one) => one === monitor);
  const isDead =
    (isPossible && silentMs >= longMs) ||
    ((isLatePossible || isAlone) && silentMs >= silenceFactor * timeoutMs);
  if (isDead) return [next, 'failed'];
  return [next, isStrained && nowMs - begunMs < longMs ? 'wait' : 'excused'];
}

function without<T>(map: ReadonlyMap<string, T>, key: string): ReadonlyMap<string, T> {
  if (!map.has(key)) return map;
  return new Map([...map].filter(([one]) => one !== key));
}
