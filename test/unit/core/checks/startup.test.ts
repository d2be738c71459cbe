import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  initialStarting,
  judgeStart,
  startAllowanceMs,
} from '../../../../src/core/checks/startup.ts';

const minute = 60_000;
/** Judges failures at these times, with the last start at each of them. */
function judged(
  looks: readonly { nowMs: number; startMs: number; isRepeated?: boolean; isWell?: boolean }[],
  delayMs = 0,
): readonly (boolean | null)[] {
  let known = initialStarting;
  return looks.map(({ nowMs, startMs, isRepeated = false, isWell = false }) => {
    if (isWell) {
      known = { ...known, wellMs: nowMs };
      return null;
    }
    const [next, isPart] = judgeStart(known, { atMs: startMs, isRepeated }, { nowMs, delayMs });
    known = next;
    return isPart;
  });
}

test('after a start, failures mean nothing until the first success', () => {
  const looks = [
    { nowMs: 1, startMs: 0 },
    { nowMs: 2 * minute, startMs: 0 },
    { nowMs: 3 * minute, startMs: 0, isWell: true },
    { nowMs: 3 * minute + 1, startMs: 0 },
    // Someone restarts it.
    { nowMs: 4 * minute, startMs: 3 * minute + 2 },
  ];
  assert.deepEqual(judged(looks), [true, true, null, false, true]);
});

test('an application that never answers has failed after `delay`, or after the default', () => {
  for (const [delayMs, endMs] of [
    [0, startAllowanceMs],
    [20 * minute, 20 * minute],
  ] as const) {
    const looks = [endMs - 1, endMs].map((nowMs) => ({ nowMs, startMs: 0 }));
    assert.deepEqual(judged(looks, delayMs), [true, false]);
  }
});

test('so has one that systemd starts again and again', () => {
  const restarts = [1, 2, 3, 4, 5].map((at) => ({
    nowMs: at * minute + 1,
    startMs: at * minute,
    isRepeated: true,
  }));
  assert.deepEqual(judged([{ nowMs: 1, startMs: 0 }, ...restarts]), [
    ...Array.from({ length: 5 }, () => true),
    false,
  ]);
  const byHand = { nowMs: 7 * minute, startMs: 6 * minute };
  assert.deepEqual(judged([...restarts, byHand]).at(-1), true);
});
