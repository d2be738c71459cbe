/**
 * Tests two servers that are both off. The disks of one are restored from a snapshot, and it is
 * powered on first.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  mirrorProfiles,
  type MirrorRules,
  mirrorRules,
  without,
} from '../../../src/core/mirror/machine.ts';
import { wholeMirror } from '../../../src/sim/mirror-run.ts';
import { runSnapshotSeed } from '../../../src/sim/mirror-snapshot.ts';

/** Returns the number of changes that were on both servers, but are on neither at the end. */
function lostBySnapshot(seed: number, rules: MirrorRules = mirrorRules): number {
  const world = wholeMirror(seed, mirrorProfiles.default, rules);
  const whole = (): boolean => world.checks.unsettled() === null;
  const [restored, intact] = [world.node(seed % 2), world.node(1 - (seed % 2))];
  const snapshot = structuredClone({ durable: restored.durable, copy: restored.copy });
  restored.powerOff();
  world.run(world.nowMs + 10_000, null);
  restored.powerOn();
  assert.ok(world.run(world.nowMs + 30_000, whole), 'not whole again after the restart');
  world.run(world.nowMs + 5000, null);

  for (const node of world.nodes) node.powerOff();
  const kept = intact.copy.log.slice(0, intact.copy.durable).map(({ id }) => id);
  restored.durable = snapshot.durable;
  Object.assign(restored.copy, snapshot.copy);
  restored.lostDisk = true;
  restored.powerOn();
  world.run(world.nowMs + 60_000, null);
  intact.powerOn();
  assert.ok(world.run(world.nowMs + 60_000, whole), 'not whole again');
  const there = new Set(world.node(0).copy.log.map(({ id }) => id));
  return kept.filter((id) => !there.has(id)).length;
}

describe('a server whose disks went back to a snapshot', () => {
  it('waits for the copy of the other one: nothing that both had is lost', () => {
    for (let seed = 1; seed <= 100; seed += 1)
      assert.equal(lostBySnapshot(seed), 0, `seed ${seed}`);
  });

  it('never overwrites the newer copy, and the operator can keep either one', () => {
    const ends = Array.from({ length: 60 }, (_, seed) => runSnapshotSeed(seed + 1));
    assert.deepEqual(new Set(ends), new Set(['healed', 'keptNewer', 'keptRestored']));
  });

  it('planted bug: the engines ignore their watermarks', () => {
    assert.throws(() => {
      for (let seed = 1; seed <= 60; seed += 1) runSnapshotSeed(seed, without('newerCopyStays'));
    }, /^Violation: overwritten/);
  });

  it('planted bug: it takes its old copy for the newest', () => {
    assert.throws(
      () => lostBySnapshot(1, without('olderCopyWaits')),
      /^Violation: two acknowledge/,
    );
  });
});
