/** Tests what a mirror does between a failure of its application and the next attempt. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { mirrorWhy } from '../../../../src/core/mirror/machine.ts';
import { mark, Pair, runningPair } from '../../../support/core/mirror-pair.ts';

const count = (pair: Pair, id: number, effect: string, from = 0): number =>
  pair.effects(id, from).filter((one) => one === effect).length;

describe('mirror: an application that does not start', () => {
  for (const limit of [{ maxloop: 0 }, { maxloop: 3 }, { keepsTrying: true }]) {
    it(`goes back after a long resynchronisation, with ${JSON.stringify(limit)}`, () => {
      const pair = runningPair({ ...limit, defaultPrim: 'lastprim' });
      const from = mark(pair, 1);
      pair.slow = true;
      pair.at(1).failing.add('start_prim');
      pair.order(0, 'swap');
      pair.pass(300_000);
      assert.equal(pair.both, 'SECOND Transient, ALONE NotReady');
      assert.equal(count(pair, 1, 'engine close', from), 0);
      assert.equal(pair.at(1).vip, 'off');
      pair.slow = false;
      pair.finishResync();
      pair.pass(100_000);
      assert.equal(count(pair, 0, 'vip open'), 2);
      if (limit.maxloop === undefined) return assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
      assert.equal(pair.both, 'ALONE Ready, STOP NotReady');
      assert.equal(count(pair, 1, 'start_prim'), limit.maxloop + 1);
    });
  }

  it('is tried on both servers at growing intervals, until it runs on one', () => {
    for (const mended of [0, 1]) {
      const pair = runningPair({ keepsTrying: true });
      for (const { failing } of pair.servers) failing.add('start_prim');
      pair.order(0, 'restart');
      pair.pass(300_000);
      for (const id of [0, 1]) assert.ok(count(pair, id, 'start_prim') < 20);
      pair.at(mended).failing.clear();
      pair.pass(30_000);
      assert.equal(pair.shown(mended), 'PRIM Ready');
    }
  });

  it('is not tried again after a refusal, but its data reaches a server that comes later', () => {
    const pair = new Pair();
    pair.at(0).hanging.add('start_prim');
    pair.order(0, 'prim');
    pair.event(0, { kind: 'scriptDone', ok: false, why: 'Mount it.', isRefusal: true });
    pair.pass(100_000);
    assert.deepEqual(mirrorWhy(pair.at(0).state), [
      'waiting for an operator: start_prim failed: Mount it.',
    ]);
    pair.order(1, 'start');
    pair.order(1, 'swap');
    assert.equal(pair.both, 'SECOND Ready, PRIM Ready');
    assert.equal(count(pair, 0, 'start_prim'), 1);
    pair.at(0).hanging.clear();
    pair.order(0, 'start');
    pair.order(1, 'swap');
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
  });

  it('passes its data on before it waits for a check', () => {
    const pair = runningPair();
    pair.slow = true;
    pair.order(0, 'swap');
    pair.event(1, { kind: 'hold', why: 'ping.router is down' });
    pair.pass(60_000);
    pair.finishResync();
    assert.equal(pair.at(0).vip, 'open');
  });
});
