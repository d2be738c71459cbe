/** What the commands for backups share. */
import { readFileSync } from 'node:fs';
import { bytesText } from '../config/values.ts';
import type { BackupProgress, BackupWork } from '../contract/backup.ts';
import { backupProgressText } from '../contract/backup-facts.ts';
import type { Io } from './io.ts';

/** Returns the configuration in force and the repository with its secrets. It needs root. */
export async function localBackups(io: Io, module: string) {
  // This loads the XML library, for which other commands should not wait.
  const { openLocally } = await import('../agent/state/backup-repository.ts');
  return openLocally(io.paths, (await io.connect().status()).node, module);
}

export const progressText = (progress: BackupProgress): string =>
  backupProgressText(progress, bytesText);

/** Returns whether the keys of a terminal, such as Ctrl-C, reach this process and its children. */
export function isInForeground(): boolean {
  const stat = readFileSync('/proc/self/stat', 'latin1');
  const [, , group, , , foregroundGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return group === foregroundGroup;
}

/** Shows progress on stderr: on a terminal in one line, and otherwise twice a minute. */
export function progressLine(io: Io) {
  const erase = '\r\x1b[K';
  let shownMs = io.nowMs();
  let isOver = false;
  return {
    show: (progress: BackupProgress & { readonly node?: string }): void => {
      if (isOver || (!io.canAsk && io.nowMs() - shownMs < 30_000)) return;
      shownMs = io.nowMs();
      const text = [progress.node ?? [], progressText(progress)].flat().join(': ');
      io.err(io.canAsk ? `${erase}${text}` : `${text}\n`);
    },
    end: (): void => {
      if (io.canAsk && !isOver) io.err(erase);
      isOver = true;
    },
  };
}

/** Shows the progress of the agents' work on stderr until `result` settles. */
export async function withProgress<T>(
  io: Io,
  module: string,
  kind: BackupWork['kind'],
  result: Promise<T>,
): Promise<T> {
  const line = progressLine(io);
  const show = async (): Promise<void> => {
    const { backup } = await io.connect().module(module);
    const work = backup?.work.find((one) => one.kind === kind);
    if (work !== undefined) line.show(work);
  };
  // If the agent has gone, `result` says so.
  const timer = setInterval(() => void show().catch(() => null), 1000);
  try {
    return await result;
  } finally {
    clearInterval(timer);
    line.end();
  }
}
