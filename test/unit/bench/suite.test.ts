/**
 * Tests what all benchmarks share: figures with their intervals, targets, tables, comparisons and
 * the common form.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { renderPage } from '../../../bench/report/page.ts';
import { comparisonOf } from '../../../bench/suite/against.ts';
import { type Bench, resultOf, Run } from '../../../bench/suite/bench.ts';
import { merged } from '../../../bench/suite/docs.ts';
import { parseResults, type Result, verdictOf } from '../../../bench/suite/form.ts';
import { histogramOf, pointsOf } from '../../../bench/suite/histogram.ts';
import { tableText, targetsText } from '../../../bench/suite/print.ts';
import { median, medianOf, plain, randomOf, ratioOf } from '../../../bench/suite/statistics.ts';

/** Returns runs that are spread over a range of a tenth around a value. */
function runsAround(value: number, seed: number): readonly number[] {
  const random = randomOf(seed);
  return Array.from({ length: 20 }, () => value * (0.95 + 0.1 * random()));
}

describe('figures', () => {
  test('a median has an interval that holds it, the same each time', () => {
    const runs = runsAround(100, 1);
    const { value, low = Number.NaN, high = Number.NaN } = medianOf(runs);
    assert.equal(value, median(runs));
    assert.ok(value !== null && low <= value && value <= high && high - low < 10);
    assert.deepEqual(medianOf(runs), medianOf(runs));
  });

  test('a run without a figure does not count', () => {
    assert.equal(medianOf([3, Number.NaN, 1, 2]).value, 2);
    assert.equal(ratioOf([4, Number.NaN, 4], [2, 2, 2]).value, 2);
    assert.equal(medianOf([Number.NaN]).value, null);
  });

  test('a slowdown of a fifth is outside, none is inside', () => {
    const base = runsAround(100, 1);
    const slower = ratioOf(runsAround(120, 2), base);
    assert.ok((slower.low ?? 0) > 1.1 && (slower.high ?? 9) < 1.3, JSON.stringify(slower));
    const same = ratioOf(runsAround(100, 3), base);
    assert.ok((same.low ?? 9) < 1 && (same.high ?? 0) > 1, JSON.stringify(same));
  });

  test('what slows both sides of a run down is not in their ratio', () => {
    const drift = Array.from({ length: 20 }, (_, run) => 1 + run);
    const { low, high } = ratioOf(
      drift.map((each) => 3 * each),
      drift,
    );
    assert.ok(low !== undefined && high !== undefined && high - low < 1e-9, `${low}-${high}`);
  });

  test('too few runs have no interval, none at all no figure', () => {
    assert.deepEqual(medianOf([5]), { value: 5 });
    assert.deepEqual(medianOf([]), { value: null });
    assert.deepEqual(plain(Number.POSITIVE_INFINITY), { value: null });
  });
});

test('a histogram keeps each value to a thousandth', () => {
  const points = pointsOf(histogramOf(Array.from({ length: 1000 }, (_, at) => (at + 1) / 10)));
  for (const part of [0.01, 0.5, 0.99, 1]) {
    const [value = Number.NaN] = points.find((point) => point[1] === part) ?? [];
    assert.ok(Math.abs(value / (100 * part) - 1) < 0.002, `${value} at ${part}`);
  }
  assert.deepEqual(pointsOf(histogramOf([])), []);
});

const bench: Bench = {
  name: 'sums',
  needsRoot: false,
  options: { rounds: { type: 'string' } },
  run: async (run) => ({
    title: 'sums',
    tables: [
      {
        title: 'time',
        columns: [
          { name: 'p50 us', digits: 1, interval: true },
          { name: 'kind', digits: 0 },
        ],
        rows: [
          { name: 'one', cells: [medianOf(runsAround(run.count('rounds', 10, 1, 99), 1)), 'x'] },
        ],
      },
    ],
    targets: [
      { id: 'a', what: 'a', figure: plain(1), digits: 0, relation: '<', limit: 2 },
      { id: 'b', what: 'b', figure: plain(1), digits: 0, relation: '>=', limit: 2 },
      { id: 'c', what: 'c', figure: plain(null), digits: 0, relation: '=', limit: 2 },
    ],
  }),
};

