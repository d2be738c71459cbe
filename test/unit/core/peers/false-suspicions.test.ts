import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  countsOf,
  falseSuspicions,
  meanBehind,
  perYear,
  proposedCount,
  type Silences,
  silencesBeyond,
  sumOf,
} from '../../../../src/core/peers/false-suspicions.ts';

const heartbeatMs = 50;

/**
 * Returns a generator of numbers from 0 (inclusive) to 1 (exclusive), which is the same for the
 * same seed. It uses the high bits of an LCG by Knuth.
 */
function randomOf(seed: number): () => number {
  let state = BigInt(seed);
  return () => {
    state = BigInt.asUintN(64, state * 6364136223846793005n + 1442695040888963407n);
    return Number(state >> 11n) / 2 ** 53;
  };
}

/**
 * Returns what the heartbeat thread would count if each heartbeat were lost with this probability.
 */
function lossy(loss: number, beats: number, random: () => number): Silences {
  const counts = new Map<number, number>();
  let lost = 0;
  for (let beat = 0; beat < beats; beat++) {
    if (random() < loss) {
      lost++;
      continue;
    }
    // The heartbeat was on time, or late by less than an eighth of an interval.
    counts.set(8 * lost, (counts.get(8 * lost) ?? 0) + 1);
    lost = 0;
  }
  return {
    watchedMs: beats * heartbeatMs,
    late: [...counts].sort(([a], [b]) => a - b),
    suspected: 0,
  };
}

describe('what silences say about timeouts', () => {
  test('a silence counts for the timeouts that it would have exceeded', () => {
    // One, two and nine consecutive heartbeats were lost. The last bin is 4 eighths wide.
    const late = [
      [0, 100],
      [8, 5],
      [16, 2],
      [17, 1],
      [72, 1],
    ] as const;
    const silences = { watchedMs: 10_000, late, suspected: 0 };
    const beyond = [2, 3, 4, 9, 11].map((intervals) => silencesBeyond(silences, intervals));
    assert.deepEqual(beyond, [4, 2, 1, 1, 0]);
  });

  test('limits of a mean behind a count: close to the exact ones of Poisson', () => {
    for (const [count, low, high] of [
      [0, 0, 3.69],
      [1, 0.025, 5.57],
      [5, 1.62, 11.67],
      [20, 12.22, 30.89],
      [100, 81.36, 121.63],
    ] as const) {
      const found = meanBehind(count);
      assert.ok(Math.abs(found.low - low) < 0.05, `${count}: ${found.low}`);
      assert.ok(Math.abs(found.high - high) < 0.05, `${count}: ${found.high}`);
    }
    assert.deepEqual(countsOf({ value: 20, low: 20, high: 20 }), { low: 12, high: 29 });
  });

  test('a short sample holds the truth in its interval, also beyond what it saw', () => {
    const beats = 4000;
    let [held, seen, beyond] = [0, 0, 0];
    for (const loss of [0.05, 0.1, 0.3]) {
      for (let run = 1; run <= 40; run++) {
        const sample = lossy(loss, beats, randomOf(7919 * run + 13));
        for (const intervals of [2, 3, 4, 5, 6]) {
          const { low, high } = falseSuspicions(sample, heartbeatMs, intervals);
          const mean = beats * (1 - loss) * loss ** intervals;
          if (silencesBeyond(sample, intervals) > 0) seen++;
          else beyond++;
          if (low <= mean && mean <= high) held++;
        }
      }
    }
    assert.ok(seen > 100 && beyond > 100, `${seen} seen, ${beyond} beyond`);
    const share = held / (seen + beyond);
    assert.ok(share >= 0.94, `${share} of the intervals hold the truth`);
  });

  test('a calm sample promises no more than its length allows', () => {
    const watchedMs = 600_000;
    const calm = { watchedMs, late: [[0, 6000]] as const, suspected: 0 };
    const { value, high } = perYear(calm, heartbeatMs, 3, 1);
    assert.ok(value < 1);
    // The rule of three for a sample of ten minutes: this many suspicions per year are possible
    // even if none was seen.
    assert.ok(high > 150_000 && high < 250_000, `${high}`);
    assert.equal(proposedCount(calm, heartbeatMs, 1, 1), 3);
  });

  test('the proposal grows with the loss', () => {
    const counts = [0.0001, 0.01, 0.1, 0.3].map((loss) =>
      proposedCount(lossy(loss, 1_000_000, randomOf(3)), heartbeatMs, 2, 1),
    );
    assert.deepEqual(
      counts,
      counts.toSorted((a, b) => Number(a) - Number(b)),
    );
    assert.ok(Number(counts[0]) <= 4, `${counts.join()}`);
    assert.ok(Number(counts[3]) >= 14, `${counts.join()}`);
  });

  test('two looks at the same counters: what came between them', () => {
    const before = {
      watchedMs: 1000,
      late: [
        [0, 5],
        [8, 1],
      ] as const,
      suspected: 1,
    };
    const now = {
      watchedMs: 3000,
      late: [
        [0, 9],
        [8, 1],
        [16, 2],
      ] as const,
      suspected: 3,
    };
    assert.deepEqual(sumOf([now], [before]), {
      watchedMs: 2000,
      late: [
        [0, 4],
        [16, 2],
      ],
      suspected: 2,
    });
  });
});
