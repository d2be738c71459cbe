/** Tests what two servers do while their arbiter does not answer. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { mirrorWhy } from '../../../../src/core/mirror/machine.ts';
import { mark, type Pair, runningPair } from '../../../support/core/mirror-pair.ts';

function withoutArbiter(config: Parameters<typeof runningPair>[0] = {}): Pair {
  const pair = runningPair({ keepsTrying: true, ...config });
  pair.reaches = [false, false];
  pair.pass(5000);
  return pair;
}

function blackout(pair: Pair): void {
  for (const id of [0, 1]) pair.pull(id);
  for (const id of [0, 1]) pair.boot(id);
  pair.meet();
  for (const id of [0, 1]) pair.order(id, 'start');
  pair.pass(60_000);
}

function restoreArbiter(pair: Pair): void {
  pair.reaches = [true, true];
  pair.pass(30_000);
}

describe('a primary gives up its role only for a successor', () => {
  for (const verb of ['restart', 'stopstart', 'swap'] as const) {
    it(`serves again after five checks have asked for ${verb}`, () => {
      const pair = withoutArbiter();
      for (let failure = 0; failure < 5; failure++) {
        pair.order(0, verb, 'a check');
        pair.pass(31_000);
        assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
      }
    });
  }

  it('stops the application for a hold, and starts it again afterwards', () => {
    const pair = withoutArbiter();
    pair.event(0, { kind: 'hold', why: 'a check' });
    pair.pass(60_000);
    assert.equal(pair.at(0).vip, 'off');
    for (const id of [0, 1]) assert.doesNotMatch(mirrorWhy(pair.at(id).state).join(), /continues/);
    pair.event(0, { kind: 'hold', why: null });
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
  });

  it('does not climb to a reboot, but obeys a check that asks for one', () => {
    const pair = withoutArbiter({ mayReboot: true, keepsTrying: false });
    for (let failure = 0; failure < 6; failure++) {
      pair.order(0, 'restart', 'a check');
      pair.pass(31_000);
    }
    assert.equal(pair.shown(0), 'PRIM Ready');
    assert.ok(!pair.effects(0).includes('reboot'));
    pair.event(0, { kind: 'order', verb: 'reboot', auto: 'the disk' });
    assert.ok(pair.effects(0).includes('reboot'));
  });

  for (const verb of ['stopstart', 'swap'] as const) {
    it(`hands over at a ${verb} if its secondary reaches the arbiter`, () => {
      const pair = runningPair();
      pair.reaches[0] = false;
      pair.pass(5000);
      pair.order(0, verb, 'a check');
      pair.pass(5000);
      assert.equal(pair.both, 'SECOND Ready, PRIM Ready');
    });
  }

  it('keeps its secondary, whose check restarts only its scripts', () => {
    const pair = withoutArbiter();
    const before = mark(pair, 1);
    pair.order(1, 'stopstart', 'a check');
    pair.pass(10_000);
    assert.ok(pair.effects(1, before).includes('start_second'));
    assert.ok(!pair.effects(1, before).includes('engine close'));
  });
});

describe('an order replaces the arbiter', () => {
  for (const id of [0, 1]) {
    it(`after a blackout, nobody serves until prim is ordered on server ${id}`, () => {
      const pair = withoutArbiter();
      blackout(pair);
      assert.equal(pair.both, 'WAIT NotReady, WAIT NotReady');
      pair.order(id, 'prim');
      pair.pass(2000);
      assert.equal(pair.shown(id), 'ALONE Ready');
      restoreArbiter(pair);
      assert.equal(pair.shown(id), 'PRIM Ready');
      pair.pull(id);
      pair.pass(5000);
      assert.equal(pair.shown(1 - id), 'ALONE Ready');
    });
  }

  it('the secondary of a stopped primary says what it waits for, and serves on an order', () => {
    const pair = withoutArbiter();
    pair.order(0, 'stop');
    pair.pass(10_000);
    assert.deepEqual(mirrorWhy(pair.at(1).state), ['waiting for the arbiter: timed out']);
    pair.order(1, 'prim');
    pair.pass(5000);
    assert.equal(pair.both, 'STOP NotReady, ALONE Ready');
  });

  it('only primforce starts a server that has missed writes', () => {
    const pair = runningPair();
    pair.pull(1);
    pair.reaches = [false, false];
    blackout(pair);
    pair.order(1, 'prim');
    pair.pass(10_000);
    assert.equal(pair.both, 'WAIT NotReady, WAIT NotReady');
    assert.ok(pair.refusals(1).some((text) => /node1.*primforce/.test(text)));
    pair.order(1, 'primforce');
    pair.pass(2000);
    assert.equal(pair.shown(1), 'ALONE Ready');
  });

  it('an order that found the other server silent does nothing when that returns', () => {
    const pair = withoutArbiter();
    blackout(pair);
    pair.pull(1);
    pair.order(0, 'prim');
    pair.pass(10_000);
    pair.boot(1);
    pair.meet();
    pair.order(1, 'start');
    pair.pass(60_000);
    assert.equal(pair.both, 'WAIT NotReady, WAIT NotReady');
  });

  it('the primary continues when its secondary is stopped, and when that later fails', () => {
    const pair = withoutArbiter();
    pair.order(1, 'stop');
    pair.pass(10_000);
    assert.equal(pair.both, 'ALONE Ready, STOP NotReady');
    pair.order(1, 'start');
    pair.pass(10_000);
    assert.equal(pair.at(0).alone, false, 'its writes reach both servers again');
    pair.pull(1);
    assert.equal(pair.at(0).alone, true);
    assert.equal(pair.shown(0), 'ALONE Ready');
  });

  it('the former register never lets the other server take over', () => {
    const pair = withoutArbiter();
    pair.order(1, 'stop');
    pair.pass(10_000);
    for (const id of [0, 1]) pair.pull(id);
    pair.boot(1);
    pair.order(1, 'start');
    restoreArbiter(pair);
    assert.equal(pair.shown(1), 'WAIT NotReady');
    pair.boot(0);
    pair.meet();
    pair.order(0, 'start');
    pair.pass(30_000);
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready', 'the primary needs no second order');
  });
});
