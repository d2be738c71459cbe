/** Lints the scripts of the presets. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { folderEntries } from '../../../src/module/package.ts';
import { shippedPresets } from '../../../src/presets/catalogue.ts';
import { packageRoot } from '../../../src/system/version.ts';

const skip = spawnSync('shellcheck', ['--version']).error && 'needs the package shellcheck';

test('ShellCheck finds nothing in the presets', { skip }, async () => {
  const scripts = (await folderEntries(shippedPresets))
    .filter(({ name, data }) => name.endsWith('.sh') || Buffer.from(data).includes('#!/bin/sh'))
    .map(({ name }) => `presets/${name}`);
  const options = { cwd: packageRoot, encoding: 'utf8' } as const;
  const { status, stdout, stderr } = spawnSync('shellcheck', ['-x', ...scripts], options);
  assert.equal(status, 0, stdout + stderr);
});
