/**
 * Tests copies of a server that are started where they reach the arbiter but no other server, in
 * combination with other faults.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type MirrorRules,
  mirrorProfiles,
  mirrorRules,
  without,
} from '../../../src/core/mirror/machine.ts';
import { explore } from '../../../src/sim/explore.ts';
import { callMutants } from '../../../src/sim/mirror-call-model.ts';
import { copyFaults, runMirrorSeed, wholeMirror } from '../../../src/sim/mirror-run.ts';
import type { MirrorWorld } from '../../../src/sim/mirror-world.ts';
import { copiesOf } from '../../support/sim/explorations.ts';
import { seedSetting } from '../../support/seeds.ts';

const { timing } = wholeMirror(1).node(0).config;

/** Returns the servers that currently answer for the virtual IP. */
const answering = ({ nodes, copies }: MirrorWorld): string[] =>
  [...nodes, ...copies].filter(({ answers }) => answers).map(({ name }) => name);

/**
 * The original server runs alone and is suspended for longer than its copy waits, so the copy wins.
 * Returns the servers that answer `afterMs` after the original has resumed.
 */
function copyThatWon(seed: number, afterMs: number, rules: MirrorRules = mirrorRules): string[] {
  const world = wholeMirror(seed, mirrorProfiles.default, rules);
  world.node(1).powerOff();
  world.run(world.nowMs + 5000, null);
  world.checks.mayCopiesServe = true;
  // Suspends the server, as a hypervisor does for a snapshot.
  world.node(0).freeze(true);
  world.copyServer(0);
  const won = world.run(world.nowMs + 30_000, () => answering(world).includes('copy of n0'));
  assert.ok(won, 'the copy never serves');
  world.node(0).freeze(false);
  world.run(world.nowMs + afterMs, null);
  return answering(world);
}

const seeds = seedSetting('COPIES_SEEDS') ?? 150;

describe('copies of a server', () => {
  it(`change nothing while the primary reaches the arbiter: ${seeds} seeds`, () => {
    for (let seed = 1; seed <= seeds; seed += 1) {
      const result = runMirrorSeed(seed, { faults: copyFaults });
      assert.ok(result.ok, [`seed ${seed}: ${result.text}`, ...result.trace].join('\n'));
    }
  });

  it('one that won serves alone, once the original has looked at the register', () => {
    for (let seed = 1; seed <= 20; seed += 1) {
      assert.deepEqual(copyThatWon(seed, 2 * timing.lookMs), ['copy of n0'], `seed ${seed}`);
    }
  });

  it('planted bug: a primary goes on under the epoch of its copy', () => {
    const rules = without('namesakeEndsService');
    assert.equal(copyThatWon(1, 60_000, rules).length, 2);
  });
});

describe('the protocol of servers with one identity', () => {
  for (const mutant of callMutants) {
    it(`without one rule two serve: ${mutant}`, (t) => {
      const result = explore(copiesOf(mutant));
      assert.equal(result.harm, 'two serve');
      t.diagnostic(result.trace.join(' > '));
    });
  }
});
