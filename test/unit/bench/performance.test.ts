/** Tests the page that compares Holdfast with its peers, and the results from which it is made. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { yearlySuspicions } from '../../../bench/detection/loss-model.ts';
import { profileTimeouts, shipped } from '../../../bench/detection/timeouts.ts';
import { failoverChart } from '../../../bench/report/failover-chart.ts';
import { performanceText } from '../../../bench/report/performance.ts';
import { parseResults } from '../../../bench/suite/form.ts';
import { parseClusterConfig } from '../../../src/config/index.ts';
import { mirrorProfiles } from '../../../src/core/mirror/timing.ts';
import { Chance } from '../../../src/sim/kit.ts';
import { config } from '../../support/config/fixtures.ts';
import { read } from '../../support/house/source.ts';

const stored = read('docs/reference/performance.json');
const results = parseResults(stored);
const page = performanceText(results, '');
const rowsOf = (name: string) =>
  results
    .filter(({ bench }) => bench === name)
    .flatMap(({ tables }) => tables.flatMap(({ rows }) => rows));

test('false suspicions are forecast for the timeouts that the profiles have', () => {
  const { heartbeatMs, lostCount } = config(
    parseClusterConfig(
      '<cluster><lans><lan name="a"><node name="s1" addr="10.0.0.1"/></lan></lans></cluster>',
    ),
  );
  assert.deepEqual(shipped, { heartbeatMs, lostCount });
  for (const { profile, name, suspectMs } of profileTimeouts) {
    assert.equal(suspectMs, Math.max(mirrorProfiles[profile].suspectMs, heartbeatMs * lostCount));
    const [timeout, forecast] = rowsOf('detection').find((row) => row.name === name)?.cells ?? [];
    assert.deepEqual(timeout, { value: suspectMs }, `${name}: run the benchmark again`);
    assert.ok(typeof forecast === 'string');
    assert.ok(page.includes(`| ${name} | ${suspectMs} | ${forecast} |`), name);
  }
});

test('a profile does not get the forecast for a timeout that it had before', () => {
  const { suspectMs } = mirrorProfiles.default;
  const former = stored.replaceAll(`{"value":${suspectMs}}`, `{"value":${2 * suspectMs}}`);
  const text = performanceText(parseResults(former), '');
  assert.ok(text.includes(`timing="default" | ${suspectMs} | not measured |`));
});

test('no packet takes a negative time', () => {
  assert.doesNotMatch(JSON.stringify(rowsOf('filter').map(({ cells }) => cells)), /"value":-/);
});

test('the page finds all its figures, and judges no targets', () => {
  assert.doesNotMatch(page, /not measured|MISSED|\|---.*\n\n/);
});

test('the calculation agrees with a count of simulated losses, with and without bursts', () => {
  const beats = 200_000;
  const years = (beats * shipped.heartbeatMs) / (2 * 365 * 86_400_000);
  const random = new Chance(1);
  for (const losses of [
    { rate: 0.5, again: 0.5, networks: 1 },
    { rate: 0.1, again: 0.5, networks: 1 },
    { rate: 0.3, again: 0.8, networks: 2 },
  ]) {
    const { rate, again, networks } = losses;
    let lost = Array.from({ length: networks }, () => false);
    let [inRow, counted] = [0, 0];
    for (let beat = 0; beat < beats; beat++) {
      lost = lost.map((was) => random.is(was ? again : (rate * (1 - again)) / (1 - rate)));
      inRow = lost.includes(false) ? 0 : inRow + 1;
      if (inRow === 4) counted++;
    }
    const ratio = counted / (years * yearlySuspicions(losses, 4 * shipped.heartbeatMs));
    assert.ok(Math.abs(ratio - 1) < 0.1, `${JSON.stringify(losses)}: ${ratio}`);
  }
});

test('the chart finds all its bars, and draws none without a measurement', () => {
  assert.equal(failoverChart(results, '').match(/<rect x=/g)?.length, 11);
  assert.doesNotMatch(failoverChart([], ''), /<rect x=|NaN/);
});
