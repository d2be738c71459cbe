/** Tests how long maintenance lasts, whatever happens to the clock, the agent and the server. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { maintenanceAt, maintenanceMaxMs } from '../../../../src/core/checks/maintenance.ts';
import type { Entry } from '../../../../src/agent/installed/active-config.ts';
import type { Hosted } from '../../../../src/agent/hosted-module.ts';
import { MaintenanceOrders } from '../../../../src/agent/installed/maintenance.ts';
import { RecordFile } from '../../../../src/agent/state/module-record.ts';
import { eventually, temporaryPaths } from '../../../support/module/helpers.ts';

const hour = 3600_000;

test('only the time during which the server runs counts', () => {
  const begun = { reason: 'new kernel', leftMs: 2 * hour, atMs: 10 * hour, boot: 'a' };
  const left = (boot: string, nowMs: number) => maintenanceAt(begun, { boot, nowMs }).leftMs;
  assert.equal(left('a', 11 * hour), hour);
  assert.equal(left('a', 12 * hour), 0);
  assert.equal(left('b', 20_000), 2 * hour - 20_000, 'it does not last for ever where reboots do');
  assert.equal(left('b', 9 * hour), 2 * hour - 60_000, 'the agent was started long after the boot');
  assert.equal(left('a', 9 * hour), 2 * hour);
  const endless = { ...begun, leftMs: 1e15 };
  assert.equal(maintenanceAt(endless, { boot: 'a', nowMs: 10 * hour }).leftMs, maintenanceMaxMs);
});

/** An agent with one module, whose record is on disk. */
async function agent(t: TestContext, paths: { readonly state: string }, nowMs: () => number) {
  const record = await RecordFile.open(join(paths.state, 'active.json'), () => undefined);
  const calls: boolean[] = [];
  const alerts = new Map<string, string>();
  const events: string[] = [];
  const hosted = { maintain: (on: boolean) => calls.push(on) } as unknown as Hosted;
  const entry: Entry = { record, installed: '', hosted };
  const modules = new Map([['web', entry]]);
  const orders = new MaintenanceOrders({
    nowMs,
    modules,
    alerts: {
      set: (id, on, _severity, message) => void (on ? alerts.set(id, message) : alerts.delete(id)),
    },
    record: (_module, _kind, text) => events.push(text),
  });
  // Ends its timers.
  t.after(() => modules.clear());
  return { orders, entry, calls, alerts, events, modules };
}

test('it says until when and why, outlives the agent, and ends by itself', async (t) => {
  const paths = temporaryPaths(t);
  let nowMs = hour;
  const first = await agent(t, paths, () => nowMs);
  await first.orders.order('web', first.entry, { forMs: 2 * hour, reason: 'new kernel' });
  assert.deepEqual(first.calls, [true]);
  const said = /maintenance until \d{4}-\d\d-\d\d \d\d:\d\d \(new kernel\)/;
  assert.match(first.orders.why(first.entry).join(), said);
  assert.match(first.alerts.get('module.web.maintenance') ?? '', said);
  first.modules.clear();

  nowMs += hour;
  const second = await agent(t, paths, () => nowMs);
  second.orders.resume();
  assert.equal(second.orders.status(second.entry)?.leftMs, hour);
  assert.match(second.alerts.get('module.web.maintenance') ?? '', said);
  second.modules.clear();

  nowMs += hour;
  const third = await agent(t, paths, () => nowMs);
  third.orders.resume();
  await eventually(() => third.calls.length > 0, 'its end');
  assert.deepEqual(third.calls, [false]);
  assert.deepEqual([third.alerts.size, third.orders.status(third.entry)], [0, null]);
});

test('a running agent ends it in time; an order ends it at once', async (t) => {
  const one = await agent(t, temporaryPaths(t), () => performance.now());
  await one.orders.order('web', one.entry, { forMs: 50, reason: '' });
  await eventually(() => one.calls.length > 1, 'its end');
  assert.match(one.events.at(-1) ?? '', /its time is over/);
  await one.orders.order('web', one.entry, { forMs: hour, reason: '' });
  await one.orders.order('web', one.entry, null);
  assert.deepEqual(one.calls, [true, false, true, false]);
  assert.equal(one.orders.status(one.entry), null);
});

test('the record of a module that was removed is not written again', async (t) => {
  const { orders, entry, modules } = await agent(t, temporaryPaths(t), () => performance.now());
  await orders.order('web', entry, { forMs: hour, reason: '' });
  t.mock.timers.enable({ apis: ['setTimeout'] });
  orders.resume();
  const stored = entry.record.value;
  modules.clear();
  t.mock.timers.tick(hour);
  assert.equal(entry.record.value, stored);
});

test('a distant copy has no checks to switch off', async (t) => {
  const { orders, entry } = await agent(t, temporaryPaths(t), () => 0);
  entry.hosted = { isDistant: true } as Hosted;
  await assert.rejects(orders.order('web', entry, { forMs: hour, reason: '' }), /distant copy/);
});
