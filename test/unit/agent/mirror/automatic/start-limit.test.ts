/** Tests the limit of a start after a planned move. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { StartLimit } from '../../../../../src/agent/mirror/automatic/start-limit.ts';
import { forWire, parsePairMessage } from '../../../../../src/agent/mirror/automatic/wire.ts';
import type { MirrorState } from '../../../../../src/core/mirror/machine.ts';
import { primaryStatus } from '../../../../support/agent/automatic-world.ts';
import { runningPair } from '../../../../support/core/mirror-pair.ts';

const record = { incarnation: 1, epoch: 5, primary: 1, inSync: [0, 1], leaseMs: 1500 };
const following = { ...primaryStatus(record), state: 'SECOND', role: 'secondary' } as const;

/** Lets a server whose application has needed `startsMs` hand over, and the other one begin its start. */
function move(t: TestContext, startsMs: readonly number[], isPlanned = true) {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
  const pair = runningPair();
  const gaveUp: number[] = [];
  const server = (node: 0 | 1, times: readonly number[]) => {
    const limit = new StartLimit({
      nowMs: () => Date.now(),
      times: { read: () => times, write: (next) => void (times = next) },
      giveUp: (ms) => gaveUp.push(ms),
    });
    let { state } = pair.at(node);
    limit.follow(state);
    const step = (change: Partial<MirrorState>): void =>
      limit.follow((state = { ...state, ...change, nowMs: Date.now() }));
    return { limit, step, peer: state.peer, durable: { ...state.durable, record } };
  };
  const [from, to] = [server(0, startsMs), server(1, [])];
  const leave = () => from.step({ phase: 'primStopping', action: 'swap' });
  if (isPlanned) from.limit.planned(leave);
  else leave();
  const message = parsePairMessage(forWire(from.limit.outgoing(following)));
  assert.ok(message);
  to.limit.incoming(message);
  const peer = { ...to.peer, status: following };
  to.step({ phase: 'primStarting', isOnTrial: true, peer, durable: to.durable });
  return { to, peer, gaveUp, pass: (ms: number) => t.mock.timers.tick(ms) };
}

test('a start that hangs after a planned move is given up', (t) => {
  const { gaveUp, pass } = move(t, [1000]);
  pass(47_999);
  assert.deepEqual(gaveUp, []);
  pass(1);
  assert.deepEqual(gaveUp, [48_000]);
});

test('an application that has been slow before gets its time, and its start is measured', (t) => {
  const { to, gaveUp, pass } = move(t, [100_000, 1000]);
  pass(300_000);
  to.step({ phase: 'prim', isOnTrial: false });
  pass(3600_000);
  assert.deepEqual([gaveUp, to.limit.limitMs], [[], 945_000]);
});

test('a move away from a fault keeps the long limit', (t) => {
  const { gaveUp, pass } = move(t, [1000], false);
  pass(3600_000);
  assert.deepEqual(gaveUp, []);
});

test('there is no limit before the first start has been measured', (t) => {
  const { gaveUp, pass } = move(t, []);
  pass(3600_000);
  assert.deepEqual(gaveUp, []);
});

test('a start is not given up while the application asks its clients to wait', (t) => {
  const { to, gaveUp, pass } = move(t, [1000]);
  to.limit.setAlive(true);
  to.step({});
  pass(3600_000);
  to.limit.setAlive(false);
  to.step({});
  pass(47_000);
  assert.deepEqual(gaveUp, []);
  pass(1000);
  assert.equal(gaveUp.length, 1);
});

test('a start is given up only while the former server could take the service back', (t) => {
  const { to, peer, gaveUp, pass } = move(t, [1000]);
  to.step({ peer: { ...peer, reach: 'silent' } });
  pass(3600_000);
  to.step({ peer, durable: { ...to.durable, record: { ...record, inSync: [1] } } });
  pass(3600_000);
  assert.deepEqual(gaveUp, []);
  to.step({ durable: to.durable });
  pass(1);
  assert.equal(gaveUp.length, 1);
});

test('a second attempt ends as soon as a former server that did not follow has caught up', (t) => {
  const { to, peer, gaveUp, pass } = move(t, [1000]);
  to.step({ peer: { ...peer, status: { ...following, state: 'WAIT', role: 'none' } } });
  pass(48_000);
  to.step({ phase: 'waiting' });
  to.step({ phase: 'primStarting' });
  pass(2000);
  assert.equal(gaveUp.length, 1);
  to.step({ peer });
  pass(1);
  assert.equal(gaveUp.length, 2);
});
