import type { Timers } from '../../../src/checkers/poll.ts';

/** A clock that the test advances, in steps that let promises run in between. */
export class ManualTimers implements Timers {
  #now = 0;
  #timers: { at: number; call: () => void }[] = [];
  chance = 0.5;

  nowMs(): number {
    return this.#now;
  }

  random(): number {
    return this.chance;
  }

  after(ms: number, call: () => void): () => void {
    const timer = { at: this.#now + ms, call };
    this.#timers.push(timer);
    return () => {
      this.#timers = this.#timers.filter((one) => one !== timer);
    };
  }

  async advance(ms: number): Promise<void> {
    const until = this.#now + ms;
    for (;;) {
      await settle();
      const due = this.#timers.filter((one) => one.at <= until).sort((a, b) => a.at - b.at)[0];
      if (due === undefined) break;
      this.#timers = this.#timers.filter((one) => one !== due);
      this.#now = Math.max(this.#now, due.at);
      due.call();
    }
    this.#now = until;
  }

  /** Lets time pass without running any timer. */
  sleep(ms: number): void {
    this.#now += ms;
  }

  pending(): number {
    return this.#timers.length;
  }
}

/** Lets promises that wait for each other run. */
async function settle(): Promise<void> {
  for (let i = 0; i < 20; i++) await Promise.resolve();
}
