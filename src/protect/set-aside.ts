/**
 * Moves the files of a directory into its quarantine, and back. Unlike what a first copy sets aside, they stay one
 * whole tree, which can return at any time. The layout is that of native/replica/apply/quarantine.h.
 */
import { chmod, chown, lstat, mkdir, readdir, rm, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ifMissing, replaceFile } from '../system/durable.ts';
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
function onEntries(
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

async function giveAccess(path: string, { uid, gid, mode }: Omit<Folder, 'path'>): Promise<void> {
  await chown(path, uid, gid);
  await chmod(path, mode);
}

export async function createMissing(folders: readonly Folder[]): Promise<void> {
  for (const folder of folders) {
    const made = await mkdir(folder.path, { recursive: true });
    if (made !== undefined) await giveAccess(folder.path, folder);
  }
}

/** Returns false if there was nothing to move. The names in `kept` stay. */
export async function setAside(
  dir: string,
  folder: string,
  kept: readonly string[],
): Promise<boolean> {
  const names = (await readdir(dir, 'buffer')).filter(
    (name) => ![...reserved, ...kept].includes(name.toString()),
  );
  if (names.length === 0) return false;
  const files = filesIn(dir, folder);
  await mkdir(files, { recursive: true, mode: 0o700 });
  await giveAccess(files, await lstat(dir));
  let manifest = '';
  for (const name of names) manifest += await manifestLine(dir, name);
  await replaceFile(join(dirname(files), 'manifest.jsonl'), manifest, 0o600);
  await onEntries(dir, kept, 'mv', '-t', files);
  await run('sync', files, dirname(files), join(dir, home), dir);
  return true;
}

/** Can be repeated after an interruption, and overwrites nothing. */
export async function bringBack(dir: string, folder: string): Promise<void> {
  const files = filesIn(dir, folder);
  const stat = await ifMissing<Omit<Folder, 'path'> | null>(lstat(files), null);
  if (stat === null) return;
  await onEntries(files, [], 'mv', '-n', '-t', dir);
  await giveAccess(dir, stat);
  await run('sync', dir);
  if ((await readdir(files)).length > 0) return;
  await rm(dirname(files), { recursive: true });
  await rmdir(join(dir, home)).catch(() => undefined);
}

export const deleteCopy = (dir: string, kept: readonly string[]): Promise<void> =>
  onEntries(dir, kept, 'rm', '-rf', '--one-file-system');

/** Makes a directory an ordinary one again. Files that an interrupted resynchronisation has put away stay. */
export async function unmark(dir: string): Promise<void> {
  await rm(join(dir, '.holdfast-copy'), { force: true });
  await run('find', join(dir, '.holdfast'), '-type', 'd', '-empty', '-delete').catch(
    () => undefined,
  );
}
