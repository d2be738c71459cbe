/** Keeps a loop that watches some work from starving that work on a slow or overloaded server. */

const pausePerLook = 9;
const pauseMsMax = 5000;

export class Pace {
  readonly #shortestMs: number;
  #tookMs = 0;

  constructor(shortestMs: number) {
    this.#shortestMs = shortestMs;
  }

  /** The time until the next look, with which looking takes about a tenth of the time at most. */
  get pauseMs(): number {
    return Math.max(this.#shortestMs, Math.min(pausePerLook * this.#tookMs, pauseMsMax));
  }

  async timed<T>(look: () => Promise<T>): Promise<T> {
    const beganMs = performance.now();
    try {
      return await look();
    } finally {
      this.#tookMs = performance.now() - beganMs;
    }
  }
}
