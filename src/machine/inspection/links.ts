/**
 * Finds symbolic links that leave the replicated directories. The secondary searches for them: it has the same links as
 * the primary, and reads them without the replication engine, for which clients wait.
 */
import { lstatSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { constants, setPriority } from 'node:os';
import { dirname, resolve } from 'node:path';
import type { SkipPattern } from '../../config/model.ts';
import { posixRegex } from '../../config/posix.ts';
import { walk } from '../../system/walk.ts';
import {
  isDisposable,
  isWithin,
  type Mount,
  needsNoCopy,
  orNull,
  readMounts,
  typeAt,
} from '../places.ts';

export interface Scope {
  /** The replicated directories of the module. */
  readonly dirs: readonly string[];
  readonly skip: readonly SkipPattern[];
  /** Paths that are never reported. */
  readonly ignored: readonly string[];
}

export interface Escape {
  readonly link: string;
  readonly path: string;
  /** The target is a directory of the application's own user, such as a tablespace. */
  readonly isData: boolean;
}

/** More findings of one kind would hide the others. */
export const reportedMax = 5;
/** Packages and administrators provide these on each server. */
const systemFolders = ['/usr', '/bin', '/sbin', '/lib', '/lib64', '/etc', '/opt', '/snap'];

/** Returns true for a path that the configuration leaves out on purpose. */
export function isLeftOut({ dirs, skip, ignored }: Scope, path: string): boolean {
  const dir = dirs.find((one) => isWithin(path, [one])) ?? '';
  const inner = path.slice(dir.length + 1);
  const matches = ({ kind, value }: SkipPattern): boolean =>
    kind === 'path' ? isWithin(inner, [value]) : posixRegex(`^(${value})$`).test(inner);
  return (
    isWithin(path, ignored) ||
    /^(?:\.holdfast|lost\+found)/.test(inner) ||
    skip.some((one) => !one.only && matches(one))
  );
}

function escapeOf(scope: Scope, mounts: readonly Mount[], link: string): Escape | null {
  const isSafe = (path: string): boolean =>
    isWithin(path, scope.dirs) ||
    isWithin(path, scope.ignored) ||
    isDisposable(path) ||
    needsNoCopy(typeAt(mounts, path));
  const path = orNull(() => resolve(dirname(link), readlinkSync(link)));
  if (path === null || isSafe(path) || isLeftOut(scope, link)) return null;
  if (isSafe(orNull(() => realpathSync.native(link)) ?? path)) return null;
  const target = orNull(() => statSync(link));
  const isOwn = target?.uid !== 0 && target?.uid === orNull(() => lstatSync(dirname(link)).uid);
  if (target !== null && !isOwn && isWithin(path, systemFolders)) return null;
  return { link, path, isData: isOwn && target?.isDirectory() === true };
}

/**
 * Checks the `known` links again, and searches level by level until it has read `entriesMax` entries. A single directory
 * gets a tenth of them, so that a large one does not hide its neighbours.
 */
export function findLinks(scope: Scope, known: readonly string[], entriesMax: number) {
  const mounts = readMounts();
  const points = new Set(mounts.map(({ point }) => point));
  const found = new Map<string, Escape>();
  const check = (link: string): void => {
    const escape = found.size < reportedMax ? escapeOf(scope, mounts, link) : null;
    if (escape !== null) found.set(link, escape);
  };
  known.forEach(check);
  let isComplete = true;
  const entries = walk(scope.dirs, {
    entries: entriesMax,
    inFolder: entriesMax / 10,
    // Opening a directory, or following a link, takes about as long as reading ten entries.
    openCost: 10,
    costOf: (entry) => (entry.isSymbolicLink() ? 11 : 1),
    onLimit: () => (isComplete = false),
  });
  for (const { path, entry, enter } of entries) {
    if (entry.isSymbolicLink()) check(path);
    else if (entry.isDirectory() && !points.has(path) && !isLeftOut(scope, path)) enter();
  }
  return { escapes: [...found.values()], isComplete };
}

/** Searches the whole directories, in a process of its own. Also returns how much processor time that took. */
export async function searchLinks(scope: Scope) {
  setPriority(constants.priority.PRIORITY_LOW);
  const { escapes } = findLinks(scope, [], Number.MAX_SAFE_INTEGER);
  const { user, system } = process.cpuUsage();
  return { links: escapes.map(({ link }) => link), cpuMs: (user + system) / 1000 };
}
