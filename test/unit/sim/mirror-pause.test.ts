/** Tests a primary in a virtual machine that is paused together with its clock, so that its lease survives. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { mirrorProfiles, mirrorRules, without } from '../../../src/core/mirror/machine.ts';
import { mirrorFaults, pauseGuest } from '../../../src/sim/mirror-faults.ts';
import { calmMs, runMirrorSeed, wholeMirror } from '../../../src/sim/mirror-run.ts';

const pace = mirrorProfiles.vm;

/** Pauses the primary. Its agent stays frozen for longer, so that only the heartbeat thread can act. */
function pause(
  seed: number,
  ms: number,
  { rules = mirrorRules, isCut = false } = {},
): number | undefined {
  const world = wholeMirror(seed, pace, rules);
  const [former] = world.nodes;
  const drops = seed % 2 === 0;
  world.checks.afterPauseMs = isCut ? pace.leaseMs : 2 * pace.heartbeatMs;
  world.cut('beat', 1, 0, isCut);
  former.pause(former.agent, true);
  pauseGuest(former, true, drops);
  world.run(world.nowMs + ms, null);
  pauseGuest(former, false, drops);
  if (isCut)
    assert.ok(
      world.nodes.every(({ answers }) => answers),
      'the lease has survived',
    );
  world.run(world.nowMs + pace.leaseMs + 500, null);
  former.pause(former.agent, false);
  world.heal();
  assert.ok(world.run(world.nowMs + calmMs, () => world.checks.unsettled() === null));
  return world.newest?.primary;
}

describe('a primary whose clock stood still', () => {
  it('is silent within two heartbeats without its agent, whenever in the takeover it returns', () => {
    for (let seed = 1; seed <= 40; seed += 1) pause(seed, 2300 + 50 * seed);
    for (const seed of [1, 2]) assert.equal(pause(seed, 15_000), 1);
  });

  it('stays primary after a short pause', () => {
    for (const seed of [1, 2]) assert.equal(pause(seed, 1500), 0);
  });

  it('answers for the rest of its lease if no heartbeat reaches it', () => {
    assert.equal(pause(1, 15_000, { isCut: true }), 1);
  });

  it('loses no write, and the mirror heals, whatever else fails', () => {
    const faults = mirrorFaults.flatMap((fault) => [fault, 'guestPause'] as const);
    for (let seed = 1; seed <= 150; seed += 1) {
      const { ok, text } = runMirrorSeed(seed, { faults });
      assert.ok(ok, `seed ${seed}: ${text}`);
    }
  });

  it('planted bug: the heartbeats do not say who holds the epoch', () => {
    const rules = without('laterEpochEndsLease');
    for (const seed of [1, 2])
      assert.throws(() => pause(seed, 15_000, { rules }), { rule: 'two answers' });
  });
});
