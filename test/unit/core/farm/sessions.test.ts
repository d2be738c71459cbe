/** Tests that UDP sessions are held only if every server of the farm keeps track of them. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { StatusMessage } from '../../../../src/core/farm/machine.ts';
import { Bench } from '../../../support/core/farm-bench.ts';

const drain = (bench: Bench, node: number): void => {
  bench.give(node, { kind: 'drain', on: true });
  bench.advance(500);
};

/** Repeats the last status of a node in the form that an earlier version would have sent. */
function speakOld(bench: Bench, node: number): void {
  const sent = bench.effects
    .get(node)
    ?.findLast((effect) => effect.kind === 'send' && effect.message.kind === 'status');
  assert.ok(sent?.kind === 'send');
  const { sessions, relays: _relays, ...status } = sent.message as StatusMessage;
  assert.equal(sessions, true);
  bench.give(0, { kind: 'message', from: node, message: { ...status, seq: status.seq + 1000 } });
}

describe('farm: UDP sessions', () => {
  it('the old owner of a bucket holds them, by a memory as old as its stay', () => {
    const bench = Bench.whole(3);
    const { stay } = bench.last(2, 'install').tables[0] ?? {};
    assert.ok(stay !== undefined && stay > 0);
    drain(bench, 2);
    assert.equal(bench.buckets(2, 'hold').length, 1365);
    assert.deepEqual(bench.buckets(2, 'sessions'), bench.buckets(2, 'hold'));
    assert.deepEqual(bench.buckets(0, 'sessions'), bench.buckets(0, 'own'));
    assert.equal(bench.last(2, 'install').tables[0]?.stay, stay);
  });

  it('who was left out meanwhile has forgotten them', () => {
    const bench = Bench.whole(3);
    const stay = bench.last(2, 'install').tables[0]?.stay ?? 0;
    const others = bench.last(1, 'install').tables[0]?.stay;
    for (const node of [0, 1]) bench.cut(node, 2);
    bench.advance(1000);
    bench.connectAll();
    bench.advance(2000);
    assert.ok((bench.last(2, 'install').tables[0]?.stay ?? 0) > stay);
    assert.equal(bench.last(1, 'install').tables[0]?.stay, others);
  });

  it('whose application does not answer has forgotten them, and still answers questions', () => {
    const bench = Bench.whole(3);
    bench.give(2, { kind: 'ready', on: false });
    assert.equal(bench.last(2, 'install').tables[0]?.stay, 0);
    assert.deepEqual(bench.buckets(2, 'sessions'), bench.buckets(2, 'hold'));
    assert.equal(bench.buckets(2, 'own').length, 0);
  });

  it('beside an older server nobody holds them', () => {
    const bench = Bench.whole(3);
    speakOld(bench, 1);
    for (const node of [0, 1, 2]) assert.deepEqual(bench.buckets(node, 'sessions'), []);
    drain(bench, 2);
    assert.equal(bench.buckets(2, 'hold').length, 1365);
    assert.deepEqual(bench.buckets(2, 'sessions'), []);
  });
});
