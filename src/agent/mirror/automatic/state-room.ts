/**
 * Keeps a secondary from claiming the primary role while it could not write the files that a primary needs. Its claim would
 * only shut out the other server, which could otherwise serve again when it returns.
 */
import { rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { MirrorState } from '../../../core/mirror/machine.ts';
import { isSameReason, type Why } from '../../../messages/reason.ts';
import { errnoOf } from '../../../system/durable.ts';

const everyMs = 2000;
/** A new primary writes about 300 KiB of marks, and a few small files. */
const neededBytes = 512 * 1024;

/** Only a failed write counts, because root may use more space than a file system calls available. */
async function isFull(folder: string): Promise<boolean> {
  const trial = join(folder, 'room');
  try {
    const { bavail, bsize, files, ffree } = await statfs(folder);
    if (bavail * bsize >= 2 * neededBytes && (files === 0 || ffree > 0)) return false;
    try {
      await writeFile(trial, Buffer.alloc(neededBytes));
    } finally {
      await rm(trial, { force: true });
    }
    return false;
  } catch (error) {
    return ['ENOSPC', 'EDQUOT'].includes(errnoOf(error));
  }
}

/** Tells the core of a full disk, and of its end. Returns a function that stops this. */
export function watchStateRoom(
  folder: string,
  state: () => MirrorState,
  tell: (why: Why | null) => void,
): () => void {
  const why = `the disk of ${folder} is full`;
  let isEnded = false;
  const look = async (): Promise<void> => {
    const lacksRoom = state().phase === 'second' && (await isFull(folder));
    if (isEnded) return;
    const { phase, data } = state();
    if (lacksRoom && phase === 'second' && data === null) tell(why);
    else if (!lacksRoom && isSameReason(data, why)) tell(null);
    timer.refresh();
  };
  const timer = setTimeout(() => void look(), everyMs).unref();
  return () => {
    isEnded = true;
    clearTimeout(timer);
  };
}
