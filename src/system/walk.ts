/** Lists a bounded part of directories that may be huge. All calls block. */
import { type Dir, type Dirent, lstatSync, opendirSync } from 'node:fs';
import { join } from 'node:path';

export interface WalkOptions {
  /** The number of entries that are read in all. */
  readonly entries: number;
  /** The number for one folder, so that a large one does not hide its neighbours. */
  readonly inFolder: number;
  /** As how many entries the opening of a folder counts. The default is 0. */
  readonly openCost?: number;
  /** As how many entries this one counts. The default is 1. */
  readonly costOf?: (entry: Dirent) => number;
  /** Is called whenever a limit ends the listing of a folder. */
  readonly onLimit?: () => void;
}

export interface WalkEntry {
  readonly path: string;
  readonly entry: Dirent;
  /** It is 1 for the entries of a root. */
  readonly depth: number;
  /** Has the walk list this entry later, if it is a folder. A link to a folder is none. */
  readonly enter: () => void;
}

/** Folders come and go during a walk. One that cannot be read counts as empty. */
function* entriesOf(path: string, isRoot: boolean): Generator<Dirent> {
  let folder: Dir | undefined;
  try {
    // A link may have taken the place of the folder since that was listed.
    if (isRoot || lstatSync(path).isDirectory()) folder = opendirSync(path, { bufferSize: 256 });
    for (let entry; (entry = folder?.readSync());) yield entry;
  } catch {
    // The entries that were read so far still count.
  } finally {
    folder?.closeSync();
  }
}

/** Yields the entries level by level. The roots may be links, so the caller must trust them. */
export function* walk(roots: readonly string[], options: WalkOptions): Generator<WalkEntry> {
  const { inFolder, openCost = 0, costOf = () => 1, onLimit } = options;
  const folders = roots.map((path) => ({ path, depth: 0 }));
  let left = options.entries;
  for (const folder of folders) {
    if (left <= 0) return onLimit?.();
    const floor = Math.max(0, left - inFolder);
    left -= openCost;
    for (const entry of entriesOf(folder.path, folder.depth === 0)) {
      if (left <= floor) {
        onLimit?.();
        break;
      }
      left -= costOf(entry);
      const found = { path: join(folder.path, entry.name), depth: folder.depth + 1 };
      yield { ...found, entry, enter: () => void (entry.isDirectory() && folders.push(found)) };
    }
  }
}
