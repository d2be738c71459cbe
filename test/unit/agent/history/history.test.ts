/** Tests that collecting figures cannot harm the agent. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { NodeHistory } from '../../../../src/agent/history/history.ts';
import { pathsBelow } from '../../../../src/system/paths.ts';
import { FakeAgent, moduleStatus } from '../../../support/api/fixture.ts';

const xml = '<cluster><lans><lan name="n"><node name="a" addr="10.0.0.1"/></lan></lans></cluster>';

test('a device that disappears while its counters are read is a gap', async (t) => {
  const root = mkdtempSync(join(tmpdir(), 'holdfast-past-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const agent = new FakeAgent('a', xml);
  const farm = { groups: [{ buckets: 4096 }] } as never;
  agent.modules = [moduleStatus('web', { farm })];
  let isGone = true;
  const device = {
    modules: () => ['web'],
    traffic: () => {
      if (isGone) throw new Error('ENODEV');
      return { place: 0, accepted: 0, dropped: 0 };
    },
  };
  const ports = { devices: () => [device], bootMs: () => performance.now() };
  const past = new NodeHistory({ ...ports, agent, paths: pathsBelow(root) });
  t.mock.timers.enable({ apis: ['setInterval', 'Date'], now: 1_800_000_000_000 });
  await past.start();
  t.mock.timers.tick(5000);
  isGone = false;
  t.mock.timers.tick(5000);
  const shares = past.history('web', '1h').series.find(({ name }) => name === 'share');
  assert.deepEqual(shares?.values.slice(-3), [null, null, 100]);
});
