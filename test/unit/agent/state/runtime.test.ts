/** Tests what a new agent takes over of a farm from the state in /run. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { it, type TestContext } from 'node:test';
import { farmSnapshot } from '../../../../src/core/farm/machine.ts';
import { encodeJson } from '../../../../src/system/codec.ts';
import { farmToAdopt, RuntimeFile } from '../../../../src/agent/state/runtime.ts';
import { Bench } from '../../../support/core/farm-bench.ts';

const farm = farmSnapshot(Bench.whole(2).state(1));
const serving = { phase: 'serving', after: 'start', loops: [], leaseSlot: 0 };

/** Stores the state, and returns what an agent below the holdfastd with this boot number adopts. */
function adopted(t: TestContext, state: object, boot: string) {
  const run = mkdtempSync(join(tmpdir(), 'holdfast-runtime-'));
  t.after(() => rmSync(run, { recursive: true }));
  mkdirSync(join(run, 'modules'));
  writeFileSync(join(run, 'modules', 'web.state'), encodeJson({ ...serving, ...state }));
  const runtime = new RuntimeFile(run, 'web').read();
  assert.ok(runtime !== null);
  return farmToAdopt(runtime, boot);
}

it('a claim stays in force below the same holdfastd', (t) => {
  assert.equal(adopted(t, { farm, beatBoot: '7' }, '7')?.settled, true);
});

it('a claim that the agent gave up stays ended', (t) => {
  const ended = { ...farm, settled: false };
  assert.equal(adopted(t, { farm: ended, beatBoot: '7' }, '7')?.settled, false);
});

it('a claim ends with its holdfastd, but the orders of operators remain', (t) => {
  const snapshot = adopted(t, { farm: { ...farm, draining: true }, beatBoot: '7' }, '8');
  assert.equal(snapshot?.settled, false);
  assert.equal(snapshot?.draining, true);
});

it('an update from a version that stored neither field moves no client', (t) => {
  const { settled: _absent, ...older } = farm;
  assert.equal(adopted(t, { farm: older }, '7')?.settled, true);
});
