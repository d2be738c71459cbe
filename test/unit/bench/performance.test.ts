/** Tests the page that compares Holdfast with its peers, and the results from which it is made. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { profileTimeouts, shipped } from '../../../bench/detection/timeouts.ts';
import { performanceText } from '../../../bench/report/performance.ts';
import { parseResults } from '../../../bench/suite/form.ts';
import { parseClusterConfig } from '../../../src/config/index.ts';
import { mirrorProfiles } from '../../../src/core/mirror/timing.ts';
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
