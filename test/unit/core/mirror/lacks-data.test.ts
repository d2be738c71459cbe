/** Tests that a secondary which would not serve the application's data becomes primary only on an order. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { type Pair, runningPair } from '../../../support/core/mirror-pair.ts';

function outdatedPair(): Pair {
  const pair = runningPair();
  pair.event(1, { kind: 'lacksData', why: 'its data lies elsewhere' });
  return pair;
}

const moves: Readonly<Record<string, (pair: Pair) => void>> = {
  'a power cut': (pair) => pair.pull(0),
  'an orderly stop': (pair) => pair.order(0, 'stop'),
  'the swap of a rule': (pair) => pair.order(0, 'swap', 'a check'),
  'a failed disk': (pair) => pair.event(0, { kind: 'copy', copy: 'failed' }),
  'a power cut of both': (pair) => {
    pair.pull(0);
    pair.pull(1);
    pair.boot(1);
    pair.order(1, 'start');
    pair.hush();
  },
};

for (const [name, move] of Object.entries(moves)) {
  it(`${name} hands nothing over to a secondary that lacks data`, () => {
    const pair = outdatedPair();
    move(pair);
    pair.pass(600_000);
    assert.equal(pair.register?.primary, 0, 'the outdated copy must not be served');
  });
}

it('the primary serves again after its reboot', () => {
  const pair = outdatedPair();
  pair.order(0, 'stop');
  pair.pull(0);
  pair.boot(0);
  pair.meet();
  pair.order(0, 'start');
  pair.pass(60_000);
  assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
});

it('a swap or primforce overrides it, and the new primary forgets it', () => {
  const [swapped, forced] = [outdatedPair(), outdatedPair()];
  swapped.order(0, 'swap');
  assert.equal(swapped.both, 'SECOND Ready, PRIM Ready');
  assert.equal(swapped.at(1).durable.lacksData, undefined);
  forced.pull(0);
  forced.order(1, 'primforce');
  forced.pass(60_000);
  assert.equal(forced.shown(1), 'ALONE Ready');
});

it('the secondary takes over again once the data is back', () => {
  const pair = outdatedPair();
  pair.event(1, { kind: 'lacksData', why: undefined });
  pair.pull(0);
  pair.pass(60_000);
  assert.equal(pair.shown(1), 'ALONE Ready');
});
