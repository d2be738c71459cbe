/** Judges how full a file system is, and whether it has become read-only. */

/** What statfs reports. */
export interface Space {
  readonly blocks: number;
  readonly freeBlocks: number;
  /** Free blocks without those that only root may use. */
  readonly availableBlocks: number;
  readonly inodes: number;
  readonly freeInodes: number;
  readonly readOnly: boolean;
}

/** The alert ends only when usage has fallen by this many percentage points, so that it does not flap. */
const easedPercent = 2;

/** The used part in percent, rounded up as in `df`. File systems without a fixed number of inodes report 0 of them. */
function usedPercent(used: number, free: number): number {
  return used + free === 0 ? 0 : Math.ceil((100 * used) / (used + free));
}

/**
 * Returns the text of the alert about a file system that is nearly full, or null.
 * @param isWarning whether the alert is on
 */
export function spaceAlert(space: Space, warnPercent: number, isWarning: boolean): string | null {
  const limit = warnPercent - (isWarning ? easedPercent : 0);
  const { blocks, freeBlocks, availableBlocks, inodes, freeInodes } = space;
  const parts = [
    { what: 'space', percent: usedPercent(blocks - freeBlocks, availableBlocks) },
    { what: 'inodes', percent: usedPercent(inodes - freeInodes, freeInodes) },
  ];
  const full = parts.filter(({ percent }) => percent >= limit);
  if (full.length === 0) return null;
  return full.map(({ what, percent }) => `${percent} % of its ${what} is used`).join(', ');
}

/** The type of a primary's replicated directories in the mount table. */
export const replicatedType = 'fuse.holdfast';

export interface Mount {
  readonly id: string;
  readonly parent: string;
  readonly point: string;
  readonly type: string;
  readonly isWritable: boolean;
}

export interface MountEntry extends Mount {
  /** It was mounted for writing, but the kernel has closed its file system, as after errors. */
  readonly wasMadeReadOnly: boolean;
}

/** Parses /proc/PID/mountinfo. */
export function parseMounts(mountinfo: string): MountEntry[] {
  return (mountinfo.match(/[^\n]+/g) ?? []).map((line) => {
    // As in proc(5): "36 35 98:0 /mnt1 /mnt2 rw,noatime master:1 - ext3 /dev/root rw,errors=continue".
    const words = line.split(' ');
    const [id = '', parent = '', , , point = '', options = ''] = words;
    const [type = '', , ofSystem = ''] = words.slice(words.indexOf('-') + 1);
    const isWritable = options.startsWith('rw');
    const wasMadeReadOnly = isWritable && /,(?:ro|emergency_ro|shutdown),/.test(`,${ofSystem},`);
    return { id, parent, point: unescapePath(point), type, isWritable, wasMadeReadOnly };
  });
}

/** Returns the mount that contains a path. Of several on one directory, the last is visible. */
export function mountAt<T extends Mount>(mounts: readonly T[], path: string): T | undefined {
  const above = mounts.filter(({ point }) => point === '/' || `${path}/`.startsWith(`${point}/`));
  return above.toSorted((a, b) => a.point.length - b.point.length).at(-1);
}

/** @deprecated Use `mountAt`. */
export const wasMadeReadOnly = (mountinfo: string, folder: string): boolean =>
  mountAt(parseMounts(mountinfo), folder)?.wasMadeReadOnly ?? false;

/** @deprecated Use `parseMounts`. */
export const mountPointOf = (line: string): string => parseMounts(line)[0]?.point ?? '';

/** Decodes the octal escapes with which the mount table and fstab write blanks. */
export function unescapePath(path: string): string {
  return path.replace(/\\([0-7]{3})/g, (_, code: string) =>
    String.fromCharCode(Number.parseInt(code, 8)),
  );
}
