/**
 * Tests two servers with the same identity: a copy of a server is started where it reaches the
 * arbiter but no other server.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { mirrorWhy } from '../../../../src/core/mirror/machine.ts';
import { writerNumber, writtenAs } from '../../../../src/core/mirror/writer.ts';
import { mark, Pair, record, runningPair, timing } from '../../../support/core/mirror-pair.ts';

/**
 * Creates a separate world for the copy of a server, which shares only the register with the
 * original one.
 */
function copyOf(pair: Pair, id: number): Pair {
  const apart = new Pair();
  Object.defineProperty(apart, 'register', {
    get: () => pair.register,
    set: (next: typeof pair.register) => {
      pair.register = next;
    },
  });
  apart.nowMs = pair.nowMs;
  apart.linked = false;
  apart.at(1 - id).up = false;
  apart.run = 77;
  const { durable, copy } = pair.at(id);
  Object.assign(apart.at(id), { durable, copy });
  apart.boot(id);
  apart.event(id, { kind: 'peer', reach: 'silent', boot: '', hung: false, heardMs: -1 });
  apart.order(id, 'start');
  return apart;
}

/**
 * Cuts the power of both at the same moment, so that neither notices that the other one is gone.
 */
function pullBoth(pair: Pair): void {
  Object.assign(pair.at(1), { up: false, role: 'none', vip: 'off' });
  pair.pull(0);
}

/** Starts a server that has no copy of the data, in contact with the other one. */
function joinWithoutData(world: Pair, id: number): void {
  world.at(id).copy = 'none';
  world.linked = true;
  world.boot(id);
  world.order(id, 'start');
  world.meet();
}

function passBoth(pair: Pair, apart: Pair, ms: number): void {
  for (let left = ms; left > 0; left -= 50) {
    pair.pass(50);
    apart.pass(50);
  }
}

/** Enough time for two calls: one by the server's own name, and one by that of its peer. */
const enough = timing.callMs + timing.graceMs + 1000;

