import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Alive, type PollOptions, startPolling, Unsure } from '../../../src/checkers/poll.ts';
import { ManualTimers } from '../../support/checkers/manual-timers.ts';

function setup(change: Partial<PollOptions> = {}) {
  const timers = new ManualTimers();
  const looks: number[] = [];
  const states: string[] = [];
  const answer: { why: string | null } = { why: null };
  const poll = startPolling({
    intervalMs: 1000,
    timeoutMs: 200,
    failures: 1,
    timers,
    probe: () => {
      looks.push(timers.nowMs());
      return Promise.resolve(answer.why);
    },
    onState: (state, reason) => states.push(`${state}: ${reason}`),
    ...change,
  });
  return { timers, looks, states, answer, poll };
}

test('looks at the interval and reports only changes', async () => {
  const { timers, looks, states, answer } = setup();
  await timers.advance(3250);
  assert.deepEqual(looks, [250, 1250, 2250, 3250]);
  assert.deepEqual(states, ['up: answers']);
  answer.why = 'refused';
  await timers.advance(2000);
  answer.why = null;
  await timers.advance(1000);
  assert.deepEqual(states, ['up: answers', 'down: refused', 'up: answers']);
});

test('a look that cannot tell yet ends what was known, and says why', async () => {
  const answer: { why: string | Error | null } = { why: null };
  const { timers, states } = setup({
    failures: 2,
    probe: async () => {
      if (answer.why instanceof Error) throw answer.why;
      return answer.why;
    },
  });
  await timers.advance(1000);
  for (const why of ['refused', new Unsure('it loads'), new Unsure('it loads'), 'refused', null]) {
    answer.why = why;
    await timers.advance(1000);
  }
  assert.deepEqual(states, ['up: answers', 'init: it loads', 'up: answers']);
});

test('an application that is alive is never down, and its alert lasts as long as the cause', async () => {
  let answer: string | Alive | null = null;
  const { timers, states, poll } = setup({
    failures: 2,
    probe: () => (answer instanceof Alive ? Promise.reject(answer) : Promise.resolve(answer)),
    onAlive: (reason) => states.push(`alert: ${reason}`),
  });
  const after = async (...answers: (typeof answer)[]): Promise<string[]> => {
    for (answer of answers) await timers.advance(1000);
    return states.splice(0);
  };
  const [full, loads] = [new Alive('busy', 'full'), new Alive('unready', 'loads')];
  assert.deepEqual(await after(full, 'reset', full, 'reset', full), ['alert: full', 'up: answers']);
  assert.deepEqual(await after(null), ['alert: null']);
  assert.deepEqual(await after(loads, loads, loads), ['alert: loads', 'init: loads']);
  assert.deepEqual(await after('refused', 'refused'), ['alert: null', 'down: refused']);
  await after(full);
  await poll.stop();
  assert.deepEqual(states, ['alert: null']);
});

test('checks of one period are spread by a tenth', async () => {
  for (const [chance, looks] of [
    [0, [0, 900, 1800]],
    [0.999, [499.5, 1599.3, 2699.1]],
  ] as const) {
    const timers = new ManualTimers();
    timers.chance = chance;
    const seen: number[] = [];
    startPolling({
      intervalMs: 1000,
      timeoutMs: 200,
      failures: 1,
      timers,
      probe: () => {
        seen.push(timers.nowMs());
        return Promise.resolve(null);
      },
      onState: () => undefined,
    });
    await timers.advance(2699.5);
    assert.deepEqual(
      seen.map((at) => Math.round(at * 10) / 10),
      looks,
    );
  }
});

test('down needs failures in a row, the first state too', async () => {
  const { timers, states, answer } = setup({ failures: 3, promptly: true });
  answer.why = 'refused';
  await timers.advance(1999);
  assert.deepEqual(states, []);
  answer.why = null;
  await timers.advance(1000);
  assert.deepEqual(states, ['up: answers']);
  answer.why = 'refused';
  await timers.advance(2000);
  answer.why = null;
  await timers.advance(1000);
  answer.why = 'refused';
  await timers.advance(2000);
  assert.deepEqual(states, ['up: answers']);
  await timers.advance(1000);
  assert.deepEqual(states, ['up: answers', 'down: refused']);
});

test('while not up it looks eagerly', async () => {
  const { timers, looks, answer } = setup({ eagerMs: 100, promptly: true });
  answer.why = 'not yet';
  await timers.advance(350);
  assert.deepEqual(looks, [0, 100, 200, 300]);
  answer.why = null;
  await timers.advance(1150);
  assert.deepEqual(looks, [0, 100, 200, 300, 400, 1400]);
});

