/** Tests that the record of a module from an earlier version is read with the right defaults. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { RecordFile } from '../../../../src/agent/state/module-record.ts';
import { DurableFile } from '../../../../src/system/store.ts';

test('checks that an earlier version accepted are untried', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-record-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'active.json');
  const kind = { kind: 'module', version: 2, parse: (content: unknown) => content };
  const { file } = await DurableFile.open(path, kind);
  await file.write({ xml: '<safe/>', cluster: '<cluster/>', wanted: true, number: 1 });

  const old = await RecordFile.open(path, assert.ifError);
  assert.equal(old.value.untried, null, 'all of them');
  assert.equal(old.value.untriedManual, null);
  await old.change({ untried: ['tcp.web'] });
  assert.deepEqual((await RecordFile.open(path, assert.ifError)).value.untried, ['tcp.web']);

  const fresh = await RecordFile.open(join(folder, 'new.json'), assert.ifError);
  assert.deepEqual(fresh.value.untried, [], 'a new module has no earlier version');
});
