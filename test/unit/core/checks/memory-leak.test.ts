import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  findLeak,
  type MemoryHistory,
  noteMemory,
} from '../../../../src/core/checks/memory-leak.ts';

const minuteMs = 60_000;
const mib = 2 ** 20;

/** Whether a leak was found at the end of any hour. `used` returns the memory in MiB after some minutes. */
function leaks(hours: number, used: (minute: number) => number | null): boolean {
  let history: MemoryHistory = [];
  let found = false;
  for (let minute = 0; minute <= hours * 60; minute++) {
    const now = used(minute);
    if (now !== null) history = noteMemory(history, now * mib, 1e9 + minute * minuteMs);
    found ||= findLeak(history) !== null;
  }
  return found;
}

const growth = (minute: number, percentPerDay: number): number =>
  1000 * (1 + (percentPerDay / 100) * (minute / 1440));
const sawtooth = (minute: number): number => 300 * ((minute % 50) / 50);

test('a leak is found after a day, also below the sawtooth of a garbage collector', () => {
  assert.equal(
    leaks(26, (minute) => growth(minute, 20)),
    true,
  );
  assert.equal(
    leaks(26, (minute) => growth(minute, 20) + sawtooth(minute)),
    true,
  );
  assert.equal(
    leaks(23, (minute) => growth(minute, 100)),
    false,
    'less than a day',
  );
});

test('what is not a leak: a sawtooth, steps, a warm cache, slow growth', () => {
  assert.equal(
    leaks(100, (minute) => 1000 + sawtooth(minute)),
    false,
  );
  assert.equal(
    leaks(100, (minute) => 1000 + 400 * Math.floor(minute / 2000)),
    false,
  );
  assert.equal(
    leaks(100, (minute) => 1000 + 500 * (1 - Math.exp(-minute / 200))),
    false,
  );
  assert.equal(
    leaks(100, (minute) => growth(minute, 8)),
    false,
  );
  // Work by day and none by night.
  assert.equal(
    leaks(100, (minute) => 1000 + 500 * Math.sin((minute / 1440) * 2 * Math.PI)),
    false,
  );
});

test('after a restart, or an hour without measurements, the day begins again', () => {
  const twentyHours = 20 * 60;
  assert.equal(
    leaks(40, (minute) => growth(minute % twentyHours, 50)),
    false,
  );
  assert.equal(
    leaks(50, (minute) => growth(minute % twentyHours, 50)),
    false,
  );
  const pause = (minute: number): boolean => minute % twentyHours < 120;
  assert.equal(
    leaks(40, (minute) => (pause(minute) ? null : growth(minute, 50))),
    false,
  );
  assert.equal(
    leaks(46, (minute) => growth(Math.max(0, minute - twentyHours), 50)),
    true,
  );
});

test('the alert can say from where to where', () => {
  let history: MemoryHistory = [];
  for (let hour = 0; hour <= 24; hour++)
    history = noteMemory(history, 100 + hour, hour * 3_600_000);
  assert.deepEqual(findLeak(history), { from: 100, to: 120 });
});
