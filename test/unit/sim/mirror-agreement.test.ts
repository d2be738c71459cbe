/** Searches all states of the protocol by which two servers do without their arbiter. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { explore } from '../../../src/sim/explore.ts';
import { agreementModel, type World } from '../../support/sim/agreement-model.ts';

const search = (world: World) => explore(agreementModel(world));

it('an agreement loses nothing, despite crashes and late writes to the register', (t) => {
  const result = search({ agreements: true });
  t.diagnostic(`${result.states} states, depth ${result.depth}`);
  assert.equal(result.harm, null, result.trace.join(' > '));
  assert.ok(result.exhausted);
});

for (const bug of ['the promise is forgotten', 'any copy may serve'] as const) {
  it(`the search finds this bug: ${bug}`, () => {
    assert.match(search({ agreements: true, bug }).harm ?? '', /lacks an acknowledged write/);
  });
}

for (const hazard of ['clone', 'restore'] as const) {
  it(`it takes an order, because a ${hazard} that the arbiter withstands makes it unsafe`, (t) => {
    const usual = search({ agreements: false, [hazard]: true });
    assert.equal(usual.harm, null, usual.trace.join(' > '));
    assert.ok(usual.exhausted);
    const agreed = search({ agreements: true, [hazard]: true });
    t.diagnostic(agreed.trace.join(' > '));
    assert.match(agreed.harm ?? '', /lacks an acknowledged write/);
  });
}
