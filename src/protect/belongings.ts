/** Finds what the system knows to belong to an application: by its packages, and by its users. */
import { type Stats, lstatSync } from 'node:fs';
import { dirname } from 'node:path';
import {
  isDisposable,
  isWithin,
  needsNoCopy,
  orNull,
  readMounts,
  textOf,
  typeAt,
} from '../machine/places.ts';
import { Packages, plainName } from '../machine/observation/packages.ts';
import { isCommonFolder, isIdentity, isOfSystem } from '../machine/observation/rules.ts';
import { walk, type WalkEntry, type WalkOptions } from '../system/walk.ts';
import { accountsOf, type Unit, unique } from './commands.ts';

export const sitePlaces = ['/var/www', '/srv'];
export const dataPlaces = [
  ...sitePlaces,
  '/etc',
  '/opt',
  ...['lib', 'spool', 'opt', 'local'].map((name) => `/var/${name}`),
];
const depthMax = 5;
/** So many directories are searched below each child of a place. Observation finds the rest. */
const limits: WalkOptions = {
  entries: 1000,
  inFolder: 500,
  costOf: (entry) => Number(entry.isDirectory()),
};

export const isOfServer = (path: string): boolean => isIdentity(path) || isOfSystem(path);

/** For an init script, the fragment is generated. */
export const definitionOf = ({ field }: Unit): string =>
  field('SourcePath') || field('FragmentPath');

/** Returns the packages of the units, and of the programs and libraries of their processes. */
export function packagesOf(units: readonly Unit[], pids: readonly number[]): string[] {
  const mapped = pids.flatMap(
    (pid) => textOf(`/proc/${pid}/maps`).match(/(?<= )\/(?:usr|opt)\/\S+/g) ?? [],
  );
  const files = unique([...units.map(definitionOf), ...mapped]).filter((path) => !isOfServer(path));
  return unique([...new Packages().ownersOf(files).values()].flat().map(plainName)).sort();
}

/** Returns the configuration of the packages that contain these files, and of their siblings. */
export function packagedConfiguration(files: readonly string[], dpkg = new Packages()): string[] {
  const family = dpkg.familyOf([...dpkg.ownersOf(files).values()].flat());
  const paths = family
    .flatMap((name) => dpkg.pathsOf(name))
    .filter((path) => /^\/etc\/(?:default\/)?[^/]+$/.test(path) && !isCommonFolder(path))
    // In these, packages leave files for other programs, which need not be installed.
    .filter((path) => !/^\/etc\/(?:.*\.d|init|logcheck|monit|ppp|ufw|sv|runit|skel)$/.test(path));
  return [...dpkg.ownersOf(paths)]
    .filter(([path, owners]) => !isOfServer(path) && owners.every((one) => family.includes(one)))
    .map(([path]) => path);
}

/** Returns the outermost directories below the places for which `matches` is true. */
function search(places: readonly string[], matches: (stat: Stats, path: string) => boolean) {
  const mounts = readMounts();
  const isLocal = (path: string): boolean => !needsNoCopy(typeAt(mounts, path));
  const found: string[] = [];
  /** Notes a directory that matches, and returns whether the search goes on below it. */
  const visit = ({ path, entry }: WalkEntry): boolean => {
    if (!entry.isDirectory() || isDisposable(path) || isOfServer(path) || !isLocal(path))
      return false;
    const stat = orNull(() => lstatSync(path));
    if (stat === null) return false;
    const isMatch = !isCommonFolder(path) && matches(stat, path);
    if (isMatch) found.push(path);
    // Behind a directory that only root may enter, as in containers, numbers mean other users.
    return !isMatch && (stat.mode & 0o011) !== 0;
  };
  for (const top of places.filter(isLocal).flatMap((place) => [...walk([place], limits)])) {
    if (!visit(top)) continue;
    for (const one of walk([top.path], limits))
      if (visit(one) && one.depth + 1 < depthMax) one.enter();
  }
  return found;
}

/** Returns the directories in which a user may write, as their owner or through its own group. */
export async function writableBy(user: string, places: readonly string[]): Promise<string[]> {
  if (['nobody', 'daemon'].includes(user)) return [];
  const uid = (await accountsOf('user', [user]))[0]?.number;
  const gid = (await accountsOf('group', [user]))[0]?.number;
  const found = search(
    places,
    ({ mode, ...owner }, path) =>
      (owner.uid === uid && (mode & 0o200) !== 0) ||
      (owner.gid === gid && (mode & 0o020) !== 0) ||
      (user === 'www-data' && isWithin(path, ['/var/www']) && (mode & 0o002) !== 0),
  );
  // Many packages hand their whole configuration to their user. One folder within it is for data.
  return found.filter((path) => dirname(path) !== '/etc');
}
