/**
 * The files that a resynchronisation moved away on this server instead of deleting them. They are in folders
 * named `.holdfast-quarantine/YYYYMMDD-HHMMSS-epochN` in the roots of a mirror's directories, which no mount
 * shows (docs/internals/resync.md). File names may contain any bytes, so paths are buffers here. While nothing is
 * mounted, the application's user can give that name to a link or a folder, so only root's folder counts.
 */
import { access, constants, lstat, readdir, readFile, readlink, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import * as z from 'zod';
import { restoreNoteName } from '../../../backup/restore-note.ts';
import { HoldfastError, messageOf } from '../../../errors.ts';
import { errnoOf } from '../../../system/durable.ts';
import { start } from '../../../system/spawn.ts';
import {
  inFolder,
  makeFolders,
  unlessAbsent,
  withOwn,
  withPrivateFolder,
} from '../../../system/safe-path.ts';

const home = '.holdfast-quarantine';
const folderName = /^\d{8}-\d{6}-epoch\d+$/;
/** statfs(2). */
const fuseMagic = 0x65735546;

/**
 * A line of a manifest. In `path` and `stored`, bytes that are not printable ASCII are written as
 * %XX.
 */
export interface QuarantinedFile {
  readonly path: string;
  /** Path below the folder, or null if the file was overwritten in place and no copy could be kept. */
  readonly stored: string | null;
  readonly type: string;
  readonly size: number;
  /** SECONDS.NANOSECONDS */
  readonly mtime: string;
  readonly reason: string;
  readonly ranges: readonly (readonly number[])[];
  /** True if the stored copy of an overwritten file has only its `ranges`, and zeros elsewhere. */
  readonly partial?: boolean | undefined;
}

export interface QuarantineFolder {
  readonly folder: string;
  /** The replicated directory that the folder belongs to. */
  readonly directory: string;
  readonly files: readonly QuarantinedFile[];
}

/** The path of a replicated directory, and a second path that bypasses what is mounted over it. */
export interface RealDirectory {
  readonly directory: string;
  readonly real: string;
}

/** Other work of the process has its turn after this many lines of a manifest. */
const linesAtOnce = 200;

const lineSchema: z.ZodType<QuarantinedFile> = z.object({
  path: z.string().refine(staysBelow),
  stored: z
    .string()
    .regex(/^files\//)
    .refine(staysBelow)
    .nullable()
    .default(null),
  type: z.string(),
  size: z.number(),
  mtime: z.string(),
  reason: z.string(),
  ranges: z.array(z.array(z.number())).default([]),
  partial: z.boolean().optional(),
});

/** Returns the bytes that a path in a manifest stands for. */
export function pathBytes(text: string): Buffer {
  const parts = text
    .split(/(%[0-9A-F]{2})/)
    .map((part) =>
      /^%[0-9A-F]{2}$/.test(part) ? Buffer.from(part.slice(1), 'hex') : Buffer.from(part, 'utf8'),
    );
  return Buffer.concat(parts);
}

/** Returns false for a path that leads out of its directory, however it is written. */
function staysBelow(text: string): boolean {
  return !pathBytes(text).toString('latin1').split('/').includes('..');
}

function below(folder: string, path: Buffer): Buffer {
  return Buffer.concat([Buffer.from(`${folder}/`), path]);
}

/**
 * Finds the real directory under the mirror's mount, through an open descriptor of the engine's
 * worker. `worker` is null if nothing is served. `fd` is that descriptor, which an older engine does not
 * name. Throws HF-MIRROR-025.
 */
export async function realDirectory(
  module: string,
  directory: string,
  worker: number | null,
  fd?: string,
): Promise<RealDirectory> {
  if (worker === null) return { directory, real: directory };
  const failed = (reason: string) => new HoldfastError('HF-MIRROR-025', { module, reason });
  const open = `/proc/${worker}/fd`;
  let names: readonly string[] = [];
  try {
    names = await readdir(open);
  } catch (error) {
    throw failed(messageOf(error));
  }
  // The status that named the descriptor may be that of an earlier role.
  const isRoot = (real: string) => isThere(Buffer.from(join(real, '.holdfast-copy')));
  if (fd !== undefined && (await isRoot(join(open, fd))))
    return { directory, real: join(open, fd) };
  for (const name of names) {
    const real = join(open, name);
    try {
      // oxlint-disable-next-line no-await-in-loop
      if ((await readlink(real)) !== directory) continue;
      // oxlint-disable-next-line no-await-in-loop
      if ((await statfs(real)).type !== fuseMagic) {
        return { directory, real };
      }
    } catch {
      // It has been closed in the meantime.
    }
  }
  throw failed(`the engine (process ${worker}) does not have ${directory} open`);
}

async function readManifest(path: string): Promise<QuarantinedFile[]> {
  const files: QuarantinedFile[] = [];
  const text = await readFile(path, 'utf8').catch(() => '');
  for (const [index, line] of text.split('\n').entries()) {
    // oxlint-disable-next-line no-await-in-loop
    if (index % linesAtOnce === linesAtOnce - 1) await turn();
    // The last line may be incomplete after a power failure.
    try {
      if (line !== '') files.push(lineSchema.parse(JSON.parse(line)));
    } catch {
      continue;
    }
  }
  return files;
}

/** Returns all folders of the quarantine, oldest first. */
export async function listQuarantine(
  directories: readonly RealDirectory[],
): Promise<QuarantineFolder[]> {
  const found: QuarantineFolder[] = [];
  for (const { directory, real } of directories) {
    const read = async (at: string): Promise<void> => {
      for (const folder of (await readdir(at)).filter((name) => folderName.test(name))) {
        const files = await readManifest(join(at, folder, 'manifest.jsonl'));
        found.push({ folder, directory, files });
      }
    };
    await unlessAbsent(() => withOwn(join(real, home), read), null);
  }
  return found.toSorted((a, b) => (a.folder < b.folder ? -1 : a.folder > b.folder ? 1 : 0));
}

/** Returns the folder from each directory that has it. Throws HF-MIRROR-021 if none does. */
export async function quarantineFolder(
  module: string,
  directories: readonly RealDirectory[],
  folder: string,
): Promise<(QuarantineFolder & { readonly place: string })[]> {
  const all = (await listQuarantine(directories)).filter((one) => one.folder === folder);
  if (all.length === 0) throw new HoldfastError('HF-MIRROR-021', { module, folder });
  return all.map((one) => {
    const at = directories.find(({ directory }) => directory === one.directory);
    return { ...one, place: join(at?.real ?? one.directory, home, folder) };
  });
}

/**
 * Runs a program on paths that may contain any bytes. Resolves with its error message if it fails,
 * otherwise with null.
 */
function runOn(program: readonly string[], paths: readonly Buffer[]): Promise<string | null> {
  return new Promise((resolve, reject) => {
    const child = start('xargs', ['-0', ...program], { stdio: ['pipe', 'ignore', 'pipe'] });
    let said = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      if (said.length < 4096) said += text;
    });
    child.on('error', reject);
    child.on('close', (code) => resolve(code === 0 ? null : said.trim() || `exit ${code ?? '?'}`));
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(Buffer.concat(paths.flatMap((path) => [path, Buffer.from([0])])));
  });
}

