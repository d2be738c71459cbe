/** The model of an application: how quickly it answers, and when it has to be restarted. */
import { type Chance, Violation } from './kit.ts';

export interface AppPlan {
  /** Its usual answer time. */
  readonly answerMs: number;
  /** Time from its start to its first answer. */
  readonly readyMs: number;
}

/** The chance that a look meets a pause of the application, for example because it cleans up its memory. */
const pause = 0.002;
const pauseMs = 7000;
/** Such pauses do not follow one another. */
const pauseApartMs = 60_000;

export class SimApp {
  readonly healedMs: number[] = [];
  startedMs = 0;
  readyAtMs = 0;
  readonly #plan: AppPlan;
  readonly #name: string;
  readonly #chance: Chance;
  #state: 'stopped' | 'runs' | 'hang' | 'spin' | 'crash' = 'stopped';
  #failedMs = 0;
  #pausedMs = -Infinity;
  #healByMs = Infinity;

  constructor(plan: AppPlan, name: string, chance: Chance) {
    this.#plan = plan;
    this.#name = name;
    this.#chance = chance;
  }

  /** It answers, or will as soon as it is ready. */
  get isWell(): boolean {
    return this.#state === 'runs';
  }

  get isSpinning(): boolean {
    return this.#state === 'spin';
  }

  start(nowMs: number): void {
    if (this.#healByMs !== Infinity) this.healedMs.push(nowMs - this.#failedMs);
    this.#healByMs = Infinity;
    this.#state = 'runs';
    this.startedMs = nowMs;
    this.readyAtMs = nowMs + this.#plan.readyMs;
  }

  /** Someone else starts it again, unless it is stopped. */
  restart(nowMs: number): void {
    if (this.#state !== 'stopped') this.start(nowMs);
  }

  stop(): void {
    this.#state = 'stopped';
  }

  fail(kind: 'hang' | 'spin' | 'crash', nowMs: number, healByMs: number): void {
    if (this.#state !== 'runs') return;
    this.#state = kind;
    this.#failedMs = nowMs;
    this.#healByMs = healByMs;
  }

  checkHealed(nowMs: number): void {
    if (nowMs <= this.#healByMs) return;
    const seconds = ((nowMs - this.#failedMs) / 1000).toFixed(0);
    throw new Violation('not healed', `${this.#name}: ${this.#state} for ${seconds} s`);
  }

  /** Returns when a look gets its answer, and what it says; null if it never gets one. */
  answer(
    nowMs: number,
    load: number,
  ): { readonly afterMs: number; readonly why: string | null } | null {
    if (this.#state === 'hang' || this.#state === 'spin') return null;
    if (this.#state !== 'runs' || nowMs < this.readyAtMs)
      return { afterMs: 1, why: 'ECONNREFUSED' };
    const isPaused = this.#chance.is(pause) && nowMs - this.#pausedMs > pauseApartMs;
    if (isPaused) this.#pausedMs = nowMs;
    const usualMs = this.#plan.answerMs * load * this.#chance.between(0.5, 2);
    return { afterMs: usualMs + (isPaused ? pauseMs : 0), why: null };
  }
}
