/** Tests when a server may give back the epoch that it claimed in a swap. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  mirrorProfiles,
  type MirrorRules,
  mirrorRules,
  without,
} from '../../../src/core/mirror/machine.ts';
import { wholeMirror } from '../../../src/sim/mirror-run.ts';

/** The former primary keeps its copy as it was, while the new one serves and then stops. */
function stopAfterWrites(rules: MirrorRules): void {
  const world = wholeMirror(1, mirrorProfiles.default, rules);
  world.node(0).order('swapNosync');
  world.run(world.nowMs + 3000, null);
  world.node(1).order('stop');
  world.run(world.nowMs + 3000, null);
  assert.deepEqual(world.register.record?.inSync, [1]);
}

describe('an epoch that was claimed in a swap', () => {
  it('is kept after writes', () => stopAfterWrites(mirrorRules));

  it('loses those writes with the planted bug', () => {
    assert.throws(() => stopAfterWrites(without('returnNeedsUnused')), { rule: 'lost' });
  });

  it('is given back by a server that is stopped before its engine opens', () => {
    const world = wholeMirror(1);
    const [from, to] = world.nodes;
    from.order('swap');
    for (let ms = 0; ms < 5000 && to.state.after !== 'prim'; ms++) world.run(world.nowMs + 1, null);
    assert.equal(to.state.phase, 'secondStopping');
    to.order('stop');
    assert.ok(world.run(world.nowMs + 10_000, () => from.answers));
  });

  it('is given back after `swap nosync`, however often the engine has failed', () => {
    const world = wholeMirror(1);
    const [from, to] = world.nodes;
    to.app.mountFailure = 1;
    from.order('swapNosync');
    world.run(world.nowMs + 30_000, null);
    from.order('start');
    assert.ok(world.run(world.nowMs + 10_000, () => from.answers));
  });
});
