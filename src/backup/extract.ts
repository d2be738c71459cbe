/** Extracts the files of a backup on a server whose application or replication goes on. */
import type { ChildProcess } from 'node:child_process';
import { readdir, readFile, realpath, rename } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Backup, BackupProgress } from '../contract/backup.ts';
import { HoldfastError } from '../errors.ts';
import { execute } from '../system/spawn.ts';
import { inParent, makeFolders } from '../system/safe-path.ts';
import type { Repository } from './repository.ts';
import { messageIn, runRestic } from './restic.ts';
import { removeAbandoned, type ScratchOrder, unusable, withScratch } from './scratch.ts';
import { sizeOf } from './snapshots.ts';

export interface Extraction extends Pick<ScratchOrder, 'signal' | 'lingerMs'> {
  readonly repository: Repository;
  readonly backup: Backup;
  readonly onProgress: (progress: BackupProgress) => void;
}

/** Paths in a backup, and the size of their files. No paths mean the whole backup. */
interface Selection {
  readonly paths: readonly string[];
  readonly bytes: number;
}

const lookMs = 100;
/** A takeover syncs the whole file system, and so has to wait for about this much at most. */
const unflushedBytesMax = 32 * 2 ** 20;

/** Returns the places in a backup that a path may mean. */
function placesOf(given: string, { dirs }: Backup): string[] {
  return dirs.map(({ dir, path }) => {
    const full = resolve(dir, given);
    return `${full}/`.startsWith(`${dir}/`) ? path + full.slice(dir.length) : full;
  });
}

/** Whoever stands in a replicated directory means paths from there. */
async function fromWorkingDirectory(wanted: readonly string[], { dirs }: Backup) {
  // The working directory may be the one that was deleted.
  const here = await realpath('.').catch(() => process.env['PWD'] ?? '/');
  const isInside = dirs.some(({ path }) => `${here}/`.startsWith(`${path}/`));
  return isInside ? wanted.map((one) => resolve(here, one)) : wanted;
}

/** restic would succeed without a word if a path matched nothing. */
async function select(from: Extraction, wanted: readonly string[]): Promise<Selection> {
  const { repository, backup, signal } = from;
  const places = new Set(wanted.flatMap((one) => placesOf(one, backup)));
  if (places.size === 0 || places.has('/'))
    return { paths: [], bytes: await sizeOf(repository, backup, signal) };
  const paths: string[] = [];
  let bytes = 0;
  await runRestic(repository, ['ls', '--json', '--no-lock', '--recursive', backup.id, ...places], {
    signal,
    onLine(line) {
      const { path, size = 0 } = messageIn(line);
      if (typeof path === 'string' && places.has(path)) paths.push(path);
      bytes += Number(size);
    },
  });
  const path = wanted.find((one) => !placesOf(one, backup).some((at) => paths.includes(at)));
  if (path === undefined) return { paths, bytes };
  const dirs = backup.dirs.map(({ dir }) => dir).join(' or ');
  throw new HoldfastError('HF-BACKUP-307', { id: backup.id.slice(0, 8), path, dirs });
}

/** Holds restic to the speed of the disk, and counts its writes, which only newer versions report. */
async function pace(restic: ChildProcess, folder: string, report: (bytes: number) => void) {
  for (let flushed = 0; ;) {
    await delay(lookMs, null, { ref: false });
    const counters = await readFile(`/proc/${restic.pid}/io`, 'utf8').catch(() => null);
    if (counters === null || restic.exitCode !== null || restic.signalCode !== null) return;
    const written = Number(/^wchar: (\d+)/m.exec(counters)?.[1] ?? 0);
    report(written);
    if (written - flushed < unflushedBytesMax) continue;
    restic.kill('SIGSTOP');
    await execute('sync', ['-f', folder]);
    restic.kill('SIGCONT');
    flushed = written;
  }
}

async function restoreTo(folder: string, from: Extraction, { paths, bytes }: Selection) {
  const { repository, backup, signal, onProgress } = from;
  const report = (written: number): void =>
    onProgress({ step: 'extracting', doneBytes: Math.min(written, bytes), totalBytes: bytes });
  const includes = paths.map((path) => `--include=${path.replace(/[\\*?[\]]/g, '\\$&')}`);
  const damage = new AbortController();
  report(0);
  await runRestic(repository, ['restore', backup.id, `--target=${folder}`, ...includes], {
    signal: AbortSignal.any([signal, damage.signal]),
    onlyReads: true,
    onStart: (restic) => void pace(restic, folder, report),
    onErrorLine(line) {
      // restic goes on, and leaves zeros in place of what it cannot read.
      const reason = /ignoring error for (.*)/.exec(line)?.[1]?.replaceAll(folder, '');
      if (reason === undefined) return;
      damage.abort(new HoldfastError('HF-BACKUP-311', { id: backup.id.slice(0, 8), reason }));
    },
  });
}

/** Lends `work` a temporary folder in `dir`, which has the wanted files under their full paths. */
export async function withExtracted<T>(
  from: Extraction,
  { dir, wanted }: { readonly dir: string; readonly wanted: readonly string[] },
  work: (extracted: Selection & { readonly folder: string }, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const selection = await select(from, await fromWorkingDirectory(wanted, from.backup));
  return withScratch({ ...from, dir, bytes: selection.bytes }, async (folder, signal) => {
    await restoreTo(folder, { ...from, signal }, selection);
    return work({ ...selection, folder }, signal);
  });
}

/**
 * Extracts the wanted paths, or everything, into a new or empty directory. They get their names
 * only when all are complete. Returns where they are. Rejects with HF-BACKUP-307 to -311.
 */
export async function extractInto(
  dir: string,
  from: Extraction,
  wanted: readonly string[],
): Promise<Selection> {
  await removeAbandoned(dir);
  try {
    makeFolders(dir, 0o700);
    const present = await readdir(dir);
    if (present.some((name) => name !== 'lost+found')) throw new Error('it is not empty');
  } catch (error) {
    throw unusable(dir, error);
  }
  return withExtracted(from, { dir, wanted }, async ({ folder, paths, bytes }) => {
    const { error, stderr } = await execute('sync', ['-f', folder]);
    if (error !== null) throw unusable(dir, stderr.trim() || error);
    for (const name of await readdir(folder))
      await inParent(join(dir, name), (at) => rename(join(folder, name), at));
    const shown = paths.length > 0 ? paths : from.backup.dirs.map(({ path }) => path);
    return { paths: shown.map((path) => join(dir, path)), bytes };
  });
}
