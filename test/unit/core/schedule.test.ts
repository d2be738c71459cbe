/** Tests the rules that all schedules share. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hasElapsed, RestPeriods } from '../../../src/core/schedule.ts';

test('an interval has elapsed at its end, and also if it begins far in the future', () => {
  const at = (nowWallMs: number): boolean => hasElapsed(100, 1000, nowWallMs);
  assert.deepEqual([1099, 1100, 901, 900].map(at), [false, true, false, true]);
});

function jobWith(everyMs: number) {
  const [rests, job] = [new RestPeriods(100), {}];
  const allows = (nowMs: number, isAtRest = true) => rests.allows(job, isAtRest, everyMs, nowMs);
  return { rests, job, allows };
}

test('work waits for an unbroken rest, counted from the first check', () => {
  const { allows } = jobWith(4000);
  assert.deepEqual([allows(500), allows(599), allows(600)], [false, false, true]);
  assert.deepEqual([allows(700, false), allows(799), allows(800)], [false, false, true]);
});

test('frequent work waits for a quarter of its interval, and each job has its own period', () => {
  const { rests, allows } = jobWith(40);
  assert.deepEqual([allows(0), allows(9), allows(10)], [false, false, true]);
  assert.equal(rests.allows({}, true, 40, 10), false);
});

test('after a restart, the time until the next check is no rest', () => {
  const { rests, job, allows } = jobWith(4000);
  allows(0);
  rests.restart(job);
  assert.deepEqual([allows(900), allows(1000)], [false, true]);
});

test('work that is put off waits for its pause, or for a rest after unrest', () => {
  const { rests, job, allows } = jobWith(4000);
  rests.putOff(job, 1000, 0);
  assert.deepEqual([allows(999), allows(1000)], [false, true]);
  rests.putOff(job, 1000, 1000);
  assert.deepEqual([allows(1100, false), allows(1200)], [false, true]);
});
