/** What the commands for backups share. */
import { bytesText } from '../config/values.ts';
import type { BackupProgress, BackupWork } from '../contract/backup.ts';
import { backupProgressText } from '../messages/backup-facts.ts';
import type { Io } from './io.ts';

/** Returns the configuration in force and the repository with its secrets. It needs root. */
export async function localBackups(io: Io, module: string) {
  // This loads the XML library, for which other commands should not wait.
  const { openLocally } = await import('../agent/backup/local.ts');
  return openLocally(io.paths, (await io.connect().status()).node, module);
}

export const progressText = (progress: BackupProgress): string =>
  backupProgressText(progress, bytesText);

/** Shows the progress of the agents' work on stderr until `result` settles. */
export async function withProgress<T>(
  io: Io,
  module: string,
  kind: BackupWork['kind'],
  result: Promise<T>,
): Promise<T> {
  const erase = '\r\x1b[K';
  let isOver = false;
  const show = async (): Promise<void> => {
    const { backup } = await io.connect().module(module);
    const work = backup?.work.find((one) => one.kind === kind);
    if (isOver || work === undefined) return;
    const text = `${work.node}: ${progressText(work)}`;
    io.err(io.canAsk ? `${erase}${text}` : `${text}\n`);
  };
  // If the agent has gone, `result` says so.
  const timer = setInterval(() => void show().catch(() => null), io.canAsk ? 1000 : 30_000);
  try {
    return await result;
  } finally {
    isOver = true;
    clearInterval(timer);
    if (io.canAsk) io.err(erase);
  }
}
