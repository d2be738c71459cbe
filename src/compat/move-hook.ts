/** The runner of `move_clients`, as it was before floats and providers shared it. */
import type { ScriptOutcome } from '../agent/app/scripts.ts';
import type { Remembering } from '../agent/mirror/hooks/state.ts';
import { Assignment } from '../agent/provider/assignment.ts';
import type { Term } from '../dns/claim.ts';
import type { Pauses } from '../system/retry.ts';

export interface HookPorts {
  readonly memory: Remembering;
  readonly pauses: Pauses;
  readonly slowMs: number;
  readonly endLeft: () => Promise<unknown>;
  readonly run: (term: Term, signal: AbortSignal) => Promise<ScriptOutcome>;
  readonly alert: (text: string | null) => void;
}

export class MoveHook {
  readonly #memory: Remembering;
  readonly #assignment: Assignment;
  #term: Term | null = null;

  constructor({ memory, pauses, slowMs, endLeft, run, alert }: HookPorts) {
    const move = async (signal: AbortSignal): Promise<void> => {
      const outcome = this.#term && (await run(this.#term, signal));
      if (outcome?.ok !== true) throw new Error(outcome?.why);
    };
    this.#memory = memory;
    this.#assignment = new Assignment({
      slowMs,
      endLeft,
      mover: () => ({ subject: 'the script move_clients', move }),
      timing: () => ({ pauses, intervalMs: 30_000 }),
      onMoved: () => memory.change({ moved: true }),
      record: () => {},
      alert: (kind, text) => (kind === 'hook' ? alert(text) : undefined),
    });
  }

  follow(term: Term | null): void {
    this.#term = term;
    this.#assignment.follow(term, this.#memory.value.moved);
  }

  abandon(): void {
    this.#assignment.abandon();
  }
}
