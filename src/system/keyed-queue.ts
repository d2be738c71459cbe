/** Carries out orders for the same thing one after the other, for instance those of two administrators. */
import { setTimeout as delay } from 'node:timers/promises';

export class Turns {
  /** The last order for each thing. */
  readonly #last = new Map<string, Promise<unknown>>();
  readonly #patienceMs: number;

  /** After `patienceMs`, which may be Infinity, an order no longer waits for one whose server or disk does not answer. */
  constructor(patienceMs = 5 * 60_000) {
    this.#patienceMs = patienceMs;
  }

  /** Returns whether an order for `key` is running or waiting. */
  isTaken(key: string): boolean {
    return this.#last.has(key);
  }

  /** Resolves, when all earlier orders for `key` have ended, with the function that ends the turn. */
  acquire(key: string): Promise<() => void> {
    return new Promise((resolve) => void this.take(key, () => new Promise<void>(resolve)));
  }

  /** Does the work when all earlier orders for `key` have ended. */
  take<T>(key: string, work: () => Promise<T>): Promise<T> {
    const before = this.#last.get(key);
    const turn =
      before === undefined || this.#patienceMs === Infinity
        ? Promise.resolve(before)
        : Promise.race([before, delay(this.#patienceMs, null, { ref: false })]);
    const result = turn.then(work);
    const ended = result
      .catch(() => null)
      .then(() => {
        if (this.#last.get(key) === ended) this.#last.delete(key);
      });
    this.#last.set(key, ended);
    return result;
  }
}
