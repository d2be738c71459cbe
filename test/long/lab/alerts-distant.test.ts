/** Tests a receiver of alerts that is far away. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import { receiveAlerts } from '../../support/lab/alerts-support.ts';
import { Pair } from '../../support/lab/pair-support.ts';
import { skip } from '../../support/lab/support.ts';

test('a receiver with a round trip of 600 ms is reached, although its last address has no route', {
  skip,
  timeout: 120_000,
}, async (t) => {
  const pair = await Pair.up({ arbiter: 'directory' });
  t.after(() => pair.down());
  const receiver = pair.lab.clients[0] as Host;
  for (const host of [pair.a, pair.b]) {
    host.writeFile('/run/hosts', `${receiver.address()} far.test\n2001:db8::2 far.test\n`);
    await host.exec(['mount', '--bind', '/run/hosts', '/etc/hosts']);
  }
  const received = await receiveAlerts(pair.cluster, '', 'far.test');
  await pair.lab.delay(receiver.name, 300);
  await pair.cluster.cli(pair.a, ['alert', 'test']);
  assert.deepEqual(
    new Set(received.filter(({ isTest }) => isTest).map(({ node }) => node)),
    new Set(['s1', 's2']),
  );
});
