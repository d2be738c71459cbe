/** Finds the paths that belong in a backup. This blocks, so it runs in a subprocess. */
import { lstatSync, readdirSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { BackupDirectory } from '../contract/backup.ts';
import { isWithin } from '../machine/places.ts';
import { joined } from '../sync/approval.ts';
import { select, type SelectionOrder } from '../sync/selection.ts';
import { SyncStore } from '../sync/store.ts';

export interface Contents {
  readonly dirs: readonly BackupDirectory[];
  /** The installed module, and the application's files that `sync` keeps equal. */
  readonly files: readonly string[];
}

export interface ContentsOrder extends Omit<SelectionOrder, 'approval' | 'widens'> {
  readonly dirs: readonly string[];
  /** Where `sync` stores the module's approved paths. */
  readonly syncFolder?: string;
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
  const ignored = [...order.ignored, ...dirs.flatMap(({ dir, path }) => [dir, path])];
  const approval = order.syncFolder ? new SyncStore(order.syncFolder).approval() : joined();
  // A backup replaces nothing, so it also holds what the application reads before that is approved.
  const { tree, guarded } = await select({ ...order, ignored, approval, widens: false });
  for (const path of guarded) tree.found.delete(path);
  const found = [...tree.found].flatMap(([path, role]) =>
    role === 'needed' || isWithin(path, [moduleRoot]) ? [] : path,
  );
  return { dirs, files: [moduleRoot, ...covering(found)] };
}
