/** Tests two real health gates that tell each other their results. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { watchReady } from '../../../src/agent/app/health-gate.ts';
import { MemberHealth } from '../../../src/agent/farm/member-health.ts';
import type { ModuleConfig, ReadyConfig } from '../../../src/config/model.ts';
import { paths } from '../../../src/system/paths.ts';

const config = { name: 'web', service: { mode: 'farm' }, vip: null } as ModuleConfig;

/** The second member checks only once an hour, so its last success is always out of date. */
async function farm(t: TestContext) {
  const world = { statuses: [200, 200] as (number | 'hangs')[], isConnected: true, closings: 0 };
  const [open, alerts, requests] = [
    [false, false],
    [false, false],
    [0, 0],
  ];
  const listeners: ((from: number, message: unknown) => void)[] = [];
  const member = async (me: number, intervalMs: number) => {
    const server = createServer((_, response) => {
      const status = world.statuses[me] ?? 'hangs';
      requests[me] = (requests[me] ?? 0) + 1;
      if (status !== 'hangs') response.writeHead(status).end();
    });
    await once(server.listen(0, '127.0.0.1').unref(), 'listening');
    const { port } = server.address() as AddressInfo;
    const members = new MemberHealth(
      {
        onMessage: (listener) => void (listeners[me] = listener),
        send(to, message) {
          if (world.isConnected) setImmediate(() => listeners[to]?.(me, message));
          return world.isConnected;
        },
      },
      () => (open[1 - me] ? [1 - me] : []),
    );
    const limits = { intervalMs, timeoutMs: 1500, failures: 1, failOpen: true };
    const ready = { kind: 'http', addr: '127.0.0.1', port, path: '/', ...limits } as ReadyConfig;
    const alert = (_: string, on: boolean) => void (alerts[me] = on);
    const gate = watchReady(ready, config, `s${me}`, { paths: paths(), alert, members }, (up) => {
      open[me] = up;
      if (!up) world.closings += 1;
    });
    t.after(() => gate.stop());
    return server;
  };
  const servers = [await member(0, 50), await member(1, 3_600_000)];
  const states = () => open.map((up, at) => (up ? (alerts[at] ? 'alert' : 'up') : 'closed')).join();
  const until = async (wanted: string): Promise<void> => {
    for (let left = 500; left > 0 && states() !== wanted; left--) await delay(20);
    assert.equal(states(), wanted);
  };
  await until('up,up');
  return Object.assign(world, { servers, open, requests, until });
}

for (const status of [502, 'hangs'] as const) {
  test(`a failure that all members share closes none: ${status}`, async (t) => {
    const world = await farm(t);
    world.statuses = [status, status];
    await world.until('alert,alert');
    assert.equal(world.closings, 0);
  });

  test(`the last member closes only if it is silent: ${status}`, async (t) => {
    const world = await farm(t);
    world.open[1] = false;
    world.statuses[0] = status;
    await world.until(status === 'hangs' ? 'closed,closed' : 'alert,closed');
  });
}

test('a member closes beside a healthy one, and opens when that one fails too', async (t) => {
  const world = await farm(t);
  world.statuses[0] = 502;
  await world.until('closed,up');
  world.statuses[1] = 500;
  await world.until('alert,alert');
  world.servers[0]?.close();
  await world.until('closed,alert');
});

test('a member that does not tell counts as before, or else as healthy', async (t) => {
  const world = await farm(t);
  world.statuses = [502, 502];
  await world.until('alert,alert');
  world.isConnected = false;
  for (world.requests[0] = 0; world.requests[0] < 3;) await delay(20);
  assert.equal(world.closings, 0);
  world.statuses[0] = 200;
  await world.until('up,alert');
  world.statuses[0] = 502;
  await world.until('closed,alert');
});
