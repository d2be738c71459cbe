/** A preset or a ready-made module must not be shipped without its row in the contract test. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readPresets, shippedPresets } from '../../../src/presets/catalogue.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { moduleRows, presetRows } from '../../support/lab/contract/rows.ts';

test('every preset has a row, or a test on servers of its own', async () => {
  const presets = await readPresets(null, [shippedPresets]);
  const tested = [
    ...Object.keys(presetRows),
    ...['test/vm', 'test/package']
      .flatMap((folder) => readdirSync(join(packageRoot, folder)))
      .map((file) => file.replace('.test.ts', '')),
  ];
  assert.deepEqual(
    presets.map(({ name }) => name).filter((name) => !tested.includes(name)),
    [],
  );
});

test('every ready-made module has a row', () => {
  assert.deepEqual(
    Object.keys(moduleRows).sort(),
    readdirSync(join(packageRoot, 'modules')).sort(),
  );
});
