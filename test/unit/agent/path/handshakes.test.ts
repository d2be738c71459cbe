import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Handshakes } from '../../../../src/agent/path/handshakes.ts';
import type { ProbeOrder } from '../../../../src/agent/path/orders.ts';

const order: ProbeOrder = {
  addr: '192.0.2.1',
  macs: ['00:00:00:00:00:00'],
  arpBucket: null,
  ports: [{ port: 80, bucket: 0, request: null }],
  timeoutMs: 0,
};

test('a balancer is erratic for a minute after a loss, but never while it is silent', async () => {
  const handshakes = new Handshakes();
  const at = (nowMs: number, lost: number) =>
    handshakes.areErratic(
      order,
      async () => {
        const outcome = lost-- > 0 ? 'silent' : 'accepted';
        return { way: 'router', stranger: null, ports: [{ port: 80, outcome, detail: '' }] };
      },
      nowMs,
    );
  const found = [];
  for (const [nowMs, lost] of [
    [0, 99],
    [1, 0],
    [2, 15],
    [3, 99],
    [4, 0],
    [70_000, 0],
  ] as const)
    found.push(await at(nowMs, lost));
  assert.deepEqual(found, [false, false, true, false, true, false]);
});
