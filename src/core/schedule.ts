/** Decides when recurring work is due: backups, their rehearsals, drills and proofs. */

/** A time in the future counts like one in the past, or a wrong clock would stop the work. */
export const ageMs = (wallMs: number, nowWallMs: number): number => Math.abs(nowWallMs - wallMs);

export const hasElapsed = (ms: number, sinceWallMs: number, nowWallMs: number): boolean =>
  ageMs(sinceWallMs, nowWallMs) >= ms;

/** Holds due work back until its server has been at rest for a while. Its times are monotonic. */
export class RestPeriods<Job extends object> {
  readonly #restMs: number;
  readonly #periods = new WeakMap<Job, { readonly sinceMs: number; readonly pauseMs?: number }>();

  /** Work that recurs often waits only for a quarter of its interval. */
  constructor(restMs: number) {
    this.#restMs = restMs;
  }

  /** Notes whether the server is at rest now, and returns whether the job may begin. */
  allows(job: Job, isAtRest: boolean, everyMs: number, nowMs: number): boolean {
    const period = (isAtRest ? this.#periods.get(job) : undefined) ?? { sinceMs: nowMs };
    this.#periods.set(job, period);
    return nowMs - period.sinceMs >= (period.pauseMs ?? Math.min(this.#restMs, everyMs / 4));
  }

  /** Begins a new period at the next check. */
  restart(job: Job): void {
    this.#periods.delete(job);
  }

  /** Begins a period of another length. Unrest replaces it with an ordinary one. */
  putOff(job: Job, pauseMs: number, nowMs: number): void {
    this.#periods.set(job, { sinceMs: nowMs, pauseMs });
  }
}
