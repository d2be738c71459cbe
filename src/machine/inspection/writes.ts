/** Finds files outside the replicated directories that the processes of an application have open for writing. */
import { constants, readdirSync, readlinkSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { isSandboxed } from '../../checkers/processes.ts';
import { parseCgroup } from '../../core/checks/services.ts';
import { reportedMax, type Scope } from './links.ts';
import { isDisposable, isWithin, needsNoCopy, orNull, readMounts, textOf } from '../places.ts';

export interface Application {
  readonly module: string;
  /** The folder of the user logs, to which everything writes that a script has started. */
  readonly log: string;
  readonly units: readonly string[];
}

/** A database may have a thousand processes with a thousand files each. Each inspection then takes another sample. */
const descriptorsMax = 5000;
/** A file that was seen open counts until it is removed, or has not changed for this long. */
const forgetMs = 86_400_000;

const namesIn = (folder: string): string[] => orNull(() => readdirSync(folder)) ?? [];
const targetOf = (link: string): string => orNull(() => readlinkSync(link)) ?? '';

/** Returns the list beginning at a random place. */
function rotated(list: readonly string[]): readonly string[] {
  const at = Math.floor(Math.random() * list.length);
  return [...list.slice(at), ...list.slice(0, at)];
}

/** Using the directory does not make a process part of the application: a backup does so too. */
function belongsTo({ module, log, units }: Application, pid: string): boolean {
  if (isWithin(targetOf(`/proc/${pid}/fd/2`), [log])) return true;
  const group = units.length === 0 ? null : parseCgroup(textOf(`/proc/${pid}/cgroup`));
  if (group !== null && group !== 'session' && units.includes(group.unit)) return true;
  return `\0${textOf(`/proc/${pid}/environ`)}`.includes(`\0HOLDFAST_MODULE=${module}\0`);
}

function isWrittenLocally(pid: string, fd: string): boolean {
  const info = textOf(`/proc/${pid}/fdinfo/${fd}`);
  const [, flags = '0', id] = /^flags:\s*(\d+)\nmnt_id:\s*(\d+)/m.exec(info) ?? [];
  if ((Number.parseInt(flags, 8) & (constants.O_WRONLY | constants.O_RDWR)) === 0) return false;
  // In a container, the replicated directory has another path.
  const mount = readMounts(pid).find((one) => one.id === id);
  if (mount === undefined || needsNoCopy(mount.type)) return false;
  const file = orNull(() => statSync(`/proc/${pid}/fd/${fd}`));
  return file !== null && file.isFile() && file.size > 0 && file.nlink > 0;
}

/** Returns one file for each such folder. The `known` ones come first, so that a finding keeps its words. */
export function findWrites(scope: Scope, app: Application, known: readonly string[]): string[] {
  const safe = [...scope.dirs, ...scope.ignored];
  const found = new Map<string, string>();
  const isNews = (file: string): boolean =>
    file.startsWith('/') &&
    !isWithin(file, safe) &&
    !isDisposable(file) &&
    !found.has(dirname(file));
  for (const file of known.filter(isNews)) {
    const changedMs = orNull(() => statSync(file).mtimeMs) ?? 0;
    if (Date.now() - changedMs < forgetMs) found.set(dirname(file), file);
  }
  let left = descriptorsMax;
  for (const pid of rotated(namesIn('/proc'))) {
    if (left <= 0 || !/^\d+$/.test(pid) || !belongsTo(app, pid)) continue;
    if (isSandboxed(`/proc/${pid}`)) continue;
    // Standard output and standard error are logs, whatever their names are.
    for (const fd of rotated(namesIn(`/proc/${pid}/fd`).filter((name) => Number(name) > 2))) {
      if (left-- <= 0) break;
      const file = targetOf(`/proc/${pid}/fd/${fd}`);
      if (!isNews(file)) continue;
      left -= 10;
      if (isWrittenLocally(pid, fd)) found.set(dirname(file), file);
    }
  }
  return [...found.values()].slice(0, reportedMax);
}