const stored = (result: Result) => parseResults(JSON.stringify(result));

describe('a result', () => {
  test('is read as it was written, and nothing else is', async () => {
    const result = await resultOf(bench, ['--quick']);
    assert.deepEqual(stored(result), [result]);
    assert.throws(() => parseResults('{"bench":"sums"}'), /no result of a bench/);
    assert.throws(() => parseResults(JSON.stringify({ ...result, form: 2 })), /form/);
  });

  test('says of each target whether it is met', async () => {
    const { targets } = await resultOf(bench, []);
    assert.deepEqual(targets.map(verdictOf), ['met', 'MISSED', 'not measured']);
    assert.match(targetsText(targets), /^b +1 +>= 2 +MISSED$/m);
  });

  test('a difference below 0 is noise, and meets only an upper limit beyond that noise', () => {
    const target = { id: 'a', what: 'a', digits: 0, relation: '<', limit: 2 } as const;
    assert.equal(verdictOf({ ...target, figure: plain(-1) }), 'met');
    assert.equal(verdictOf({ ...target, figure: plain(-3) }), 'not measured');
    assert.equal(verdictOf({ ...target, relation: '>=', figure: plain(-1) }), 'not measured');
    assert.equal(verdictOf({ ...target, figure: plain(0) }), 'met');
  });

  test('the page names the benches that have none, as they failed', async () => {
    const result = await resultOf(bench, []);
    assert.match(
      renderPage([result], ['resync', 'micro']),
      /benchmarks failed and are not on this page: resync, micro\./,
    );
    assert.doesNotMatch(renderPage([result]), /benchmarks failed/);
  });

  test('is printed with its intervals', async () => {
    const { tables } = await resultOf(bench, []);
    assert.match(tables.map(tableText).join(''), /one +\d+\.\d \(\d+\.\d-\d+\.\d\) +x$/m);
  });

  test('beside an earlier one: a change counts where the intervals do not meet', async () => {
    const [then, same, slower] = [
      await resultOf(bench, []),
      await resultOf(bench, []),
      await resultOf(bench, ['--rounds', '12']),
    ];
    assert.deepEqual(comparisonOf(same, then).rows[0]?.cells[3], 'within');
    const [row] = comparisonOf(slower, then).rows;
    assert.equal(row?.cells[3], 'CHANGED');
    assert.match(tableText(comparisonOf(slower, then)), / 20\.0 +CHANGED$/m);
  });

  test('takes the place of the former one of its bench in the documentation', async () => {
    const result = await resultOf(bench, []);
    const [former, other] = [
      { ...result, title: 'before' },
      { ...result, bench: 'others' },
    ];
    assert.deepEqual(merged([other, former], [result]), [other, result]);
    assert.throws(() => merged([], [{ ...result, quick: true }]), /full runs only/);
  });
});

describe('a run', () => {
  test('takes no number outside its limits', () => {
    const run = new Run({ rounds: '7', jobs: 'b', sides: 'a,x' });
    assert.equal(run.count('rounds', 1, 1, 10), 7);
    assert.equal(run.count('other', 3, 1, 10), 3);
    assert.throws(() => run.count('rounds', 1, 1, 5), /--rounds is a whole number from 1 to 5/);
    assert.deepEqual(run.some('jobs', ['a', 'b']), ['b']);
    assert.throws(() => run.some('sides', ['a', 'b']), /--sides is one or more of a,b/);
  });

  test('ends what it began, the last first, once, also after a failure', async () => {
    const run = new Run({});
    const ended: number[] = [];
    const early = run.atEnd(async () => ended.push(1));
    run.atEnd(async () => ended.push(2));
    run.atEnd(() => Promise.reject(new Error('stuck')));
    run.atEnd(async () => ended.push(3));
    await early();
    await assert.rejects(run.end(), /stuck/);
    await run.end();
    assert.deepEqual(ended, [1, 3, 2]);
  });
});
