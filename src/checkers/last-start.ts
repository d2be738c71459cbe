/** Knows when the application of a module was last started, whoever did it. */
import type { Start } from '../core/checks/startup.ts';
import type { Timers } from './poll.ts';

/** Returns the last start of a unit, or null if it does not run. `ordered`: somebody is stopping or starting it. */
type AskUnit = () => Promise<Start | 'changing' | 'ordered' | null>;

export class LastStart {
  readonly #timers: Pick<Timers, 'nowMs'>;
  readonly #units = new Set<AskUnit>();
  #isRunning = false;
  #own: Start = { atMs: -Infinity, isRepeated: false };

  constructor(timers: Pick<Timers, 'nowMs'>) {
    this.#timers = timers;
  }

  /** Notes whether the module runs its application. A new agent cannot tell a start from one that was long ago. */
  follow(isRunning: boolean): void {
    if (isRunning && !this.#isRunning) this.begun();
    this.#isRunning = isRunning;
  }

  /** Notes a start that no unit tells. */
  begun(): void {
    this.#own = { atMs: this.#timers.nowMs(), isRepeated: false };
  }

  /** Adds a unit of the application. Returns a function that removes it. */
  add(ask: AskUnit): () => void {
    this.#units.add(ask);
    return () => void this.#units.delete(ask);
  }

  /**
   * Returns the last start, or null while a unit starts or stops. Asks systemd each time, because a port may close long
   * before the last process of its unit ends, and only that is an event.
   */
  async last(): Promise<Start | null> {
    let last = this.#own;
    for (const start of await this.#ask()) {
      if (typeof start === 'string') return null;
      if (start !== null && start.atMs > last.atMs) last = start;
    }
    return last;
  }

  get hasUnits(): boolean {
    return this.#units.size > 0;
  }

  /** Returns when a running unit was last started on somebody's order, or Infinity while such an order is under way. */
  async lastOrderMs(): Promise<number> {
    const times = (await this.#ask()).map((start) => {
      if (start === 'ordered') return Infinity;
      return start === null || start === 'changing' || start.isRepeated ? -Infinity : start.atMs;
    });
    return Math.max(...times);
  }

  #ask() {
    return Promise.all([...this.#units].map((ask) => ask().catch(() => null)));
  }
}
