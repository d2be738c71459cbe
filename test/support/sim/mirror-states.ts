/** Collects what the state machines of simulated mirrors go through. */
import { runMirrorSeed } from '../../../src/sim/mirror-run.ts';
import { MirrorWorld } from '../../../src/sim/mirror-world.ts';
import { mirrorReasons, type MirrorState } from '../../../src/core/mirror/machine.ts';
import { withCauses } from '../../../src/messages/reason.ts';

/** Returns one state for each combination of a phase and the codes of its reasons. */
export function simulatedStates(seeds: number): readonly MirrorState[] {
  const states = new Map<string, MirrorState>();
  const record = Reflect.get(MirrorWorld.prototype, 'record');
  MirrorWorld.prototype.record = function (this: MirrorWorld): void {
    for (const { state } of [this.node(0), this.node(1)]) {
      const codes = mirrorReasons(state)
        .flatMap(withCauses)
        .map(({ code }) => code);
      states.set([state.phase, ...codes].join(), state);
    }
  };
  try {
    for (let seed = 1; seed <= seeds; seed += 1) runMirrorSeed(seed, { storm: seed % 3 === 0 });
  } finally {
    MirrorWorld.prototype.record = record;
  }
  return [...states.values()];
}
