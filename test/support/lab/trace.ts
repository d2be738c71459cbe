/** Runs `holdfast trace` in a lab. */
import assert from 'node:assert/strict';
import { traceText } from '../../../src/cli/trace-text.ts';
import type { TraceReport } from '../../../src/contract/trace.ts';
import type { LabCluster } from '../../../src/lab/cluster.ts';

export async function trace(
  cluster: LabCluster,
  ...words: readonly string[]
): Promise<TraceReport> {
  const line = ['trace', '--json', '--seconds', '3', ...words];
  const { stdout } = await cluster.lab
    .host('s1')
    .exec(['holdfast', ...line], { timeoutMs: 120_000 });
  return JSON.parse(stdout) as TraceReport;
}

/** Checks the outcome, and that the operator reads all of these. */
export function assertTold(
  report: TraceReport,
  outcome: TraceReport['outcome'],
  ...patterns: readonly (RegExp | string)[]
): void {
  const text = traceText(report);
  assert.equal(report.outcome, outcome, text);
  for (const pattern of patterns) assert.match(text, new RegExp(pattern));
}
