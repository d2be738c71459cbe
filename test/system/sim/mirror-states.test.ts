/**
 * Explores all states of two servers with the real state machine, within bounds, and compares them with those of the
 * abstract protocol. MIRROR_BOUNDS=writes,epochs,crashes,troubles,states sets other bounds.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { explore, walk } from '../../../src/sim/explore.ts';
import { Chance } from '../../../src/sim/kit.ts';
import { type ModelBounds, modelStart } from '../../../src/sim/mirror-model.ts';
import { pairWeights } from '../../../src/sim/mirror-pair.ts';
import { modelOf, type Pair, pairOf, statesMax } from '../../support/sim/explorations.ts';

const wanted = (process.env['MIRROR_BOUNDS'] ?? '').split(',').map(Number);

/** Summarises a state: the record, the acknowledged writes, and the data of each server. */
function outcome(
  record: { readonly epoch: number; readonly primary: number },
  inSync: readonly number[],
  acked: readonly number[],
  logs: readonly (readonly number[])[],
): string {
  return [record.epoch, record.primary, inSync.join(''), acked.join(), ...logs.map(String)].join(
    '/',
  );
}

function outcomesOfPair(pair: Pair): { readonly outcomes: Set<string>; readonly text: string } {
  const outcomes = new Set<string>();
  const result = explore({
    ...pair,
    visit: ({ record, acked, nodes }) => {
      if (record === null) return;
      const shifted = { ...record, epoch: record.epoch - pair.epoch };
      outcomes.add(
        outcome(
          shifted,
          record.inSync,
          acked,
          nodes.map(({ log }) => log),
        ),
      );
    },
  });
  assert.equal(result.harm, null, result.trace.join(' > '));
  assert.ok(result.exhausted, `more than ${statesMax} states`);
  const { states, steps, depth } = result;
  return { outcomes, text: `${states} states, ${steps} steps, depth ${depth}` };
}

function outcomesOfModel(bounds: ModelBounds): { outcomes: Set<string>; text: string } {
  const outcomes = new Set<string>();
  const result = explore({
    ...modelOf(bounds),
    visit: ({ register, acked, nodes }) => {
      const inSync = [0, 1].filter((i) => ((register.inSync >> i) & 1) === 1);
      const shifted = { ...register, epoch: register.epoch - modelStart.register.epoch };
      outcomes.add(
        outcome(
          shifted,
          inSync,
          acked,
          nodes.map(({ log }) => log),
        ),
      );
    },
  });
  assert.equal(result.harm, null, result.trace.join(' > '));
  assert.ok(result.exhausted);
  return { outcomes, text: `${result.states} states, depth ${result.depth}` };
}

describe('the real machine', () => {
  it('comes to what the protocol comes to, and to all of it: 1 write, 1 more epoch, 1 crash', (t) => {
    const real = outcomesOfPair(
      pairOf({ writes: 1, epochs: 1, crashes: 1, troubles: 0, prompt: true }),
    );
    const model = outcomesOfModel({ writes: 1, epochs: 2, crashes: 1 });
    t.diagnostic(`${real.text}; the protocol: ${model.text}; ${real.outcomes.size} outcomes`);
    assert.deepEqual([...real.outcomes].toSorted(), [...model.outcomes].toSorted());
  });

  it('comes to nothing else: 1 write, 2 more epochs, 1 trouble', (t) => {
    const real = outcomesOfPair(
      pairOf({ writes: 1, epochs: 2, crashes: 0, troubles: 1, prompt: true }),
    );
    const model = outcomesOfModel({ writes: 1, epochs: 3, crashes: 0 });
    const others = [...real.outcomes].filter((one) => !model.outcomes.has(one));
    t.diagnostic(`${real.text}; ${real.outcomes.size} of ${model.outcomes.size} outcomes`);
    assert.deepEqual(others, []);
  });

  it('loses nothing on random ways that are longer', (t) => {
    const pair = pairOf({ writes: 4, epochs: 8, crashes: 2, troubles: 6, prompt: false });
    const result = walk(pair, new Chance(7), { walks: 400, depth: 120 }, pairWeights);
    t.diagnostic(`${result.walks} walks, ${result.steps} steps`);
    assert.equal(result.harm, null, result.trace.join(' > '));
  });

  if (wanted.length === 5) {
    it(`loses nothing within ${wanted.join()}`, (t) => {
      const [writes = 0, epochs = 0, crashes = 0, troubles = 0, states = 0] = wanted;
      const pair = pairOf({ writes, epochs, crashes, troubles, prompt: true });
      const result = explore({ ...pair, statesMax: states });
      const end = result.exhausted ? 'all of them' : 'not all of them';
      t.diagnostic(`${result.states} states, ${end}, depth ${result.depth}`);
      assert.equal(result.harm, null, result.trace.join(' > '));
    });
  }
});
