import { HoldfastError } from '../errors.ts';

/**
 * Number of attempts in a burst, and ms until another one is allowed, which is as fast as a person
 * types.
 */
const burst = 5;
const refillMs = 2000;
/** Number of addresses remembered. Beyond it, the one whose last request is oldest is forgotten. */
const maxAddresses = 256;

/**
 * Limits requests to join with a token bucket per address, because they cost signatures and disk
 * writes.
 */
export class JoinLimit {
  readonly #buckets = new Map<string, { left: number; atMs: number }>();
  /** Number of requests refused so far. */
  refused = 0;

  /** Uses up one attempt of an address. Throws HF-CLUSTER-013 if it has none left. */
  take(from: string, nowMs: number = performance.now()): void {
    const bucket = this.#buckets.get(from) ?? { left: burst, atMs: nowMs };
    const left = Math.min(burst, bucket.left + (nowMs - bucket.atMs) / refillMs);
    // The entry is inserted again, so that the map is ordered by the last attempt.
    this.#buckets.delete(from);
    this.#buckets.set(from, { left: left < 1 ? left : left - 1, atMs: nowMs });
    const [oldest] = this.#buckets.keys();
    if (this.#buckets.size > maxAddresses && oldest !== undefined) this.#buckets.delete(oldest);
    if (left >= 1) return;
    this.refused += 1;
    throw new HoldfastError('HF-CLUSTER-013', { addr: from });
  }
}
