/** Tests the patterns of `include`, and the limit on the work that they cause. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { Budget, matching } from '../../../src/float/keepalived/files.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';

test('patterns match as in a shell, and costly ones are refused', (t) => {
  const { run } = temporaryPaths(t);
  mkdirSync(run, { recursive: true });
  for (const name of ['a.conf', 'abab1.conf', '.b.conf', 'ä^*', 'x'.repeat(255)])
    writeFileSync(join(run, name), '');
  const find = (pattern: string, budget = new Budget()): string =>
    matching(run, pattern, budget, { file: 'f', line: 1 })
      .map((path) => basename(path))
      .join();
  assert.equal(find('*.conf'), 'a.conf,abab1.conf');
  assert.equal(find('*b*1*f'), 'abab1.conf');
  assert.equal(find('./{[!b-z],.?}.conf'), 'a.conf,.b.conf');
  assert.equal(find('ä^[*]'), 'ä^*');
  const refused = { code: 'HF-IMPORT-002' };
  for (const tail of ['/x', '/*', '/.', '[['])
    assert.throws(() => find('{a,b}'.repeat(13) + tail.repeat(2000)), refused, tail);
  // With backtracking, these would take minutes.
  const budget = new Budget();
  assert.throws(() => {
    for (;;) find('*x*x*y', budget);
  }, refused);
});
