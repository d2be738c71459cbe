/** Tests which Node.js `npm run package -- --node PATH` accepts. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { packageRoot } from '../../src/version.ts';

const { checkNode } = (await import(
  pathToFileURL(join(packageRoot, 'tools/lib/release.mjs')).href
)) as { checkNode: (path: string) => { program: string } };

test('the Node.js of a package must be one that the addons fit', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-node-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const other = join(folder, 'node');
  writeFileSync(other, '#!/bin/sh\nprintf "99.0.0\\n999\\n$0\\n"\n', { mode: 0o755 });

  assert.equal(checkNode(process.execPath).program, process.execPath);
  assert.throws(() => checkNode(other), /is Node\.js 99\.0\.0, but the addons were built for/);
  assert.throws(() => checkNode('/bin/true'), /is not a Node\.js/);
  assert.throws(() => checkNode(join(folder, 'none')), /is not a Node\.js/);
});
