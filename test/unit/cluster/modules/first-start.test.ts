import assert from 'node:assert/strict';
import { test } from 'node:test';
import { firstPrimary } from '../../../../src/cluster/modules/first-start.ts';

const copy = (node: string, hasFiles: boolean) => ({
  node,
  hasFiles,
  prerequisites: [],
  shared: [],
});

test('the only server with files is the first primary, and either may be if both are empty', () => {
  assert.equal(firstPrimary('db', [copy('a', false), copy('b', true)]), 'b');
  assert.equal(firstPrimary('db', [copy('a', false), copy('b', false)]), null);
});

test('no first primary is chosen that could replace files', () => {
  assert.throws(() => firstPrimary('db', [copy('a', true), copy('b', true)]), {
    code: 'HF-SETUP-008',
  });
  const prerequisites = [
    { state: 'missing', text: 'Its disk is not mounted.', command: '' },
  ] as const;
  const hidden = { ...copy('b', false), prerequisites };
  assert.throws(() => firstPrimary('db', [copy('a', true), hidden]), { code: 'HF-SETUP-009' });
});
