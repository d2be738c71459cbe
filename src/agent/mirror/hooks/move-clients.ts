/** Runs the script `move_clients` on a new primary until it succeeds, and ends it when the server loses that role. */
import type { Term } from '../../../dns/claim.ts';
import type { Remembering } from './state.ts';
import type { ScriptOutcome } from '../../app/scripts.ts';
import { type Pauses, repeat } from '../../../system/retry.ts';

export interface HookPorts {
  readonly memory: Remembering;
  readonly pauses: Pauses;
  /** A run that takes longer raises the alert, although it may still succeed. */
  readonly slowMs: number;
  /** Ends a run that the previous agent left. */
  readonly endLeft: () => Promise<unknown>;
  readonly run: (term: Term, signal: AbortSignal) => Promise<ScriptOutcome>;
  /** Raises the alert with a sentence, or ends it. */
  readonly alert: (text: string | null) => void;
}

export class MoveHook {
  readonly #ports: HookPorts;
  #term: Term | null = null;
  #abort = new AbortController();
  /** Resolves when all runs so far have ended, so that two never overlap. */
  #end: Promise<unknown> | null = null;

  constructor(ports: HookPorts) {
    this.#ports = ports;
  }

  /** `term` is null if this server is not primary, or cannot be sure that it is. */
  follow(term: Term | null): void {
    const { memory, pauses, endLeft, alert } = this.#ports;
    this.#end ??= endLeft();
    if (term === this.#term) return;
    this.#term = term;
    this.#abort.abort();
    alert(null);
    if (term === null || memory.value.moved) return;
    this.#abort = new AbortController();
    const { signal } = this.#abort;
    this.#end = this.#end.then(() => repeat(() => this.#attempt(term, signal), pauses, signal));
  }

  /** Ends a running script, because nobody would be there to do so when the role is lost. */
  abandon(): void {
    this.#abort.abort();
  }

  async #attempt(term: Term, signal: AbortSignal): Promise<boolean> {
    const { memory, run, alert, slowMs } = this.#ports;
    const warn = (what: string): void =>
      alert(`clients may not reach this server, because the script move_clients ${what}`);
    const slow = setTimeout(() => {
      if (!signal.aborted) warn(`has been running for more than ${slowMs / 1000} s`);
    }, slowMs).unref();
    const { ok, why } = await run(term, signal);
    clearTimeout(slow);
    if (signal.aborted) return false;
    if (ok) {
      memory.change({ moved: true });
      alert(null);
    } else warn(`has failed, and is repeated: ${why}`);
    return ok;
  }
}