describe('mirror: a copy of a server', () => {
  it('of the primary: it is told to wait, and the primary says so', () => {
    const pair = runningPair();
    const apart = copyOf(pair, 0);
    passBoth(pair, apart, enough);
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
    assert.equal(apart.shown(0), 'WAIT NotReady');
    assert.equal(record(pair), '4: 0 of 0+1');
    assert.deepEqual(mirrorWhy(apart.at(0).state), [
      'waiting: another server with the name node1 is serving (epoch 4)',
    ]);
    assert.deepEqual(mirrorWhy(pair.at(0).state), [
      'another server has the name node1, and has been told to wait',
    ]);
    passBoth(pair, apart, 10 * timing.callAgainMs);
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
    assert.equal(apart.shown(0), 'WAIT NotReady');
    assert.ok(!apart.effects(0).includes('engine prim'));
  });

  it('is answered although the primary loses a request to the arbiter', () => {
    const pair = runningPair();
    const apart = copyOf(pair, 0);
    pair.deaf[0] = true;
    while (pair.at(0).state.arbiterWhy === null) passBoth(pair, apart, 50);
    pair.deaf[0] = false;
    passBoth(pair, apart, timing.lookMs / 4);
    assert.equal(record(pair), '4: 0 of 0+1');
  });

  it('calls again if another server has claimed from its unanswered call', () => {
    const pair = runningPair();
    pullBoth(pair);
    const apart = copyOf(pair, 0);
    while (apart.at(0).state.timers.call === undefined) apart.pass(50);
    apart.reaches[0] = false;
    apart.pass(timing.callMs + timing.retryMs);
    const { register: call } = pair;
    assert.ok(call !== null);
    // Meanwhile, the original has become primary.
    const won = { ...call, epoch: call.epoch + 1, inSync: [0], leaseMs: 0 };
    pair.register = won;
    apart.reaches[0] = true;
    apart.pass(timing.callMs / 2);
    assert.equal(apart.at(0).state.phase, 'waiting');
    assert.equal(writtenAs(pair.register ?? won), 'namesake');
  });

  it('of a primary that is alone', () => {
    const pair = runningPair();
    pair.pull(1);
    const apart = copyOf(pair, 0);
    passBoth(pair, apart, enough);
    assert.equal(pair.shown(0), 'ALONE Ready');
    assert.equal(apart.shown(0), 'WAIT NotReady');
  });

  it('of the secondary: it does not take over from a primary that it cannot reach', () => {
    const pair = runningPair();
    const apart = copyOf(pair, 1);
    passBoth(pair, apart, enough);
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
    assert.deepEqual(mirrorWhy(apart.at(1).state), [
      'waiting: node1 is serving (epoch 4), but cannot be reached',
    ]);
  });

  it('of both servers: the one without a role makes the other call early only once', () => {
    const pair = runningPair();
    const apart = copyOf(pair, 1);
    passBoth(pair, apart, enough);
    assert.equal(record(pair), '4: 0 of 0+1');
    joinWithoutData(apart, 0);
    passBoth(pair, apart, timing.callAgainMs / 2);
    assert.equal(record(pair), '6: 0 of 0+1');
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
  });

  it('takes over soon if the primary that answered returns without its data', () => {
    const pair = runningPair();
    const apart = copyOf(pair, 1);
    passBoth(pair, apart, enough);
    pullBoth(pair);
    joinWithoutData(apart, 0);
    apart.pass(enough);
    assert.equal(apart.at(1).state.phase, 'prim');
  });

  it('goes on when the original has ended: the next call is not answered', () => {
    const pair = runningPair();
    pair.pull(1);
    const apart = copyOf(pair, 0);
    passBoth(pair, apart, enough);
    pair.pull(0);
    apart.pass(timing.callAgainMs + enough);
    assert.equal(apart.shown(0), 'ALONE Ready');
  });

  it('two copies that are started together: one alone serves', () => {
    const pair = runningPair();
    pair.pull(1);
    pair.pull(0);
    const [one, other] = [copyOf(pair, 0), copyOf(pair, 0)];
    other.run = 78;
    other.boot(0);
    other.order(0, 'start');
    passBoth(one, other, 6 * enough);
    const shown = [one.shown(0), other.shown(0)].toSorted();
    assert.deepEqual(shown, ['ALONE Ready', 'WAIT NotReady']);
  });

  it('wins while the original does not reach the arbiter; that one ends its service by force then', () => {
    const pair = runningPair();
    pair.pull(1);
    pair.reaches[0] = false;
    const apart = copyOf(pair, 0);
    passBoth(pair, apart, enough);
    assert.equal(apart.shown(0), 'ALONE Ready');
    const from = mark(pair, 0);
    pair.reaches[0] = true;
    passBoth(pair, apart, timing.lookMs + 50);
    assert.equal(pair.shown(0).split(' ')[0], 'WAIT');
    const effects = pair.effects(0, from);
    assert.ok(effects.includes('stop_prim force') && !effects.includes('stop_prim'));
    assert.match(
      mirrorWhy(pair.at(0).state).join('\n'),
      /another server with the name node1 holds epoch 5/,
    );
    // The epoch of the original server is over, and that of the copy is not.
    assert.equal(pair.at(0).state.released, 3);
    passBoth(pair, apart, 10 * enough);
    assert.equal(apart.shown(0), 'ALONE Ready');
    assert.equal(pair.shown(0), 'WAIT NotReady');
  });

  it('whose own disk went back to a snapshot, while the other one took over, waits for that one', () => {
    const pair = runningPair();
    const { durable, copy } = pair.at(0);
    pair.pull(0);
    pair.pass(timing.headStartMs + timing.graceMs);
    assert.equal(pair.shown(1), 'ALONE Ready');
    pair.pull(1);
    Object.assign(pair.at(0), { durable, copy });
    pair.boot(0);
    pair.order(0, 'start');
    pair.pass(10 * enough);
    assert.deepEqual(mirrorWhy(pair.at(0).state), [
      'waiting for node2, which has the up-to-date data (epoch 3)',
    ]);
    pair.boot(1);
    pair.order(1, 'start');
    pair.meet();
    pair.pass(enough);
    assert.equal(pair.both, 'SECOND Ready, PRIM Ready');
  });

  it('whose own disk went back to a snapshot, and that is named for a newer copy, waits for the other one', () => {
    const pair = runningPair();
    const { durable, copy } = pair.at(0);
    // The server leaves, returns, and is up to date again.
    pair.pull(0);
    pair.pass(timing.headStartMs + timing.graceMs);
    pair.boot(0);
    pair.order(0, 'start');
    pair.meet();
    pair.pass(enough);
    assert.equal(pair.both, 'SECOND Ready, PRIM Ready');
    pullBoth(pair);
    const newest = pair.at(0).durable;
    Object.assign(pair.at(0), { durable, copy });
    pair.boot(0);
    pair.order(0, 'start');
    pair.pass(10 * enough);
    assert.equal(pair.shown(0), 'WAIT NotReady');
    assert.match(
      mirrorWhy(pair.at(0).state).join(),
      /^waiting for node2, .*: this server has a copy of epoch/,
    );
    // The same after a restart: having read the register before makes no difference.
    pair.pull(0);
    pair.boot(0);
    pair.order(0, 'start');
    pair.pass(10 * enough);
    assert.equal(pair.shown(0), 'WAIT NotReady');
    pair.boot(1);
    pair.order(1, 'start');
    pair.meet();
    pair.pass(enough);
    assert.equal(pair.both, 'SECOND Ready, PRIM Ready');
    // With its current disk, the server continues alone.
    pullBoth(pair);
    assert.ok(newest.promised > durable.promised);
    pair.boot(0);
    pair.order(0, 'start');
    pair.pass(10 * enough);
    assert.equal(pair.shown(0), 'ALONE Ready');
  });

  it('an equal epoch by another writer ends the service, too', () => {
    const pair = runningPair();
    pair.pull(1);
    assert.ok(pair.register !== null);
    pair.register = { ...pair.register, leaseMs: writerNumber(5, 5, 'primary') };
    pair.pass(timing.lookMs);
    assert.equal(pair.shown(0).split(' ')[0], 'WAIT');
  });
});

