import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Space, spaceAlert, wasMadeReadOnly } from '../../../../src/core/checks/filesystem.ts';

const half: Space = {
  blocks: 1000,
  freeBlocks: 500,
  availableBlocks: 500,
  inodes: 1000,
  freeInodes: 500,
  readOnly: false,
};

test('space: what applications can use counts, and inodes too', () => {
  const alert = (change: Partial<Space>, isWarning = false): string | null =>
    spaceAlert({ ...half, ...change }, 90, isWarning);
  assert.equal(alert({}), null);
  assert.equal(alert({ freeBlocks: 110, availableBlocks: 110 }), null);
  assert.equal(alert({ freeBlocks: 100, availableBlocks: 100 }), '90 % of its space is used');
  // 5 % are reserved for root.
  assert.equal(alert({ freeBlocks: 50, availableBlocks: 0 }), '100 % of its space is used');
  assert.equal(alert({ freeInodes: 0 }), '100 % of its inodes is used');
  // btrfs has no fixed number of inodes.
  assert.equal(alert({ inodes: 0, freeInodes: 0 }), null);
  assert.equal(alert({ blocks: 0, freeBlocks: 0, availableBlocks: 0 }), null);
});

test('space: the alert does not flap', () => {
  const at89 = { ...half, freeBlocks: 110, availableBlocks: 110 };
  assert.equal(spaceAlert(at89, 90, true), '89 % of its space is used');
  assert.equal(spaceAlert({ ...half, freeBlocks: 130, availableBlocks: 130 }, 90, true), null);
});

test('read-only: only what the kernel made so counts', () => {
  const mounts = [
    '20 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw',
    '21 20 8:2 / /srv rw,relatime - ext4 /dev/sdb1 ro,errors=remount-ro',
    '22 20 8:3 / /media/a\\040b ro,relatime - iso9660 /dev/sr0 ro',
    '23 20 8:4 / /old rw - ext4 /dev/sdc1 ro',
    '24 20 8:5 / /old rw - ext4 /dev/sdd1 rw',
    '25 20 8:6 / /new rw - ext4 /dev/sde1 rw,emergency_ro',
    '',
  ].join('\n');
  for (const [folder, made] of [
    ['/', false],
    ['/srv', true],
    ['/srv/data', true],
    ['/srv2', false],
    ['/media/a b', false],
    ['/old/x', false],
    ['/new', true],
  ] as const) {
    assert.equal(wasMadeReadOnly(mounts, folder), made, folder);
  }
});
