/**
 * Processes that make system calls which may hang. Such a call can neither be ended nor limited, so it must not block a
 * thread of the agent. A process that hangs is left behind, and no second one is started for the same purpose.
 */
import type { ChildProcess } from 'node:child_process';
import { getSystemErrorName } from 'node:util';
import { startProbe } from './probe-process.ts';

export interface Answer {
  /** The call that failed and its error, which may be empty; null if all is well. */
  readonly failure: { readonly call: string; readonly errno: string } | null;
  /** Further results. */
  readonly numbers: readonly number[];
  readonly tookMs: number;
}

/** A request without an answer. There is at most one of each kind. */
interface Waiting {
  readonly request: string;
  readonly begunMs: number;
  readonly answer: Promise<Answer>;
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: Error) => void;
}

class Helper {
  readonly #child: ChildProcess;
  #waiting: readonly Waiting[] = [];
  /** Number of monitors that use it. */
  users = 0;

  constructor(args: readonly string[], onGone: () => void) {
    const gone = (why: string): void => {
      onGone();
      for (const { reject } of this.#waiting) reject(new Error(why));
      this.#waiting = [];
    };
    this.#child = startProbe(args, { line: (text) => this.#take(text), gone });
  }

  ask(request: string): Promise<Answer> {
    const known = this.#waiting.find((one) => one.request === request);
    if (known !== undefined) return known.answer;
    const { promise: answer, resolve, reject } = Promise.withResolvers<Answer>();
    // The monitor that asked may have ended by then.
    answer.catch(() => undefined);
    const begunMs = performance.now();
    this.#waiting = [...this.#waiting, { request, begunMs, answer, resolve, reject }];
    this.#child.stdin?.write(request);
    return answer;
  }

  /** Ends the process, unless it is in use or hangs. */
  rest(): void {
    if (this.users === 0 && this.#waiting.length === 0) this.#child.stdin?.end();
  }

  /** Reads an answer: the call that failed or `ok`, its errno, and further numbers. They arrive in order. */
  #take(line: string): void {
    const [call = '', ...words] = line.split(' ');
    const [error = 0, ...numbers] = words.map(Number);
    const [first, ...others] = this.#waiting;
    if (first === undefined) return;
    this.#waiting = others;
    const errno = error === 0 ? '' : getSystemErrorName(-error);
    const tookMs = performance.now() - first.begunMs;
    first.resolve({ failure: call === 'ok' ? null : { call, errno }, numbers, tookMs });
    this.rest();
  }
}

/** A monitor's access to a helper. */
export interface Access {
  /**
   * Sends a request, a single character. Resolves to null if the signal aborts first. Rejects if the helper could not
   * run. `onAnswer` also gets an answer that arrives after the abort.
   */
  ask(
    request: string,
    signal: AbortSignal,
    onAnswer?: (answer: Answer) => void,
  ): Promise<Answer | null>;
  close(): void;
}

export class Helpers {
  readonly #all = new Map<string, Helper>();

  /** @param args the command line of holdfast-probe; monitors with the same one share a process */
  open(args: readonly string[]): Access {
    const key = JSON.stringify(args);
    let used: Helper | null = null;
    const helper = (): Helper => {
      const found = this.#all.get(key);
      if (found !== undefined && found === used) return found;
      const next = found ?? new Helper(args, () => this.#forget(key, next));
      this.#all.set(key, next);
      next.users++;
      used = next;
      return next;
    };
    return {
      ask: (request, signal, onAnswer) => {
        const aborted = new Promise<null>((resolve) => {
          signal.addEventListener('abort', () => resolve(null), { once: true });
        });
        const answer = helper().ask(request);
        answer.then(onAnswer, () => undefined);
        return Promise.race([answer, aborted]);
      },
      close: () => {
        if (used === null) return;
        used.users--;
        used.rest();
        used = null;
      },
    };
  }

  #forget(key: string, helper: Helper): void {
    if (this.#all.get(key) === helper) this.#all.delete(key);
  }
}

/** The instance that this process shares. */
export const systemHelpers = new Helpers();
