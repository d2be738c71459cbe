/** Tells from a path and from the table of mounts whether data in that place would survive a takeover. */
import { readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { type Mount, mountAt, replicatedType } from '../core/checks/filesystem.ts';
import { readMounts as readTable } from '../system/mounts.ts';
import { readRegular } from '../system/safe-path.ts';
import { isWithin } from '../system/within.ts';

export { isWithin, type Mount, replicatedType };

/** Files and processes come and go during an inspection. Returns null for one that cannot be read. */
export function orNull<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}

/** Inspections read thousands of these, and no user can replace them. */
const ofProcess = /^\/proc\/\w+\/(?:fdinfo\/|attr\/apparmor\/)?\w+$/;

/** A file that cannot be read safely is empty. */
export const textOf = (file: string): string =>
  orNull(() => (ofProcess.test(file) ? readFileSync(file) : readRegular(file)).toString()) ?? '';

/** Resolves the links in a path whose end may not exist yet. */
export const leadsTo = (path: string): string =>
  orNull(() => realpathSync.native(path)) ?? join(leadsTo(dirname(path)), basename(path));

/** Like the reader in system/mounts.ts, but another process may have ended, and then has none. */
export const readMounts = (pid = 'self'): readonly Mount[] =>
  pid === 'self' ? readTable() : (orNull(() => readTable(pid)) ?? []);

/** Returns the type of the file system that contains a path, without touching it. */
export function typeAt(mounts: readonly Mount[], path: string): string {
  return mountAt(mounts, path)?.type ?? '';
}

/** Returns true for file systems whose files the other server has too, and for those of the kernel. */
export const needsNoCopy = (type: string): boolean =>
  /^(?:fuse\..*|nfs4?|cifs|smb3|ceph|gfs2|ocfs2|lustre|gpfs|autofs|proc|sysfs|nsfs|dev\w+|cgroup2?|mqueue)$/.test(
    type,
  );

export const volatile = ['/dev', '/proc', '/sys', '/run', '/var/run', '/var/lock'];

/** Returns true for locks, and for the places of logs, caches and temporary files. A database may call its data `*.log`. */
export const isDisposable = (path: string): boolean =>
  isWithin(path, volatile) ||
  /\/(?:logs?|te?mp|\.?cache)(?:\/|$)|[._-](?:pid|lock|lck|sock|tmp)(?:[.-][\d.-]+)?$/i.test(path);
