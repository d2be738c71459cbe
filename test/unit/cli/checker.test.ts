import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cli, FakeNode } from '../../support/cli/fake.ts';

const hour = 3600_000;

test('checker off: an hour by default, otherwise as long as --for says', async () => {
  const node = new FakeNode('n1');
  const ordered = async (...args: string[]) => {
    const { code, err } = await cli(node, ['checker', ...args]);
    assert.equal(code, 0, err);
    return node.asked.findLast(([name]) => name === 'maintain');
  };
  assert.deepEqual(await ordered('off'), ['maintain', 'web', { forMs: hour, reason: '' }]);
  const kernel = { forMs: 2 * hour, reason: 'new kernel' };
  const long = ['off', '-m', 'web', '--for', ' 2H', '--reason', 'new kernel'];
  assert.deepEqual(await ordered(...long), ['maintain', 'web', kernel]);
  assert.deepEqual(await ordered('on', 'web'), ['maintain', 'web', null]);
});

test('checker: what cannot be meant is refused, with what can', async () => {
  for (const [args, said] of [
    [['offf'], /on or off/],
    [['off', '--for', '8d'], /from 1s to 7d/],
    [['off', '--for', 'tomorrow'], /from 1s to 7d/],
    [['off', '--for', '0'], /from 1s to 7d/],
    [['on', '--for', '1h'], /`off` together with --for/],
  ] as const) {
    const node = new FakeNode('n1');
    const { code, err } = await cli(node, ['checker', ...args]);
    assert.equal(code, 64);
    assert.match(err, said);
    assert.ok(!node.asked.some(([name]) => name === 'maintain'));
  }
});

test('maintenance on and off are checker off and on', async () => {
  const node = new FakeNode('n1');
  const last = () => node.asked.findLast(([name]) => name === 'maintain');
  assert.equal((await cli(node, ['maintenance', 'on', 'web', '--for', '2h'])).code, 0);
  assert.deepEqual(last(), ['maintain', 'web', { forMs: 2 * hour, reason: '' }]);
  assert.equal((await cli(node, ['maintenance', 'off', 'web'])).code, 0);
  assert.deepEqual(last(), ['maintain', 'web', null]);
  const { code, err } = await cli(node, ['maintenance', 'off', '--for', '1h']);
  assert.equal(code, 64);
  assert.match(err, /`on` together with --for/);
});
