/** The explorer finds the planted bugs of the abstract protocol and of the real state machine. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { without } from '../../../src/core/mirror/machine.ts';
import { follow, walk } from '../../../src/sim/explore.ts';
import { Chance } from '../../../src/sim/kit.ts';
import { modelMutants } from '../../../src/sim/mirror-model.ts';
import { mirrorMutants } from '../../../src/sim/mirror-mutants.ts';
import { pairWeights } from '../../../src/sim/mirror-pair.ts';
import { modelOf, pairOf } from '../../support/sim/explorations.ts';

describe('the abstract protocol', () => {
  for (const mutant of modelMutants) {
    it(`planted bug: ${mutant}`, (t) => {
      const model = modelOf({ writes: 3, epochs: 6, crashes: 1 }, mutant);
      const result = walk(model, new Chance(1), { walks: 20_000, depth: 70 });
      assert.notEqual(result.harm, null);
      t.diagnostic(`walk ${result.walks}: ${result.harm}: ${result.trace.join(' > ')}`);
    });
  }
});

describe('the real machine', () => {
  for (const { name, rule, by } of mirrorMutants) {
    const bounds = { writes: 4, epochs: 8, crashes: 2, troubles: 8, prompt: true };
    if (by === 'walks') {
      it(`planted bug: ${name}`, (t) => {
        const pair = pairOf(bounds, without(rule));
        const result = walk(pair, new Chance(1), { walks: 2000, depth: 100 }, pairWeights);
        assert.notEqual(result.harm, null);
        t.diagnostic(`walk ${result.walks}: ${result.harm}: ${result.trace.join(' > ')}`);
      });
    }
    if (typeof by === 'string') continue;
    it(`planted bug: ${name}`, (t) => {
      const pair = pairOf(bounds, without(rule));
      const harm = pair.harm(follow(pair, by));
      assert.notEqual(harm, null);
      t.diagnostic(`${harm}: ${by.join(' > ')}`);
      assert.throws(() => follow(pairOf(bounds), by), /^Error: after \d+ moves no /);
    });
  }

  /** Sequences that once caused harm. They may have become impossible. */
  const once: readonly (readonly [string, readonly string[]])[] = [
    [
      'an agent died before its promise was on disk, and the next one served under it',
      [
        ...['write 0', 'silent 1', 'timer headStart 1', 'swap of 1', 'won 1, not kept, unheard'],
        ...['write 1', 'ack 1', 'crash 1', 'restart 1', 'up 1', 'link up'],
        ...['write 0', 'take write 3 at 1', 'have 0', 'ack 0'],
      ],
    ],
  ];
  for (const [found, names] of once) {
    it(`once failed: ${found}`, () => {
      const pair = pairOf({ writes: 4, epochs: 8, crashes: 2, troubles: 8, prompt: true });
      let state = pair.start;
      for (const name of names) {
        const move = pair.moves(state).find((one) => one.name === name);
        if (move === undefined) return;
        state = move.next;
        assert.equal(pair.harm(state), null);
      }
    });
  }
});
