/** Tells a guest that has failed from one that its administrator reboots or has shut down. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { judgeSilence } from '../../../src/guest/health.ts';

const rows = [
  ['running (unpaused)', null, false, 'starting'],
  ['running (unpaused)', 599, false, 'rebooting'],
  ['running (unpaused)', 601, false, 'unhealthy'],
  ['running (unpaused)', 59, true, 'rebooting'],
  ['running (unpaused)', 61, true, 'hung'],
  ['in shutdown (user)', 5, false, 'rebooting'],
  ['paused (creating snapshot)', 5, false, 'rebooting'],
  [null, 5, false, 'rebooting'],
  ['shut off (shutdown)', 9999, false, 'stopped'],
  ['shut off (destroyed)', null, false, 'stopped'],
  ['paused (user)', 9999, true, 'stopped'],
  ['shut off (crashed)', 1, false, 'hung'],
  ['shut off (failed)', null, false, 'hung'],
  ['crashed (panicked)', 1, false, 'hung'],
  ['paused (I/O error)', 1, false, 'hung'],
] as const;

for (const [state, seconds, isAgentMute, verdict] of rows) {
  test(`${state}, last answer ${seconds} s ago, ${isAgentMute ? 'mute' : 'no'} agent: ${verdict}`, () => {
    const sinceMs = seconds === null ? null : 1000 * seconds;
    assert.equal(judgeSilence({ state, sinceMs, isAgentMute }, 600_000), verdict);
  });
}
