/** Looks at the files that a guest uses. */
import { readSync } from 'node:fs';
import { isWithin, readMounts, replicatedType } from '../machine/places.ts';
import { unlessAbsent, withRegular } from '../system/safe-path.ts';
import type { Domain, Problem } from './domain.ts';
import { folderNameOf } from './names.ts';
import { virsh } from './virsh.ts';

/** Returns the path of a file, or of a volume that is named as `POOL/VOLUME`. */
export function pathOf(file: string): Promise<string> {
  if (file.startsWith('/')) return Promise.resolve(file);
  const [pool = '', ...volume] = file.split('/');
  return virsh('vol-path', '--pool', pool, '--vol', volume.join('/'));
}

/** Returns the paths of those files that would not move with the guest. */
export async function unreplicated(guest: string, files: readonly string[]): Promise<string[]> {
  const mirrored = readMounts().flatMap(({ type, point }) =>
    type === replicatedType ? point : [],
  );
  // Another guest's folder may be on the other server tomorrow.
  const own = mirrored.filter(
    (dir) => !/\/holdfast-[^/]+$/.test(dir) || dir.endsWith(`/${folderNameOf(guest)}`),
  );
  return (await Promise.all(files.map(pathOf))).filter((path) => !isWithin(path, own));
}

/** Reads bit 2 of the incompatible features in the header of qcow2, which libvirt does not report. */
function hasDataFile(fd: number): boolean {
  const header = Buffer.alloc(80);
  readSync(fd, header, 0, header.length, 0);
  return header.readUInt32BE(4) >= 3 && (header.readUInt8(79) & 4) !== 0;
}

/** Returns the problems of a guest that its description does not show. */
export async function imageProblems({ disks }: Domain): Promise<Problem[]> {
  const problems: Problem[] = [];
  for (const { target, chain } of disks) {
    for (const image of chain.filter(({ format }) => format === 'qcow2')) {
      const path = await pathOf(image.path);
      if (!unlessAbsent(() => withRegular(path, hasDataFile), false)) continue;
      const problem = `its disk ${target} keeps its data in another file than ${path}`;
      problems.push({ problem, remedy: 'Make one file of them with `qemu-img convert`.' });
    }
  }
  return problems;
}
