/** Sets up the explorer for the real state machine of a mirror, and for the models of its protocols. */
import assert from 'node:assert/strict';
import { mirrorRules, type MirrorRules } from '../../../src/core/mirror/machine.ts';
import { type Exploration, walk } from '../../../src/sim/explore.ts';
import { Chance } from '../../../src/sim/kit.ts';
import {
  callHarm,
  callMoves,
  type CallMutant,
  callStart,
  type CallState,
  callText,
} from '../../../src/sim/mirror-call-model.ts';
import { PairWorld } from '../../../src/sim/mirror-explore.ts';
import {
  type ModelBounds,
  modelHarm,
  type ModelMutant,
  modelMoves,
  modelStart,
  type ModelState,
  modelText,
} from '../../../src/sim/mirror-model.ts';
import type { PairBounds, PairState } from '../../../src/sim/mirror-pair.ts';

export const statesMax = 400_000;

/**
 * Returns a mirror that has just become complete: server 0 is primary, both are in sync, and
 * nothing is in progress.
 */
function wholePair(world: PairWorld): PairState {
  const isWhole = ({ nodes, record, connected }: PairState): boolean => {
    const idle = nodes.every(({ asked, reach }) => asked === null && reach === 'both');
    const epochs = nodes.map(({ state }) => world.local.get(state).durable.record?.epoch);
    const [a, b] = nodes;
    const know = [...epochs, a.engine.epoch].every((epoch) => epoch === record?.epoch);
    const both = record?.inSync.length === 2 && record.primary === 0 && connected;
    return idle && know && both && a.engine.told === 'inSync' && b.engine.role === 'second';
  };
  const way = {
    start: world.blank(),
    moves: (state: PairState) => world.moves(state),
    harm: (state: PairState) => (isWhole(state) ? 'whole' : null),
  };
  const found = walk(way, new Chance(1), { walks: 200, depth: 300 });
  assert.equal(found.harm, 'whole', 'the pair never becomes whole');
  const [a, b] = found.state.nodes;
  const nodes = [
    { ...a, fresh: false },
    { ...b, fresh: false },
  ] as const;
  return { ...found.state, nodes, messages: new Map() };
}

export interface Pair extends Exploration<PairState> {
  /** The epoch at the start. */
  readonly epoch: number;
}

/** The epochs in `bounds` are the number of additional ones that are allowed. */
export function pairOf(bounds: PairBounds, rules: MirrorRules = mirrorRules): Pair {
  const blank = { writes: 0, epochs: 9, crashes: 0, troubles: 0, prompt: false };
  const world = new PairWorld(blank, rules);
  const start = wholePair(world);
  const epoch = start.record?.epoch ?? 0;
  world.bounds = { ...bounds, epochs: epoch + bounds.epochs };
  return {
    start,
    epoch,
    moves: (state) => world.moves(state),
    text: (state) => world.text(state),
    harm: (state) => world.harm(state),
    statesMax,
  };
}

export function modelOf(
  bounds: ModelBounds,
  mutant: ModelMutant | null = null,
): Exploration<ModelState> {
  return {
    start: modelStart,
    moves: (state) => modelMoves(state, bounds, mutant),
    text: modelText,
    harm: modelHarm,
    statesMax,
  };
}

/** Returns the protocol of an original and two copies with its identity, for eight epochs. */
export function copiesOf(mutant: CallMutant | null = null): Exploration<CallState> {
  return {
    start: callStart(2),
    moves: (state) => callMoves(state, 8, mutant),
    text: callText,
    harm: callHarm,
    statesMax,
  };
}
