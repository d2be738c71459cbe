/** Chooses where the images of new volumes lie and how large they are, and finds what stands in their way. */
import { existsSync, statfsSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import * as z from 'zod';
import { isWithin, readMounts, replicatedType } from '../machine/places.ts';
import { bytesText, formatSize, parseSize } from '../config/values.ts';
import { defaultStoreOf, storeNameOf, volumeBytes } from '../config/volumes.ts';
import type { PlannedDirectory, ProtectOrder } from '../contract/protect.ts';
import { mountAt } from '../core/checks/filesystem.ts';
import { checkFileSystem } from '../doctor/platform.ts';
import { HoldfastError } from '../errors.ts';
import { draftName, imageName, type VolumePlace } from '../native/volume.ts';
import { readFstab } from '../system/mounts.ts';
import { isRootOnly } from '../system/safe-path.ts';
import { shell } from './commands.ts';
import { originalOf } from './volume-files.ts';

export const SurveyedVolume = z.object({ dir: z.string(), store: z.string() });

interface Problem {
  readonly problem: string;
  readonly remedy: string;
}

export interface VolumeSurvey extends VolumePlace {
  readonly problems: readonly Problem[];
  /** The file system that would hold the image, and its free space. */
  readonly device: number;
  readonly freeBytes: number;
}

const gib = 2 ** 30;
/** The engine and the image each leave some space free. */
const spareBytes = 256 * 2 ** 20;
const programs = { mke2fs: 'e2fsprogs', rsync: 'rsync' };

/** Accepts a size as people write it, such as `20G`, `1.5 GiB` or `500MB`. Returns null for anything else. */
export function parseVolumeSize(text: string): number | null {
  const [, number = '', unit = ''] = /^(\d+(?:\.\d+)?)\s*([mgt])(?:i?b)?$/i.exec(text.trim()) ?? [];
  const unitBytes = parseSize(`1${unit.toLowerCase()}`) ?? 1024 * gib;
  const bytes = Math.ceil((Number(number) * unitBytes) / 2 ** 20) * 2 ** 20;
  return bytes >= volumeBytes.low && bytes <= volumeBytes.high ? bytes : null;
}

/** An image stays on the disk that has the files now. Throws HF-VOLUME-003 for a directory that will not be replicated by itself. */
export function placeVolumes(
  wanted: readonly string[],
  directories: readonly PlannedDirectory[],
  node: string,
): VolumePlace[] {
  return wanted.map((dir) => {
    const outer = directories.find(({ path }) => isWithin(dir, [path]))?.path ?? dir;
    if (outer !== dir) {
      const problem = `it lies within ${outer}, which is replicated as a whole`;
      const remedy = `Name ${outer} with --volume instead.`;
      throw new HoldfastError('HF-VOLUME-003', { dir, node, problem, remedy });
    }
    const disk = mountAt(readMounts(), dirname(dir))?.point ?? '/';
    const usual = defaultStoreOf(dir);
    const isUsual = mountAt(readMounts(), usual)?.point === disk;
    return { dir, store: isUsual ? usual : join(disk, 'holdfast-volumes', storeNameOf(dir)) };
  });
}

const existingAbove = (path: string): string =>
  existsSync(path) ? path : existingAbove(dirname(path));

/** An engine of containers mounts its directory on itself, and further file systems deep within it. */
function isOfEngine(point: string, dir: string): boolean {
  if (readFstab().some((one) => one.point === point)) return false;
  if (point !== dir) return relative(dir, point).includes('/');
  return statSync(dir).dev === statSync(dirname(dir)).dev;
}

/**
 * Looks at this server. `hasData` is true on the one whose files are copied, and `isOfPreset` if the directory can only
 * be a volume.
 */
export async function surveyVolume(
  place: VolumePlace,
  hasData: boolean,
  isOfPreset = false,
): Promise<VolumeSurvey> {
  const { dir, store } = place;
  const above = existingAbove(store);
  const problems: Problem[] = [];
  const add = (problem: string, remedy: string) => problems.push({ problem, remedy });
  for (const [program, name] of Object.entries(programs)) {
    if (!(await shell(`command -v ${program}`, [])).ok)
      add(`${program} is not installed`, `Run \`apt-get install ${name}\` there.`);
  }
  const orDir = isOfPreset ? '' : ', or use --dir instead';
  if (!existsSync('/dev/loop-control'))
    add('it has no loop devices', `Run \`modprobe loop\` there${orDir}.`);
  const mounts = readMounts().filter(({ point }) => isWithin(point, [dir]));
  // The plan has a message of its own for a directory of another mirror.
  const served = mounts.filter(({ type }) => type === replicatedType).map(({ point }) => point);
  const points = mounts
    .map(({ point }) => point)
    .filter((point) => !served.includes(point) && !(isOfPreset && isOfEngine(point, dir)));
  if (points.includes(dir)) {
    const remedy = `Mount that disk elsewhere, such as at /data, and keep the files in a folder on it${orDir}.`;
    add('a disk is mounted there, which the volume would cover', remedy);
  }
  for (const point of points.filter((one) => one !== dir).slice(0, 1))
    add(`the volume would hide the mount at ${point}`, 'Unmount that, or name another directory.');
  if (!isRootOnly(above)) {
    const remedy = `Give ${above} and the folders above it to root${orDir}.`;
    add(`a user other than root could change its image in ${store}`, remedy);
  }
  const { level, text, remedy } = await checkFileSystem(above, 'critical', []);
  if (level === 'critical') add(text.replace(/\.$/, ''), remedy);
  const former = [join(store, imageName), join(store, draftName), originalOf(store)];
  for (const path of hasData ? former.filter((one) => existsSync(one)) : [])
    add(`${path} is left from a former volume`, 'Remove it, or move it elsewhere.');
  const { bavail, bsize } = statfsSync(above);
  return { ...place, problems, device: statSync(above).dev, freeBytes: bavail * bsize };
}

/**
 * Gives each volume the ordered size, or room for twice its files. `used` has the size of each directory. Those
 * `ofPresets` get more, because a single image of a container may need gigabytes.
 */
export function withVolumes<Directory extends PlannedDirectory>(
  directories: readonly Directory[],
  places: readonly VolumePlace[],
  used: readonly { readonly bytes: number }[],
  { volumeSize }: ProtectOrder,
  ofPresets: readonly string[] = [],
): Directory[] {
  return directories.map((one, at) => {
    const store = places.find(({ dir }) => dir === one.path)?.store;
    const spare = ofPresets.includes(one.path) ? 10 : 1;
    const usual = (Math.floor((2 * (used[at]?.bytes ?? 0)) / gib) + spare) * gib;
    const bytes = parseVolumeSize(volumeSize ?? '') ?? usual;
    return store === undefined ? one : { ...one, volume: { store, bytes } };
  });
}

/** A server that does not know volumes has surveyed none. */
export function volumeObstacles(
  directories: readonly PlannedDirectory[],
  { node, volumes }: { readonly node: string; readonly volumes?: readonly VolumeSurvey[] },
): HoldfastError[] {
  const bytesOf = ({ dir }: VolumePlace): number =>
    directories.find(({ path }) => path === dir)?.volume?.bytes ?? 0;
  const problemsOf = (dir: string): readonly Problem[] => {
    const found = volumes?.find((one) => one.dir === dir);
    if (volumes === undefined || found === undefined)
      return [{ problem: 'its version has no volumes', remedy: 'Update Holdfast there.' }];
    const beside = volumes.filter(({ device }) => device === found.device);
    const bytes = beside.reduce((sum, one) => sum + bytesOf(one), spareBytes);
    if (bytes <= found.freeBytes) return found.problems;
    const problem = `${found.store} needs ${bytesText(bytes)}, and has ${bytesText(found.freeBytes)} free`;
    return [
      ...found.problems,
      { problem, remedy: 'Free up space, or give a smaller --volume-size.' },
    ];
  };
  return directories.flatMap(({ path: dir, volume }) =>
    (volume ? problemsOf(dir) : []).map(
      (one) => new HoldfastError('HF-VOLUME-003', { dir, node, ...one }),
    ),
  );
}

export const volumeSteps = (directories: readonly PlannedDirectory[]): string[] =>
  directories.flatMap(({ path, volume }) =>
    volume === undefined
      ? []
      : [
          `Create a volume of ${formatSize(volume.bytes)} in ${volume.store}, and copy ${path} into it while the application runs. What changes meanwhile is copied during the restart.`,
          `Keep the original files in ${originalOf(volume.store)} until the other server is proven.`,
        ],
  );
