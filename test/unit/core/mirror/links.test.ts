/** Tests when a missing link moves a mirror. test/unit/sim/mirror-cable.test.ts adds the network. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { mirrorWhy } from '../../../../src/core/mirror/machine.ts';
import { allLinked } from '../../../../src/core/mirror/messages.ts';
import { type Pair, runningPair, timing } from '../../../support/core/mirror-pair.ts';

const [unmoved, moved] = ['PRIM Ready, SECOND Ready', 'SECOND Ready, PRIM Ready'];

/** Sets the missing links of a server, and returns the states of both after some time. */
function lacks(pair: Pair, id: number, down: readonly string[], ms = 10_000): string {
  pair.event(id, { kind: 'links', links: { ...allLinked, down } });
  pair.pass(ms);
  return pair.both;
}

it('a short interruption moves nothing, and longer ones do not count towards maxloop', () => {
  const pair = runningPair({ maxloop: 1 });
  for (let round = 0; round < 3; round += 1) {
    assert.equal(lacks(pair, 0, ['eth0'], timing.linkMs - 1), unmoved);
    assert.equal(lacks(pair, 0, []), unmoved);
    assert.equal(lacks(pair, 0, ['eth0'], timing.linkMs), moved);
    assert.equal(lacks(pair, 0, [], 0), moved);
    assert.equal(lacks(pair, 1, ['eth0'], timing.linkMs), unmoved);
    lacks(pair, 1, []);
  }
});

it('with several devices, the server with more links serves', () => {
  const pair = runningPair();
  assert.equal(lacks(pair, 1, ['eth1']), unmoved);
  assert.equal(lacks(pair, 0, ['eth0']), unmoved);
  assert.equal(lacks(pair, 0, ['eth0', 'eth1']), moved);
  assert.equal(lacks(pair, 0, ['eth0']), moved);
  assert.equal(lacks(pair, 0, []), unmoved);
});

it('a secondary without a link says so and refuses a swap, but replaces a dead primary', () => {
  const pair = runningPair();
  lacks(pair, 1, ['eth1']);
  assert.match(mirrorWhy(pair.at(1).state).join(), /cut off from clients: it has no link on eth1/);
  pair.order(0, 'swap');
  assert.match(pair.refusals(0).join(), /node2 would not become primary: it has no link on eth1/);
  pair.pull(0);
  pair.pass(timing.graceMs);
  assert.equal(pair.shown(1), 'ALONE Ready');
});

it('defaultprim waits until a link has stopped flapping', () => {
  const pair = runningPair({ defaultPrim: { node: 0 } });
  for (let round = 0; round < 3; round += 1) {
    assert.equal(lacks(pair, 0, ['eth0']), moved);
    assert.equal(lacks(pair, 0, []), moved);
  }
  pair.pass(timing.linkHomeMs);
  assert.equal(pair.both, unmoved);
});

it('nothing moves while failover is off, during maintenance, or to a server that would refuse', () => {
  const pair = runningPair();
  pair.order(1, 'failoverOff');
  assert.equal(lacks(pair, 0, ['eth0']), unmoved);
  pair.event(0, { kind: 'links', links: { ...allLinked, down: ['eth0'], inMaintenance: true } });
  pair.order(1, 'failoverOn');
  assert.equal(lacks(pair, 1, []), unmoved);
  pair.event(1, { kind: 'hold', why: 'module.db is down' });
  assert.equal(lacks(pair, 0, ['eth0']), unmoved);
  pair.event(1, { kind: 'hold', why: null });
  assert.equal(pair.both, moved);
});
