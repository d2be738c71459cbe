/** Tests which file system a monitor of a directory looks at. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseMounts } from '../../../../src/core/checks/filesystem.ts';
import { diskTarget } from '../../../../src/core/checks/watched-disk.ts';

const root = '1 0 8:1 / / rw - ext4 /dev/sda1 rw';
const disk = '2 1 8:2 / /srv/db rw - ext4 /dev/sdb rw';
const guard = '3 2 8:2 / /srv/db ro - ext4 /dev/sdb rw';
const served = '4 3 0:9 / /srv/db rw - fuse.holdfast db rw';
const target = (expected: readonly string[], ...lines: string[]) =>
  diskTarget('/srv/db/x', parseMounts(lines.join('\n')), expected, ['/srv/db']);

test('a replicated directory is tested through its parent, in every role', () => {
  for (const own of [[], [guard], [guard, served]]) {
    assert.deepEqual(target(['/'], root, ...own), { dir: '/srv' });
  }
});

test('one with a disk of its own is judged by that disk, and not by the mounts of Holdfast', () => {
  assert.deepEqual(target(['/srv/db'], root, disk, guard, served), { fault: null });
  assert.deepEqual(target([], root, disk.replace(/rw$/, 'ro'), guard), {
    fault: '/srv/db has become read-only',
  });
  assert.deepEqual(target(['/srv/db'], root, guard), {
    fault: 'the file system of /srv/db is not mounted',
  });
});
