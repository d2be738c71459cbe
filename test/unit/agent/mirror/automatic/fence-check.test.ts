/** Tests that invalid fencing files are reported before a server fails. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { ClusterConfig } from '../../../../../src/config/model.ts';
import { checkFencing } from '../../../../../src/agent/mirror/automatic/fence-check.ts';

test('the file of the other server is looked at, and its program', (t) => {
  const path = mkdtempSync(join(tmpdir(), 'holdfast-fence-'));
  t.after(() => rmSync(path, { recursive: true }));
  const write = (node: string, text: string): void =>
    writeFileSync(join(path, `${node}.conf`), text, { mode: 0o600 });
  const nodes = [
    { id: 0, name: 'db1' },
    { id: 1, name: 'db2' },
  ];
  const fence = { type: 'fence', path, delayMs: 0, timeoutMs: 1000, nodes: [0, 1] } as const;
  const said = (arbiter: ClusterConfig['arbiter'] = fence): string => {
    const set: string[] = [];
    checkFencing({ arbiter, nodes }, 0, {
      set: (id, on, severity, text) => void set.push(`${id} ${on} ${severity} ${text}`),
    });
    assert.equal(set.length, 1);
    return set[0] ?? '';
  };
  const none = 'arbiter.fence false critical ';
  assert.match(said(), /^arbiter\.fence true .*HF-ARBITER-003.* fence db2, .*db2\.conf: ENOENT/);
  assert.equal(said(null), none);
  write('db2', 'agent=/bin/sh\nip=10.0.0.2\nsecret\n');
  assert.match(said(), /line 3 does not have the form key=value/);
  write('db2', 'agent=fence_that_nobody_has\nip=10.0.0.2\n');
  assert.match(said(), /the program fence_that_nobody_has is not installed/);
  write('db2', 'agent=/bin/sh\nip=10.0.0.2\n');
  assert.equal(said(), none);
  write('db2', 'agent=sh\nip=10.0.0.2\n');
  assert.equal(said(), none);
  write('db1', 'agent=sh\nip=10.0.0.2\n');
  assert.match(said(), /line 1 is also in the file of this server/);
});
