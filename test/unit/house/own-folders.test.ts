/** The hosts of a lab share most folders with the machine (docs/reference/lab.md). */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';

test('nothing that runs in a lab names a file in the home directories of the machine', () => {
  const found = [
    'test/smoke/lab',
    'test/system/lab',
    'test/long/lab',
    'test/support/lab',
    'src/lab',
    'src/demo',
  ].flatMap((folder) =>
    readdirSync(join(packageRoot, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .map((name) => join(folder, name))
      .filter((file) =>
        /['"` >]\/(root|home)\/\w/.test(readFileSync(join(packageRoot, file), 'utf8')),
      ),
  );
  assert.deepEqual(found, []);
});
