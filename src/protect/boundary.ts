/** Draws the boundary of a mirror around all that changes together, so that it travels in one stream. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { isWithin, orNull, readMounts, textOf } from '../machine/places.ts';
import { textsOf } from '../machine/samples.ts';
import { Packages } from '../machine/observation/packages.ts';
import { isCommonFolder, treeOf } from '../machine/observation/rules.ts';
import { parseCgroup } from '../core/checks/services.ts';
import { checkFileSystem } from '../doctor/platform.ts';
import { searchHolders } from '../native/replica.ts';
import { readUnits, type Unit, unique } from './commands.ts';
import { type FoundDirectory, realOf } from './directories.ts';

const versioned = /^(.+?)\/\d+(?:\.\d+)*(?:\/([^/]+))?$/;
const foldersIn = (dir: string): string[] =>
  (orNull(() => readdirSync(dir, { withFileTypes: true })) ?? [])
    .filter((one) => one.isDirectory())
    .map(({ name }) => `${dir}/${name}`);

/** Returns the files that the command line of a unit names, such as its program and its configuration. */
export const commandFilesOf = ({ words }: Unit): string[] =>
  words('ExecStart')
    .map((word) => word.replace(/^[^/]*=/, ''))
    .filter((path) => path.startsWith('/') && orNull(() => statSync(path).isFile()));

export const codeOf = (unit: Unit): string[] => [
  ...unit.words('WorkingDirectory').map((word) => word.replace(/^!/, '')),
  ...commandFilesOf(unit),
];

/** Debian's web servers read a file in sites-available only if it is enabled. */
export const sitesIn = (configuration: readonly string[]): string[] =>
  [...textsOf(configuration)]
    .filter(([file]) => existsSync(file.replace('-available/', '-enabled/')))
    .flatMap(
      ([, text]) => text.match(/(?<=(?:^|[{;])\s*(?:root|DocumentRoot)\s+"?)\/[^\s";]+/gm) ?? [],
    );

async function obstacleIn(dir: string, ignored: readonly string[], others: readonly string[]) {
  if (realOf(dir) !== dir) return 'it is behind a link';
  const left = ignored.find((path) => isWithin(path, [dir]));
  if (left !== undefined) return `${left} is ignored`;
  const mount = readMounts().find(({ point }) => point.startsWith(`${dir}/`));
  if (mount !== undefined) return `${mount.point} is mounted in it`;
  const holders = (await searchHolders([dir])).map(({ pid }) =>
    parseCgroup(textOf(`/proc/${pid}/cgroup`)),
  );
  const user = (await readUnits(others)).find(
    (unit) =>
      unit.field('Type') !== 'oneshot' &&
      (codeOf(unit).some((path) => isWithin(path, [dir])) ||
        holders.some((group) => group !== 'session' && group?.unit === unit.id)),
  );
  if (user !== undefined) return `${user.id} uses it too`;
  const { level } = await checkFileSystem(dir, 'critical', []);
  return level === 'critical' ? 'its file system cannot hold a mirror' : null;
}

/**
 * Returns the application's own trees, and the folders above its versioned `data` unless that is
 * `given` with --dir. `code` are paths of its programs and pages.
 * The notes say why one of them cannot be replicated.
 */
export async function widerThan(
  data: readonly string[],
  code: readonly string[],
  given: readonly string[],
  ignored: readonly string[],
  others: readonly string[],
) {
  const dpkg = new Packages();
  const isPackaged = (dir: string, owners: readonly string[]): boolean =>
    owners.some((name) => dpkg.pathsOf(name).some((path) => path.startsWith(`${dir}/`)));
  const named = [...code, ...data.filter((path) => isWithin(path, ['/var/www']))]
    .filter((path) => /^\/(?:opt|srv|var\/www)\/./.test(path))
    .map(treeOf)
    .filter((dir) => orNull(() => statSync(dir).isDirectory()));
  const trees = [...dpkg.ownersOf(unique(named))].flatMap((one) =>
    isPackaged(...one) ? [] : one[0],
  );
  const instances = data.map((path) => versioned.exec(path)?.[2]);
  const above = unique(
    data.flatMap((path) => (given.includes(path) ? [] : (versioned.exec(path)?.[1] ?? []))),
  );
  const wider: FoundDirectory[] = [];
  const notes: string[] = [];
  for (const path of unique([...trees, ...above])) {
    if (isCommonFolder(path) || isWithin(path, [...data, ...ignored])) continue;
    const isTree = trees.includes(path);
    const rival = (
      isTree || instances.includes(undefined) ? [] : foldersIn(path).flatMap(foldersIn)
    ).find((one) => versioned.test(one) && !instances.includes(versioned.exec(one)?.[2]));
    const why = rival ? `${rival} is another instance` : await obstacleIn(path, ignored, others);
    const source = isTree ? 'its own tree' : 'it holds each version of the data';
    const loss = isTree
      ? 'A deployment there reaches the other server later than its data'
      : 'Another version of the data would lie outside the mirror';
    if (why === null) wider.push({ path, given: path, source });
    else notes.push(`${path} is not replicated as a whole, because ${why}. ${loss}.`);
  }
  return { wider, notes };
}
