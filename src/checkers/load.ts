/**
 * Collects the outcomes of all monitors on this server for core/overload, and runs its witness when a look has had no
 * answer.
 */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import {
  addProof,
  forgetMonitor,
  initialLoad,
  isOverloaded,
  judgeLate,
  type LoadState,
  noteAnswer,
  noteFailure,
  strainedFromMs,
} from '../core/checks/overload.ts';
import { execute } from '../system/spawn.ts';
import { type LoadMonitor, systemTimers, type Timers } from './poll.ts';

/** Measures how long a tiny process has to wait for a processor, in ms. */
export type Witness = () => Promise<number>;

/**
 * A single process may be lucky, so the longest wait of three counts. The number of other processes may be high for a
 * moment, so the lowest of three counts.
 */
const witnesses = 3;
/** A witness that takes longer than this is itself proof enough. */
const witnessTimeoutMs = 2000;
/** All monitors whose time is up within this time share one run of the witness. */
const freshMs = 500;

export class Load {
  readonly #timers: Pick<Timers, 'nowMs'>;
  readonly #witness: Witness;
  readonly #listeners = new Set<(overloaded: boolean) => void>();
  #state: LoadState = initialLoad;
  #measured: { readonly atMs: number; readonly waitedMs: Promise<number> } | null = null;

  constructor(timers: Pick<Timers, 'nowMs'>, witness: Witness = systemWitness) {
    this.#timers = timers;
    this.#witness = witness;
  }

  /**
   * Adds a monitor.
   * @param isProof whether a process of this server has to run for its answers
   */
  monitor(module: string, resource: string, isProof: boolean): LoadMonitor {
    const name = `${module} ${resource}`;
    if (isProof) this.#become(addProof(this.#state, name));
    let stopped = false;
    return {
      answered: (tookMs, isWell) => {
        if (stopped) return;
        const answer = { monitor: name, atMs: this.#timers.nowMs(), tookMs };
        this.#become(isWell ? noteAnswer(this.#state, answer) : noteFailure(this.#state, name));
      },
      late: async (begunMs, timeoutMs) => {
        const waitedMs = await this.#measure();
        if (stopped) return 'excused';
        const nowMs = this.#timers.nowMs();
        const look = { monitor: name, begunMs, timeoutMs, waitedMs, nowMs };
        const [state, verdict] = judgeLate(this.#state, look);
        this.#become(state);
        return verdict;
      },
      stop: () => {
        stopped = true;
        this.#become(forgetMonitor(this.#state, name));
      },
    };
  }

  /** Why monitors of this module have no result; empty unless the server is overloaded. */
  why(module: string): readonly string[] {
    const late = [...this.#state.excused.keys()]
      .filter((name) => name.startsWith(`${module} `))
      .map((name) => name.slice(module.length + 1));
    if (late.length === 0) return [];
    const some = late.length > shownMax ? `${late.length} checks` : late.join(', ');
    return [`the server is overloaded, so missing answers do not count as failures: ${some}`];
  }

  onChange(listener: (overloaded: boolean) => void): void {
    this.#listeners.add(listener);
  }

  #become(state: LoadState): void {
    const was = isOverloaded(this.#state);
    this.#state = state;
    const is = isOverloaded(state);
    if (is !== was) for (const listener of this.#listeners) listener(is);
  }

  #measure(): Promise<number> {
    const nowMs = this.#timers.nowMs();
    if (this.#measured === null || nowMs - this.#measured.atMs >= freshMs) {
      this.#measured = { atMs: nowMs, waitedMs: this.#witness() };
    }
    return this.#measured.waitedMs;
  }
}

/** So many checks are named in a sentence. */
const shownMax = 5;

/** Errors of a server that cannot start even one more process. */
const exhausted = ['EAGAIN', 'ENOMEM', 'EMFILE', 'ENFILE'];
/** A witness that hangs is left behind, and no further one is started until it has ended. */
let isStuck = false;

async function systemWitness(): Promise<number> {
  let longestMs = 0;
  let queueMs = Infinity;
  for (let n = 0; n < witnesses && longestMs < strainedFromMs; n++) {
    longestMs = Math.max(longestMs, isStuck ? witnessTimeoutMs : await waitOfProcess());
    queueMs = Math.min(queueMs, waitInQueue());
  }
  return Math.max(longestMs, queueMs);
}

/** A process waits about this long for each other one that is to run before it. */
const sliceMs = 3;

/**
 * Estimates the wait from the number of processes that are ready to run. Applications may have to share what their
 * control group gets, while the agent and its witness have a share of their own and hardly wait.
 */
function waitInQueue(): number {
  try {
    const running = / (\d+)\/\d+ /.exec(readFileSync('/proc/loadavg', 'utf8'))?.[1] ?? 0;
    return (Number(running) / availableParallelism() - 1) * sliceMs;
  } catch {
    return 0;
  }
}

/**
 * Starts `cat`, which reads from the kernel how long it has run and how long it had to wait for that. Where the kernel
 * does not count this, and where `cat` is missing, the whole time from start to end counts.
 */
function waitOfProcess(): Promise<number> {
  const begunMs = performance.now();
  return new Promise((resolve) => {
    const limit = setTimeout(() => {
      isStuck = true;
      resolve(witnessTimeoutMs);
    }, witnessTimeoutMs);
    const options = { timeout: witnessTimeoutMs };
    void execute('cat', ['/proc/self/schedstat'], options).then(({ error, stdout }) => {
      clearTimeout(limit);
      isStuck = false;
      if (exhausted.includes(String(error?.code))) return resolve(witnessTimeoutMs);
      const waitedNs = Number(stdout.split(' ')[1]);
      const isKnown = error === null && waitedNs >= 0;
      resolve(isKnown ? waitedNs / 1e6 : performance.now() - begunMs);
    });
  });
}

/** The instance that this process shares. */
export const systemLoad = new Load(systemTimers);
