import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { isDue, livePlan } from '../../../../src/agent/planned/drill-plan.ts';
import { DrillReports } from '../../../../src/agent/drill/drill-reports.ts';
import type { ModuleStatus } from '../../../../src/contract/agent.ts';
import type { DrillReport } from '../../../../src/contract/protection.ts';
import { mirrorStatus } from '../../../support/agent/protection-world.ts';
import { farmStatus, moduleStatus } from '../../../support/cli/fake.ts';

const report = (wallMs: number, outcome: DrillReport['outcome']): DrillReport => ({
  module: 'db',
  kind: 'rehearsal',
  node: 'n2',
  beganWallMs: wallMs,
  endedWallMs: wallMs,
  outcome,
  recoveryMs: null,
  reason: null,
  log: [],
});

test('reports are stored once, and interrupted drills neither hide nor displace a failure', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-drills-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const first = await DrillReports.open(folder);
  const failed = report(1, 'failed');
  await first.add([failed, { ...failed, kind: 'of a later version' }]);
  await first.add([
    failed,
    ...Array.from({ length: 40 }, (_, at) => report(2 + at, 'interrupted')),
  ]);
  const second = await DrillReports.open(folder);
  assert.equal(second.all.length, 31);
  assert.deepEqual(second.lastOf('n2'), [failed]);
  assert.deepEqual(second.lastOf('n1'), []);
});

test('neither live drills nor the rehearsals of another server displace the last rehearsal', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-drills-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const reports = await DrillReports.open(folder);
  const [repaired, live] = [report(2, 'passed'), { ...report(3, 'passed'), kind: 'live' }];
  const theirs = Array.from({ length: 40 }, (_, at) => ({
    ...report(4 + at, 'passed'),
    node: 'n1',
  }));
  await reports.add([report(1, 'failed'), repaired, live, ...theirs]);
  assert.deepEqual(reports.lastOf('n2'), [live, repaired]);
});

test('a rehearsal is due unless this standby has a recent result', () => {
  assert.ok(!isDue([report(950, 'failed')], 'n2', 100, 1000));
  assert.ok(isDue([report(950, 'passed')], 'n1', 100, 1000));
  assert.ok(
    isDue(
      [report(5000, 'passed'), report(950, 'interrupted'), report(900, 'passed')],
      'n2',
      100,
      1000,
    ),
  );
});

test('a live drill leaves out drained servers, and needs two others', () => {
  const on = (node: string, draining: boolean) =>
    [node, moduleStatus({ farm: farmStatus({ draining, members: ['n1', 'n2', 'n3'] }) })] as const;
  assert.deepEqual(livePlan('web', [on('n3', false), on('n2', true), on('n1', false)]).nodes, [
    'n1',
    'n3',
  ]);
  assert.throws(() => livePlan('web', [on('n1', false), on('n2', true)]), { code: 'HF-DRILL-057' });
  assert.throws(() => livePlan('web', [['n1', moduleStatus({ mode: 'light', farm: null })]]), {
    code: 'HF-DRILL-052',
  });
});

test('a live drill of a mirror names its limit beforehand', () => {
  const on = (node: string, state: 'PRIM' | 'SECOND', more: object) => {
    const { pair, ...status } = mirrorStatus(state);
    const peer = { ...pair?.peer, node: node === 'n1' ? 'n2' : 'n1' };
    return [node, { ...status, pair: { ...pair, peer, ...more } } as ModuleStatus] as const;
  };
  const plan = (own: object, other: object) =>
    livePlan('db', [on('n1', 'PRIM', own), on('n2', 'SECOND', other)]).consequence;
  assert.match(plan({ startLimitMs: 48_000 }, { startLimitMs: null }), /on n2 within 48 s,/);
  assert.match(plan({ startLimitMs: 48_000 }, { startLimitMs: 51_000 }), /on n2 within 51 s,/);
  assert.match(plan({ startLimitMs: 48_000 }, {}), /earlier version/);
});

test('a report from the future hides no later one, on any server', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-drills-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const own = await DrillReports.open(folder);
  const other = await DrillReports.open(mkdtempSync(join(folder, 'other')));
  const [ahead, failed] = [report(Date.now() + 3e10, 'passed'), report(Date.now(), 'failed')];
  await own.add([ahead]);
  await own.add([failed]);
  // These come from a server that does not know `orderMs`.
  for (const store of [own, other]) await store.merge([ahead, failed, report(1, 'passed')]);
  await other.merge(own.all);
  for (const store of [own, other, await DrillReports.open(folder)])
    assert.equal(store.lastOf('n2')[0]?.outcome, 'failed');
  await own.add([report(2, 'passed')]);
  assert.equal(own.lastOf('n2')[0]?.endedWallMs, 2);
});
