/** Tests what an operator learns about automatic actions. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { EventRecord } from '../../../../src/contract/agent.ts';
import { lastChangeOf } from '../../../../src/core/history/role-change.ts';
import { takeoversOf } from '../../../../src/core/history/takeover-timing.ts';
import { world } from '../../../support/agent/mirror-world.ts';
import { journalOf, modes, monitorStory } from '../../../support/agent/monitor-story.ts';

const context = { module: 'db', node: 'db1', clock: String };

for (const mode of modes) {
  test(`status, history and alerts tell what the monitors have done (${mode})`, async (t) => {
    const { restarted, held, released, stopped, adopted } = await monitorStory(t, mode);
    const change = (journal: EventRecord[]) =>
      lastChangeOf(journal, { ...context, mode })?.text ?? '';
    assert.match(change(restarted.journal), /after an interruption \(.*custom\.restart is down/);
    assert.doesNotMatch(restarted.status.why.join(), /called by/);
    assert.match(change(held.journal), /Action wait called by .*custom\.wait is down/);
    assert.ok(held.alerts.includes('module.db.ended'));
    assert.ok(!released.alerts.includes('module.db.ended'));
    assert.match(change(stopped.journal), /Action stop called by .*custom\.stop is down/);
    assert.match(adopted.status.why.join(), /custom\.stop is down/);
  });
}

test('a restart on the secondary of a manual mirror is no interruption', async (t) => {
  const w = world(t);
  const mirror = await w.agent();
  await mirror.second();
  await mirror.command('restart');
  assert.deepEqual(takeoversOf(journalOf(w.events), { ...context, mode: 'mirror' }), []);
});
