/** A clock on which hours pass in milliseconds, for work that does no real I/O. */
import { setImmediate } from 'node:timers/promises';
import type { Clock } from '../../../src/provider/budget.ts';

export class VirtualClock implements Clock {
  #nowMs = 0;
  readonly #timers = new Set<{ readonly atMs: number; readonly end: () => void }>();

  readonly nowMs = (): number => this.#nowMs;

  readonly pause = (ms: number, signal: AbortSignal): Promise<void> =>
    new Promise((resolve) => {
      const end = (): void => {
        this.#timers.delete(timer);
        signal.removeEventListener('abort', end);
        resolve();
      };
      const timer = { atMs: this.#nowMs + ms, end };
      this.#timers.add(timer);
      signal.addEventListener('abort', end);
      if (signal.aborted) end();
    });

  async pass(ms: number): Promise<void> {
    const endMs = this.#nowMs + ms;
    for (;;) {
      await setImmediate();
      const [next] = [...this.#timers].sort((a, b) => a.atMs - b.atMs);
      this.#nowMs = Math.min(next?.atMs ?? endMs, endMs);
      if (next === undefined || next.atMs > endMs) return;
      next.end();
    }
  }
}