test('a look that hangs is a failure at its timeout, and no second one runs beside it', async () => {
  let running = 0;
  let most = 0;
  const release: (() => void)[] = [];
  const { timers, states, looks } = setup({
    promptly: true,
    probe: (signal) => {
      most = Math.max(most, ++running);
      return new Promise((resolve) => {
        // The check ends late: the signal alone does not end it.
        release.push(() => {
          running--;
          resolve(signal.aborted ? null : 'signal missing');
        });
      });
    },
  });
  await timers.advance(199);
  assert.deepEqual(states, []);
  await timers.advance(1);
  assert.deepEqual(states, ['down: no answer within 200 ms']);
  await timers.advance(10_000);
  assert.deepEqual([running, most], [1, 1]);
  release.shift()?.();
  await timers.advance(0);
  assert.deepEqual([running, most], [1, 1]);
  assert.equal(release.length, 1);
  assert.deepEqual(states, ['down: no answer within 200 ms']);
  assert.deepEqual(looks, []);
});

test('a probe that throws is a failure with its errno', async () => {
  const { timers, states } = setup({
    probe: () => Promise.reject(Object.assign(new Error('x'), { code: 'EACCES' })),
  });
  await timers.advance(500);
  assert.deepEqual(states, ['down: EACCES']);
});

test('an agent without descriptors warns and keeps the last result', async () => {
  let probe = (): Promise<string | null> => Promise.resolve(null);
  const warnings: (string | null)[] = [];
  const { timers, states } = setup({ probe: () => probe(), onWarn: (why) => warnings.push(why) });
  await timers.advance(500);
  const well = [...states];
  probe = () => Promise.resolve('127.0.0.1:80 EMFILE');
  await timers.advance(10_000);
  probe = () => Promise.reject(Object.assign(new Error('x'), { code: 'EMFILE' }));
  await timers.advance(10_000);
  assert.deepEqual(states, well);
  assert.deepEqual([...new Set(warnings)], ['the agent has too many open files']);
  // The application's own lack of descriptors is a failure like any other.
  probe = () => Promise.resolve('exit code 1: accept: EMFILE');
  await timers.advance(10_000);
  assert.equal(states.at(-1), 'down: exit code 1: accept: EMFILE');
  assert.equal(warnings.at(-1), null);
});

test('poke looks now, once more when a look is under way', async () => {
  let finish = (): void => undefined;
  let count = 0;
  const { timers, poll } = setup({
    promptly: true,
    probe: () => {
      count++;
      return new Promise((resolve) => {
        finish = () => resolve(null);
      });
    },
  });
  await timers.advance(0);
  poll.poke();
  poll.poke();
  assert.equal(count, 1);
  finish();
  await timers.advance(0);
  assert.equal(count, 2);
  finish();
  await timers.advance(500);
  assert.equal(count, 2);
  poll.poke();
  await timers.advance(0);
  assert.equal(count, 3);
});

test('stop aborts the look under way, waits for it, and nothing comes after', async () => {
  const seen: boolean[] = [];
  const { timers, states, poll } = setup({
    promptly: true,
    probe: (signal) =>
      new Promise((resolve) => {
        signal.addEventListener('abort', () => {
          seen.push(signal.aborted);
          resolve('aborted');
        });
      }),
  });
  await timers.advance(0);
  await poll.stop();
  assert.deepEqual(seen, [true]);
  poll.poke();
  await timers.advance(10_000);
  assert.deepEqual(states, []);
  assert.equal(timers.pending(), 0);
});

test('nothing: a look without an answer leaves the resource without a result', async () => {
  const warnings: (string | null)[] = [];
  const { timers, states } = setup({
    promptly: true,
    onTimeout: 'nothing',
    onWarn: (reason) => warnings.push(reason),
    probe: (signal) =>
      new Promise((resolve) => signal.addEventListener('abort', () => resolve('aborted'))),
  });
  await timers.advance(200);
  assert.deepEqual([states, warnings], [[], ['no answer within 200 ms']]);
});

test('warn: a look without an answer is no failure, and the next answer ends the warning', async () => {
  const warnings: (string | null)[] = [];
  let afterMs = Infinity;
  const { timers, states } = setup({
    promptly: true,
    onTimeout: 'warn',
    onWarn: (reason) => warnings.push(reason),
    probe: (signal) =>
      new Promise((resolve) => {
        timers.after(afterMs, () => resolve(null));
        signal.addEventListener('abort', () => resolve('aborted'));
      }),
  });
  await timers.advance(200);
  // Otherwise, the check would keep the application from starting.
  assert.deepEqual(states, ['up: no answer within 200 ms']);
  assert.deepEqual(warnings, ['no answer within 200 ms']);
  afterMs = 10;
  await timers.advance(1000);
  assert.deepEqual([states.length, warnings.at(-1)], [1, null]);
});

test('a look that the agent slept through gets its time once more', async () => {
  const { timers, states } = setup({
    promptly: true,
    probe: () => new Promise((resolve) => void timers.after(300, () => resolve(null))),
  });
  await timers.advance(100);
  // The process stands still for a second, as on a paused virtual machine.
  timers.sleep(1000);
  await timers.advance(0);
  assert.deepEqual(states, ['up: answers']);
});
