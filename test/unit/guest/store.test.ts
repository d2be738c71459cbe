/** Saved memory is offered at most once, and only for the disks with which it was saved. */
import assert from 'node:assert/strict';
import {
  appendFileSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { GuestStore } from '../../../src/guest/store.ts';

async function saved(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-guest-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const [store, disk] = [new GuestStore(folder), join(folder, 'a disk')];
  await store.create();
  writeFileSync(disk, 'data');
  utimesSync(disk, 1000, 1000);
  writeFileSync(store.memoryFile, 'memory');
  return { store, disk };
}

test('sealed memory can be claimed once', async (t) => {
  const { store, disk } = await saved(t);
  await store.sealMemory([disk]);
  assert.equal(await store.claimMemory(), 'usable');
  assert.equal(readFileSync(store.claimedFile, 'utf8'), 'memory');
  assert.equal(await store.claimMemory(), 'none');
});

test('memory whose save was interrupted is not offered', async (t) => {
  assert.equal(await (await saved(t)).store.claimMemory(), 'none');
});

const changes: Record<string, (disk: string) => void> = {
  overwritten: (disk) => writeFileSync(disk, 'DATA'),
  removed: (disk) => rmSync(disk),
  'enlarged, and has its former time again': (disk) => {
    appendFileSync(disk, '.');
    utimesSync(disk, 1000, 1000);
  },
};
for (const [name, change] of Object.entries(changes)) {
  test(`memory is outdated if a disk was ${name}`, async (t) => {
    const { store, disk } = await saved(t);
    await store.sealMemory([disk]);
    change(disk);
    assert.equal(await store.claimMemory(), 'outdated');
  });
}
