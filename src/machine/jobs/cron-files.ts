/** Finds, reads and writes the files of cron. Their bytes are kept as Latin-1, whatever they mean. */
import { existsSync, fstatSync, readFileSync, type Stats } from 'node:fs';
import { lutimes, readdir, stat, utimes } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { answerOf } from '../../system/answer.ts';
import { ifMissing } from '../../system/durable.ts';
import {
  inParent,
  isAbsent,
  isOwn,
  isUnsafe,
  makeFolders,
  putFile,
  readRegular,
  safeTarget,
  unlessAbsent,
  withRegular,
} from '../../system/safe-path.ts';
import { Crontab } from './crontab.ts';

export const spool = '/var/spool/cron/crontabs';
const periods = ['hourly', 'daily', 'weekly', 'monthly', 'yearly'].map((one) => `/etc/cron.${one}`);

/** cron and run-parts skip other names, such as those of backups. */
const isRun = (path: string): boolean => /^[\w-]+$/.test(basename(path));
const ownerOf = (path: string): string | null => (dirname(path) === spool ? basename(path) : null);

export const isCronScript = (path: string): boolean =>
  periods.includes(dirname(path)) && isRun(path);

export const isCrontab = (path: string): boolean =>
  path === '/etc/crontab' ||
  (dirname(path) === '/etc/cron.d' && isRun(path)) ||
  /^(?!tmp\.)\w/.test(ownerOf(path) ?? '');

async function filesIn(dirs: readonly string[]): Promise<string[]> {
  const lists = dirs.map(async (dir) =>
    (await ifMissing(readdir(dir, { withFileTypes: true }), []))
      .filter((entry) => !entry.isDirectory())
      .map(({ name }) => join(dir, name)),
  );
  return (await Promise.all(lists)).flat().sort();
}

export const cronScripts = async (): Promise<string[]> =>
  (await filesIn(periods)).filter(isCronScript);

/**
 * cron ignores a system crontab that a user can write, so it counts as empty. Otherwise its lines would
 * reach the other server in a file of root, and run there under any account that they name.
 */
export async function readText(path: string): Promise<string> {
  const namesUsers = isCrontab(path) && ownerOf(path) === null;
  try {
    return withRegular(path, (fd) =>
      namesUsers && !isOwn(fstatSync(fd)) ? '' : readFileSync(fd, 'latin1'),
    );
  } catch (error) {
    if (isAbsent(error) || isUnsafe(error)) return '';
    throw error;
  }
}

export const readCrontab = async (path: string): Promise<Crontab> =>
  new Crontab(await readText(path), ownerOf(path));

/** Returns all crontabs by their paths. Those of `more` are empty if they do not exist. */
export async function readCrontabs(more: readonly string[] = []): Promise<Map<string, Crontab>> {
  const paths = ['/etc/crontab', ...(await filesIn(['/etc/cron.d', spool])), ...more];
  const tables = new Map<string, Crontab>();
  for (const path of new Set(paths.filter(isCrontab))) tables.set(path, await readCrontab(path));
  return tables;
}

/** cron refuses a user's crontab that has another owner or mode. */
async function accessOf(path: string): Promise<Pick<Stats, 'uid' | 'gid' | 'mode'>> {
  if (existsSync(path)) return withRegular(path, (fd) => fstatSync(fd));
  makeFolders(dirname(path));
  const owner = ownerOf(path);
  // A job's line may contain a password.
  if (owner === null) return { uid: 0, gid: 0, mode: 0o600 };
  const uid = Number(await answerOf('id', ['-u', '--', owner]));
  return { uid, gid: (await stat(spool)).gid, mode: 0o600 };
}

/** Rejects if somebody has changed the file since it was `former`. */
export async function writeText(path: string, former: string, text: string) {
  if (text === former) return;
  const real = safeTarget(path);
  const { uid, gid, mode } = await accessOf(real);
  const beforeRename = async (): Promise<void> => {
    const present = unlessAbsent(() => readRegular(path).toString('latin1'), '');
    if (present !== former) throw new Error(`${path} is being edited, or a user can change it`);
  };
  await putFile(real, Buffer.from(text, 'latin1'), { uid, gid, mode, beforeRename });
  // cron compares whole seconds, and may have read the former text in this very one.
  const next = new Date(Date.now() + 1000);
  if (!isCrontab(path)) return;
  await inParent(real, (at) => lutimes(at, next, next));
  await utimes(dirname(path), next, next);
}
