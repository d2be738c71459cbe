/** Tests what a secondary does when the processes of its primary end, while that server keeps running. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runningPair, timing } from '../../../support/core/mirror-pair.ts';

function silence(ended: boolean) {
  const pair = runningPair();
  const heardMs = pair.nowMs;
  pair.at(0).up = false;
  pair.pass(timing.suspectMs);
  pair.event(1, { kind: 'peer', reach: 'silent', boot: 'boot0', hung: false, heardMs, ended });
  return pair;
}

test('a primary that is merely silent gets its head start', () => {
  const pair = silence(false);
  pair.pass(timing.headStartMs - 1);
  assert.equal(pair.at(1).state.phase, 'second');
});

test('after the end of its agent, the application starts at once, but the address waits for the lease', () => {
  const pair = silence(true);
  assert.equal(pair.at(1).state.phase, 'primGate');
  pair.pass(timing.graceMs - timing.suspectMs - 1);
  assert.equal(pair.at(1).state.phase, 'primGate');
  pair.pass(1);
  assert.equal(pair.at(1).state.phase, 'prim');
});

test('the end of an agent is no reason to take over while heartbeats arrive', () => {
  const pair = runningPair();
  const heardMs = pair.nowMs;
  pair.event(1, { kind: 'peer', reach: 'both', boot: 'boot0', hung: false, heardMs, ended: true });
  pair.pass(timing.graceMs);
  assert.equal(pair.at(1).state.phase, 'second');
});