describe('mirror: the writer of a record', () => {
  it('a record of a former version, with the length of a lease in it, is no call', () => {
    for (const leaseMs of [300, 1500, 3600, 9000]) {
      const record = { incarnation: 1, epoch: 1, primary: 0, inSync: [0], leaseMs };
      assert.equal(writtenAs(record), 'primary');
    }
  });

  it('a primary goes on by a record that its former version wrote', () => {
    const pair = runningPair();
    const server = pair.at(0);
    assert.ok(pair.register !== null);
    const old = { ...pair.register, leaseMs: 1500 };
    pair.register = old;
    server.state = { ...server.state, durable: { ...server.durable, record: old } };
    pair.pass(3 * timing.lookMs);
    assert.equal(pair.both, 'PRIM Ready, SECOND Ready');
    pair.pull(1);
    assert.equal(pair.shown(0), 'ALONE Ready');
    assert.equal(record(pair), '3: 0 of 0');
  });

  it('is a number that every register takes, and another one for each run and microsecond', () => {
    const seen = new Set<number>();
    for (const run of [0, 17, 17_279_999]) {
      for (const nowMs of [0, 0.002, 5, 86_400_000.5]) {
        for (const as of ['primary', 'call', 'namesake'] as const) {
          const number = writerNumber(run, nowMs, as);
          assert.ok(Number.isSafeInteger(number) && number >= 0 && number <= 86_400_000);
          seen.add(number);
        }
      }
    }
    assert.ok(seen.size === 36);
  });
});
