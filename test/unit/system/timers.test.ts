/** Tests polling, and delays that are longer than a timer of Node.js. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { systemTimers } from '../../../src/checkers/poll.ts';
import { after, poll, timerMs } from '../../../src/system/timers.ts';

const yearMs = 365 * 86_400_000;

test('the delay of a monitor does not overflow', async (t) => {
  const call = t.mock.fn();
  t.after(systemTimers.after(yearMs, call));
  await delay(5);
  assert.equal(call.mock.callCount(), 0);
});

test('a delay of a year ends on time, and can be cancelled until then', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const call = t.mock.fn();
  after(yearMs, call);
  const cancel = after(yearMs, call);
  for (let ms = yearMs - 1; ms > 0; ms -= timerMs(ms)) t.mock.timers.tick(timerMs(ms));
  assert.equal(call.mock.callCount(), 0);
  cancel();
  t.mock.timers.tick(1);
  assert.equal(call.mock.callCount(), 1);
});

test('polling begins at once, and pauses only after a check has ended', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const ends: (() => void)[] = [];
  poll(() => new Promise((resolve) => ends.push(resolve)), 100);
  t.mock.timers.tick(1000);
  assert.equal(ends.length, 1);
  ends[0]?.();
  await new Promise(setImmediate);
  t.mock.timers.tick(99);
  assert.equal(ends.length, 1);
  t.mock.timers.tick(1);
  assert.equal(ends.length, 2);
});
