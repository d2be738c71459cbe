import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { needScript } from '../../../src/agent/provider/script.ts';
import { moduleDirs } from '../../../src/module/name.ts';
import { pathsBelow } from '../../../src/system/paths.ts';

test('a script that is missing or cannot start is found before it is needed', (t) => {
  const root = mkdtempSync(join(tmpdir(), 'mover-'));
  t.after(() => rmSync(root, { recursive: true }));
  const paths = pathsBelow(root);
  const { bin } = moduleDirs(paths, 'db');
  assert.throws(() => needScript(paths, 'db'), { code: 'HF-PROVIDER-008' });
  mkdirSync(bin, { recursive: true });
  writeFileSync(join(bin, 'move_clients'), '#!/bin/sh\r\n', { mode: 0o755 });
  assert.throws(() => needScript(paths, 'db'), /CR LF/);
  writeFileSync(join(bin, 'move_clients'), '#!/bin/sh\n');
  needScript(paths, 'db');
});
