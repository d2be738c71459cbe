/** Tests figures over time: gaps, changes of the clock, and what survives a restart. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import {
  Figures,
  type Series,
  type Span,
  type Summary,
} from '../../../../src/agent/history/time-series.ts';
import { FiguresFile } from '../../../../src/agent/history/time-series-file.ts';
import { countsOf, quantileMs } from '../../../../src/agent/history/sampling.ts';

const load: Series = { name: 'load', title: 'Load', unit: '%', way: 'mean' };
const worst: Series = { name: 'worst', title: 'Worst', unit: 'ms', way: 'max' };
const step = 5000;
const long = 300_000;
/** The beginning of 5 minutes. */
const startMs = 6_000_000 * long;

class World {
  readonly figures = new Figures();
  readonly done: Summary[] = [];

  add(wallMs: number, value: number | null, bootMs = wallMs): void {
    const values = { load: value, worst: value };
    const sample = new Map([['db', { series: [load, worst], values }]]);
    const done = this.figures.add(sample, wallMs, bootMs);
    if (done !== null) this.done.push(done);
  }

  /** The last values of a series, the newest one last. */
  last(count: number, wallMs: number, span: Span = '1h', name = 'load'): (number | null)[] {
    const { series } = this.figures.history('db', span, wallMs);
    return series.find((one) => one.name === name)?.values.slice(-count) ?? [];
  }
}

describe('figures over time', () => {
  test('a time without a figure is a gap', () => {
    const w = new World();
    w.add(startMs, 1);
    w.add(startMs + step, null);
    w.add(startMs + 4 * step, 4);
    assert.deepEqual(w.last(7, startMs + 5 * step), [null, 1, null, null, null, 4, null]);
  });

  test('the last hour, and no more', () => {
    const w = new World();
    for (let index = 0; index < 1000; index++) w.add(startMs + index * step, index);
    const { fromWallMs, series } = w.figures.history('db', '1h', startMs + 999 * step);
    assert.equal(fromWallMs, startMs + 280 * step);
    assert.deepEqual([series[0]?.values.length, series[0]?.values[0]], [720, 280]);
    assert.deepEqual(w.last(2, startMs + 1000 * step + 3_600_000), [null, null]);
  });

  test('5 minutes become one figure', () => {
    const w = new World();
    for (let index = 0; index < 61; index++) w.add(startMs + index * step, index);
    assert.deepEqual(w.last(2, startMs + long, '7d'), [29.5, 60]);
    assert.deepEqual(w.last(2, startMs + long, '7d', 'worst'), [59, 60]);
    assert.deepEqual(w.done, [{ slot: startMs / long, values: { db: { load: 29.5, worst: 59 } } }]);
  });

  test('a clock that is set back leaves no figures in the future', () => {
    const w = new World();
    for (let index = 0; index < 10; index++) w.add(startMs + index * step, index);
    w.add(startMs + 3 * step, 33, startMs + 10 * step);
    assert.deepEqual(w.last(8, startMs + 6 * step), [null, 0, 1, 2, 33, null, null, null]);
    // What was measured before the change is not part of these 5 minutes any more.
    assert.deepEqual(w.last(1, startMs + 6 * step, '7d'), [33]);
  });

  test('7 days survive a restart, except the line that a power failure cut off', async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'holdfast-figures-'));
    t.after(() => rmSync(folder, { recursive: true, force: true }));
    const slot = startMs / long;
    const of = (at: number, value: number): Summary => ({
      slot: at,
      values: { db: { load: value } },
    });
    const file = new FiguresFile(folder);
    for (const day of [9, 6, 0]) await file.append(of(slot - day * 288, day));
    assert.equal(readdirSync(folder).length, 2, 'older days are removed');
    const [newest = ''] = readdirSync(folder).toSorted().toReversed();
    appendFileSync(
      join(folder, newest),
      '\n0badc0de {"slot":5,"values":{}}\n00000000 \n12345678 {"slo',
    );
    await new FiguresFile(folder).append(of(slot + 2, 2));
    const w = new World();
    await new FiguresFile(folder).load(slot + 3, (summary) =>
      w.figures.restore(summary, () => load),
    );
    assert.deepEqual(w.last(4, startMs + 3 * long, '7d'), [0, null, 2, null]);
    w.add(startMs + 3 * long, 3);
    assert.deepEqual(w.last(4, startMs + 3 * long, '7d'), [0, null, 2, 3]);
    assert.equal(w.last(6 * 288 + 4, startMs + 3 * long, '7d')[0], 6);
  });
});

test('quantiles of the durations between two readings of an engine', () => {
  const before = countsOf('80:5,92:10');
  assert.equal(quantileMs(before, countsOf('80:5,92:10'), 0.5), null);
  const now = countsOf('80:104,92:11');
  // 2^20 ns and 2^23 ns, and a quarter more: the upper ends of their buckets.
  assert.equal(quantileMs(before, now, 0.5), (1.25 * 2 ** 20) / 1e6);
  assert.equal(quantileMs(before, now, 1), (1.25 * 2 ** 23) / 1e6);
  assert.equal(quantileMs(before, countsOf('80:1'), 0.5), null, 'the engine was restarted');
});
