/** Tests the modes and the temporary files of a durable replacement. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { replaceFile, writeDurable } from '../../../src/system/durable.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';

test('a replacement that fails keeps the old file, and none leaves a temporary file', async (t) => {
  const folder = join(temporaryPaths(t).state, 'files');
  mkdirSync(folder, { recursive: true });
  const file = join(folder, 'key');
  const seen = () => [readdirSync(folder), readFileSync(file, 'utf8'), statSync(file).mode & 0o777];
  writeDurable(file, 'old');
  const beforeRename = () => Promise.reject(new Error('full'));
  await assert.rejects(replaceFile(file, 'new', 0o644, { beforeRename }), /full/);
  assert.deepEqual(seen(), [['key'], 'old', 0o600]);

  const temporary = `${file}.new`;
  writeFileSync(temporary, 'left by a crash');
  await replaceFile(file, 'new', 0o660, { temporary });
  assert.deepEqual(seen(), [['key'], 'new', 0o660]);
});
