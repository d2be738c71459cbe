/** Keeps all modules of a server together within a share of a provider's rate limit. */
import type { IncomingHttpHeaders } from 'node:http';
import { pause } from '../system/retry.ts';

/** Clients wait for a `move`, and for the check after a failed probe. The rest is `routine`. */
export type Purpose = 'move' | 'routine';

export interface Clock {
  readonly nowMs: () => number;
  readonly pause: typeof pause;
}

export const systemClock: Clock = { nowMs: () => performance.now(), pause };

/** After a quiet time, this many requests for each purpose need not wait. */
const burst = { move: 100, routine: 30 };
/** While less than half of the limit is left, routine requests are this many times as rare. */
const thrift = 10;
const throttledMs = { least: 1000, most: 300_000 };

export class Budget {
  readonly #gapMs: number;
  readonly #clock: Clock;
  /** When each purpose has its whole burst again. */
  readonly #fullAtMs = { move: -Infinity, routine: -Infinity };
  #blockedUntilMs = -Infinity;
  #isScarce = false;

  /** `gapMs` is the average time between two routine requests that this server does not go below. */
  constructor(gapMs: number, clock: Clock = systemClock) {
    this.#gapMs = gapMs;
    this.#clock = clock;
  }

  /** Resolves when a request may be sent, or when the signal aborts. */
  async turn(purpose: Purpose, signal: AbortSignal): Promise<void> {
    const { nowMs, pause } = this.#clock;
    const dueMs = this.#reserve(purpose, nowMs());
    const leftMs = (): number => Math.max(dueMs, this.#blockedUntilMs) - nowMs();
    while (leftMs() > 0 && !signal.aborted) await pause(Math.ceil(leftMs()), signal);
  }

  /**
   * Learns from an answer what the other users of the account have left. RateLimit-Reset is not
   * waited for: Hetzner names the time at which the whole limit is back, up to an hour later.
   */
  note(headers: IncomingHttpHeaders, isThrottled: boolean): void {
    const left = Number(headers['ratelimit-remaining']) / Number(headers['ratelimit-limit']);
    if (!Number.isNaN(left)) this.#isScarce = left < 0.5;
    const after = headers['retry-after'] ?? '';
    if (!isThrottled && after === '') return;
    const askedMs = /^\d+$/.test(after)
      ? 1000 * Number(after)
      : Date.parse(after) - (Date.parse(headers.date ?? '') || Date.now());
    const waitMs = Math.min(Math.max(askedMs || 0, throttledMs.least), throttledMs.most);
    this.#blockedUntilMs = Math.max(this.#blockedUntilMs, this.#clock.nowMs() + waitMs);
  }

  #reserve(purpose: Purpose, nowMs: number): number {
    if (purpose === 'move' && !this.#isScarce) return nowMs;
    const costMs = this.#gapMs * (purpose === 'routine' && this.#isScarce ? thrift : 1);
    this.#fullAtMs[purpose] = Math.max(this.#fullAtMs[purpose], nowMs) + costMs;
    return this.#fullAtMs[purpose] - burst[purpose] * this.#gapMs;
  }
}
