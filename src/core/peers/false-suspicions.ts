/**
 * Estimates, from the silences between heartbeats, how often each timeout would suspect a living peer, and how far
 * a sample can show this. See docs/internals/heartbeat.md.
 */

/** A histogram: the lowest value of each bin and the number of values in it, in ascending order. */
export type Counts = readonly (readonly [from: number, count: number])[];

/** The silences of one peer as another node observed them, on one network or on all of them together. */
export interface Silences {
  /** How long the peer was observed: the total time between heartbeats. */
  readonly watchedMs: number;
  /** How late the heartbeats were that ended each silence, in eighths of the interval. */
  readonly late: Counts;
  /** How often the peer counted as silent although it had not restarted when it was heard again. */
  readonly suspected: number;
}

/** An expected number with its 95 % confidence interval. */
export interface Expected {
  readonly value: number;
  readonly low: number;
  readonly high: number;
}

/** Lateness is counted in eighths of an interval. A heartbeat may be one of them late (native/beat/detector.h). */
const parts = 8;
/** Each value below this has its own bin. Above it, there are 8 bins to the octave (native/beat/tally.h). */
const exactBelow = 64;
/** Minimum number of silences from which the frequency of longer ones is estimated. */
const tailMin = 10;
const z = 1.96;
const yearMs = 365.25 * 24 * 3600 * 1000;

const binEnd = (from: number): number =>
  from < exactBelow ? from + 1 : from + 2 ** (Math.floor(Math.log2(from)) - 3);

/**
 * Combines the observations of several nodes into one, minus what had already been seen at an earlier time
 * (`former`).
 */
export function sumOf(all: readonly Silences[], former: readonly Silences[] = []): Silences {
  const bins = new Map<number, number>();
  let [watchedMs, suspected] = [0, 0];
  for (const [sign, list] of [
    [1, all],
    [-1, former],
  ] as const) {
    for (const silences of list) {
      watchedMs += sign * silences.watchedMs;
      suspected += sign * silences.suspected;
      for (const [from, count] of silences.late) {
        bins.set(from, (bins.get(from) ?? 0) + sign * count);
      }
    }
  }
  const late = [...bins].filter(([, count]) => count > 0).sort(([a], [b]) => a - b);
  return { watchedMs, late, suspected };
}

/** Returns how many silences would have made a peer suspect after this many intervals. */
export function silencesBeyond({ late }: Silences, intervals: number): number {
  const least = (intervals - 1) * parts + 1;
  return late.reduce((sum, [from, count]) => (binEnd(from) > least ? sum + count : sum), 0);
}

/** Returns the mean behind a count, with 95 % confidence, by Byar's approximation of the Poisson limits. */
export function meanBehind(count: number): Expected {
  const limit = (n: number, sign: number) =>
    n === 0 ? 0 : n * (1 - 1 / (9 * n) + (sign * z) / (3 * Math.sqrt(n))) ** 3;
  return { value: count, low: Math.max(0, limit(count, -1)), high: limit(count + 1, 1) };
}

/** Returns the range of counts to expect, with 95 % confidence, if the mean lies in the given interval. */
export function countsOf({ low, high }: Expected): { readonly low: number; readonly high: number } {
  // A count is too low if even its upper limit is below the mean, and too high if even its lower limit is above it.
  let least = 0;
  while (meanBehind(least).high < low) least++;
  let most = Math.ceil(high);
  while (meanBehind(most + 1).low <= high) most++;
  return { low: least, high: most };
}

/** Returns a proportion of trials, with 95 % confidence, by Wilson's score interval. */
function partOf(hits: number, trials: number): Expected {
  const share = hits / trials;
  const middle = (share + z ** 2 / (2 * trials)) / (1 + z ** 2 / trials);
  const spread =
    (z / (1 + z ** 2 / trials)) *
    Math.sqrt((share * (1 - share)) / trials + z ** 2 / (4 * trials ** 2));
  const value = (hits + 0.5) / (trials + 1);
  return { value, low: Math.max(0, middle - spread), high: Math.min(1, middle + spread) };
}

/**
 * Returns how often a living peer would be suspect after `intervals`, during the time of the sample. If silences
 * that long were observed, their number counts. Otherwise, the estimate extends the observed tail: the same
 * proportion of silences is assumed to last through each further interval. Without such a tail, the upper limit is
 * that of an event that did not occur in the sample (the rule of three).
 */
export function falseSuspicions(
  silences: Silences,
  heartbeatMs: number,
  intervals: number,
): Expected {
  const seen = silencesBeyond(silences, intervals);
  if (seen > 0) return meanBehind(seen);
  let from = Math.ceil(intervals) - 1;
  while (from > 0 && silencesBeyond(silences, from) < tailMin) from--;
  // Without a tail, the estimate starts from all heartbeats, late or not.
  const base =
    from > 0 ? silencesBeyond(silences, from) : Math.floor(silences.watchedMs / heartbeatMs);
  let further = 0;
  for (let at = from + 1; at < intervals; at++) further += silencesBeyond(silences, at);
  if (base === 0) return meanBehind(0);
  const survive = partOf(further, further + base);
  const steps = intervals - from;
  const mean = meanBehind(base);
  const { high } = meanBehind(0);
  return {
    value: Math.min(high, mean.value * survive.value ** steps),
    low: mean.low * survive.low ** steps,
    high: from === 0 ? high : Math.min(high, mean.high * survive.high ** steps),
  };
}

/** Converts an expected number to a different length of time. */
export function scaled({ value, low, high }: Expected, factor: number): Expected {
  return { value: value * factor, low: low * factor, high: high * factor };
}

/** Returns the expected false suspicions per year in a cluster with `pairs` pairs of an observer and a peer. */
export function perYear(
  silences: Silences,
  heartbeatMs: number,
  intervals: number,
  pairs: number,
): Expected {
  const factor = silences.watchedMs === 0 ? Number.NaN : (yearMs * pairs) / silences.watchedMs;
  return scaled(falseSuspicions(silences, heartbeatMs, intervals), factor);
}

/** The minimum slost_count. A peer is never suspect before two consecutive heartbeats are lost. */
export const lostCountMin = 3;
const lostCountMax = 1000;

/**
 * Returns the lowest slost_count for which at most `yearlyMax` false suspicions are expected per year, or null if
 * there is none. If `by` is `high`, the sample must be long enough to confirm it.
 */
export function proposedCount(
  silences: Silences,
  heartbeatMs: number,
  pairs: number,
  yearlyMax: number,
  by: 'value' | 'high' = 'value',
): number | null {
  for (let count = lostCountMin; count <= lostCountMax; count++) {
    if (perYear(silences, heartbeatMs, count, pairs)[by] <= yearlyMax) return count;
  }
  return null;
}

/** `longerMs` tries longer samples in steps of a quarter, up to this multiple of the present length. */
const longerStep = 1.25;
const longerMax = 1e9;

/**
 * Returns how much longer each pair must be watched, if conditions stay the same, until the sample can confirm that
 * a slost_count is acceptable. null if no sample would be long enough.
 */
export function longerMs(
  silences: Silences,
  heartbeatMs: number,
  pairs: number,
  yearlyMax: number,
  count: number,
): number | null {
  for (let times = 1; times <= longerMax; times *= longerStep) {
    const longer: Silences = {
      watchedMs: silences.watchedMs * times,
      late: silences.late.map(([from, seen]) => [from, seen * times] as const),
      suspected: silences.suspected * times,
    };
    if (perYear(longer, heartbeatMs, count, pairs).high <= yearlyMax) {
      return ((times - 1) * silences.watchedMs) / pairs;
    }
  }
  return null;
}
