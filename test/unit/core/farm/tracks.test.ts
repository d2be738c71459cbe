import assert from 'node:assert/strict';
import { test } from 'node:test';
import { priorityOf, stepTrack, untried } from '../../../../src/core/farm/tracks.ts';

test('the first result decides, and later only `rise` or `fall` results in a row', () => {
  const statesAfter = (results: string): string => {
    let track = untried;
    return results.replace(/./g, (result) => {
      track = stepTrack(track, result === '+' ? null : 'failed', { rise: 2, fall: 3 });
      return track.state === 'up' ? '+' : '-';
    });
  };
  assert.equal(statesAfter('+--+---+-++'), '++++++----+');
  assert.equal(statesAfter('-++'), '--+');
});

test('a positive weight counts while up and a negative one while down, within 1 to 255', () => {
  for (const [configured, state, weight, priority] of [
    [100, 'up', 2, 102],
    [100, 'down', 2, 100],
    [100, 'up', -20, 100],
    [100, 'down', -20, 80],
    [100, 'down', -200, 1],
    [250, 'up', 6, 255],
    [0, 'up', 50, 0],
  ] as const) {
    assert.equal(priorityOf(configured, [{ state, weight }]), priority);
  }
});
