/**
 * Temporary folders for extracted backups. They may share a disk with the replicated data, so they
 * must neither fill it nor outlive their process.
 */
import { mkdir, readdir, statfs } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { bytesText } from '../config/values.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { startTicks } from '../module/process.ts';
import { removeTree, withPrivateFolder } from '../system/safe-path.ts';

export interface ScratchOrder {
  readonly dir: string;
  readonly bytes: number;
  readonly signal: AbortSignal;
  /** How long the removal waits after an abort, so that it leaves the disk to a takeover. */
  readonly lingerMs?: number;
}

const lookMs = 250;
const reserveBytesMax = 10 * 2 ** 30;
/** The name contains the server, the pid and the start time of the owner. */
const nameForm = /^holdfast-partial-(.+)-(\d+)-(\d+)-\w{6}$/;

export const unusable = (dir: string, why: unknown): HoldfastError =>
  new HoldfastError('HF-BACKUP-308', { dir, reason: messageOf(why) }, null, why);

async function spaceIn(dir: string) {
  const { bavail, blocks, bsize } = await statfs(dir);
  return { free: bavail * bsize, reserve: Math.min((blocks * bsize) / 10, reserveBytesMax) };
}

/** Removes what killed processes and power failures have left in a directory. */
export async function removeAbandoned(dir: string): Promise<void> {
  for (const name of await readdir(dir).catch(() => [])) {
    const [, host, pid, ticks] = nameForm.exec(name) ?? [];
    if (host === hostname() && startTicks(Number(pid)) !== ticks) await removeTree(join(dir, name));
  }
}

async function rejectWhenFull(dir: string, signal: AbortSignal): Promise<never> {
  for (;;) {
    await delay(lookMs, null, { signal });
    const { free, reserve } = await spaceIn(dir);
    if (free < reserve)
      throw new HoldfastError('HF-BACKUP-310', { dir, reserve: bytesText(reserve) });
  }
}

/**
 * Lends `work` a new folder in `dir`, with room for `bytes`, that only its owner can enter. The
 * signal of `work` also aborts if the disk fills up. Rejects with HF-BACKUP-308 to -310.
 */
export async function withScratch<T>(
  order: ScratchOrder,
  work: (folder: string, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { dir } = order;
  await removeAbandoned(dir);
  const prefix = `holdfast-partial-${hostname()}-${process.pid}-${startTicks(process.pid)}-`;
  let isMade = false;
  return withPrivateFolder(dir, prefix, async (at) => {
    // Newer versions of restic would take the name of a descriptor for a link that is in their way.
    const folder = join(at, 'files');
    await mkdir(folder, 0o700);
    isMade = true;
    return whileThereIsRoom(order, (signal) => work(folder, signal));
  }).catch((error: unknown) => Promise.reject(isMade ? error : unusable(dir, error)));
}

async function whileThereIsRoom<T>(
  { dir, bytes, signal, lingerMs = 0 }: ScratchOrder,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const end = new AbortController();
  try {
    const { free, reserve } = await spaceIn(dir);
    if (free - bytes < reserve) {
      const sizes = { free: bytesText(free), reserve: bytesText(reserve) };
      throw new HoldfastError('HF-BACKUP-309', { dir, needed: bytesText(bytes), ...sizes });
    }
    signal.throwIfAborted();
    signal.addEventListener('abort', () => end.abort(signal.reason), { signal: end.signal });
    rejectWhenFull(dir, end.signal).catch((error: unknown) => end.abort(error));
    return await work(end.signal);
  } finally {
    end.abort();
    if (signal.aborted) await delay(lingerMs);
  }
}
