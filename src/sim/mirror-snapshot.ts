/**
 * The fault of a restored snapshot: both servers go off, and the disks of one go back to an earlier state. It has a
 * run of its own, because unlike the faults of mirror-faults.ts it may need an operator's choice.
 */
import { mirrorProfiles, type MirrorRules, mirrorRules } from '../core/mirror/machine.ts';
import { Violation } from './kit.ts';
import { losePower } from './mirror-copy.ts';
import type { MirrorNode } from './mirror-node.ts';
import { calmMs, wholeMirror } from './mirror-run.ts';
import type { MirrorWorld } from './mirror-world.ts';

/** Returns how the mirror became whole again, or throws a Violation. */
export function runSnapshotSeed(
  seed: number,
  rules: MirrorRules = mirrorRules,
): 'healed' | 'keptNewer' | 'keptRestored' {
  const world = wholeMirror(seed, mirrorProfiles.default, rules);
  const { chance } = world;
  const restored = world.node(chance.below(2));
  const intact = world.node(1 - restored.id);

  if (chance.is(0.25)) stop(restored);
  const snapshot = structuredClone({ durable: restored.durable, copy: restored.copy });
  restored.order(chance.is(0.2) ? 'stopstart' : 'start');
  pass(world, 1000);
  mustBecomeWhole(world, seed);
  pass(world, chance.between(500, 3000));

  for (const node of world.nodes) node.powerOff();
  world.record('fault', `n${restored.id} is restored from a snapshot`);
  world.checks.restored(intact);
  restored.durable = snapshot.durable;
  Object.assign(restored.copy, snapshot.copy);
  losePower(restored.copy, () => chance.unit());
  for (const node of chance.is(0.8) ? [restored, intact] : [intact, restored]) {
    node.powerOn();
    pass(world, chance.pick([0, 12_000, 12_000]));
  }
  for (let reboots = chance.below(3); reboots > 0; reboots--) {
    const node = chance.pick(world.nodes);
    node.powerOff();
    node.powerOn();
    pass(world, chance.between(100, 12_000));
  }
  if (becomesWhole(world)) return 'healed';

  const loser = chance.pick(world.nodes);
  stop(intact);
  if (loser === restored) stop(restored);
  world.checks.discarded(loser);
  if (loser === restored) intact.order('primforce');
  loser.order('secondFullsync');
  mustBecomeWhole(world, seed);
  return loser === restored ? 'keptNewer' : 'keptRestored';
}

function pass(world: MirrorWorld, ms: number): void {
  world.run(world.nowMs + ms, null);
}

function stop(node: MirrorNode): void {
  node.order('stop');
  node.world.run(node.world.nowMs + calmMs, () => node.state.phase === 'stopped');
}

function becomesWhole(world: MirrorWorld): boolean {
  return world.run(world.nowMs + calmMs, () => world.checks.unsettled() === null);
}

function mustBecomeWhole(world: MirrorWorld, seed: number): void {
  if (becomesWhole(world)) return;
  throw new Violation('not whole again', `seed ${seed}: ${world.checks.unsettled() ?? 'late'}`);
}
