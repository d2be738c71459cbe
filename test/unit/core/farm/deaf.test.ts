/**
 * Tests a firewall that drops the heartbeats to one server, while all others still hear that
 * server.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Bench, timing } from '../../../support/core/farm-bench.ts';

/** Lets time pass, and checks that every bucket always has exactly one owner. */
function advanceServed(bench: Bench, forMs: number): void {
  for (let ms = 0; ms < forMs; ms += 10) {
    bench.advance(10);
    const owners = Object.keys(bench.ownership());
    assert.ok(
      owners.every((list) => /^\d$/.test(list)),
      `owners ${owners.join(' | ')}`,
    );
  }
}

describe('farm: a server that hears nobody', () => {
  for (const deaf of [0, 1, 2]) {
    it(`leaves the farm to the two others without a gap: server ${deaf}`, () => {
      const bench = Bench.whole(3);
      bench.deafen(deaf);
      assert.equal(bench.owned(deaf), 4096, 'silence is acted upon at once');
      advanceServed(bench, 2000);
      assert.equal(bench.owned(deaf), 0);
      assert.equal(bench.state(deaf).role, 'excluded');
      for (const other of [0, 1, 2]) if (other !== deaf) assert.equal(bench.owned(other), 2048);

      bench.heal();
      advanceServed(bench, 2000);
      assert.ok([0, 1, 2].every((node) => [1365, 1366].includes(bench.owned(node))));
    });
  }

  it('of two servers: goes on, since the other owns nothing any more', () => {
    const bench = Bench.whole(2);
    bench.deafen(1);
    advanceServed(bench, 2000);
    assert.equal(bench.owned(1), 4096);
  });

  it('goes on where the others could not serve', () => {
    const bench = Bench.whole(3);
    bench.give(0, { kind: 'ready', on: false });
    bench.give(1, { kind: 'drain', on: true });
    bench.advance(1000);
    bench.deafen(2);
    advanceServed(bench, 2000);
    assert.equal(bench.owned(2), 4096);
  });

  it('serves again when nobody is left who could', () => {
    const bench = Bench.whole(3);
    bench.deafen(2);
    bench.advance(2000);
    bench.give(0, { kind: 'ready', on: false });
    advanceServed(bench, 500);
    bench.give(1, { kind: 'ready', on: false });
    bench.advance(1000);
    assert.equal(bench.owned(2), 4096);
  });

  it('does not disturb the others when it starts', () => {
    const bench = new Bench(2);
    bench.start(0);
    bench.advance(1000);
    assert.equal(bench.owned(0), 4096);
    bench.deafen(1);
    bench.start(1);
    advanceServed(bench, 2 * timing.agentDeadlineMs);
    assert.equal(bench.owned(0), 4096);
    assert.deepEqual(bench.records(1, 'view'), []);
  });
});
