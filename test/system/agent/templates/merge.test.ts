/** Tests the differences that `module update` shows against a program that applies them. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { mergeLines, unifiedDiff } from '../../../../src/agent/templates/merge.ts';
import { fc } from '../../../support/random.ts';

test('git applies the differences, and a merge with one unchanged side gives the other', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-merge-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'file');
  const text = fc
    .array(fc.constantFrom('a\n', 'b\n', '\n', 'c'), { maxLength: 8 })
    .map((parts) => parts.join(''));
  const same = '1\n2\n3\n4\n5\n6\n7\n';
  const property = fc.property(text, text, text, text, (a, b, c, d) => {
    const [before, after] = [a + same + b, c + same + d];
    writeFileSync(file, before);
    execFileSync('git', ['apply', '--allow-empty', '--whitespace=nowarn'], {
      cwd: folder,
      input: unifiedDiff('file', before, after),
    });
    const results = [
      readFileSync(file, 'utf8'),
      mergeLines(before, before, after),
      mergeLines(before, after, before),
      mergeLines(before, after, after),
    ];
    assert.deepEqual(new Set(results), new Set([after]));
  });
  await fc.assert(property, { numRuns: 30 });
});
