/** Writes small files that must survive a power failure: keys, tokens and cluster.xml. */
import { closeSync, fsyncSync, mkdirSync, openSync, renameSync, rmSync, writeSync } from 'node:fs';
import { randomBytes } from 'node:crypto';
import { dirname } from 'node:path';
import { HoldfastError } from '../errors.ts';

/**
 * Creates a folder, and those above it, that only root can enter. An existing folder stays as it
 * is.
 */
export function makePrivateFolder(folder: string): void {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
}

/** Makes renames, creations and removals in `folder` durable. */
export function syncFolder(folder: string): void {
  const fd = openSync(folder, 'r');
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/**
 * Writes a complete file. After a crash, it has either the old or the new content, never a part of
 * it: this writes a temporary file, syncs and renames it, and then syncs the folder. Others cannot
 * read the file at any moment. Throws HF-CLUSTER-015.
 */
export function writeDurable(file: string, content: string | Uint8Array, mode = 0o600): void {
  const temporary = `${file}.${randomBytes(6).toString('hex')}.tmp`;
  try {
    const fd = openSync(temporary, 'wx', mode);
    try {
      const bytes = typeof content === 'string' ? Buffer.from(content) : content;
      for (let done = 0; done < bytes.length; ) done += writeSync(fd, bytes, done);
      fsyncSync(fd);
    } finally {
      closeSync(fd);
    }
    renameSync(temporary, file);
    syncFolder(dirname(file));
  } catch (cause) {
    rmSync(temporary, { force: true });
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new HoldfastError('HF-CLUSTER-015', { file, reason }, null, cause);
  }
}
