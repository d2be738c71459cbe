/** Finds the directories in which an application keeps its state. */
import { realpathSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { isDisposable, isWithin, orNull, readMounts, textOf } from '../machine/places.ts';
import { findWrites } from '../machine/inspection/writes.ts';
import { Packages } from '../machine/observation/packages.ts';
import { belongsToServer } from '../machine/observation/rules.ts';
import type { PlannedDirectory } from '../contract/protect.ts';
import { mountAt, unescapePath } from '../core/checks/filesystem.ts';
import { safeRealPath } from '../system/safe-path.ts';
import { readUnits as readEach } from '../system/units.ts';
import { dataPlaces, definitionOf, sitePlaces, writableBy } from './belongings.ts';
import { accountsOf, readUnits, type Unit } from './commands.ts';

export interface FoundDirectory extends PlannedDirectory {
  /** The path under which the application knows it. */
  readonly given: string;
}

const usualForState = /^\/(?:srv|var\/(?:lib|spool))\/[^/]/;
const homeSource = 'the home of its user';

export { belongsToServer };

export const realOf = (path: string): string | null => orNull(() => realpathSync.native(path));

/** Returns what an administrator means by a path. A user's link stands for itself, and not for its target. */
export const meantBy = (path: string): string =>
  orNull(() => safeRealPath(path)) ?? resolve('/', path);

/** Returns nothing unless the path leads to a directory. */
export function directoryAt(given: string, source: string): FoundDirectory[] {
  const path = given.startsWith('/') ? realOf(given) : null;
  if (path === null || !statSync(path).isDirectory()) return [];
  return [{ path, source, given: resolve(given) }];
}

/** A bind mount gives one directory a second path. */
function identityOf({ path }: Pick<FoundDirectory, 'path'>): string {
  const stat = orNull(() => statSync(path, { bigint: true }));
  return stat === null ? path : `${stat.dev}:${stat.ino}`;
}

/** Returns the path at which a bind mount shows a directory, because the application uses that one. */
function asMounted(path: string): string {
  // Only the table still shows a bind mount that a mirror has covered.
  const rows = textOf('/proc/self/mountinfo').matchAll(/^\d+ \d+ (\S+) (\S+) (\S+)/gm);
  const mounts = Array.from(rows, ([, device, root = '', point = '']) => ({
    device,
    root: unescapePath(root),
    point: unescapePath(point),
  }));
  const top = mountAt(readMounts(), path)?.point;
  const own = mounts.findLast(({ point }) => point === top);
  if (own === undefined) return path;
  const inner = join(own.root, relative(own.point, path));
  const bound = mounts.find(
    ({ device, root, point }) =>
      device === own.device &&
      root.length > own.root.length &&
      isWithin(inner, [root]) &&
      !belongsToServer(point),
  );
  return bound === undefined ? path : join(bound.point, relative(bound.root, inner));
}

/** Drops repetitions, and the directories that lie within others. */
export function outermost(all: readonly FoundDirectory[]): FoundDirectory[] {
  const ids = all.map(identityOf);
  return all.filter(({ path }, at) =>
    all.every((other, index) =>
      ids[index] === ids[at] ? index >= at : !isWithin(path, [other.path]),
    ),
  );
}

const writtenBy = (unit: string): string[] =>
  findWrites({ dirs: [], skip: [], ignored: [] }, { module: '', log: '\0', units: [unit] }, []);

function packagedWith(unit: Unit): string[] {
  const dpkg = new Packages();
  const owners = [...dpkg.ownersOf([definitionOf(unit)]).values()].flat();
  return owners.flatMap((name) => dpkg.pathsOf(name));
}

async function guessesFor(unit: Unit, users: readonly string[]): Promise<FoundDirectory[]> {
  const accounts = await accountsOf('user', users);
  const sources = {
    'named in the unit': unit
      .words('WorkingDirectory', 'ReadWritePaths', 'ExecStart')
      .map((word) => word.replace(/^[^/]*[=!+-]/, '')),
    [homeSource]: accounts.map(({ home }) => home),
    'part of its package': packagedWith(unit),
  };
  // In other places, such as /home or /data, only an argument that the unit's user owns counts.
  const owners = accounts.map(({ number }) => number);
  const isOwnArgument = (path: string): boolean =>
    /^\/(?!etc\/|opt\/|usr\/)/.test(path) &&
    path !== unit.field('WorkingDirectory') &&
    sources['named in the unit'].includes(path) &&
    owners.includes(orNull(() => statSync(path).uid) ?? -1);
  return Object.entries(sources).flatMap(([source, paths]) =>
    paths
      // BIND keeps zones and keys in its home, although that is below /var/cache.
      .filter(
        (path) =>
          ((usualForState.test(path) || isOwnArgument(path)) && !isDisposable(path)) ||
          (source === homeSource && path.startsWith('/var/cache/')),
      )
      // Programs share this folder, so it counts only if the application has a file open there.
      .filter((path) => path !== '/var/lib/misc')
      .flatMap((path) => directoryAt(path, source)),
  );
}

/** Returns the services among `others` that run as one of the `users`, and keep their state in one of the directories. */
export async function tenantsOf(
  dirs: readonly PlannedDirectory[],
  users: readonly string[],
  others: readonly string[],
): Promise<{ readonly unit: string; readonly dir: string }[]> {
  if (dirs.length === 0 || users.length === 0) return [];
  const peers = (await readUnits(others)).filter(({ field }) => users.includes(field('User')));
  const found = peers.map(async (unit) => {
    const theirs = await stateOf(unit, [unit.field('User')], []);
    return dirs
      .filter(({ path }) => theirs.some((one) => isWithin(one.path, [path])))
      .map(({ path }) => ({ unit: unit.id, dir: path }));
  });
  return (await Promise.all(found)).flat();
}

/** Returns the state directories of a unit. A guess does not count if one of the `others` writes there. */
export async function stateOf(
  unit: Unit,
  users: readonly string[],
  others: readonly string[],
): Promise<FoundDirectory[]> {
  const guesses = await guessesFor(unit, users);
  const foreign = guesses.length === 0 ? [] : others.flatMap(writtenBy);
  return [
    ...unit
      .words('StateDirectory')
      .flatMap((name) => directoryAt(`/var/lib/${name.split(':')[0]}`, 'StateDirectory=')),
    ...guesses.filter(
      ({ path }) => !belongsToServer(path) && !foreign.some((file) => isWithin(file, [path])),
    ),
    ...writtenBy(unit.id).flatMap((file) => directoryAt(dirname(file), `${file} is open`)),
  ];
}

/** Returns the directories in which the `users` may write, unless one of the `others` uses them. */
export async function ownedBy(
  users: readonly string[],
  others: readonly string[],
): Promise<FoundDirectory[]> {
  const peers = users.length === 0 ? [] : await readEach(others, { properties: ['User'] });
  const found: FoundDirectory[] = [];
  for (const user of users) {
    // What several services may write belongs to none of them, but helpers share a site's user.
    const isShared = peers.some(({ field }) => field('User') === user);
    const paths = await writableBy(user, isShared ? sitePlaces : dataPlaces);
    found.push(...paths.flatMap((path) => directoryAt(asMounted(path), `${user} may write there`)));
  }
  if (found.length === 0) return [];
  const sharing = peers.filter(({ field }) => users.includes(field('User'))).map(({ id }) => id);
  const tenants = await tenantsOf(found, users, sharing);
  const taken = [...others.flatMap(writtenBy), ...tenants.map(({ dir }) => dir)];
  // A service such as nginx changes its user itself, so that only the name shows what it owns.
  const named = others.map((unit) => `/var/lib/${unit.replace(/\.service$/, '')}`);
  return found.filter(
    ({ path }) => !isWithin(path, named) && !taken.some((one) => isWithin(one, [path])),
  );
}
