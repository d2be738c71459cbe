/** Tests that the table of changes in the manual and the tests of these changes match. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { read } from '../../support/house/source.ts';

test('each change in docs/operate/changes.md is a test, and each test a row', () => {
  const [, table = ''] = read('docs/operate/changes.md').split('|---|---|---|\n');
  const rows = [...table.matchAll(/^\| ([^|]+) \|/gm)].map(([, change]) => change);
  const tests = [...read('test/long/lab/changes.test.ts').matchAll(/^ {2}test\('([^']+)'/gm)].map(
    ([, title]) => title,
  );
  assert.ok(rows.length >= 12, rows.join());
  assert.deepEqual(new Set(rows), new Set(tests));
});
