/**
 * Tests the answers about a server whose heartbeats do not arrive. They are given only while the
 * heartbeat thread of this server runs.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { Inquiries } from '../../../../src/agent/heartbeats/inquiries.ts';
import { timing } from '../../../support/core/farm-bench.ts';

test('an agent answers once its heartbeat thread runs, and with what that has reported', async () => {
  const sent: unknown[] = [];
  let resume = (): void => undefined;
  const inquiries = new Inquiries({
    nowMs: () => 5000,
    timing: () => timing,
    channel: {
      connected: () => true,
      renew: () => undefined,
      send: (to, message) => sent.push([to, message]) > 0,
    },
    understands: () => true,
    boot: () => 7n,
    announced: () => [],
    beating: () =>
      new Promise((resolve) => {
        resume = resolve;
      }),
    modulesOf: () => new Map(),
    onSpoken: () => undefined,
    onNews: () => undefined,
  });
  const peer = { kind: 'peer', node: 2, boot: 9n, hung: false } as const;
  inquiries.onHeartbeats({ ...peer, reach: 'both' });
  inquiries.onMessage(2, { kind: 'ask', atMs: 70 });
  inquiries.onMessage(2, { kind: 'ask', atMs: 80 });
  await turn();
  assert.deepEqual(sent, []);

  // The first report says that the other server has become silent.
  inquiries.onHeartbeats({ ...peer, reach: 'silent' });
  sent.length = 0;
  resume();
  await turn();
  const message = { kind: 'here', atMs: 80, hears: false, boot: 7n, modules: [] };
  assert.deepEqual(sent, [[2, { kind: 'inquiry', message }]]);
});
