/** Tests which files a renumbering finds, on a real Btrfs. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { readMounts } from '../../../src/machine/places.ts';
import { listOwnedFiles } from '../../../src/sync/owned-files.ts';
import { skip } from '../../support/lab/support.ts';

test('nested subvolumes count, but no snapshot, container or replica', { skip }, async (t) => {
  const root = mkdtempSync('/var/tmp/holdfast-owned-');
  const sh = (script: string) => execFileSync('sh', ['-ec', script], { cwd: root, stdio: 'pipe' });
  sh('truncate -s 128M disk; mkfs.btrfs disk; mkdir m; mount -o loop disk m');
  t.after(() => sh('umount m; rm -r "$PWD"'));
  sh(`cd m; for one in a a/b system replica; do btrfs subvolume create $one; touch $one/file; done
    mkdir system/etc; touch file system/etc/passwd; chown 4711 a file */file a/b/file
    btrfs subvolume snapshot -r a snapshot`);
  const mounts = readMounts().filter(({ point }) => point === `${root}/m`);
  const list = `${root}/list`;
  await listOwnedFiles([{ kind: 'user', from: 4711 }], [`${root}/m/replica`], list, mounts);
  const found = readFileSync(list, 'utf8').match(/(?<=\/m\/)[^\0]+/g) ?? [];
  assert.deepEqual([...new Set(found)].sort(), ['a', 'a/b/file', 'a/file', 'file']);
});
