/** The lock that prevents a second agent from using a state directory. */
import { closeSync, ftruncateSync, mkdirSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { tryLock } from '../native/flock.ts';

/**
 * Takes the exclusive lock of a state folder. Throws HF-AGENT-001 if another agent has it.
 * @returns a function that releases the lock
 */
export function takeLock(stateFolder: string): () => void {
  // Applications of modules run as other users, and have their files below this folder.
  mkdirSync(stateFolder, { recursive: true, mode: 0o711 });
  const file = join(stateFolder, 'lock');
  const fd = tryLock(file);
  if (fd === null) throw new HoldfastError('HF-AGENT-001', { file });
  try {
    ftruncateSync(fd);
    writeSync(fd, `${process.pid}\n`);
  } catch {
    // The pid in the file is only information for people. A full disk must not keep the agent from
    // running.
  }
  return () => closeSync(fd);
}
