/** The parts of a simulated process: the actions that it performs in order, its clock, and its timer. */
import type { MirrorWorld } from './mirror-world.ts';

const waitingMax = 100_000;

/** The actions of one process. They wait while it is paused, and are dropped when it ends. */
export class Lane {
  /** Number of the process. Actions that were begun for an earlier one are not performed. */
  life = 0;
  #pauses = 0;
  #waiting: (() => void)[] = [];

  get awake(): boolean {
    return this.#pauses === 0;
  }

  begin(): void {
    this.life++;
    this.#pauses = 0;
    this.#waiting = [];
  }

  end(): void {
    this.life++;
    this.#pauses = 0;
    this.#waiting = [];
  }

  pause(): void {
    this.#pauses++;
  }

  resume(): void {
    if (this.#pauses === 0) return;
    this.#pauses--;
    const { life } = this;
    while (this.#pauses === 0 && this.life === life) {
      const act = this.#waiting.shift();
      if (act === undefined) return;
      act();
    }
  }

  run(act: () => void): void {
    if (this.#pauses === 0) return act();
    if (this.#waiting.length >= waitingMax) throw new Error('a process waits for too much');
    this.#waiting.push(act);
  }
}

/** The clock of a server. It has its own start and rate, and stands still while a hypervisor pauses the server. */
export class Clock {
  readonly #world: MirrorWorld;
  readonly #rate: number;
  #baseMs: number;
  #stands = false;
  /** What the clock showed when it last stopped. */
  stoppedMs = Number.NEGATIVE_INFINITY;

  constructor(world: MirrorWorld) {
    this.#world = world;
    this.#rate = 1 + world.chance.between(-1, 1) * world.setting.skew;
    this.#baseMs = world.chance.between(1000, 1e6);
  }

  get nowMs(): number {
    return this.#stands ? this.stoppedMs : this.#baseMs + this.#world.nowMs * this.#rate;
  }

  /** Returns how long the running clock takes to reach a time. */
  until(atMs: number): number {
    return (atMs - this.nowMs) / this.#rate;
  }

  stop(): void {
    this.stoppedMs = this.nowMs;
    this.#stands = true;
  }

  run(): void {
    if (this.#stands) this.#baseMs = this.stoppedMs - this.#world.nowMs * this.#rate;
    this.#stands = false;
  }
}

/** Rings at the set time at the latest. An earlier time that was set before stays in force. */
export class Alarm {
  readonly #world: MirrorWorld;
  readonly #ring: () => void;
  #atMs = Number.POSITIVE_INFINITY;

  constructor(world: MirrorWorld, ring: () => void) {
    this.#world = world;
    this.#ring = ring;
  }

  /** Sets the time; null switches the alarm off. */
  set(inMs: number | null): void {
    if (inMs === null) {
      this.#atMs = Number.POSITIVE_INFINITY;
      return;
    }
    const atMs = this.#world.nowMs + Math.max(0.01, inMs);
    if (atMs >= this.#atMs - 1e-6 && this.#atMs > this.#world.nowMs) return;
    this.#atMs = atMs;
    this.#world.at(atMs, () => {
      if (this.#atMs !== atMs) return;
      this.#atMs = Number.POSITIVE_INFINITY;
      this.#ring();
    });
  }
}
