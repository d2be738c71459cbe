/** CI runs only a share of the long tests, so a planted bug whose place has changed would go unnoticed for days. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';

const folder = join(packageRoot, 'dist/test/long/lab');
const env = { ...process.env, NODE_TEST_CONTEXT: undefined, HOLDFAST_PLANT_ONLY: '1' };

for (const file of readdirSync(folder).filter((name) => name.endsWith('-planted.test.js'))) {
  test(`the bugs of ${file} can be planted`, () => {
    const run = spawnSync(process.execPath, [join(folder, file)], { env, encoding: 'utf8' });
    assert.equal(run.status, 0, run.stdout + run.stderr);
  });
}
