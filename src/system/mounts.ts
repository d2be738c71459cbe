/** Reads the mount table. That touches no file system, so it cannot hang on a dead one. */
import { readFileSync } from 'node:fs';
import { type MountEntry, parseMounts } from '../core/checks/filesystem.ts';

/** Returns the mounts that a process sees, oldest first. Throws if they cannot be read. */
export function readMounts(pid = 'self'): readonly MountEntry[] {
  return parseMounts(readFileSync(`/proc/${pid}/mountinfo`, 'utf8'));
}
