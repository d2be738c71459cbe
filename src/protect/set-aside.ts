/**
 * Moves the files of a directory into its quarantine, and back. Unlike what a first copy sets aside, they stay one
 * whole tree, which can return at any time. The layout is that of native/replica/apply/quarantine.h.
 */
import { lstat, readdir, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ifMissing, replaceFile } from '../system/durable.ts';
import {
  giveAccess,
  inFolder,
  makeFolders,
  removeFile,
  removeTree,
  unlessAbsent,
  withOwn,
} from '../system/safe-path.ts';
import { run } from './commands.ts';
import type { Folder } from './record.ts';

const engineNames = ['.holdfast', '.holdfast-copy'];
const home = '.holdfast-quarantine';
const reserved = [...engineNames, home, 'lost+found'];

/** No mirror has the epoch 0. */
export const quarantineName = (wallMs: number): string =>
  `${new Date(wallMs).toISOString().slice(0, 19).replace(/[-:]/g, '').replace('T', '-')}-epoch0`;

export const filesIn = (dir: string, folder: string): string => join(dir, home, folder, 'files');

/** Runs a program on the entries of a directory, whose names may contain any bytes. */
export function onEntries(
  dir: string,
  kept: readonly string[],
  ...program: readonly string[]
): Promise<void> {
  const others = [...reserved, ...kept].flatMap((name) => ['!', '-name', name]);
  return run(
    'find',
    dir,
    '-mindepth',
    '1',
    '-maxdepth',
    '1',
    ...others,
    '-exec',
    ...program,
    '{}',
    '+',
  );
}

async function manifestLine(dir: string, name: Buffer): Promise<string> {
  const stat = await lstat(Buffer.concat([Buffer.from(`${dir}/`), name]));
  const path = name
    .toString('latin1')
    .replace(
      /[^!-~]|["%=\\]/g,
      (byte) => `%${Buffer.from(byte, 'latin1').toString('hex').toUpperCase()}`,
    );
  const kinds = { file: stat.isFile(), folder: stat.isDirectory(), link: stat.isSymbolicLink() };
  const type = Object.entries(kinds).find(([, is]) => is)?.[0] ?? 'other';
  const mtime = (stat.mtimeMs / 1000).toFixed(9);
  return `${JSON.stringify({ path, stored: `files/${path}`, type, size: stat.size, mtime, reason: 'foreign' })}\n`;
}

export async function createMissing(folders: readonly Folder[]): Promise<void> {
  for (const folder of folders) {
    if (makeFolders(folder.path)) withOwn(folder.path, (at) => giveAccess(at, folder));
  }
}

/** Returns false if there was nothing to move. The names in `kept` stay. */
export async function setAside(
  dir: string,
  folder: string,
  kept: readonly string[],
): Promise<boolean> {
  return inFolder(dir, async (at) => {
    const names = (await readdir(at, 'buffer')).filter(
      (name) => ![...reserved, ...kept].includes(name.toString()),
    );
    if (names.length === 0) return false;
    makeFolders(join(at, home), 0o700);
    await withOwn(join(at, home), async (quarantine) => {
      const files = join(quarantine, folder, 'files');
      makeFolders(files, 0o700);
      giveAccess(files, await lstat(at));
      let manifest = '';
      for (const name of names) manifest += await manifestLine(at, name);
      await replaceFile(join(dirname(files), 'manifest.jsonl'), manifest, 0o600);
      await onEntries(at, kept, 'mv', '-t', files);
      await run('sync', files, dirname(files), quarantine, at);
    });
    return true;
  });
}

async function moveBack(files: string, dir: string): Promise<void> {
  const stat = await ifMissing<Omit<Folder, 'path'> | null>(lstat(files), null);
  if (stat === null) return;
  await onEntries(files, [], 'mv', '-n', '-t', dir);
  giveAccess(dir, stat);
  await run('sync', dir);
  if ((await readdir(files)).length > 0) return;
  await removeTree(dirname(files));
  await rmdir(join(dir, home)).catch(() => undefined);
}

/** Can be repeated after an interruption, and overwrites nothing. */
export async function bringBack(dir: string, folder: string): Promise<void> {
  const into = (at: string) =>
    withOwn(join(at, home), (quarantine) => moveBack(join(quarantine, folder, 'files'), at));
  await unlessAbsent(() => inFolder(dir, into), null);
}

export const deleteCopy = async (dir: string, kept: readonly string[]): Promise<void> =>
  inFolder(dir, (at) => onEntries(at, kept, 'rm', '-rf', '--one-file-system'));

/** Removes the empty folders in a directory, or those at and below the one with this name. */
export async function pruneEmpty(dir: string, name?: string): Promise<void> {
  const prune = (at: string) =>
    run(
      'find',
      ...(name ? [join(at, name)] : [at, '-mindepth', '1']),
      '-type',
      'd',
      '-empty',
      '-delete',
    ).catch(() => undefined);
  await unlessAbsent(() => inFolder(dir, prune), null);
}

/** Makes a directory an ordinary one again. Files that an interrupted resynchronisation has put away stay. */
export async function unmark(dir: string): Promise<void> {
  removeFile(join(dir, '.holdfast-copy'));
  await pruneEmpty(dir, '.holdfast');
}

/** Unmarks a directory, and moves its quarantine to the one `above`, where it would be taken for data. */
export async function dissolve(dir: string, above: string): Promise<void> {
  await unmark(dir);
  const lift = (from: string): Promise<void> =>
    inFolder(above, (at) => {
      makeFolders(join(at, home), 0o700);
      return withOwn(join(at, home), (to) => onEntries(`${from}/`, [], 'mv', '-n', '-t', `${to}/`));
    });
  const empty = (at: string) => withOwn(join(at, home), lift).then(() => rmdir(join(at, home)));
  await unlessAbsent(() => inFolder(dir, empty), null);
}
