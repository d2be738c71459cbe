/** Tests the bounded walk through directories. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { test, type TestContext } from 'node:test';
import { walk, type WalkOptions } from '../../../src/system/walk.ts';

const ample = { entries: 1000, inFolder: 1000 };

function treeOf(t: TestContext, files: readonly string[]): string {
  const root = fs.mkdtempSync(join(tmpdir(), 'holdfast-walk-'));
  t.after(() => fs.rmSync(root, { recursive: true }));
  for (const file of files) {
    fs.mkdirSync(dirname(join(root, file)), { recursive: true });
    fs.writeFileSync(join(root, file), '');
  }
  return root;
}

function listed(root: string, options: WalkOptions = ample) {
  let isComplete = true;
  const paths: string[] = [];
  for (const one of walk([root], { ...options, onLimit: () => (isComplete = false) })) {
    paths.push(relative(root, one.path));
    one.enter();
  }
  return { paths, isComplete };
}

test('the upper levels come first, and only folders that are entered are listed', (t) => {
  const root = treeOf(t, ['a/b/c', 'd/e/f', 'skipped/g']);
  const depths: number[] = [];
  for (const { entry, depth, enter } of walk([join(root, 'missing'), root], ample)) {
    depths.push(depth);
    if (entry.name !== 'skipped') enter();
  }
  assert.deepEqual(depths, [1, 1, 1, 2, 2, 3, 3]);
});

test('no link is followed, not even one that replaces a folder during the walk', (t) => {
  const [root, outside] = [treeOf(t, ['folder/file']), treeOf(t, ['secret'])];
  fs.symlinkSync(outside, join(root, 'link'));
  const names: string[] = [];
  for (const { path, entry, enter } of walk([root], ample)) {
    names.push(entry.name);
    enter();
    if (entry.name !== 'folder') continue;
    fs.renameSync(path, join(outside, 'moved'));
    fs.symlinkSync(outside, path);
  }
  assert.deepEqual(names.sort(), ['folder', 'link']);
});

test('the limits end a walk, and a large folder does not hide its neighbours', (t) => {
  const root = treeOf(t, [...Array.from({ length: 20 }, (_, n) => `large/${n}`), 'small/file']);
  const outcome = (options: Partial<WalkOptions>) => {
    const { paths, isComplete } = listed(root, { ...ample, ...options });
    return [paths.length, isComplete];
  };
  assert.deepEqual(outcome({ entries: 23 }), [23, true]);
  assert.deepEqual(outcome({ entries: 22 }), [22, false]);
  assert.deepEqual(outcome({ entries: 2 }), [2, false]);
  assert.deepEqual(outcome({ entries: 12, openCost: 10 }), [2, false]);
  assert.deepEqual(outcome({ entries: 30, costOf: () => 10 }), [3, false]);
  assert.deepEqual(outcome({ inFolder: 5 }), [8, false]);
  assert.ok(listed(root, { entries: 8, inFolder: 5 }).paths.includes('small/file'));
});

test('a walk that is abandoned closes its folder', (t) => {
  const root = treeOf(t, ['a', 'b']);
  const before = fs.readdirSync('/proc/self/fd').length;
  const [first] = walk([root], ample);
  assert.equal(first?.depth, 1);
  assert.equal(fs.readdirSync('/proc/self/fd').length, before);
});
