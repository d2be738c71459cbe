/**
 * Tests a claim that got no answer and that the arbiter carries out much later. By then, the
 * secondary trusts its primary again and consents to its lease. The secondary learns that it has
 * won, and its disk is slow to store that.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  mirrorProfiles,
  type MirrorRules,
  mirrorRules,
  without,
} from '../../../src/core/mirror/machine.ts';
import { Violation } from '../../../src/sim/kit.ts';
import { calmNetwork, wholeMirror } from '../../../src/sim/mirror-run.ts';

const seeds = 40;

/** Runs this sequence up to the moment at which the new primary serves. */
function lateClaim(seed: number, rules: MirrorRules): void {
  // The grace period must suffice by itself, because the heartbeats with the later epoch may be lost.
  const world = wholeMirror(seed, mirrorProfiles.default, { ...rules, laterEpochEndsLease: false });
  const [primary, second] = world.nodes;
  const epoch = (): number | undefined => world.register.record?.epoch;
  const before = epoch();
  const until = (what: string, isSo: () => boolean): void => {
    for (let ms = 0; ms < 12_000 && !isSo(); ms += 1) world.run(world.nowMs + 1, null);
    assert.ok(isSo(), `seed ${seed}: ${what} never happens`);
  };
  world.cut('beat', primary.id, second.id, true);
  world.network = { ...calmNetwork, arbiterSlow: 1, arbiterSlowMs: 9000 };
  until('the claim', () => second.state.asked?.what === 'claim');
  world.run(world.nowMs + 1, null);
  world.network = calmNetwork;
  world.cut('beat', primary.id, second.id, false);
  until('the swap', () => epoch() !== before);
  // Otherwise, the primary would learn of it and stop its service.
  primary.pause(primary.agent, true);
  second.diskSlowMs = 500;
  world.run(world.nowMs + 4500, null);
}

describe('a takeover whose claim was done late', () => {
  it('opens the address only when the lease of the former primary is over', () => {
    for (let seed = 1; seed <= seeds; seed += 1) lateClaim(seed, mirrorRules);
  });

  it('planted bug: the heartbeats consent until the announcement has its turn', (t) => {
    const rules = without('consentEndsFirst');
    for (let seed = 1; seed <= seeds; seed += 1) {
      try {
        lateClaim(seed, rules);
      } catch (error) {
        assert.ok(error instanceof Violation, String(error));
        assert.equal(error.rule, 'two answers');
        t.diagnostic(`seed ${seed}: ${error.message}`);
        return;
      }
    }
    assert.fail(`not found by ${seeds} seeds`);
  });
});
