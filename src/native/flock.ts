/**
 * Locks that the kernel releases when the process that holds them ends (flock(2)), so that a killed process
 * leaves none behind.
 */
import { closeSync, openSync } from 'node:fs';
import { loadBound } from './bound.ts';

interface FsExt {
  flockSync(fd: number, mode: 'exnb'): void;
}

/**
 * Takes the exclusive lock of a file and returns the file's descriptor. Closing it releases the lock. The file is
 * created if it is missing. Returns null if the lock is already held, even by this process.
 */
export function tryLock(file: string): number | null {
  // fs-ext is CommonJS, and must stay on the main thread because it has static data for the whole process.
  const fsExt = loadBound('fs-ext') as FsExt;
  const fd = openSync(file, 'a', 0o600);
  try {
    fsExt.flockSync(fd, 'exnb');
    return fd;
  } catch (error) {
    closeSync(fd);
    if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return null;
    throw error;
  }
}
