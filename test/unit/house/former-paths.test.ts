/** Tests that the files of dist/src/ can still be imported by the paths that they once had. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { read, root } from '../../support/house/source.ts';

const load = (name: string) =>
  import(join(root, 'dist/src', `${name}.js`)) as Promise<Record<string, unknown>>;

test('every former path can be imported', async () => {
  // Importing one of these would run it.
  const programs = ['aside-child', 'demo', '../demo/main'];
  for (const name of Object.keys(JSON.parse(read('tools/former-paths.json')) as object)) {
    if (!programs.includes(name)) await assert.doesNotReject(load(name), name);
  }
});

test('a former path has the former names', async () => {
  assert.equal(typeof (await load('api/client'))['connectAgent'], 'function');
  assert.equal(typeof (await load('host/patience'))['Patience'], 'function');
});
