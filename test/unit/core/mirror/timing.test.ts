/** Tests that the deadlines of each profile are in the right order. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { mirrorProfiles, mirrorTiming, timingFaults } from '../../../../src/core/mirror/machine.ts';
import { paceOfProfile } from '../../../../src/core/mirror/timing.ts';

describe('mirror: timing', () => {
  for (const [name, pace] of Object.entries(mirrorProfiles)) {
    it(`${name}: suspicion, head start, lease and grace follow one another`, () => {
      assert.deepEqual(timingFaults(pace), []);
      const timing = mirrorTiming(pace);
      assert.ok(pace.suspectMs < timing.suspectMs + timing.headStartMs);
      // A claim that came after the grace period would keep clients waiting for nothing.
      assert.ok(timing.suspectMs + timing.headStartMs <= timing.graceMs);
      assert.ok(timing.graceMs >= timing.leaseMs * 1.01 + 50);
      // A secondary can claim while a starting server waits for its answer.
      assert.ok(timing.askMs > timing.headStartMs + 2 * timing.retryMs);
    });
  }

  it('default and fast: the address is free in time', () => {
    assert.ok(mirrorTiming(mirrorProfiles.default).graceMs <= 800);
    assert.ok(mirrorTiming(mirrorProfiles.fast).graceMs <= 210);
  });

  it('a profile stretches to fit slower heartbeats, up to twice its suspicion', () => {
    const times = (name: 'fast' | 'default', pulseMs: number, lostCount: number) => {
      const pace = paceOfProfile(name, pulseMs, pulseMs * lostCount);
      assert.deepEqual(timingFaults(pace), []);
      return [pace.suspectMs, pace.leaseMs, pace.claimMs];
    };
    assert.deepEqual(times('default', 50, 4), [500, 700, 750]);
    assert.deepEqual(times('default', 50, 11), [550, 825, 750]);
    assert.deepEqual(times('default', 200, 3), [800, 1200, 1040]);
    assert.deepEqual(times('default', 100, 10), [1000, 1500, 1300]);
    assert.deepEqual(times('default', 100, 30), [1000, 1500, 1300]);
    assert.deepEqual(times('fast', 20, 4), [100, 150, 150]);
    assert.deepEqual(times('fast', 50, 4), [200, 300, 260]);
  });

  it('a pace without room is refused, with the reason', () => {
    const what = (pace: Parameters<typeof timingFaults>[0], arbiterMs = 0) =>
      timingFaults(pace, arbiterMs).map((fault) => fault.what);
    const { default: pace } = mirrorProfiles;
    assert.deepEqual(what({ ...pace, leaseMs: 450 }), ['lease_below_suspect']);
    assert.deepEqual(what({ ...pace, heartbeatMs: 300 }), ['suspect_below_heartbeats']);
    assert.deepEqual(what({ ...pace, leaseMs: 520 }), ['no_room_for_the_arbiter']);
    assert.deepEqual(what(pace, 200), ['no_room_for_the_arbiter']);
  });
});
