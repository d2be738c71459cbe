/** Tests when two servers leave their clients to each other for want of a BGP session. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { routeFit, routeStep } from '../../../src/core/network/route-fitness.ts';

/**
 * Each character is a second, and the last one lasts: the number of families without a session,
 * `d` without a daemon, or `x` without power. Returns the changes of a minute.
 */
function changes(...stories: [string, string]): string[] {
  const states = [routeFit, routeFit];
  const told: string[] = [];
  for (let second = 0; second < 60; second++) {
    const signs = stories.map((story) => story[second] ?? story.at(-1));
    for (const [me, before] of states.entries()) {
      const other = signs[1 - me] === 'x' ? undefined : states[1 - me];
      if (signs[me] === 'x') continue;
      const { yields } = (states[me] = routeStep(before, {
        nowMs: second * 1000,
        lacks: signs[me] === 'd' ? 2 : Number(signs[me]),
        isDaemonRunning: signs[me] !== 'd',
        isStarting: false,
        hasStandIn: (most) => other?.yields === false && other.lacks <= most,
      }));
      if (yields !== before.yields) told.push(`s${me + 1} ${yields ? 'out' : 'in'} at ${second}`);
    }
  }
  return told;
}

test('a server yields after the grace, and returns when its session is steady', () => {
  assert.deepEqual(changes('1111110', '0'), ['s1 out at 4', 's1 in at 15']);
});

test('a restart of the router moves nothing, although the sessions end and return apart', () => {
  assert.deepEqual(changes(`${'2'.repeat(30)}0`, `000${'2'.repeat(19)}0`), []);
});

test('a restart of the daemon moves nothing, but its end does', () => {
  assert.deepEqual(changes('ddd222220', '0'), []);
  assert.deepEqual(changes('d', '0'), ['s1 out at 10']);
});

test('a flapping session moves the clients once', () => {
  assert.deepEqual(changes('11000'.repeat(12), '0'), ['s1 out at 5']);
});

test('a server stays out when the other one loses its session too', () => {
  assert.deepEqual(changes('2', `000000${'2'.repeat(20)}0`), ['s1 out at 4']);
});

test('a server with one family serves if the other one has none, or is gone', () => {
  assert.deepEqual(changes('1', '0000002'), ['s1 out at 4', 's1 in at 11', 's2 out at 15']);
  assert.deepEqual(changes('1', '000000x'), ['s1 out at 4', 's1 in at 6']);
});
