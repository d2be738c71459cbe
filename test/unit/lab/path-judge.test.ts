/** Tests the rule by which the nemesis of the clients' path judges verdicts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { judge } from '../../support/lab/path/judge.ts';

/** Judges one verdict. Of 30 clients, some fail from the given times until 20 s. */
const judged = (atMs: number, starts: readonly number[], isProtected = true) =>
  judge(
    [{ module: 'web', node: 's1', askedMs: atMs, answeredMs: atMs + 10, isProtected }],
    starts.map((fromMs, client) => ({ module: 'web', client, fromMs, toMs: 20_000 })),
    30,
  );

test('protected is wrong from 15 s after a tenth of the clients have begun to fail', () => {
  const starts = [1000, 0, 9000, 500];
  assert.deepEqual(judged(15_999, starts), { isJudged: false, lagMs: 14_999, wrong: [] });
  assert.deepEqual(judged(16_000, starts), { isJudged: true, lagMs: 15_000, wrong: ['s1'] });
  assert.deepEqual(judged(16_000, starts, false), { isJudged: true, lagMs: 0, wrong: [] });
});

test('fewer clients, or those that may have recovered, are no outage', () => {
  const none = { isJudged: false, lagMs: 0, wrong: [] };
  assert.deepEqual(judged(16_000, [0, 0]), none);
  assert.deepEqual(judged(19_995, [0, 0, 0]), none);
});
