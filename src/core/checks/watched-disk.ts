/** Tells from the mount table which file system a monitor of a directory is about, and whether that is still there. */
import { type MountEntry, mountAt, replicatedType } from './filesystem.ts';

export const isBelow = (path: string, point: string): boolean =>
  point === '/' || `${path}/`.startsWith(`${point}/`);

/** Leaves out the mounts that Holdfast itself puts on replicated directories. */
export const realMounts = (
  mounts: readonly MountEntry[],
  replicated: readonly string[],
): MountEntry[] =>
  mounts.filter(
    ({ point, type, isWritable }) =>
      !replicated.includes(point) || (isWritable && type !== replicatedType),
  );

/** A directory to test, or the reason why the file system has failed, which is null if it has not. */
export type DiskTarget = { readonly dir: string } | { readonly fault: string | null };

/**
 * A replicated directory is read-only on the secondary, and writes to it wait for the other server on the primary. Its
 * parent is therefore tested. If it has a disk of its own, only the replication can write there, and the mount table
 * has to suffice.
 * @param expected mount points on the way to `dir` that must not be empty
 */
export function diskTarget(
  dir: string,
  mounts: readonly MountEntry[],
  expected: readonly string[],
  replicated: readonly string[],
): DiskTarget {
  const root = replicated.find((one) => isBelow(dir, one));
  const real = realMounts(mounts, replicated);
  const gone = expected.find((one) => !real.some(({ point }) => point === one));
  if (gone !== undefined) return { fault: `the file system of ${gone} is not mounted` };
  const own = mountAt(real, dir);
  if (root === undefined || own === undefined) return { dir };
  if (!isBelow(own.point, root)) return { dir: root.slice(0, root.lastIndexOf('/')) || '/' };
  return { fault: own.wasMadeReadOnly ? `${own.point} has become read-only` : null };
}
