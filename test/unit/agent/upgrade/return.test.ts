import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { lookMs } from '../../../../src/agent/upgrade/moves.ts';
import type { AutomaticStatus, ModuleStatus } from '../../../../src/contract/agent.ts';
import { NoteFile } from '../../../../src/agent/state/restart-note.ts';
import { ranOf } from '../../../../src/agent/upgrade/restart-record.ts';
import { restartOf } from '../../../../src/agent/upgrade/restart-plan.ts';
import { PlannedRestart, type RestartPorts } from '../../../../src/agent/upgrade/restart.ts';
import { farmStatus, moduleStatus, nodeStatus } from '../../../support/cli/fake.ts';
import { eventually } from '../../../support/lab/support.ts';

function mirror(state: ModuleStatus['state'], peer: string): ModuleStatus {
  const pair = { peer: { node: peer }, arbiter: { state: 'ok' } } as AutomaticStatus;
  return moduleStatus({ name: 'db', mode: 'mirror', farm: null, state, pair });
}

/** Lets n1 return from a restart with a module that is ready. The test decides what n2 says and what time it is. */
function comeBack(t: TestContext, own: ModuleStatus, other: ModuleStatus) {
  const run = mkdtempSync(join(tmpdir(), 'holdfast-return-'));
  t.after(() => rmSync(run, { recursive: true }));
  const world = { other, nowMs: 0 };
  const n1 = nodeStatus('n1', [own]);
  const n2 = () => nodeStatus('n2', [world.other]);
  new NoteFile(run).write({ daemon: 1, atMs: 0, modules: [ranOf(own, 'n1', run)] });
  const restart = new PlannedRestart({
    run,
    agent: { node: 'n1', status: () => n1, onEvent: () => () => {} },
    unit: { daemon: async () => 2 },
    nowMs: () => world.nowMs,
    other: () => ({ ask: async () => n2() }),
    silence: async () => {},
    record: () => {},
    balancerNoticeMs: () => 30_000,
  } as unknown as RestartPorts);
  restart.resume();
  const step = async () => (await restart.status()).step;
  /** Resolves with what n1 waits for, once it is only waiting for n2. That is empty if it is back. */
  const waitsFor = () =>
    eventually('the start of the module', async () => {
      const reasons = (await step())?.reasons.join('; ');
      if (reasons === undefined) return '';
      return reasons === '' || reasons.endsWith('is starting') ? null : reasons;
    });
  const back = () =>
    eventually('the end of the restart', async () => ((await step()) ? null : true));
  return { world, waitsFor, back, risksOfN2: () => restartOf(n2(), [n1]).risks };
}

describe('a server that returns from its restart', () => {
  const apart = moduleStatus({ farm: farmStatus({ leader: 'n2', members: ['n2'] }) });

  test('is not back until it has joined its farm, so the next restart is not refused', async (t) => {
    const { world, waitsFor, back, risksOfN2 } = comeBack(t, moduleStatus(), apart);
    assert.equal(await waitsFor(), 'n2 does not count n1 among the members of web yet');
    assert.match(risksOfN2().join(), /no other server serves it/);
    world.other = moduleStatus();
    await back();
    assert.deepEqual(risksOfN2(), []);
  });

  test('is not back until the primary no longer runs alone', async (t) => {
    const second = mirror('SECOND', 'n2');
    const { world, waitsFor, back, risksOfN2 } = comeBack(t, second, mirror('ALONE', 'n1'));
    assert.equal(await waitsFor(), 'db still runs alone on n2');
    world.other = mirror('PRIM', 'n1');
    await back();
    assert.deepEqual(risksOfN2(), []);
  });

  test('does not wait forever for a farm that stays split', async (t) => {
    const { world, waitsFor, back } = comeBack(t, moduleStatus(), apart);
    assert.match(await waitsFor(), /does not count n1/);
    world.nowMs += 60_000;
    await back();
  });

  const member = (offer: { addr: string; port: number; active: boolean }) =>
    moduleStatus({ takesClients: true, offers: [offer] });
  const open = { addr: '::', port: 9010, active: true };

  test('is not back until its health port has been open for the notice', async (t) => {
    const offer = { ...open, active: false };
    const { world, waitsFor, back } = comeBack(t, member(offer), member(open));
    assert.equal(await waitsFor(), 'the clients of web may not be sent to n1 yet');
    offer.active = true;
    for (const nowMs of [5000, 34_999]) {
      world.nowMs = nowMs;
      await delay(lookMs);
      assert.notEqual(await waitsFor(), '');
    }
    world.nowMs = 35_000;
    await back();
  });

  test('does not stand in for the next server if its health port stays closed', async (t) => {
    const closed = member({ ...open, active: false });
    const { world, waitsFor, back, risksOfN2 } = comeBack(t, closed, member(open));
    await waitsFor();
    world.nowMs += 60_000;
    await back();
    assert.match(risksOfN2().join(), /no other server serves it/);
    world.other = closed;
    assert.deepEqual(risksOfN2(), []);
  });

  test('does not wait for a server on which the farm is stopped', async (t) => {
    const { waitsFor } = comeBack(t, moduleStatus(), { ...apart, state: 'STOP' });
    assert.equal(await waitsFor(), '');
  });
});
