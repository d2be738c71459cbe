/** Tests how monitors behave on an overloaded server, with a witness that says what the test wants. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Load } from '../../../src/checkers/load.ts';
import { startPolling } from '../../../src/checkers/poll.ts';
import { ManualTimers } from '../../support/checkers/manual-timers.ts';

function setup() {
  const timers = new ManualTimers();
  const server = { waitedMs: 0, measured: 0 };
  const load = new Load(timers, async () => {
    server.measured++;
    return server.waitedMs;
  });
  const alerts: boolean[] = [];
  load.onChange((on) => alerts.push(on));
  const app = (name: string, failures = 1) => {
    const states: string[] = [];
    /** How long an answer takes. */
    const answer: { afterMs: number; why: string | null } = { afterMs: 10, why: null };
    const poll = startPolling({
      intervalMs: 10_000,
      timeoutMs: 1000,
      failures,
      promptly: true,
      timers,
      load: load.monitor(name, 'http.x', true),
      probe: (signal) =>
        new Promise((resolve) => {
          const cancel = timers.after(answer.afterMs, () => resolve(answer.why));
          signal.addEventListener('abort', () => {
            cancel();
            resolve('given up');
          });
        }),
      onState: (state, reason) => states.push(`${state}: ${reason}`),
    });
    return { poll, answer, states };
  };
  return { timers, server, load, alerts, app };
}

test('the witness runs only after a look without an answer, once for all monitors', async () => {
  const { timers, server, app } = setup();
  const apps = Array.from({ length: 500 }, (_, n) => app(`m${n}`));
  await timers.advance(15_000);
  assert.equal(server.measured, 0);
  for (const { answer } of apps) answer.afterMs = Infinity;
  await timers.advance(6000);
  assert.ok(apps.every(({ states }) => states.at(-1) === 'down: no answer within 1000 ms'));
  assert.ok(server.measured > 0 && server.measured < 10, `${server.measured} times`);
});

test('on a quiet server, the only monitor of a hung application is down at its timeout', async () => {
  const { timers, app, alerts } = setup();
  const { answer, states } = app('a');
  await timers.advance(5000);
  answer.afterMs = Infinity;
  await timers.advance(5999);
  assert.deepEqual(states, ['up: answers']);
  await timers.advance(1);
  assert.deepEqual(states, ['up: answers', 'down: no answer within 1000 ms']);
  assert.deepEqual(alerts, []);
});

test('on an overloaded server, late answers count, and the alert ends with them', async () => {
  const { timers, server, app, alerts, load } = setup();
  const { answer, states } = app('a');
  await timers.advance(5000);
  server.waitedMs = 100;
  answer.afterMs = 4000;
  await timers.advance(7000);
  assert.deepEqual(alerts, [true]);
  const why = 'the server is overloaded, so missing answers do not count as failures: http.x';
  assert.deepEqual([load.why('a'), load.why('b')], [[why], []]);
  await timers.advance(3000);
  assert.deepEqual([states, alerts, load.why('a')], [['up: answers'], [true, false], []]);
});

test('if nobody answers on an overloaded server, nothing is down', async () => {
  const { timers, server, app } = setup();
  const apps = [app('a'), app('b')];
  await timers.advance(5000);
  server.waitedMs = 100;
  for (const { answer } of apps) answer.afterMs = Infinity;
  await timers.advance(3_600_000);
  for (const { states } of apps) assert.deepEqual(states, ['up: answers']);
});

test('if another application answers on an overloaded server, the silent one is down', async () => {
  const { timers, server, app } = setup();
  const [hung, well] = [app('a'), app('b')];
  await timers.advance(5000);
  server.waitedMs = 100;
  hung.answer.afterMs = Infinity;
  well.answer.afterMs = 900;
  await timers.advance(30_000);
  assert.deepEqual(hung.states, ['up: answers', 'down: no answer within 1000 ms']);
  assert.deepEqual(well.states, ['up: answers']);
});

test('a refused connection is a failure whatever the load, and proves nothing about others', async () => {
  const { timers, server, app } = setup();
  const [dead, slow] = [app('a'), app('b')];
  await timers.advance(5000);
  server.waitedMs = 100;
  dead.answer.why = '127.0.0.1:80 ECONNREFUSED';
  slow.answer.afterMs = Infinity;
  await timers.advance(90_000);
  assert.deepEqual(dead.states, ['up: answers', 'down: 127.0.0.1:80 ECONNREFUSED']);
  assert.deepEqual(slow.states, ['up: answers']);
});

test('a connection on which the kernel gives up has had no answer', async () => {
  const { timers, server, app } = setup();
  const apps = [app('a'), app('b')];
  await timers.advance(5000);
  server.waitedMs = 100;
  for (const { answer } of apps) {
    answer.afterMs = 3000;
    answer.why = '127.0.0.1:80 ETIMEDOUT';
  }
  await timers.advance(90_000);
  for (const { states } of apps) assert.deepEqual(states, ['up: answers']);
});

test('a stopped monitor leaves no alert', async () => {
  const { timers, server, app, alerts } = setup();
  const { answer, poll } = app('a');
  server.waitedMs = 100;
  answer.afterMs = Infinity;
  await timers.advance(2000);
  assert.deepEqual(alerts, [true]);
  await poll.stop();
  assert.deepEqual(alerts, [true, false]);
});

test('the real witness measures this server', async () => {
  const load = new Load({ nowMs: () => 0 });
  const verdict = await load.monitor('a', 'http.x', true).late(0, 1000);
  assert.ok(['failed', 'wait'].includes(verdict), verdict);
});