async function isThere(path: Buffer): Promise<boolean> {
  return (await lstat(path).catch(() => null)) !== null;
}

/**
 * Returns whether a symbolic link stands between `folder` and the path below it. Root would follow it out of the
 * directory, although the files were never behind a link.
 */
async function isBehindLink(folder: string, path: Buffer): Promise<boolean> {
  for (let slash = path.indexOf('/'); slash >= 0; slash = path.indexOf('/', slash + 1)) {
    // oxlint-disable-next-line no-await-in-loop
    const found = await lstat(below(folder, path.subarray(0, slash))).catch(() => null);
    if (found === null) return false;
    if (!found.isDirectory()) return true;
  }
  return false;
}

/** Returns the files that are not inside a directory from the same list. */
function topmost(files: readonly QuarantinedFile[]): QuarantinedFile[] {
  const folders = new Set(files.filter(({ type }) => type === 'folder').map((f) => f.stored));
  return files.filter(({ stored }) => {
    if (stored === null) return false;
    for (let up = dirname(stored); up !== '.'; up = dirname(up)) {
      if (folders.has(up)) return false;
    }
    return true;
  });
}

const parentOf = (path: Buffer): Buffer => path.subarray(0, path.lastIndexOf('/') + 1);
const nameOf = (path: Buffer): Buffer => path.subarray(path.lastIndexOf('/') + 1);

/** The copy gets its place only when it is complete, because `cp` would follow links that appear in it. */
function copyOut(from: Buffer, to: Buffer): Promise<string | null> {
  makeFolders(parentOf(to));
  return withPrivateFolder(parentOf(to), '.restoring-', async (stage) => {
    const copy = below(stage, nameOf(to));
    const failure = await inFolder(parentOf(from), (at) =>
      runOn(['cp', '-a', '-T', '--'], [below(at, nameOf(from)), copy]),
    );
    return (
      failure ??
      inFolder(parentOf(to), (at) => runOn(['mv', '-T', '-n', '--'], [copy, below(at, nameOf(to))]))
    );
  });
}

