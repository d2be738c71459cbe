/** Provides Prometheus' own checks, and what the rules and the dashboard ask of the metrics. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { read, root } from './house/source.ts';

export const rulesFile = 'packaging/prometheus/holdfast.rules.yml';
export const dashboardFile = 'packaging/grafana/holdfast.json';

/** Runs promtool in the root of the repository, and fails with its output unless it is content. */
export function promtool(args: readonly string[], input = ''): void {
  const run = spawnSync('promtool', args, { cwd: root, input, encoding: 'utf8' });
  assert.equal(run.status, 0, `${run.error?.message ?? ''}${run.stdout}${run.stderr}`);
}

const namesIn = (text: string): string[] => [...new Set(text.match(/\bholdfast_\w+/g))];

/** Only the agents of farms, and those with distant copies or backups, have some of the metrics. */
const kindOf = (name: string): string =>
  /^holdfast_(?:replica_)?(farm|distant|backup)_/.exec(name)?.[1] ?? 'pair';

/**
 * Checks pages that real agents have written. promtool must accept them, and the manual must list each of their
 * metrics. Together, they must contain every metric of this kind that the rules or the dashboard name.
 */
export function assertMetrics(
  pages: readonly string[],
  kind: 'pair' | 'farm' | 'distant' | 'backup',
): void {
  for (const page of pages) promtool(['check', 'metrics'], page);
  const all = pages.join('');
  const wanted = namesIn(read(rulesFile) + read(dashboardFile)).filter(
    (name) => kindOf(name) === kind,
  );
  const missing = wanted.filter((name) => !new RegExp(`^${name}[{ ]`, 'm').test(all));
  assert.ok(wanted.length > 0);
  assert.deepEqual(missing, [], 'named by the rules or the dashboard, but not written');
  const listed = new Set(namesIn(read('docs/reference/metrics.md')));
  const families = namesIn(all.match(/^# TYPE \S+/gm)?.join('\n') ?? '');
  assert.deepEqual(
    families.filter((name) => !listed.has(name)),
    [],
    'missing from the manual',
  );
}
