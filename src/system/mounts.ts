/** Reads the mount table. That touches no file system, so it cannot hang on a dead one. */
import { existsSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { type MountEntry, parseMounts, unescapePath } from '../core/checks/filesystem.ts';

/** Returns the mounts that a process sees, oldest first. Throws if they cannot be read. */
export function readMounts(pid = 'self'): readonly MountEntry[] {
  return parseMounts(readFileSync(`/proc/${pid}/mountinfo`, 'utf8'));
}

/** Returns the mount points of /etc/fstab, and whether each is mounted at boot. */
export function readFstab(path = '/etc/fstab'): readonly { point: string; isAuto: boolean }[] {
  const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
  const lines = text.matchAll(/^[ \t]*[^#\s]\S*[ \t]+(\/\S+)(?:[ \t]+\S+[ \t]+(\S+))?/gm);
  return Array.from(lines, ([, point = '', options = '']) => ({
    point: resolve(unescapePath(point)),
    isAuto: !options.split(',').includes('noauto'),
  }));
}
