/** A risk rests on the last inspection, so its module is inspected again before anybody is told of it. */
import type { Fact } from '../../alerts/forms.ts';
import type { Agent } from '../../contract/agent.ts';
import { isAlert } from '../../messages/alert-ids.ts';

/** After this time, the alert is sent on the strength of the former inspection. */
const limitMs = 20_000;
const validMs = 5000;

export class Confirmations {
  readonly #agent: Pick<Agent, 'protection'>;
  readonly #onDone: () => void;
  /** For each module, until when its check counts, or null while that is running. */
  readonly #checks = new Map<string, number | null>();

  constructor(agent: Pick<Agent, 'protection'>, onDone: () => void) {
    this.#agent = agent;
    this.#onDone = onDone;
  }

  /** Returns whether an alert may be sent now. If not, the check is under way. */
  has({ id, module }: Fact): boolean {
    const { protection } = this.#agent;
    if (protection === undefined || module === null || !isAlert(id, 'risk')) return true;
    const untilMs = this.#checks.get(module);
    if (untilMs === null) return false;
    if (untilMs !== undefined && performance.now() < untilMs) return true;
    this.#checks.set(module, null);
    const done = (): void => {
      this.#checks.set(module, performance.now() + validMs);
      this.#onDone();
    };
    // The alert follows the reports of the other servers a moment after they have arrived.
    const settle = (): void => void setTimeout(done, 1000).unref();
    protection.inspect(module, limitMs).then(settle, settle);
    return false;
  }
}
