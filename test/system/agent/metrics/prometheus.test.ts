/** Tests the files for Prometheus and Grafana with promtool. test/system/lab/pair.test.ts lets a real Prometheus use them. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { read } from '../../../support/house/source.ts';
import { dashboardFile, promtool, rulesFile } from '../../../support/prometheus.ts';

const unitTests = 'test/fixtures/prometheus/rules.test.yml';

test('the rules fire when they should, and only then', () => {
  promtool(['check', 'rules', '--lint-fatal', rulesFile]);
  promtool(['test', 'rules', unitTests]);
});

test('each rule has a unit test, and a row in the manual', () => {
  const names = Array.from(read(rulesFile).matchAll(/- alert: (\w+)/g), ([, name = '']) => name);
  assert.ok(names.length > 10);
  const [tests, manual] = [read(unitTests), read('docs/operate/prometheus.md')];
  for (const name of names) {
    assert.ok(tests.includes(`alertname="${name}"`), name);
    assert.ok(manual.includes(`| \`${name}\` |`), name);
  }
});

test('each query of the dashboard is valid', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'hf-dashboard-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const { panels } = JSON.parse(read(dashboardFile)) as {
    readonly panels: readonly { readonly targets?: readonly { readonly expr: string }[] }[];
  };
  const rules = panels
    .flatMap(({ targets = [] }) => targets)
    .map(({ expr }, at) => ({
      record: `query${at}`,
      expr: expr.replace('$__rate_interval', '1m'),
    }));
  assert.ok(rules.length > 10);
  // JSON is also YAML.
  const file = join(folder, 'queries.yml');
  writeFileSync(file, JSON.stringify({ groups: [{ name: 'dashboard', rules }] }));
  promtool(['check', 'rules', file]);
});
