/** Calculates false suspicions for losses that are too rare for a benchmark to wait for. */
import { shipped } from './timeouts.ts';

export interface Losses {
  /** The fraction of heartbeats that each network loses, independently of the others. */
  readonly rate: number;
  /** The chance that a loss is followed by another. Without bursts, it equals `rate`. */
  readonly again: number;
  readonly networks: number;
}

const yearMs = 365 * 24 * 3_600_000;

/**
 * Returns how often in a year either of two servers misses all heartbeats for `suspectMs`. Each
 * network is a Markov chain of two states, as in Gilbert's model.
 */
export function yearlySuspicions({ rate, again, networks }: Losses, suspectMs: number): number {
  const heartbeats = (2 * yearMs) / shipped.heartbeatMs;
  const continues = again ** networks;
  const silences = heartbeats * rate ** networks * (1 - continues);
  return silences * continues ** (Math.floor(suspectMs / shipped.heartbeatMs) - 1);
}
