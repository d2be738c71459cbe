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

/**
 * Whether the kernel has made a file system read-only that was mounted for writing, as it does after errors. The mount
 * is then still writable, while its file system is not. The mount is the one that contains `folder`.
 * @param mountinfo the text of /proc/self/mountinfo
 */
export function wasMadeReadOnly(mountinfo: string, folder: string): boolean {
  let found: { readonly point: string; readonly made: boolean } | null = null;
  for (const line of mountinfo.split('\n')) {
    // Format of proc(5): "36 35 98:0 /mnt1 /mnt2 rw,noatime master:1 - ext3 /dev/root rw,errors=continue".
    const [own = '', ofSystem = ''] = line.split(' - ');
    const options = own.split(' ')[5] ?? '';
    const point = mountPointOf(line);
    const isAbove = point === '/' || folder === point || folder.startsWith(`${point}/`);
    // Of several mounts on the same directory, the last one is visible.
    if (point === '' || !isAbove || (found !== null && point.length < found.point.length)) continue;
    const system = (ofSystem.split(' ')[2] ?? '').split(',');
    const isClosed = ['ro', 'emergency_ro', 'shutdown'].some((option) => system.includes(option));
    found = { point, made: isClosed && options.split(',').includes('rw') };
  }
  return found?.made ?? false;
}

/** Returns the mount point in a line of /proc/PID/mountinfo. */
export function mountPointOf(line: string): string {
  return (line.split(' ')[4] ?? '').replace(/\\(\d{3})/g, (_, code: string) =>
    String.fromCharCode(Number.parseInt(code, 8)),
  );
}
