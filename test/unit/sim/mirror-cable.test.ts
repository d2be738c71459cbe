/** Tests servers that are unfit to be primary, because they have lost their link to the clients or a check fails. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { mirrorProfiles, mirrorRules, without } from '../../../src/core/mirror/machine.ts';
import { mirrorFaults, pullCable } from '../../../src/sim/mirror-faults.ts';
import { runMirrorSeed, wholeMirror } from '../../../src/sim/mirror-run.ts';
import type { MirrorWorld, Plane } from '../../../src/sim/mirror-world.ts';
import { seedSetting } from '../../support/seeds.ts';

const seeds = [1, 2, 3];
const whole = (seed: number, rules = mirrorRules) =>
  wholeMirror(seed, mirrorProfiles.default, rules);
const pass = (world: MirrorWorld, ms: number) => world.run(world.nowMs + ms, null);
const serves = (world: MirrorWorld, id: number, withinMs: number) =>
  world.run(world.nowMs + withinMs, () => world.node(id).answers);
const heals = (world: MirrorWorld) =>
  world.run(world.nowMs + 20_000, () => world.checks.unsettled() === null);

/** Checks that the application of the first primary keeps running for this time. */
function stays(world: MirrorWorld, ms: number): void {
  const hasLeft = world.run(world.nowMs + ms, () => world.node(0).state.phase !== 'prim');
  assert.ok(!hasLeft, 'the application was stopped');
}

/** The primary loses its link first, and gets it back last. */
function bothLose(world: MirrorWorld, carries: readonly Plane[]): void {
  pullCable(world.node(0), true, carries);
  stays(world, 300);
  pullCable(world.node(1), true, carries);
  stays(world, 10_000);
  pullCable(world.node(1), false, carries);
  stays(world, 2000);
  pullCable(world.node(0), false, carries);
  stays(world, 5000);
}

function withoutArbiter(world: MirrorWorld): void {
  world.register.down = true;
  pullCable(world.node(0), true, []);
  stays(world, 10_000);
  world.register.down = false;
  assert.ok(serves(world, 1, 3000));
}

/** The condition holds on one server at a time, as for a mirror that depends on another one. */
function dependent(world: MirrorWorld): void {
  const [a, b] = world.nodes;
  a.take({ kind: 'hold', why: 'module.db is down' });
  assert.ok(serves(world, 1, 3000));
  pass(world, 5000);
  b.powerOff();
  assert.ok(!serves(world, 0, 5000));
  a.take({ kind: 'hold', why: null });
  assert.ok(serves(world, 0, 3000), 'nobody has taken over');
}

const cables: readonly (readonly Plane[])[] = [
  [],
  ['arbiter'],
  ['stream'],
  ['arbiter', 'stream'],
  ['beat', 'talk', 'stream'],
];

describe('the cable to the clients', () => {
  for (const carries of cables) {
    const name = ['clients', ...carries].join(', ');
    it(`${name}: the other server serves within 3 s, and keeps the service`, () => {
      for (const world of seeds.map((seed) => whole(seed))) {
        pullCable(world.node(0), true, carries);
        assert.ok(serves(world, 1, 3000));
        if (!carries.includes('stream')) assert.ok(heals(world));
        pass(world, 5000);
        pullCable(world.node(0), false, carries);
        assert.ok(!serves(world, 0, 5000) && heals(world));
        assert.equal(world.node(0).state.arbiterWhy, null);
      }
    });

    it(`${name}: nothing moves if both servers lose it`, () => {
      for (const seed of seeds) bothLose(whole(seed), carries);
    });
  }

  it('the primary stays for as long as the other server cannot claim', () => {
    for (const seed of seeds) withoutArbiter(whole(seed));
  });

  it('no write is lost, and the mirror heals, whatever else fails', () => {
    const faults = mirrorFaults.flatMap((fault) => [fault, 'cable'] as const);
    for (let seed = 1; seed <= (seedSetting('CABLE_SEEDS') ?? 40); seed += 1) {
      const { ok, text } = runMirrorSeed(seed, { faults, storm: seed % 4 === 0 });
      assert.ok(ok, `seed ${seed}: ${text}`);
    }
  });

  it('planted bug: the service moves to a server that has no link either', () => {
    assert.throws(() => bothLose(whole(1, without('moveNeedsMoreLinks')), []), /was stopped/);
  });

  it('planted bug: the primary stops for a server that cannot claim', () => {
    assert.throws(() => withoutArbiter(whole(1, without('offerNeedsArbiter'))), /was stopped/);
  });
});

describe('a server on which a condition fails', () => {
  it('replicates, and takes over as soon as the condition is met', () => {
    for (const seed of seeds) dependent(whole(seed));
  });

  it('passes on the only current copy to a server that returns, without starting the application', () => {
    for (const world of seeds.map((seed) => whole(seed))) {
      const [a, b] = world.nodes;
      b.powerOff();
      pass(world, 3000);
      a.take({ kind: 'hold', why: 'module.db is down' });
      pass(world, 15_000);
      b.powerOn();
      world.run(world.nowMs + 15_000, () => a.app.runs || b.answers);
      assert.ok(b.answers && heals(world));
    }
  });

  it('planted bug: it does not replicate', () => {
    assert.throws(() => dependent(whole(1, without('heldServerFollows'))), /nobody has taken/);
  });
});
