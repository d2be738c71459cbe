/** Tells from a path and from the table of mounts whether data in that place would survive a takeover. */
import { readFileSync } from 'node:fs';
import { mountPointOf } from '../../core/checks/filesystem.ts';

export interface Mount {
  readonly id: string;
  readonly parent: string;
  readonly point: string;
  readonly type: string;
  readonly isWritable: boolean;
}

export const replicatedType = 'fuse.holdfast';

/** Files and processes come and go during an inspection. Returns null for one that cannot be read. */
export function orNull<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}

export const textOf = (file: string): string => orNull(() => readFileSync(file, 'utf8')) ?? '';

export const isWithin = (path: string, folders: readonly string[]): boolean =>
  folders.some((folder) => folder === '/' || path === folder || path.startsWith(`${folder}/`));

export function readMounts(pid = 'self'): readonly Mount[] {
  const lines = textOf(`/proc/${pid}/mountinfo`).split('\n').slice(0, -1);
  return lines.map((line) => {
    const [id = '', parent = '', , , , options = ''] = line.split(' ');
    const type = line.split(' - ')[1]?.split(' ')[0] ?? '';
    return { id, parent, point: mountPointOf(line), type, isWritable: options.startsWith('rw') };
  });
}

/** Returns the type of the file system that contains a path, without touching it. */
export function typeAt(mounts: readonly Mount[], path: string): string {
  const above = mounts.filter(({ point }) => isWithin(path, [point]));
  return above.toSorted((a, b) => a.point.length - b.point.length).at(-1)?.type ?? '';
}

/** Returns true for file systems whose files the other server has too, and for those of the kernel. */
export const needsNoCopy = (type: string): boolean =>
  /^(?:fuse\..*|nfs4?|cifs|smb3|ceph|gfs2|ocfs2|lustre|gpfs|autofs|proc|sysfs|nsfs|dev\w+|cgroup2?|mqueue)$/.test(
    type,
  );

const volatile = ['/dev', '/proc', '/sys', '/run', '/var/run', '/var/lock'];

/** Returns true for logs, caches and temporary files. */
export const isDisposable = (path: string): boolean =>
  isWithin(path, volatile) ||
  /\/(?:logs?|te?mp|\.?cache)(?:\/|$)|[._-](?:log|out|err|pid|lock|lck|sock|tmp)(?:[.-][\d.-]+)?$/i.test(
    path,
  );