export interface RestoreOptions {
  readonly module: string;
  readonly folder: string;
  /**
   * The files to restore, by their names in the list or their real names; empty for all. Without `to`, that excludes
   * the overwritten ones, whose places are taken.
   */
  readonly paths: readonly string[];
  /** The destination, or null to restore files to their original place through the mount. */
  readonly to: string | null;
}

/**
 * Copies files out of the quarantine with all their attributes. They also stay in it. Resolves with
 * their paths. Nothing is overwritten: if a file exists, this rejects with HF-MIRROR-024 before
 * copying anything. Rejects with HF-MIRROR-021 or -022 if the folder or a file is not in the
 * quarantine.
 */
export async function restoreQuarantine(
  directories: readonly RealDirectory[],
  { module, folder, paths, to }: RestoreOptions,
): Promise<string[]> {
  const found = await quarantineFolder(module, directories, folder);
  const copies = found.flatMap((one) => {
    const chosen =
      paths.length === 0
        ? one.files.filter(({ reason }) => to !== null || reason !== 'overwritten')
        : one.files.filter(
            (f) =>
              f.stored !== null &&
              paths.some((path) => path === f.path || pathBytes(f.path).equals(Buffer.from(path))),
          );
    // An outdated note would make the next start restore its backup again.
    const harmless = chosen.filter(({ path }) => path !== restoreNoteName);
    return topmost(harmless).map((file) => ({
      path: file.path,
      places: [
        [one.place, pathBytes(file.stored ?? '')],
        [to ?? one.directory, pathBytes(file.path)],
      ] as const,
      from: below(one.place, pathBytes(file.stored ?? '')),
      to: below(to ?? one.directory, pathBytes(file.path + (file.partial ? '.partial' : ''))),
    }));
  });
  const isMissing = (path: string): boolean =>
    !copies.some((c) => c.path === path || pathBytes(c.path).equals(Buffer.from(path)));
  const missing = paths.find(isMissing);
  if (missing !== undefined) {
    throw new HoldfastError('HF-MIRROR-022', { module, folder, path: missing });
  }
  const failed = (path: string, reason: string) =>
    new HoldfastError('HF-MIRROR-024', { path, reason });
  for (const copy of copies) {
    for (const place of copy.places) {
      if (await isBehindLink(...place)) throw failed(copy.path, 'a symbolic link leads elsewhere');
    }
    if (await isThere(copy.to)) throw failed(copy.path, `${copy.to.toString('utf8')} exists`);
    if (!(await isThere(copy.from))) throw failed(copy.path, 'it is no longer there');
  }
  for (const copy of copies) {
    const [[place, stored]] = copy.places;
    const reason = await withOwn(dirname(place), (at) =>
      copyOut(below(join(at, folder), stored), copy.to),
    );
    if (reason !== null) throw failed(copy.path, reason);
  }
  return copies.map(({ path }) => path);
}

/** Returns the words that let a program write to `place`, which is read-only while the mirror waits for a role. */
async function pastGuard(directory: string, place: string): Promise<readonly string[]> {
  if ((await access(place, constants.W_OK).catch(errnoOf)) !== 'EROFS') return [];
  const script = 'mount -o remount,bind,rw -- "$0" && exec "$@"';
  return ['unshare', '--mount', 'sh', '-c', script, directory];
}

/**
 * Deletes a folder permanently. Rejects with HF-MIRROR-021, or with -024 if something cannot be
 * removed.
 */
export async function purgeQuarantine(
  module: string,
  directories: readonly RealDirectory[],
  folder: string,
): Promise<number> {
  const all = await quarantineFolder(module, directories, folder);
  for (const { place, directory } of all) {
    const remove = ['rm', '-rf', '--one-file-system', '--'];
    const words = await pastGuard(directory, place);
    // A descriptor would still lead to the guard, behind which no user can exchange anything.
    const reason = await withOwn(dirname(place), (at) =>
      runOn([...words, ...remove], [Buffer.from(words.length > 0 ? place : join(at, folder))]),
    );
    if (reason !== null) throw new HoldfastError('HF-MIRROR-024', { path: folder, reason });
  }
  return all.reduce((count, { files }) => count + files.filter((f) => f.stored).length, 0);
}
