/**
 * After a crash, PostgreSQL opens each of its files for writing in order to sync it. An overlay
 * would therefore copy the whole database into memory.
 */
import { appendFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execute } from '../../system/spawn.ts';
import { textOf } from '../../machine/places.ts';
import { throughFd, withRegular } from '../../system/safe-path.ts';

const sinceVersion = 14;

/** Lets the clusters in the view's directories sync their file system as a whole instead. */
export async function spareDatabaseFiles(dirs: readonly string[]): Promise<void> {
  if (dirs.length === 0) return;
  const args = ['-H', ...dirs, '-maxdepth', '3', '-name', 'postgresql.auto.conf', '-type', 'f'];
  const { stdout } = await execute('find', [...args, '-print0'], { timeout: 10_000 });
  for (const file of stdout.split('\0').slice(0, -1)) {
    if (Number(textOf(join(dirname(file), 'PG_VERSION'))) >= sinceVersion)
      await withRegular(file, (fd) =>
        appendFile(throughFd(fd), '\nrecovery_init_sync_method = syncfs\n'),
      );
  }
}
