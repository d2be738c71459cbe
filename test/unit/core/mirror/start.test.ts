/** Tests the rules of the mirror one by one. sim tests faults in random order. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { newsMs } from '../../../../src/core/mirror/claim.ts';
import { mirrorWhy } from '../../../../src/core/mirror/machine.ts';
import {
  longLease,
  inOrder,
  mark,
  Pair,
  record,
  runningPair,
  timing,
} from '../../../support/core/mirror-pair.ts';
import { sentenceOf } from '../../../../src/messages/wording.ts';

describe('mirror: start', () => {
  it('nobody was ever primary: both wait and say what to order', () => {
    const pair = new Pair();
    pair.order(0, 'start');
    pair.order(1, 'start');
    pair.pass(60_000);
    assert.equal(pair.both, 'WAIT NotReady, WAIT NotReady');
    assert.match(pair.refusals(0).join(), /no server has been primary yet; run `prim`/);
    assert.equal(pair.register, null);
  });

  it('nobody was ever primary, but only one server has files: it goes first, and the other one follows', () => {
    for (const mine of [0, 1]) {
      const pair = new Pair();
      for (const id of [0, 1]) pair.event(id, { kind: 'files', files: id === mine });
      // An empty server that is still stopped may only lack the right disk.
      pair.order(mine, 'start');
      pair.pass(60_000);
      assert.equal(pair.shown(mine), 'WAIT NotReady');
      pair.order(1 - mine, 'start');
      pair.pass(60_000);
      assert.equal(pair.shown(mine), 'PRIM Ready');
      assert.equal(pair.shown(1 - mine), 'SECOND Ready');
    }
  });

  it('files that arrive while both servers wait do not start the mirror on half of the data', () => {
    const pair = new Pair();
    for (const id of [0, 1]) pair.event(id, { kind: 'files', files: false });
    for (const id of [0, 1]) pair.order(id, 'start');
    for (let look = 0; look < 3; look++) {
      pair.event(0, { kind: 'files', files: true });
      pair.pass(20_000);
    }
    assert.equal(pair.both, 'WAIT NotReady, WAIT NotReady');
    pair.order(0, 'prim');
    pair.pass(60_000);
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
  });

  it('files decide nothing if both servers have some, if one does not know, or after a first copy', () => {
    const begins = (
      first: boolean | null,
      second: boolean | null,
      change: (pair: Pair) => void = () => undefined,
    ) => {
      const pair = new Pair();
      change(pair);
      pair.event(0, { kind: 'files', files: first });
      pair.event(1, { kind: 'files', files: second });
      for (const id of [0, 1]) pair.order(id, 'start');
      pair.pass(60_000);
      return pair.both;
    };
    const waits = 'WAIT NotReady, WAIT NotReady';
    assert.equal(begins(true, true), waits);
    assert.equal(begins(false, false), waits);
    assert.equal(begins(true, null), waits);
    assert.equal(begins(null, false), waits);
    // The register was lost, and so was the disk of the server that had everything.
    const had = (id: number) => (pair: Pair) => {
      pair.at(id).durable = { ...pair.at(id).durable, promised: 3 };
      pair.boot(id);
    };
    assert.equal(begins(true, false, had(0)), waits);
    assert.equal(begins(true, false, had(1)), waits);
    const copied = (pair: Pair) => pair.event(1, { kind: 'copy', copy: 'stale' });
    assert.equal(begins(true, false, copied), waits);
    const vetoed = (pair: Pair) => pair.event(0, { kind: 'veto', why: 'no witness answers' });
    assert.equal(begins(true, false, vetoed), waits);
  });

  it('prim makes the first record, the other follows and is named when it has everything', () => {
    const pair = runningPair();
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
    assert.equal(record(pair), '2: 0 of 0+1');
  });

  it('both first: they ask, and the former primary goes first', () => {
    const pair = runningPair();
    pair.pull(0);
    pair.pull(1);
    pair.boot(1);
    pair.boot(0);
    pair.order(1, 'start');
    pair.order(0, 'start');
    pair.meet();
    pair.pass(timing.callMs + 2 * timing.graceMs);
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
  });

  it('after a time by hand neither goes by the record from before, until an operator says whose data is newer', () => {
    const pair = runningPair();
    for (const [id, promised] of [6, 7].entries()) {
      pair.pull(id);
      pair.at(id).durable = { ...pair.at(id).durable, promised };
      pair.boot(id);
    }
    for (const id of [0, 1]) pair.order(id, 'start');
    pair.meet();
    pair.pass(60_000);
    assert.equal(pair.both, 'WAIT NotReady, WAIT NotReady');
    assert.match(pair.refusals(1).join(), /it has epoch 2, but this server knows epoch 7/);
    pair.order(1, 'primforce');
    pair.pass(60_000);
    assert.equal(pair.both, 'SECOND Ready, PRIM Ready');
    assert.ok((pair.register?.epoch ?? 0) > 7);
  });

  it('the secondary stops reporting an empty register once `primforce` has filled it', () => {
    const pair = runningPair();
    for (const node of [1, 0] as const) pair.order(node, 'stop');
    pair.pass(60_000);
    pair.register = null;
    for (const node of [1, 0] as const) pair.order(node, 'start');
    pair.pass(60_000);
    assert.match(sentenceOf(pair.at(1).state.arbiterBad ?? ''), /register is empty/);
    pair.order(0, 'primforce');
    pair.pass(60_000);
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
    assert.equal(pair.at(1).state.arbiterBad, null);
  });

  it('one of two that were in sync goes alone when the other does not answer', () => {
    const pair = runningPair();
    pair.pull(0);
    pair.pull(1);
    pair.boot(1);
    pair.order(1, 'start');
    assert.equal(pair.shown(1), 'WAIT Transient');
    pair.pass(timing.askMs - 1);
    assert.equal(pair.shown(1), 'WAIT Transient');
    pair.pass(1 + timing.callMs + timing.graceMs);
    assert.equal(pair.shown(1), 'ALONE Ready');
  });

  it('the stale one never goes alone; it says for whom it waits', () => {
    const pair = runningPair();
    pair.pull(1);
    assert.equal(record(pair), '3: 0 of 0');
    pair.pull(0);
    pair.boot(1);
    pair.order(1, 'start');
    pair.pass(3_600_000);
    assert.equal(pair.shown(1), 'WAIT NotReady');
    assert.deepEqual(pair.refusals(1), [
      'waiting for node1, which has the up-to-date data (epoch 3)',
    ]);
    pair.boot(0);
    pair.order(0, 'start');
    pair.meet();
    pair.pass(timing.callMs + timing.graceMs);
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
  });

  it('a primary whose heartbeats are silent is not followed, whatever its word says', () => {
    const pair = runningPair();
    pair.order(1, 'failoverOff');
    const { status } = pair.at(1).state.peer;
    assert.ok(status?.role === 'primary');
    pair.cut();
    const from = mark(pair, 1);
    pair.event(1, { kind: 'message', message: status });
    assert.equal(pair.shown(1), 'WAIT NotReady');
    assert.ok(!pair.effects(1, from).includes('engine second'));
    pair.meet();
    assert.equal(pair.shown(1).split(' ')[0], 'SECOND');
  });

  it('who was primary is not primary from memory: it swaps the epoch again', () => {
    const pair = runningPair();
    pair.pull(1);
    pair.pull(0);
    pair.boot(0);
    const from = mark(pair, 0);
    pair.reaches[0] = false;
    pair.order(0, 'start');
    pair.pass(60_000);
    assert.equal(pair.shown(0), 'WAIT NotReady');
    assert.ok(!pair.effects(0, from).includes('engine prim'));
    pair.reaches[0] = true;
    pair.pass(timing.retryMs + timing.callMs + timing.graceMs);
    assert.equal(pair.shown(0), 'ALONE Ready');
    // One epoch for asking whether another server is serving, and one for serving.
    assert.equal(record(pair), '5: 0 of 0');
  });

  it('second waits for a primary and never goes first', () => {
    const pair = runningPair();
    pair.order(0, 'stop');
    pair.order(1, 'stop');
    pair.order(1, 'second');
    pair.pass(60_000);
    assert.equal(pair.shown(1), 'WAIT NotReady');
    assert.match(pair.refusals(1).join(), /waiting for node1 to become primary/);
    assert.equal(record(pair), '3: 1 of 1');
  });

  it('a blank server that the record names does not claim', () => {
    const pair = runningPair();
    pair.pull(0);
    pair.pull(1);
    pair.at(1).copy = 'none';
    pair.boot(1);
    pair.order(1, 'start');
    pair.pass(60_000);
    assert.equal(pair.shown(1), 'WAIT NotReady');
    assert.match(pair.refusals(1).join(), /this server has no copy/);
    pair.at(0).copy = 'none';
    pair.boot(0);
    pair.meet();
    pair.order(0, 'start');
    pair.pass(60_000);
    assert.equal(pair.both, 'WAIT NotReady, WAIT NotReady');
    for (const id of [0, 1]) assert.match(pair.refusals(id).join(), /neither server has a copy/);
  });

  it('the promised epoch is durable before the engine opens under it', () => {
    const pair = runningPair();
    for (const id of [0, 1]) {
      const { log } = pair.at(id);
      const opened = log.findIndex(({ kind }) => kind === 'engine');
      const kept = log.findIndex((e) => e.kind === 'persist' && e.durable.promised === 1);
      assert.ok(kept >= 0 && kept < opened);
    }
  });
});

describe('mirror: takeover', () => {
  it('after suspicion, head start and grace, in this order', () => {
    const pair = runningPair();
    const from = mark(pair, 1);
    pair.pull(0);
    pair.pass(timing.headStartMs - 1);
    assert.equal(record(pair), '2: 0 of 0+1');
    pair.pass(1);
    assert.equal(record(pair), '3: 1 of 1');
    const lastHeardMs = pair.nowMs - timing.suspectMs - timing.headStartMs;
    pair.pass(Math.max(lastHeardMs + timing.graceMs - pair.nowMs, newsMs) - 1);
    // The application starts in the meantime. It can neither send from the virtual IP nor be
    // reached through it.
    assert.equal(pair.shown(1), 'ALONE Transient');
    assert.match(mirrorWhy(pair.at(1).state).join(), /until the lease of .* has surely expired/);
    const begun = pair.at(1).log.findLast(({ kind }) => kind === 'announce');
    assert.ok(begun?.kind === 'announce' && begun.lease === 'off');
    pair.pass(1);
    assert.equal(pair.shown(1), 'ALONE Ready');
    inOrder(pair.effects(1, from), [
      'announce',
      'arbiterSwap',
      'persist',
      'stop_second',
      'stop_second force',
      'vip probe',
      'engine prim',
      'vip on',
      'start_prim',
      'announce',
      'vip open',
    ]);
  });

  it('consent to the old lease is withdrawn before the claim is asked', () => {
    const pair = runningPair();
    const from = mark(pair, 1);
    pair.pull(0);
    pair.pass(timing.headStartMs);
    const log = pair.at(1).log.slice(from);
    const swap = log.findIndex(({ kind }) => kind === 'arbiterSwap');
    const last = log.slice(0, swap).findLast((effect) => effect.kind === 'announce');
    assert.ok(last?.kind === 'announce' && !last.consent);
  });

  it('an old primary that is heard again during the grace: it counts from the withdrawn consent', () => {
    const pair = runningPair();
    pair.at(0).up = false;
    pair.hush();
    pair.pass(timing.headStartMs);
    const dissentMs = pair.nowMs;
    assert.equal(record(pair), '3: 1 of 1');
    const { nowMs: heardMs } = pair;
    pair.event(1, { kind: 'peer', reach: 'heard', boot: 'boot0', hung: false, heardMs });
    pair.pass(dissentMs + timing.graceMs - pair.nowMs - 1);
    assert.equal(pair.at(1).vip, 'on');
    pair.pass(1);
    assert.equal(pair.at(1).vip, 'open');
  });

  it('a grace is waited out whatever the new primary becomes meanwhile', () => {
    const pair = runningPair({ timing: longLease });
    pair.at(0).up = false;
    const lastHeardMs = pair.nowMs;
    pair.hush();
    pair.pass(timing.headStartMs);
    assert.equal(record(pair), '3: 1 of 1');
    pair.order(1, 'stopstart');
    assert.equal(record(pair), '4: 1 of 1');
    pair.pass(lastHeardMs + longLease.graceMs - pair.nowMs - 1);
    assert.equal(pair.at(1).vip, 'on');
    pair.pass(1);
    assert.equal(pair.at(1).vip, 'open');
  });

  it('who holds the newest epoch consents to nobody', () => {
    const pair = runningPair();
    pair.pull(0);
    pair.pass(timing.graceMs);
    const from = mark(pair, 1);
    pair.order(1, 'stopstart');
    const said = pair.at(1).log.slice(from);
    assert.ok(said.every((effect) => effect.kind !== 'announce' || !effect.consent));
  });

  it('no takeover by a copy that the record does not name, and it says so', () => {
    const pair = runningPair();
    pair.cut();
    assert.equal(record(pair), '3: 0 of 0');
    pair.pass(timing.headStartMs);
    pair.at(0).up = false;
    pair.pass(60_000);
    assert.equal(pair.shown(1), 'SECOND NotReady');
    assert.match(pair.refusals(1).join(), /waiting for node1, which has the up-to-date data/);
    assert.equal(record(pair), '3: 0 of 0');
  });

  it('no takeover in the middle of a resync', () => {
    const pair = runningPair();
    pair.pull(1);
    pair.slow = true;
    pair.boot(1);
    pair.order(1, 'start');
    pair.meet();
    pair.pass(100);
    assert.equal(pair.both, 'ALONE Ready, SECOND Transient');
    pair.pull(0);
    pair.pass(60_000);
    assert.equal(pair.shown(1), 'SECOND NotReady');
    assert.match(pair.refusals(1).join(), /it is inconsistent/);
  });

  it('a mere cut: the primary wins by its head start, and nothing moves', () => {
    const pair = runningPair();
    const from = mark(pair, 0);
    pair.cut();
    pair.pass(60_000);
    assert.equal(pair.both, 'ALONE Ready, SECOND NotReady');
    assert.ok(!pair.effects(0, from).some((effect) => effect.startsWith('stop_')));
    pair.meet();
    pair.pass(timing.pollMs);
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
  });

  it('a veto (ping) forbids the claim, and is no authority for anything', () => {
    const pair = runningPair();
    pair.event(1, { kind: 'veto', why: 'the router does not answer' });
    pair.pull(0);
    pair.pass(60_000);
    assert.equal(record(pair), '2: 0 of 0+1');
    assert.match(pair.refusals(1).join(), /because the router does not answer/);
    pair.event(1, { kind: 'veto', why: null });
    pair.pass(timing.graceMs);
    assert.equal(pair.shown(1), 'ALONE Ready');
  });

  it('an arbiter that cannot be reached: frozen, then taken over when it answers', () => {
    const pair = runningPair();
    pair.reaches = [false, false];
    pair.pull(0);
    pair.pass(60_000);
    assert.equal(pair.shown(1), 'SECOND NotReady');
    pair.reaches = [true, true];
    pair.pass(timing.retryMs);
    assert.equal(pair.shown(1), 'ALONE Ready');
  });

  it('an answer that is lost: it learns from the register that it won', () => {
    const pair = runningPair();
    pair.deaf[1] = true;
    pair.pull(0);
    pair.pass(timing.headStartMs);
    assert.equal(record(pair), '3: 1 of 1');
    assert.equal(pair.shown(1), 'SECOND NotReady');
    pair.deaf[1] = false;
    pair.pass(timing.retryMs + timing.graceMs);
    assert.equal(pair.shown(1), 'ALONE Ready');
    assert.equal(record(pair), '3: 1 of 1');
  });

  it('a primary whose agent hangs is taken over although its heartbeats go on', () => {
    const pair = runningPair();
    pair.at(0).up = false;
    pair.event(1, { kind: 'peer', reach: 'both', boot: 'boot0', hung: true, heardMs: pair.nowMs });
    const atMs = pair.nowMs;
    pair.pass(timing.headStartMs);
    assert.equal(record(pair), '3: 1 of 1');
    // The grace period begins when the consent is withdrawn, even if heartbeats continue.
    const left = timing.graceMs - 1;
    pair.pass(left);
    assert.notEqual(pair.at(1).vip, 'open');
    pair.pass(1);
    assert.equal(pair.at(1).vip, 'open');
    assert.ok(pair.nowMs - atMs === timing.headStartMs + timing.graceMs);
  });

  it('the old primary comes back as secondary of the new one', () => {
    const pair = runningPair();
    pair.pull(0);
    pair.pass(timing.graceMs);
    pair.boot(0);
    pair.order(0, 'start');
    pair.meet();
    pair.pass(timing.pollMs);
    assert.equal(pair.both, 'SECOND Ready, PRIM Ready');
    assert.equal(record(pair), '4: 1 of 0+1');
  });
});
