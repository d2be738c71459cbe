/** Waits until a module reaches a state. */
import { after } from '../system/timers.ts';

export class StateWaiter {
  readonly #nowMs: () => number;
  readonly #waiters = new Set<() => void>();
  #ended = false;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Call this whenever a condition may have become true. */
  changed(): void {
    for (const look of [...this.#waiters]) look();
  }

  /** Ends all waiting, now and in the future. */
  end(): void {
    this.#ended = true;
    this.changed();
  }

  isLate(byMs: number): boolean {
    return this.#nowMs() >= byMs;
  }

  /** Resolves when `isSo` returns true, which is checked after each change and at `atMs`. */
  until(isSo: () => boolean, atMs = Infinity): Promise<void> {
    return new Promise((resolve) => {
      const look = (): void => {
        if (!this.#ended && !isSo()) return;
        cancel?.();
        this.#waiters.delete(look);
        resolve();
      };
      const cancel = atMs < Infinity ? after(atMs - this.#nowMs() + 1, look) : null;
      this.#waiters.add(look);
      look();
    });
  }
}
