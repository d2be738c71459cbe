/** Finds the paths that belong in a backup. This blocks, so it runs in a subprocess. */
import { lstatSync, readdirSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { BackupDirectory } from '../../contract/backup.ts';
import { isWithin } from '../inspection/places.ts';
import { removePackaged, type Scope } from '../sync/snapshot.ts';
import { Tree } from '../sync/tree.ts';
import { needsOfUnits } from '../sync/units.ts';

export interface Contents {
  readonly dirs: readonly BackupDirectory[];
  /** The installed module, and the application's files that `sync` keeps equal. */
  readonly files: readonly string[];
}

export interface ContentsOrder extends Pick<Scope, 'paths' | 'ignored' | 'units' | 'dirs'> {
  readonly moduleRoot: string;
}

/**
 * Returns the fewest paths that contain exactly these. restic could exclude the others, but its
 * patterns would apply to the data too.
 */
function covering(paths: readonly string[]): string[] {
  const whole = new Set<string>();
  for (const path of paths.toSorted((one, other) => other.length - one.length)) {
    const stat = lstatSync(path, { throwIfNoEntry: false });
    const names = stat?.isDirectory() ? readdirSync(path) : [];
    if (stat !== undefined && names.every((name) => whole.has(join(path, name)))) whole.add(path);
  }
  return [...whole].filter((path) => !whole.has(dirname(path))).sort();
}

export async function findContents(order: ContentsOrder): Promise<Contents> {
  // Of a symbolic link, restic would save nothing but the link.
  const dirs = order.dirs.map((dir) => ({ dir, path: realpathSync(dir) }));
  const moduleRoot = realpathSync(order.moduleRoot);
  const tree = new Tree([...order.ignored, ...dirs.flatMap(({ dir, path }) => [dir, path])]);
  const units = await needsOfUnits(order.units);
  for (const path of [...order.paths, ...units.files]) tree.follow(path);
  removePackaged(tree, [...tree.found.keys()]);
  const found = [...tree.found].flatMap(([path, role]) =>
    role === 'needed' || isWithin(path, [moduleRoot]) ? [] : path,
  );
  return { dirs, files: [moduleRoot, ...covering(found)] };
}
