/**
 * Changes files of a module that may be running: all of them, or none. Its folders stay in place, because a script that
 * is missing for a moment counts as successful, and because applications run in bin/. No file is rewritten in place, so a
 * running script keeps reading its own text.
 */
import { randomBytes } from 'node:crypto';
import { chmodSync, lstatSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { chown, link, mkdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import type { Paths } from '../system/paths.ts';
import { errnoOf, replaceFile, syncDirectory, writeSynced } from '../system/durable.ts';
import { moduleDirs } from './name.ts';

export interface FileChange {
  readonly path: string;
  /** Null removes the file. */
  readonly data: Uint8Array | string | null;
  /** By default, a file keeps its mode. */
  readonly mode?: number;
}

/** The files of an unfinished exchange. The former file number n is beside this list as `n.old`. */
type UndoList = readonly { readonly path: string; readonly existed: boolean }[];
const listName = 'list.json';

const entryAt = (path: string) => lstatSync(path, { throwIfNoEntry: false });

/**
 * Makes the changes, and takes them back if `confirm` rejects. After a crash, `recoverModules` takes them back. Throws
 * HF-MODULE-020, or the error of `confirm`.
 */
export async function exchangeFiles(
  paths: Paths,
  name: string,
  changes: readonly FileChange[],
  confirm: () => Promise<void>,
): Promise<void> {
  const { root } = moduleDirs(paths, name);
  const undo = join(paths.modules, `.${name}.${randomBytes(6).toString('hex')}.undo`);
  try {
    await prepare(root, undo, changes);
    // Nothing is awaited here, so the agent starts no script between two files.
    for (const [number, { path, data }] of changes.entries()) {
      const file = join(root, path);
      makeFolder(dirname(file));
      if (data === null) rmSync(file);
      else renameSync(join(undo, `${number}.new`), file);
    }
    await syncFolders(root, changes);
    await confirm();
    await rm(join(undo, listName));
    await syncDirectory(undo);
  } catch (error) {
    // If this fails too, `recoverModules` does it at the next start.
    await undoExchange(root, undo).catch(() => undefined);
    if (error instanceof HoldfastError) throw error;
    throw new HoldfastError('HF-MODULE-020', { name, reason: errnoOf(error) }, null, error);
  }
  await rm(undo, { recursive: true, force: true }).catch(() => undefined);
}

/** Does everything that needs space on the disk, without touching the module. */
async function prepare(root: string, undo: string, changes: readonly FileChange[]): Promise<void> {
  await mkdir(undo, { mode: 0o700 });
  const list: UndoList[number][] = [];
  for (const [number, { path, data, mode }] of changes.entries()) {
    const former = entryAt(join(root, path));
    list.push({ path, existed: former !== undefined });
    if (former !== undefined) await link(join(root, path), join(undo, `${number}.old`));
    if (data === null) continue;
    const fresh = join(undo, `${number}.new`);
    const usual = path.startsWith('bin/') ? 0o755 : 0o644;
    await writeSynced(
      fresh,
      data,
      mode ?? (former?.isFile() === true ? former.mode & 0o777 : usual),
    );
    if (former !== undefined) await chown(fresh, former.uid, former.gid);
  }
  await replaceFile(join(undo, listName), JSON.stringify(list), 0o600);
  await syncDirectory(dirname(undo));
}

/** Puts the former files back unless the exchange was finished, and removes its folder. It may be repeated. */
export async function undoExchange(root: string, undo: string): Promise<void> {
  if (entryAt(join(undo, listName)) !== undefined && entryAt(root) !== undefined) {
    const list = JSON.parse(readFileSync(join(undo, listName), 'utf8')) as UndoList;
    for (const [number, { path, existed }] of list.entries()) {
      const old = join(undo, `${number}.old`);
      if (!existed) rmSync(join(root, path), { force: true });
      else if (entryAt(old) !== undefined) renameSync(old, join(root, path));
    }
    await syncFolders(root, list);
  }
  await rm(undo, { recursive: true, force: true });
}

/** Creates a folder that everybody can read, whatever the umask. */
function makeFolder(path: string): void {
  if (entryAt(path) !== undefined) return;
  makeFolder(dirname(path));
  mkdirSync(path);
  chmodSync(path, 0o755);
}

async function syncFolders(
  root: string,
  files: readonly { readonly path: string }[],
): Promise<void> {
  for (const folder of new Set([root, ...files.map(({ path }) => dirname(join(root, path)))])) {
    if (entryAt(folder) !== undefined) await syncDirectory(folder);
  }
}
