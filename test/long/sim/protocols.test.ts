/** Explores all states of the abstract protocols, within bounds. These models do not use the real state machine. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { explore } from '../../../src/sim/explore.ts';
import { copiesOf, modelOf } from '../../support/sim/explorations.ts';

describe('the abstract protocol', () => {
  it('loses nothing: 1 write, 3 epochs, 1 crash', (t) => {
    const result = explore(modelOf({ writes: 1, epochs: 3, crashes: 1 }));
    t.diagnostic(`${result.states} states, ${result.steps} steps, depth ${result.depth}`);
    assert.equal(result.harm, null, result.trace.join(' > '));
    assert.ok(result.exhausted);
    // The same number as in the original version of this model, which was written in another
    // language.
    assert.equal(result.states, 171_988);
  });
});

describe('the protocol of servers with one identity', () => {
  it('one alone serves: an original and two copies, all states of 8 epochs', (t) => {
    const result = explore(copiesOf());
    t.diagnostic(`${result.states} states, depth ${result.depth}`);
    assert.equal(result.harm, null, result.trace.join(' > '));
    assert.ok(result.exhausted);
  });
});
