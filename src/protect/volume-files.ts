/**
 * Moves the files of a directory into a volume, and back. An image gets its final name only when it has all files,
 * and loses it only when the directory has them again, so that every step can be repeated after a crash.
 */
import { existsSync, statSync } from 'node:fs';
import { rename, rm, rmdir, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { bytesText } from '../config/values.ts';
import type { ModuleConfig } from '../config/model.ts';
import { type Volume, volumesOf } from '../config/volumes.ts';
import type { VolumeStatus } from '../contract/agent.ts';
import type { PlannedDirectory, ProtectPlan } from '../contract/protect.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { draftName, imageName, onVolume } from '../native/volume.ts';
import { ifMissing, replaceFile, syncDirectory } from '../system/durable.ts';
import { readMounts } from '../system/mounts.ts';
import { inFolder, makeFolders, removeTree } from '../system/safe-path.ts';
import { isWithin } from '../system/within.ts';
import { run } from './commands.ts';
import { onEntries, quarantineName, setAside, unmark } from './set-aside.ts';

type Side = 'plain' | 'volume';

/** The times of files are coarse, and the clock may be corrected meanwhile. */
const marginS = 5;
const rsync = `rsync -aHAXS --numeric-ids --modify-window=-1 --exclude='/.holdfast*' --exclude=/lost+found`;
/** With this exit status, rsync says that files have vanished while it ran. */
const vanished = 24;

/** With this file in the store, whatever is in the directory has come from the volume. */
const returnMark = 'returning';

export const originalOf = (store: string): string => `${store}.original`;

export const plannedVolumes = ({ directories }: Pick<ProtectPlan, 'directories'>): Volume[] =>
  directories.flatMap(({ path: dir, volume }) => (volume ? { dir, ...volume } : []));

/** The configuration decides what is a volume, because an administrator may have changed it since `protect`. */
export function withConfiguredVolumes(
  planned: readonly PlannedDirectory[],
  config: ModuleConfig,
): PlannedDirectory[] {
  const directories = new Map<string, PlannedDirectory>(
    planned.map(({ path, source }) => [path, { path, source }]),
  );
  for (const { dir: path, store, bytes } of volumesOf(config)) {
    const source = directories.get(path)?.source ?? '--volume';
    directories.set(path, { path, source, volume: { store, bytes } });
  }
  return [...directories.values()];
}

/**
 * Returns a command that makes one side equal to the other, which stands still. A file that has changed since the folder
 * of the original did is always copied, because it may have the size and the mtime of its copy.
 */
function equalising(from: Side, to: Side, store: string): string[] {
  const original = statSync(originalOf(store), { throwIfNoEntry: false });
  const since = `@${Math.floor((original?.mtimeMs ?? 0) / 1000) - marginS}`;
  const changed = [
    `find ${from} -path '${from}/.holdfast*' -prune -o -type f -newerct ${since} -fprintf changed '%P\\0'`,
    `${rsync} --force --ignore-times --from0 --files-from=changed ${from}/ ${to}/`,
  ];
  const rest = `${rsync} --delete ${from}/ ${to}/`;
  return ['sh', '-c', [...(original ? changed : []), rest].join(' && ')];
}

/** Copies the files while the application changes them. */
export async function beginCopy(volume: Volume, signal: AbortSignal): Promise<void> {
  makeFolders(originalOf(volume.store), 0o700);
  const script = `${rsync} plain/ volume/ || [ $? = ${vanished} ]`;
  await onVolume('copy', volume, ['sh', '-c', script], signal).catch((error: unknown) => {
    if (!/rsync.*No space left/.test(messageOf(error))) throw error;
    throw new HoldfastError('HF-VOLUME-007', { dir: volume.dir, size: bytesText(volume.bytes) });
  });
}

/** Throws HF-VOLUME-003 if the stopped application has left a mount in the directory, whose files would not be copied. */
export function refuseMounts(dir: string, node: string): void {
  const left = readMounts().find(({ point }) => isWithin(point, [dir]))?.point;
  if (left === undefined) return;
  const problem = `the volume would hide the mount at ${left}`;
  throw new HoldfastError('HF-VOLUME-003', { dir, node, problem, remedy: 'Unmount that.' });
}

/** Copies the rest once the application has stopped, and empties the directory. */
export async function finishCopy(volume: Volume): Promise<void> {
  const { dir, store } = volume;
  await onVolume('copy', volume, equalising('plain', 'volume', store));
  await rename(join(store, draftName), join(store, imageName));
  await syncDirectory(store);
  await inFolder(dir, (at) => onEntries(at, [], 'mv', '-t', originalOf(store)));
  await run('sync', '-f', store);
}

/** Gives the directory the newest files of the volume, and removes the image. No engine may be running. */
export async function giveBack({ dir, store }: Volume): Promise<void> {
  const image = join(store, imageName);
  const command = equalising('volume', 'plain', store);
  const hasImage = existsSync(image);
  if (hasImage && !existsSync(join(store, returnMark))) {
    // This refuses an image that is in use, before anything is moved.
    await onVolume('copy', { dir, store }, ['true']);
    // Somebody may have written into the directory while the volume was not mounted.
    await setAside(dir, quarantineName(Date.now()), []);
    await replaceFile(join(store, returnMark), '', 0o600);
  }
  // With the original files in place, only the changes have to be copied.
  if (existsSync(originalOf(store))) {
    const moving = inFolder(dir, (at) => onEntries(originalOf(store), [], 'mv', '-u', '-t', at));
    await (hasImage ? moving.catch(() => undefined) : moving);
  }
  if (hasImage) await onVolume('copy', { dir, store }, command);
  await dropOriginal(store);
  await rm(image, { force: true });
  await ifMissing(syncDirectory(store), undefined);
}

export type Shortage = Readonly<Record<'dir' | 'needed' | 'free', string>>;

/** Returns the first mounted volume for whose files `giveBack` would lack the room. */
export async function shortageOf(volumes: readonly VolumeStatus[]): Promise<Shortage | undefined> {
  for (const { dir, store, sizeBytes, freeBytes } of volumes) {
    if (sizeBytes === null || freeBytes === null || existsSync(originalOf(store))) continue;
    const { bavail, bsize } = await statfs(dirname(dir));
    const [needed, free] = [sizeBytes - freeBytes, bavail * bsize];
    if (needed > free) return { dir, needed: bytesText(needed), free: bytesText(free) };
  }
  return undefined;
}

export async function dropOriginal(store: string): Promise<void> {
  if (!existsSync(originalOf(store))) return;
  // Half of the files must not be taken for the original.
  await removeTree(`${store}.dropped`);
  await rename(originalOf(store), `${store}.dropped`);
  await syncDirectory(dirname(store));
  await removeTree(`${store}.dropped`);
}

/** Removes a store unless it has data. Returns the folders that are left of its volume. */
export async function clearStore(store: string): Promise<string[]> {
  await unmark(store);
  for (const name of [draftName, returnMark]) await rm(join(store, name), { force: true });
  const folders = [store, originalOf(store)];
  await Promise.allSettled(folders.map((folder) => rmdir(folder)));
  return folders.filter((folder) => existsSync(folder));
}
