/** Tests the rules that keep a large farm from overloading its leader. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Bench } from '../../../support/core/farm-bench.ts';

const count = 16;
const all = Array.from({ length: count }, (_unused, node) => node);

/** Returns a farm whose messages are delivered only by `deliver`. */
function slowFarm(): Bench {
  const bench = Bench.whole(count);
  bench.holdLetters = true;
  return bench;
}

const waiting = (bench: Bench, kind: string): number =>
  bench.letters.filter(({ message }) => message.kind === kind).length;

describe('a farm of 16 nodes', () => {
  it('repeats a follow message only once in the second that a new leader needs to read it', () => {
    const bench = slowFarm();
    bench.kill(0);
    bench.advance(1000);
    assert.equal(waiting(bench, 'follow'), 2 * (count - 2));
    bench.deliver();
    assert.equal(bench.members(2), 0xfffen);
  });

  it('sends only two views in the second that its members need to read the first', () => {
    const bench = slowFarm();
    bench.give(0, { kind: 'ready', on: false });
    bench.advance(1000);
    assert.equal(waiting(bench, 'view'), 2 * (count - 1));
  });

  it('ends all holding in one round of scans, although each report causes a view', () => {
    const bench = Bench.whole(count);
    bench.give(0, { kind: 'power', group: null, power: 2 });
    bench.advance(1500);
    const holders = () => all.filter((node) => bench.buckets(node, 'hold').length > 0);
    assert.equal(holders().length, count - 1);
    for (const node of all) {
      bench.walk(node, []);
      bench.advance(10);
    }
    assert.deepEqual(holders(), []);
  });
});
