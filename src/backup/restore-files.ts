/** The work of a restore on the replicated directories. Any call here may wait for the standby. */
import { constants, readFileSync } from 'node:fs';
import { lstat, open, readdir, readlink, rmdir, stat, unlink } from 'node:fs/promises';
import type { SkipPattern } from '../config/model.ts';
import { posixRegex } from '../config/posix.ts';
import { HoldfastError } from '../errors.ts';
import { syncDirectory } from '../system/durable.ts';
import { inFolder, makeFolders, withEntry } from '../system/safe-path.ts';
import { removeNote, type RestoreNote, restoreNoteName, writeNote } from './restore-note.ts';

/** Takes a path below a replicated directory. */
export type PathTest = (path: string, isDirectory: boolean) => boolean;

/** Returns a test for what `<notreplicated>` leaves out, as in native/replica/files/skip.cc. */
export function skippedBy(skip: readonly SkipPattern[]): PathTest {
  const rules = skip.map(({ kind, value, only }) => {
    const regex = kind === 'regex' ? posixRegex(`^(${value})$`) : null;
    const folder = `${value.replace(/^\/+|\/+$/g, '')}/`;
    return { only, hits: (path: string) => regex?.test(path) ?? `${path}/`.startsWith(folder) };
  });
  const hasOnly = rules.some(({ only }) => only);
  return (path, isDirectory) => {
    const hit = rules.filter(({ hits }) => hits(path));
    return hit.some(({ only }) => !only) || (hasOnly && hit.length === 0 && !isDirectory);
  };
}

/** Names in the root of a directory that are no part of the application's data. */
export const foreignNames = ['lost+found', restoreNoteName];

type Visit = (path: Buffer, kind: 'file' | 'directory' | 'other', isAll: boolean) => Promise<void>;

/** Syncs of different files share their round trips to the standby. */
const filesAtOnce = 32;

/**
 * Visits all that is replicated below a directory, and each folder after its content. `isAll` is
 * false for a folder that also contains something else. Names are bytes, which need not be UTF-8.
 */
async function walk(dir: string, skip: readonly SkipPattern[], visit: Visit): Promise<void> {
  const isSkipped = skippedBy(skip);
  const { dev } = await stat(dir);
  async function below(folder: string, above: string): Promise<boolean> {
    const names = await readdir(folder, { encoding: 'buffer' });
    const folders: (readonly [path: Buffer, inner: string])[] = [];
    let isAll = true;
    const take = async (name: Buffer): Promise<void> => {
      const path = Buffer.concat([Buffer.from(`${folder}/`), name]);
      const inner = above + name.toString();
      const stats = await lstat(path);
      const isForeign = stats.dev !== dev || foreignNames.includes(inner);
      if (isForeign || isSkipped(inner, stats.isDirectory())) isAll = false;
      else if (stats.isDirectory()) folders.push([path, inner]);
      else await visit(path, stats.isFile() ? 'file' : 'other', true);
    };
    for (let at = 0; at < names.length; at += filesAtOnce) {
      await Promise.all(names.slice(at, at + filesAtOnce).map(take));
    }
    for (const [path, inner] of folders) {
      const isAllBelow = await withEntry(path, (at) => below(at, `${inner}/`));
      await visit(path, 'directory', isAllBelow);
      isAll &&= isAllBelow;
    }
    return isAll;
  }
  await inFolder(dir, (at) => below(at, ''));
}

const remove: Visit = async (path, kind, isAll) => {
  if (kind !== 'directory') await unlink(path);
  else if (isAll) await rmdir(path);
};

/** `syncfs` does not reach the engine, so each file needs a sync of its own. */
const flush: Visit = async (path, kind) => {
  if (kind === 'other') return;
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    await file.sync();
  } finally {
    await file.close();
  }
};

/** Rejects with HF-BACKUP-409 if a process has survived the stop scripts, and can still write. */
async function checkNoWriter(dirs: readonly string[]): Promise<void> {
  // Each directory is a mount of its own. The engine has its files open beneath that mount.
  const devices = await Promise.all(dirs.map(async (dir) => (await stat(dir)).dev));
  const writerAt = async (pid: string, fd: string) => {
    const link = `/proc/${pid}/fd/${fd}`;
    if (((await lstat(link)).mode & constants.S_IWUSR) === 0) return null;
    const path = await readlink(link);
    if (!path.startsWith('/') || !devices.includes((await stat(link)).dev)) return null;
    return { path, process: `${readFileSync(`/proc/${pid}/comm`, 'utf8').trim()} (pid ${pid})` };
  };
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    // Processes and their files come and go meanwhile.
    const fds = await readdir(`/proc/${pid}/fd`).catch(() => []);
    const found = await Promise.all(fds.map((fd) => writerAt(pid, fd).catch(() => null)));
    const writer = found.find((one) => one !== null);
    if (writer !== undefined) throw new HoldfastError('HF-BACKUP-409', writer);
  }
}

export type FileStep = { readonly dirs: readonly string[] } & (
  | { readonly step: 'checkNoWriter' | 'syncNote' | 'removeNote' }
  | { readonly step: 'writeNote'; readonly note: RestoreNote }
  | { readonly step: 'clear' | 'flush'; readonly skip: readonly SkipPattern[] }
);

/** The agent runs this in a process of its own. */
export async function carryOutStep(order: FileStep): Promise<void> {
  switch (order.step) {
    case 'checkNoWriter':
      return checkNoWriter(order.dirs);
    case 'writeNote':
      return writeNote(order.dirs, order.note);
    case 'removeNote':
      return removeNote(order.dirs);
    case 'syncNote':
      for (const dir of order.dirs) await inFolder(dir, syncDirectory);
      return;
    case 'clear':
    case 'flush':
      for (const dir of order.dirs) {
        // One that lies within a widened directory may have been removed since the backup.
        makeFolders(dir);
        await walk(dir, order.skip, order.step === 'clear' ? remove : flush);
        await inFolder(dir, syncDirectory);
      }
  }
}
