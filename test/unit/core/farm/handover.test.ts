import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { leaveMs } from '../../../../src/core/farm/handover.ts';
import { bucketCount, tableFlag } from '../../../../src/core/farm/types.ts';
import { Bench } from '../../../support/core/farm-bench.ts';

/** Returns the nodes whose stacks would get a SYN that every filter sees. */
function acceptors(bench: Bench, bucket: number): ReadonlySet<number> {
  const { own, quiet, relay } = tableFlag;
  const entries = [...bench.states.keys()].map((node) => {
    const table = bench.last(node, 'install').tables[0];
    return { node, flags: table?.flags[bucket] ?? 0, owner: table?.owner[bucket] };
  });
  const accepting = entries.filter(({ node, flags, owner }) => {
    const from = entries.find((other) => other.node === owner);
    const isRelayed = from?.owner === node && (from.flags & relay) !== 0;
    return (flags & own) !== 0 || ((flags & quiet) !== 0 && isRelayed);
  });
  return new Set(accepting.map(({ node }) => node));
}

/** Delivers the messages one by one. After each, every SYN must be accepted by exactly one node. */
function deliverStepwise(bench: Bench, order: 'first' | 'last', limit = Infinity): void {
  for (let left = limit; left > 0 && bench.letters.length > 0; left--) {
    // The messages between two nodes keep their order.
    const { from, to } = bench.letters.at(order === 'first' ? 0 : -1) ?? assert.fail();
    const at = bench.letters.findIndex((letter) => letter.from === from && letter.to === to);
    const [{ message } = assert.fail()] = bench.letters.splice(at, 1);
    bench.give(to, { kind: 'message', from, message });
    for (let b = 0; b < bucketCount; b += 61) assert.equal(acceptors(bench, b).size, 1, `${b}`);
  }
}

function held(count: number): Bench {
  const bench = Bench.whole(count);
  bench.holdLetters = true;
  return bench;
}

/** Returns a farm in which node 1 has just begun to relay its buckets to node 0. */
function relaying(): Bench {
  const bench = held(2);
  bench.give(1, { kind: 'drain', on: true });
  while (bench.buckets(1, 'relay').length === 0) {
    const { from, to, message } = bench.letters.shift() ?? assert.fail();
    bench.give(to, { kind: 'message', from, message });
  }
  return bench;
}

describe('farm: handing buckets over', () => {
  for (const order of ['first', 'last'] as const) {
    for (const node of [0, 1, 2]) {
      it(`loses no SYN when node ${node} is drained and returns (${order} message first)`, () => {
        const bench = held(3);
        for (const on of [true, false]) {
          bench.give(node, { kind: 'drain', on });
          deliverStepwise(bench, order);
          assert.equal(bench.owned(node) === 0, on);
          assert.equal(bench.state(0).view?.moves, undefined);
        }
      });
    }
  }

  for (const order of ['first', 'last'] as const) {
    for (const delayMs of [0, 150]) {
      it(`loses no SYN when an order interrupts a move (${order} first, ${delayMs} ms late)`, () => {
        for (let steps = 1; steps < 16; steps += 2) {
          const bench = held(3);
          bench.give(0, { kind: 'power', group: 0, power: 6 });
          deliverStepwise(bench, order, steps);
          bench.give(0, { kind: 'drain', on: true });
          bench.advance(delayMs);
          deliverStepwise(bench, order);
          assert.deepEqual(bench.ownership(), { '1': 2048, '2': 2048 });
        }
      });
    }
  }

  it('stops relaying soon after the move', () => {
    const bench = Bench.whole(2);
    bench.give(1, { kind: 'drain', on: true });
    bench.advance(100);
    assert.equal(bench.buckets(1, 'relay').length, 2048);
    bench.advance(500);
    assert.deepEqual(bench.buckets(1, 'relay'), []);
    assert.equal(bench.buckets(1, 'hold').length, 2048);
  });

  it('leaves the buckets with their owner while the next one is not prepared', () => {
    const bench = Bench.whole(3);
    bench.holdInstalls.add(1);
    bench.give(2, { kind: 'drain', on: true });
    bench.advance(900);
    assert.equal(bench.buckets(2, 'own').length, 1365);
  });

  it('holds the buckets that were relayed when a move is called off', () => {
    const bench = relaying();
    const moved = bench.buckets(1, 'relay');
    bench.holdInstalls.add(0);
    bench.holdLetters = false;
    // The leader has not learned yet that node 1 relays.
    bench.letters.length = 0;
    bench.give(1, { kind: 'drain', on: false });
    bench.holdInstalls.clear();
    bench.finishInstalls(0);
    bench.advance(300);
    assert.deepEqual(bench.buckets(1, 'own'), moved);
    assert.deepEqual(bench.buckets(1, 'quiet'), moved);
    bench.walk(0, []);
    bench.advance(100);
    assert.deepEqual(bench.buckets(0, 'hold'), moved, 'a handshake may still be under way');
  });

  it('a node whose application fails neither relays nor accepts what is relayed', () => {
    const bench = relaying();
    for (const node of [0, 1]) bench.give(node, { kind: 'ready', on: false });
    for (const node of [0, 1]) {
      assert.deepEqual([...bench.buckets(node, 'relay'), ...bench.buckets(node, 'quiet')], []);
    }
  });

  it('a planned stop loses no SYN, and is no order to drain', () => {
    const bench = held(3);
    bench.give(2, { kind: 'ready', on: false, planned: true });
    deliverStepwise(bench, 'first');
    assert.deepEqual(bench.ownership(), { '0': 2048, '1': 2048 });
    bench.holdLetters = false;
    bench.advance(leaveMs);
    assert.equal(bench.state(2).ready, false);
    bench.give(2, { kind: 'ready', on: true });
    bench.advance(100);
    assert.equal(bench.owned(2), 1365);
  });

  it('a planned stop does not wait long for a leader that says nothing', () => {
    const bench = held(2);
    bench.give(1, { kind: 'ready', on: false, planned: true });
    bench.advance(leaveMs);
    assert.deepEqual(bench.buckets(1, 'own'), []);
  });
});
