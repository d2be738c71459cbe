/** Calls the script `transition` for each change of a mirror's state, in order, and repeats a call that fails. */
import { isPrimary } from '../../../contract/primary.ts';
import type { Change, Moment, Remembering } from './state.ts';
import type { ScriptOutcome } from '../../app/scripts.ts';
import { type Pauses, repeat } from '../../../system/retry.ts';

export interface TransitionPorts {
  readonly memory: Remembering;
  readonly pauses: Pauses;
  /** Resolves when a call that the previous agent left running has ended. */
  readonly settle: () => Promise<unknown>;
  readonly run: (change: Change) => Promise<ScriptOutcome>;
  /** Raises the alert with a sentence, or ends it. */
  readonly alert: (text: string | null) => void;
}

/** If a script hangs while the state keeps changing, the oldest calls that wait are dropped. */
const dueMax = 32;

export class Transitions {
  readonly #ports: TransitionPorts;
  #settled: Promise<unknown> | null = null;
  /** Ends the repetition of the current call. Null while no call is due. */
  #current: AbortController | null = null;
  #abandoned = false;

  constructor(ports: TransitionPorts) {
    this.#ports = ports;
  }

  /** Calls the script if the state has changed, or if it is Ready and the last call did not say so. */
  see(now: Moment): void {
    const { memory } = this.#ports;
    const { last, due } = memory.value;
    if (last === null) memory.change({ last: now });
    else if (
      last.state !== now.state ||
      (now.readiness === 'Ready' && last.readiness !== 'Ready')
    ) {
      // Only the first call after a swap can tell it from a failover, because the other server then moves on.
      const wasPrimary = isPrimary(last);
      const isSwap = wasPrimary && last.action === 'swap' && now.action === 'failover';
      const told: Moment = isSwap ? { ...now, action: 'swap' } : now;
      const all = [...due, { ...told, from: last.state }];
      memory.change({ last: told, due: all.length > dueMax ? all.toSpliced(1, 1) : all });
      this.#current?.abort();
    }
    if (this.#current === null && memory.value.due.length > 0) void this.#work();
  }

  /** A running script continues. The next agent waits for it, and calls it again. */
  abandon(): void {
    this.#abandoned = true;
    this.#current?.abort();
  }

  async #work(): Promise<void> {
    const { memory, pauses, settle } = this.#ports;
    this.#current = new AbortController();
    this.#settled ??= settle();
    await this.#settled;
    for (;;) {
      const [change, next] = memory.value.due;
      if (change === undefined || this.#abandoned) break;
      this.#current = new AbortController();
      // Only the newest call is repeated: the script must not be told a state that is over, again and again.
      const attempt = async (): Promise<boolean> =>
        (await this.#call(change)) || next !== undefined;
      // oxlint-disable-next-line no-await-in-loop
      await repeat(attempt, pauses, this.#current.signal);
      memory.change({ due: memory.value.due.slice(1) });
    }
    this.#current = null;
  }

  async #call(change: Change): Promise<boolean> {
    const { ok, why } = await this.#ports.run(change);
    const call = `transition ${change.from} ${change.state} ${change.action}`;
    this.#ports.alert(ok ? null : `the script "${call}" has failed, and is repeated: ${why}`);
    return ok;
  }
}
