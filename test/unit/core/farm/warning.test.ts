/** Tests what happens when only a third server knows that a server which hears nobody serves. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { StatusMessage } from '../../../../src/core/farm/machine.ts';
import { decodeJson, encodeJson, parseFarmMessage } from '../../../../src/system/codec.ts';
import { Bench } from '../../../support/core/farm-bench.ts';

/** Returns a farm in which nodes 0 and 1 both serve everything, and node 2 has stopped. */
function split(): Bench {
  const bench = Bench.whole(3);
  bench.give(2, { kind: 'stop' });
  bench.advance(500);
  bench.cut(0, 1);
  bench.cutOneWay(2, 0);
  bench.advance(1000);
  assert.deepEqual(bench.ownership(), { '0,1': 4096 });
  return bench;
}

/** Starts node 2, which hears both, and returns the last status that node 1 has from it. */
function startThird(bench: Bench): StatusMessage {
  bench.start(2);
  bench.replay(2);
  bench.advance(500);
  const status = bench.state(1).peers[2]?.status;
  assert.ok(status);
  return status;
}

describe('farm: a warning about a server that hears nobody', () => {
  it('a server without a view makes the one that is cut off give way', () => {
    const bench = split();
    startThird(bench);
    assert.equal(bench.state(2).view, null);
    assert.deepEqual(bench.ownership(), { 0: 4096 });
  });

  it('the others serve again when that server dies', () => {
    const bench = split();
    startThird(bench);
    bench.kill(0);
    bench.advance(1000);
    assert.deepEqual(bench.ownership(), { 1: 2048, 2: 2048 });
  });

  it('a member of its view ignores the warning, even when it no longer hears that server', () => {
    const bench = Bench.whole(3);
    bench.cutOneWay(2, 0);
    bench.advance(1000);
    assert.equal(bench.state(1).peers[2]?.status?.warning?.members, 0b011n);
    assert.deepEqual(bench.ownership(), { 0: 2048, 1: 2048 });
    bench.setReach(0, 1, 'silent');
    assert.equal(bench.state(1).excludedBy, null);
  });

  it('a status is read whole with a warning, and without one as older agents send it', () => {
    const status = startThird(split());
    const { warning, ...older } = status;
    assert.equal(warning?.members, 0b001n);
    for (const message of [status, older]) {
      assert.deepEqual(parseFarmMessage(decodeJson(encodeJson(message))), message);
    }
  });
});
