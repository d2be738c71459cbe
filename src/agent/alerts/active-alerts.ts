import { isUnderModule } from '../../messages/alert-ids.ts';
import type { Alert } from '../../contract/agent.ts';

/** An alert that was raised or has ended. */
export interface AlertChange {
  readonly raised: boolean;
  readonly alert: Alert;
}

/**
 * Maximum number of different alerts at a time. More would add no information; they are only
 * counted.
 */
const alertsMax = 256;

/**
 * The current conditions that an operator should know about. An id stands for one condition.
 * Raising it again is not reported as new, but the list shows the newest message, because the
 * reason may have changed.
 */
export class Alerts {
  readonly #open = new Map<string, Alert>();
  readonly #wallMs: () => number;
  readonly #onChange: (change: AlertChange) => void;
  #lost = 0;

  constructor(wallMs: () => number, onChange: (change: AlertChange) => void) {
    this.#wallMs = wallMs;
    this.#onChange = onChange;
  }

  raise(id: string, severity: Alert['severity'], message: string): void {
    const known = this.#open.get(id);
    if (known !== undefined) {
      if (known.message !== message) this.#open.set(id, { ...known, message });
      return;
    }
    if (this.#open.size >= alertsMax) {
      this.#lost++;
      return;
    }
    const alert: Alert = { id, severity, message, sinceWallMs: this.#wallMs() };
    this.#open.set(id, alert);
    this.#onChange({ raised: true, alert });
  }

  clear(id: string): void {
    const alert = this.#open.get(id);
    if (alert === undefined) return;
    this.#open.delete(id);
    this.#onChange({ raised: false, alert });
  }

  /** Corrects the begin of an alert that a former agent had raised already. */
  backdate(id: string, sinceWallMs: number): void {
    const alert = this.#open.get(id);
    if (alert === undefined || alert.sinceWallMs <= sinceWallMs) return;
    this.#open.set(id, { ...alert, sinceWallMs });
  }

  get(id: string): Alert | undefined {
    return this.#open.get(id);
  }

  /** Raises or clears an alert, depending on `on`. */
  set(id: string, on: boolean, severity: Alert['severity'], message: string): void {
    if (on) this.raise(id, severity, message);
    else this.clear(id);
  }

  /**
   * Clears the alerts of a module that was removed. `others` are the remaining modules. Names may
   * contain dots, so `module.db.old.config` may belong to db.old instead of db.
   */
  clearModule(name: string, others: Iterable<string>): void {
    const longer = [...others].filter((other) => other.startsWith(`${name}.`));
    for (const id of [...this.#open.keys()]) {
      if (isUnderModule(id, name) && !longer.some((other) => isUnderModule(id, other)))
        this.clear(id);
    }
  }

  list(): readonly Alert[] {
    return [...this.#open.values()];
  }

  /** Number of alerts that exceeded the maximum. */
  lost(): number {
    return this.#lost;
  }
}
