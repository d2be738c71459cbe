/** Tests the alert about a secondary's backlog, and the wait for it, in simulated time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BacklogAlert } from '../../../../../src/agent/mirror/engine/backlog.ts';
import {
  awaitBacklog,
  type Handover,
} from '../../../../../src/agent/mirror/engine/backlog-wait.ts';

/** Returns the seconds at which the alert begins or ends, for an estimate in seconds. */
function changes(estimate: (second: number) => number): number[] {
  const alert = new BacklogAlert();
  const states = Array.from({ length: 300 }, (_, second) => {
    return alert.look({ bytes: 1e8, takeoverMs: estimate(second) * 1000 }, second * 1000) !== null;
  });
  return states.flatMap((on, second) => (on === (states[second - 1] ?? false) ? [] : second));
}

test('short peaks raise no alert', () => {
  assert.deepEqual(
    changes((second) => (second % 10 < 5 ? 100 : 8)),
    [],
  );
});

test('a backlog that comes and goes raises one alert', () => {
  assert.deepEqual(
    changes((second) => (second < 200 && second % 40 < 20 ? 40 : 0)),
    [6, 210],
  );
});

type Course = (ms: number) => Readonly<Record<string, number | string>>;

async function outcome(
  own: Course,
  handover: Handover = 'swap',
  secondary: Course = () => ({}),
): Promise<string> {
  let nowMs = 0;
  const read = (role: string, course: Course) => async () => {
    const usual = { role, peer: 'connected', insync: 1, state: 'in_sync', last: 9, durable: 9 };
    const values = Object.entries({ ...usual, applied: 9, ...course(nowMs) });
    return Object.fromEntries(values.map(([name, value]) => [name, String(value)]));
  };
  const ports = {
    nowMs: () => nowMs,
    sleep: async (ms: number) => (nowMs += ms),
    own: read('prim', own),
    secondary: read('second', secondary),
    askCheckpoint: async () => undefined,
    onWait: () => undefined,
  };
  const reason = await awaitBacklog(ports, handover);
  return `${reason === null ? 'ready' : 'gives up'} after ${nowMs / 1000} s`;
}

const unmeasured = { backlog_bytes: 2e8, checkpointed: 1 };
const behind = (ms: number) => ({ ...unmeasured, takeover_ms: ms });
const done = { backlog_bytes: 0, checkpointed: 9, takeover_ms: 0 };
const takes =
  (totalMs: number): Course =>
  (ms) =>
    ms < totalMs ? behind(totalMs - ms) : done;

const swaps: readonly (readonly [string, Course, string])[] = [
  ['a few blocks', () => ({ ...behind(5), backlog_bytes: 8192 }), 'ready after 0 s'],
  ['a backlog of 20 s', takes(20_000), 'ready after 19.5 s'],
  ['a backlog of 100 s', takes(100_000), 'gives up after 3 s'],
  ['no rate yet', (ms) => (ms < 800 ? unmeasured : done), 'ready after 0.8 s'],
  ['a rate from better times', (ms) => behind(ms < 1000 ? 200 : 99_000), 'gives up after 3 s'],
  ['a rate from worse times', (ms) => (ms < 1000 ? behind(99_000) : done), 'ready after 1 s'],
  [
    'changes that stay in the ring',
    () => ({ ...done, checkpointed: 1, durable: 1, ring_used: 4e6 }),
    'gives up after 60 s',
  ],
  [
    'changes made during the wait',
    (ms) => ({ ...takes(30_000)(ms), checkpointed: 9 }),
    'ready after 29.5 s',
  ],
  ['a busy application', () => ({ ...behind(2000), checkpointed: 9 }), 'ready after 10 s'],
  ['an overloaded disk', () => ({ ...behind(20_000), checkpointed: 9 }), 'gives up after 40.05 s'],
];
for (const [what, course, expected] of swaps) {
  test(`a swap with ${what}: ${expected}`, async () =>
    assert.equal(await outcome(course), expected));
}

test('a stop waits longer than a swap, but not for a lost secondary', async () => {
  assert.equal(await outcome(takes(100_000), 'stop'), 'ready after 99.5 s');
  assert.equal(await outcome(takes(900_000), 'stop'), 'gives up after 120 s');
  assert.equal(
    await outcome((ms) => (ms < 1000 ? unmeasured : { peer: 'lost' }), 'stop'),
    'ready after 1 s',
  );
});

test('with an older engine on either server, the agent of the secondary is asked', async () => {
  const asking = (secondary: Course) => outcome(() => ({}), 'swap', secondary);
  assert.equal(await asking(takes(100_000)), 'gives up after 3 s');
  assert.equal(await asking(() => ({ applied: 1 })), 'gives up after 10 s');
  assert.equal(await asking(() => ({ applied: 9 })), 'ready after 0 s');
});
