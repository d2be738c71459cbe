/** Runs rehearsals on the secondary `b` of a pair, and keeps them going for as long as a test needs. */
import assert from 'node:assert/strict';
import type { DrillReport } from '../../../src/contract/protection.ts';
import type { Host } from '../../../src/lab/host.ts';
import { module, type Pair } from './pair-support.ts';
import { eventually } from './support.ts';

export const bin = `/etc/holdfast/modules/${module}/bin`;

/** A busy machine must not cause a takeover. */
export const patient = (xml: string): string => xml.replace('timing="default"', 'timing="vm"');

export async function sh(host: Host, script: string): Promise<string> {
  return (await host.exec(['sh', '-ec', script], { cwd: '/', timeoutMs: 180_000 })).stdout.trim();
}

export const until = (what: string, look: () => Promise<boolean>) =>
  eventually(what, async () => (await look()) || null, 90_000);

export function rehearse(pair: Pair): Promise<DrillReport> {
  const path = `/modules/${module}/drill`;
  return pair.cluster.client(pair.b).ask({ method: 'POST', path, json: {}, timeoutMs: 300_000 });
}

export function assertOutcome(report: DrillReport, outcome: string, code?: string): void {
  assert.deepEqual([report.outcome, report.reason?.code], [outcome, code], JSON.stringify(report));
}

/** Runs a rehearsal with another probe. */
export async function rehearseWith(pair: Pair, script: string): Promise<DrillReport> {
  const own = pair.b.readFile(`${bin}/probe`);
  pair.b.writeFile(`${bin}/probe`, `#!/bin/sh\n${script}\n`, 0o755);
  try {
    return await rehearse(pair);
  } finally {
    pair.b.writeFile(`${bin}/probe`, own, 0o755);
  }
}

/** Resolves when the application runs in a rehearsal. After `goOn`, the probe runs `script`. */
export async function holdRehearsal(pair: Pair, script = 'true') {
  const report = rehearseWith(pair, `sleep 4242; ${script}`);
  let early: unknown = null;
  void report.catch(String).then((end) => (early = end));
  let pid = '';
  await until('the probe to run', async () => {
    assert.equal(early, null, JSON.stringify(early));
    return (pid = await sh(pair.b, "pgrep -xf 'sleep 4242' || true")) !== '';
  });
  return { report, goOn: () => sh(pair.b, `kill ${pid}`).then(() => report) };
}

export function nothingLeft(host: Host): Promise<true> {
  const find = 'find /proc/[0-9]*/root -maxdepth 0 -lname /holdfast-rehearsal || true';
  return until('the processes of the rehearsal to end', async () => (await sh(host, find)) === '');
}

export async function assertEqualCopies(pair: Pair): Promise<void> {
  assert.equal((await pair.cluster.client(pair.a).verify(module)).differing, 0);
}
