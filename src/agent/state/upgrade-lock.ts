/**
 * The lock that `holdfast upgrade` holds on the server where it was started. Each such command asks all other servers
 * for theirs. The kernel releases it however the command ends, so none is ever left behind.
 */
import { closeSync } from 'node:fs';
import { join } from 'node:path';
import { tryLock } from '../../native/flock.ts';

/** The file that exists while this server is being restarted; see restart-note.ts. */
export const noteFile = (run: string): string => join(run, 'restart');

/** Returns a function that releases the lock, or null if another process holds it. */
export function takeLead(run: string): (() => void) | null {
  const fd = tryLock(join(run, 'restart.lock'));
  return fd === null ? null : () => closeSync(fd);
}

export function isLeadTaken(run: string): boolean {
  const release = takeLead(run);
  release?.();
  return release === null;
}
