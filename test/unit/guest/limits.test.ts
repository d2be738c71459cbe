/** The stop of a large guest must have the time to replicate its memory. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type FoundGuest, guestLimits } from '../../../src/protect/guest-plan.ts';

const limitsFor = (gib: number) => guestLimits({ memoryBytes: gib * 2 ** 30 } as FoundGuest);

test('a small guest keeps the default limit, and a large one gets 30 s for each GiB', () => {
  assert.deepEqual(limitsFor(8), {});
  assert.deepEqual(limitsFor(64), { nicestoptimeout: '1920s' });
});
