/**
 * Lets dpkg keep its own copy of a cron file that has a guard. It would otherwise take the guard for
 * an edit, and stop an upgrade with a question. Each function can be repeated after a crash.
 */
import { existsSync } from 'node:fs';
import { chmod, rename, rm, rmdir, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { answerOf } from '../../system/answer.ts';
import { readCrontab, readText, writeText } from './cron-files.ts';

const options = { timeout: 120_000 };

/** The file keeps its name, which a script may use. cron does not look into this folder. */
export const divertedOf = (path: string): string =>
  join(dirname(path), '.holdfast', basename(path));
/** Contains the package's version from which the crontab in use was made. */
const baseOf = (path: string): string => `${divertedOf(path)}.base`;

const dpkgDivert = (verb: string, path: string): Promise<string> =>
  answerOf(
    'dpkg-divert',
    ['--local', '--no-rename', '--divert', divertedOf(path), verb, path],
    options,
  );

async function divert(path: string, text: string): Promise<void> {
  const copy = divertedOf(path);
  await writeText(copy, await readText(copy), text);
  await chmod(copy, (await stat(path)).mode);
  await dpkgDivert('--add', path);
}

const tidy = (path: string) => rmdir(dirname(divertedOf(path))).catch(() => undefined);

/** Diverts a crontab if it belongs to a package. */
export async function divertCrontab(path: string, text: string): Promise<void> {
  if (dirname(path) !== '/etc/cron.d' || text === '' || existsSync(baseOf(path))) return;
  if (!existsSync('/var/lib/dpkg')) return;
  if ((await answerOf('dpkg-query', ['--search', path], { ...options, notFound: 1 })) === '')
    return;
  await divert(path, text);
  await writeText(baseOf(path), '', text);
}

/** Takes over what an upgrade has brought. Like dpkg, this keeps a file that was edited. */
export async function followPackage(path: string, guard: (text: string) => string): Promise<void> {
  if (!existsSync(baseOf(path))) return;
  const [base, shipped] = [await readText(baseOf(path)), await readText(divertedOf(path))];
  if (base === shipped) return;
  const table = await readCrontab(path);
  if (table.guarded(() => true, '').text === base)
    await writeText(path, table.text, guard(shipped));
  await writeText(baseOf(path), base, shipped);
}

export async function restoreCrontab(path: string): Promise<void> {
  const copies = [baseOf(path), divertedOf(path)];
  if (!copies.some((one) => existsSync(one))) return;
  await dpkgDivert('--remove', path);
  for (const one of copies) await rm(one, { force: true });
  await tidy(path);
}

const wrapperHead = (module: string): string =>
  `#!/bin/sh\n# Holdfast runs this job only on the primary of ${module}. Edit the file below.\n`;
export const isWrapper = (text: string): boolean => text.startsWith('#!/bin/sh\n# Holdfast runs ');

/** Replaces a package's script, which may be in any language, with one that calls it after a guard. */
export async function wrapScript(path: string, module: string, guard: string): Promise<void> {
  const [text, copy] = [await readText(path), divertedOf(path)];
  if (text === '' || (isWrapper(text) && !text.startsWith(wrapperHead(module)))) return;
  if (!isWrapper(text)) await divert(path, text);
  const call = `test ! -x ${copy} || exec ${copy}`;
  await writeText(path, text, `${wrapperHead(module)}${guard}\n${call}\n`);
}

export async function unwrapScript(path: string, module: string): Promise<void> {
  const [text, copy] = [await readText(path), divertedOf(path)];
  if (isWrapper(text) ? !text.startsWith(wrapperHead(module)) : !existsSync(copy)) return;
  await dpkgDivert('--remove', path);
  if (!isWrapper(text)) await rm(copy);
  else await (existsSync(copy) ? rename(copy, path) : rm(path));
  await tidy(path);
}
