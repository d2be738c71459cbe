/** Tests what the probes remember about a balancer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BalancerChecks } from '../../../../src/agent/path/balancer-checks.ts';
import { Carriage } from '../../../../src/agent/path/carriage.ts';
import type { ProbeOrder } from '../../../../src/agent/path/orders.ts';

test('a server that greets gets one connection through the proxy after a move', () => {
  const carriage = new Carriage(true);
  const rounds = [0, 4000, 86_400_000].map((nowMs) => {
    const request = carriage.requestFor(3306, nowMs);
    const order: ProbeOrder = {
      addr: '192.0.2.1',
      carrier: 'proxy',
      macs: [''],
      arpBucket: null,
      timeoutMs: 0,
      ports: [{ port: 3306, bucket: 0, request }],
    };
    const ports = [{ port: 3306, outcome: request ? 'answered' : 'accepted', detail: '' }] as const;
    const seen = { observer: 's2', way: 'router', stranger: null, ports } as const;
    assert.equal(carriage.arrival(order, seen, request !== null, nowMs), true);
    return request?.kind;
  });
  assert.deepEqual(rounds, ['connection', undefined, undefined]);
});

test('the checks of a balancer count from the first one until they stay away', () => {
  let lookout = { hasSeen: false, close() {} };
  const checks = new BalancerChecks(9010, () => (lookout = { ...lookout, hasSeen: false }));
  const changes: number[] = [];
  for (let second = 0, was = false; second < 600; second++) {
    if (second % 60 === 10 && second < 300) lookout.hasSeen = true;
    const is = checks.look(second * 1000);
    if (is !== was) changes.push(second);
    was = is;
  }
  assert.deepEqual(changes, [10, 250 + 95]);
});
