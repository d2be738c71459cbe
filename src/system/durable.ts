/**
 * Writes files that survive a power failure. A file is replaced by syncing a temporary file, renaming it, and
 * syncing the folder, so that a crash at any moment leaves either the old or the new content.
 */
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { HoldfastError, messageOf } from '../errors.ts';

type Content = Uint8Array | string;

export interface ReplaceOptions {
  /**
   * A fixed path for the temporary file, so that crashes leave at most one behind. This needs a single writer.
   * By default, the name is unique and begins with a dot.
   */
  readonly temporary?: string;
  /** Runs when the new content is durable, and the old file is still in its place. */
  readonly beforeRename?: () => Promise<void>;
}

const uniqueName = (name: string): string => `${name}.${randomBytes(6).toString('hex')}.tmp`;

/** Replaces a file. On failure, it removes the temporary file and rejects with the errno error. */
export async function replaceFile(
  path: string,
  data: Content,
  mode: number,
  options: ReplaceOptions = {},
): Promise<void> {
  const temporary = options.temporary ?? join(dirname(path), uniqueName(`.${basename(path)}`));
  try {
    await writeSynced(temporary, data, mode, options.temporary === undefined ? 'wx' : 'w');
    await options.beforeRename?.();
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => undefined);
    throw error;
  }
  await syncDirectory(dirname(path));
}

/** The blocking form of `replaceFile`, for keys and tokens. The umask applies. Throws HF-CLUSTER-015. */
export function writeDurable(file: string, data: Content, mode = 0o600): void {
  const temporary = uniqueName(file);
  try {
    syncAndClose(fs.openSync(temporary, 'wx', mode), data);
    fs.renameSync(temporary, file);
    syncFolder(dirname(file));
  } catch (cause) {
    fs.rmSync(temporary, { force: true });
    throw new HoldfastError('HF-CLUSTER-015', { file, reason: messageOf(cause) }, null, cause);
  }
}

/** Writes a file and makes its content durable. Its name is durable only after `syncDirectory`. */
export async function writeSynced(
  path: string,
  data: Content,
  mode: number,
  flags: 'wx' | 'w' = 'wx',
): Promise<void> {
  const handle = await open(path, flags, mode);
  try {
    await handle.writeFile(data);
    // The umask removes bits from the mode given to `open`.
    await handle.chmod(mode);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Makes renames, creations and removals in a folder durable. */
export async function syncDirectory(path: string): Promise<void> {
  const handle = await open(path, 'r');
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** The blocking form of `syncDirectory`. */
export function syncFolder(path: string): void {
  syncAndClose(fs.openSync(path, 'r'));
}

function syncAndClose(fd: number, data?: Content): void {
  try {
    if (data !== undefined) fs.writeFileSync(fd, data);
    fs.fsyncSync(fd);
  } finally {
    fs.closeSync(fd);
  }
}

/** Creates a folder, and those above it, that only root can enter. An existing folder stays as it is. */
export function makePrivateFolder(folder: string): void {
  fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
}

/** Returns the errno name of a failed system call, or the message of another error. */
export function errnoOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return (error as NodeJS.ErrnoException).code ?? error.message;
}

/** Resolves with `fallback` if the file or folder of a call does not exist. */
export function ifMissing<T>(call: Promise<T>, fallback: NoInfer<T>): Promise<T> {
  return call.catch((error: unknown) => {
    if (errnoOf(error) === 'ENOENT') return fallback;
    throw error;
  });
}
