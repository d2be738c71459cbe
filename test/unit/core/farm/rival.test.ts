/**
 * Tests servers that were separated or still have an old view: which one gives way, and which ones
 * are not disturbed.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { farmInit, summaryFlag } from '../../../../src/core/farm/machine.ts';
import { Bench, timing } from '../../../support/core/farm-bench.ts';

/** Returns the members of each view that a node has issued or accepted. */
function viewsOf(bench: Bench, node: number): bigint[] {
  return (bench.effects.get(node) ?? []).flatMap((effect) =>
    effect.kind === 'record' && effect.record === 'view' ? [effect.data['members'] as bigint] : [],
  );
}

describe('farm: a server that has no clients of its own and hears nobody', () => {
  for (const count of [2, 3]) {
    it(`disturbs nobody: ${count} servers`, () => {
      const bench = Bench.whole(count);
      bench.give(1, { kind: 'power', group: null, power: 0 });
      bench.advance(500);
      const others = [0, 2].slice(0, count - 1);
      for (const node of others) bench.effects.get(node)?.splice(0);
      const served = new Map(others.map((node) => [node, bench.state(node).owned]));
      bench.deafen(1);
      for (let ms = 0; ms < 2000; ms += 10) {
        bench.advance(10);
        for (const node of others) assert.deepEqual(bench.state(node).owned, served.get(node));
      }
      assert.deepEqual(
        others.flatMap((node) => bench.records(node, 'transition')),
        [],
      );
    });
  }

  it('says nothing before the agents of the others had time to answer, and then stands before it serves', () => {
    const bench = Bench.whole(2);
    bench.give(1, { kind: 'drain', on: true });
    bench.advance(500);
    bench.cut(0, 1);
    bench.give(1, { kind: 'drain', on: false });
    assert.equal(bench.last(1, 'announce').viewMembers, 0n);
    bench.advance(3 * timing.heartbeatMs + 1);
    assert.equal(bench.last(1, 'announce').viewMembers, 2n);
    assert.equal(bench.owned(1), 0);
    bench.advance(timing.suspectMs + 2 * timing.heartbeatMs);
    assert.equal(bench.owned(1), 4096);
  });
});

describe('farm: servers that went their own ways', () => {
  it('a member out of reach takes nobody along who reaches all the others', () => {
    const bench = Bench.whole(4);
    bench.effects.get(0)?.splice(0);
    bench.cutOneWay(0, 1);
    bench.cutOneWay(2, 1);
    bench.advance(1000);
    const views = viewsOf(bench, 0);
    assert.ok(views.length > 0);
    assert.deepEqual(
      views.filter((members) => (members & 0b1100n) !== 0b1100n),
      [],
    );
  });

  it('a follower gives way with its leader, to a later view of the leader before', () => {
    const bench = Bench.whole(3);
    bench.cut(0, 2);
    bench.advance(timing.heartbeatMs);
    bench.cutOneWay(1, 0);
    bench.advance(timing.suspectMs + 3 * timing.heartbeatMs);
    assert.equal(bench.owned(0), 4096);
    assert.deepEqual([bench.owned(1), bench.owned(2)], [0, 0]);
  });

  it('one that hears nobody gives way at once to a better view by which others serve', () => {
    const bench = Bench.whole(3);
    bench.cut(0, 1);
    bench.cut(0, 2);
    bench.advance(1000);
    for (const on of [true, false, true, false]) {
      bench.give(1, { kind: 'drain', on });
      bench.advance(100);
    }
    assert.ok(bench.epoch(1) > bench.epoch(0));
    assert.equal(bench.owned(0), 4096);
    bench.deafen(0);
    assert.equal(bench.owned(0), 0);
    assert.equal(bench.owned(1) + bench.owned(2), 4096);
  });

  it('nobody has to give way to a view that its maker has closed and cannot renew', () => {
    const bench = Bench.whole(2);
    bench.cut(0, 1);
    bench.advance(1000);
    for (const on of [true, false, true, false]) {
      bench.give(1, { kind: 'drain', on });
      bench.advance(100);
    }
    bench.connectAll();
    assert.equal(bench.state(1).follows, 0);
    assert.equal(bench.last(1, 'announce').viewMembers, 2n, 'it has the better view, and serves');
    // From here on, no view of the leader arrives.
    bench.holdLetters = true;
    bench.give(1, { kind: 'ready', on: false });
    assert.equal(bench.last(1, 'announce').flags & summaryFlag.open, 0);
    assert.equal(bench.last(1, 'announce').viewMembers, 0n);
  });
});

describe('farm: a new agent over the table of the one before', () => {
  it('stands for no view before its filter has a table that it knows', () => {
    const bench = Bench.whole(2);
    bench.states.set(1, farmInit(bench.state(1).config));
    bench.holdInstalls.add(1);
    bench.start(1);
    bench.replay(1);
    bench.advance(1000);
    assert.ok(bench.epoch(1) > 0, 'it has a view');
    assert.equal(bench.last(1, 'announce').serving, false);
    bench.finishInstalls(1);
    bench.holdInstalls.delete(1);
    bench.advance(1000);
    assert.equal(bench.last(1, 'announce').serving, true);
  });
});
