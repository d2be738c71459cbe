import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FailureLimit } from '../../../src/system/failure-limit.ts';

test('failures from ever new addresses are bounded, and all of them are counted', () => {
  let [listed, counted] = [0, 0];
  const limit = new FailureLimit((_source, count) => (counted += count));
  const stranger = (i: number) => ({ by: '', from: `2001:db8::${i}`, code: 'HF-LOGIN-002' });
  for (let i = 0; i < 5000; i++) listed += Number(limit.admits(stranger(i), 0));
  assert.ok(listed < 100);
  assert.equal(limit.admits({ ...stranger(0), by: 'anna' }, 0), true);
  assert.equal(limit.admits(stranger(5000), 600_000), true);
  assert.equal(listed + counted, 5000);
});
