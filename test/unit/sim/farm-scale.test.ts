/** Counts the messages and views with which a farm starts. `npm run bench -- farm-scale` has larger farms. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runJointStart } from '../../../src/sim/run.ts';

for (const count of [8, 16, 24]) {
  test(`${count} servers that start together need two views, and at most 4 messages for each pair`, () => {
    const { messages, views } = runJointStart(count, count, 50);
    assert.ok(messages <= (4 * count * (count - 1)) / 2, `${messages} messages`);
    assert.equal(views, 2);
  });
}

test('3 servers that start together need at most 20 messages', () => {
  const { messages } = runJointStart(3, 1, 50);
  assert.ok(messages <= 20, `${messages} messages`);
});
