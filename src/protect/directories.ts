/** Finds the directories in which an application keeps its state. */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { isDisposable, isWithin, orNull } from '../agent/inspection/places.ts';
import { findWrites } from '../agent/inspection/writes.ts';
import type { PlannedDirectory } from '../contract/protect.ts';
import { linesOf, readUnits, type Unit } from './commands.ts';

export interface FoundDirectory extends PlannedDirectory {
  /** The path under which the application knows it. */
  readonly given: string;
}

/** These directories are shared by many programs, but one below them may belong to an application. */
const shared =
  /^\/(?:etc|opt|mnt|media|root|tmp|usr(?:\/(?:local|lib|share))?|var(?:\/(?:cache|lib|lib\/(?:private|misc)|local|log|opt|spool|tmp))?)?$/;
const ofSystem =
  /^\/(?:boot|dev|proc|run|sys|(?:usr\/)?(?:s?bin|lib\/(?:modules|systemd))|etc\/(?:network|ssh|systemd)|var\/lib\/(?:apt|dpkg|systemd))(?:\/|$)/;
const usualForState = /^\/(?:srv|var\/(?:lib|spool))\/[^/]/;
const homeSource = 'the home of its user';

export const belongsToServer = (path: string): boolean => shared.test(path) || ofSystem.test(path);

export const realOf = (path: string): string | null => orNull(() => realpathSync.native(path));

/** Returns nothing unless the path leads to a directory. */
export function directoryAt(given: string, source: string): FoundDirectory[] {
  const path = given.startsWith('/') ? realOf(given) : null;
  if (path === null || !statSync(path).isDirectory()) return [];
  return [{ path, source, given: resolve(given) }];
}

/** Drops repetitions, and the directories that lie within others. */
export function outermost(all: readonly FoundDirectory[]): FoundDirectory[] {
  return all.filter(({ path }, at) =>
    all.every((other, index) =>
      other.path === path ? index >= at : !isWithin(path, [other.path]),
    ),
  );
}

const writtenBy = (unit: string): string[] =>
  findWrites({ dirs: [], skip: [], ignored: [] }, { module: '', log: '\0', units: [unit] }, []);

async function packagedWith({ field }: Unit): Promise<string[]> {
  const file = field('FragmentPath').replace(/^\/usr/, '');
  if (!file.startsWith('/lib/') || !existsSync('/var/lib/dpkg')) return [];
  const found = await linesOf('dpkg-query', '--search', file, `/usr${file}`);
  const owner = found.find((line) => !/^(?:local )?diversion /.test(line));
  return owner === undefined
    ? []
    : linesOf('dpkg-query', '--listfiles', owner.split(/[:,] /)[0] ?? '');
}

async function guessesFor(unit: Unit, users: readonly string[]): Promise<FoundDirectory[]> {
  const accounts = users.length === 0 ? [] : await linesOf('getent', 'passwd', ...users);
  const sources = {
    'named in the unit': unit
      .words('WorkingDirectory', 'ReadWritePaths', 'ExecStart')
      .map((word) => word.replace(/^[^/]*[=!+-]/, '')),
    [homeSource]: accounts.map((line) => line.split(':')[5] ?? ''),
    'part of its package': await packagedWith(unit),
    'named after its user': users.map((user) => `/var/lib/${user}`),
    'named after the unit': [`/var/lib/${unit.id.replace(/\.\w+$/, '')}`],
  };
  return Object.entries(sources).flatMap(([source, paths]) =>
    paths
      // BIND keeps zones and keys in its home, although that is below /var/cache.
      .filter(
        (path) =>
          (usualForState.test(path) && !isDisposable(path)) ||
          (source === homeSource && path.startsWith('/var/cache/')),
      )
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
