/**
 * Calculates the cost of a fault from the observations of the clients, the probe and the journals
 * of both servers.
 */
import type { EventRecord } from '../../../../src/contract/agent.ts';
import type { Answer } from '../set-check.ts';

/** The cost of a fault that was injected once. Times are in milliseconds. */
export interface Measured {
  /**
   * The time until a server's journal first mentioned the fault, or null if there was nothing to
   * report.
   */
  readonly detectionMs: number | null;
  /** The longest time without an answer to an echo request to the virtual IP. */
  readonly addressMs: number;
  /** The longest time between two acknowledged records of all clients. */
  readonly applicationMs: number;
  /** Whether the other server is primary afterwards. */
  readonly moved: boolean;
}

export interface Seen {
  readonly answers: readonly Answer[];
  /** When the fault was injected and when everything had recovered (CLOCK_MONOTONIC). */
  readonly faultNs: number;
  readonly endNs: number;
  /** The same moment as faultNs, in CLOCK_BOOTTIME. */
  readonly faultBootMs: number;
  readonly silentMs: number;
  readonly events: readonly EventRecord[];
  readonly moved: boolean;
}

/**
 * Returns the longest time between two acknowledgements, beginning with the last one before the
 * fault.
 */
export function outageMs(answers: readonly Answer[], faultNs: number, endNs: number): number {
  const times = answers.filter(({ kind }) => kind === 'w').map(({ seenNs }) => seenNs);
  const before = times.filter((ns) => ns <= faultNs).reduce((a, b) => Math.max(a, b), 0);
  const after = times.filter((ns) => ns > faultNs && ns <= endNs).toSorted((a, b) => a - b);
  let last = before === 0 ? faultNs : before;
  let most = 0;
  for (const ns of [...after, endNs]) {
    most = Math.max(most, ns - last);
    last = ns;
  }
  return most / 1e6;
}

export function measuredOf(seen: Seen): Measured {
  const told = seen.events
    .filter(({ kind, bootMs }) => kind !== 'command' && bootMs > seen.faultBootMs)
    .map(({ bootMs }) => bootMs);
  return {
    detectionMs: told.length === 0 ? null : Math.min(...told) - seen.faultBootMs,
    addressMs: seen.silentMs,
    applicationMs: outageMs(seen.answers, seen.faultNs, seen.endNs),
    moved: seen.moved,
  };
}

/** The cost of all rounds of a fault: medians and maxima. */
export interface Cost {
  readonly rounds: number;
  readonly detectionMs: number | null;
  readonly addressMs: number;
  readonly addressMaxMs: number;
  readonly applicationMs: number;
  readonly applicationMaxMs: number;
  /** The number of rounds after which the other server was primary. */
  readonly moved: number;
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
}

export function costOf(rounds: readonly Measured[]): Cost {
  const detected = rounds.flatMap(({ detectionMs }) => (detectionMs === null ? [] : [detectionMs]));
  const address = rounds.map(({ addressMs }) => addressMs);
  const application = rounds.map(({ applicationMs }) => applicationMs);
  return {
    rounds: rounds.length,
    detectionMs: detected.length === 0 ? null : Math.round(median(detected)),
    addressMs: Math.round(median(address)),
    addressMaxMs: Math.round(Math.max(...address)),
    applicationMs: Math.round(median(application)),
    applicationMaxMs: Math.round(Math.max(...application)),
    moved: rounds.filter(({ moved }) => moved).length,
  };
}
