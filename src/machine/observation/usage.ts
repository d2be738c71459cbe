/** Decides what becomes of each file that an application has used. This runs in a subprocess. */
import { existsSync, lstatSync, readlinkSync, realpathSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { FileRule, KeptEqual } from '../../contract/observation.ts';
import { type AccessLog, parseAccessLog } from '../../native/observer.ts';
import { isDisposable, isWithin, leadsTo, orNull, textOf, volatile } from '../places.ts';
import { filesBelow, textsOf } from '../samples.ts';
import { linksMax, mayLead, mayName } from './influence.ts';
import { keptEqualBy, merged, outermostOf, type Settings, stepsTo } from './learned.ts';
import { Packages, plainName } from './packages.ts';
import { isCommonFolder, isGenerated, isIdentity, isOfSystem, treeOf } from './rules.ts';

export interface UsageOrder extends Settings {
  /** The file that the observer writes. */
  readonly log: string;
  /** The directories of other mirrors. */
  readonly foreign: readonly string[];
  /** The folders of Holdfast. */
  readonly own: readonly string[];
  readonly learned: KeptEqual;
  /** Further files that count as read. */
  readonly expected?: readonly string[];
  /** The addresses of the cluster's servers. */
  readonly servers?: readonly string[];
}

export interface Entry {
  readonly path: string;
  readonly rule: FileRule;
}

export interface Usage {
  readonly entries: readonly Entry[];
  /** It includes that of the order. */
  readonly learned: KeptEqual;
  /** Those of its packages that this server has. */
  readonly installed: readonly string[];
  /** The ignored places on a disk in which it has written. */
  readonly unsaved: readonly string[];
  readonly isComplete: boolean;
  readonly isEmpty: boolean;
}

/** The list travels between the servers, with a checksum for each path. */
const learnedMax = 1000;
/** A directory from which so many files are read is kept equal as a whole. */
const manyFiles = 20;
/** A larger directory is kept equal only once it has been read. */
const namedFilesMax = 200;

const statOf = (path: string) => orNull(() => lstatSync(path));
const withoutStar = (path: string): string => (path.endsWith('/*') ? dirname(path) : path);
const pathsWith = (entries: readonly Entry[], ...rules: readonly FileRule[]): string[] =>
  entries.filter(({ rule }) => rules.includes(rule)).map(({ path }) => path);

/** Returns true if the application has used this file of the server, and nobody has left it out. */
export const wasRead = (used: readonly Entry[], path: string): boolean =>
  pathsWith(used, 'identity', 'system').includes(path);

/** Returns the entry for a path whose name settles the matter, so that it need not be touched. */
function byName(path: string, { dirs, foreign, ignored, own }: UsageOrder): Entry | null {
  const rules: readonly (readonly [FileRule, (path: string) => boolean])[] = [
    ['replicated', (one) => isWithin(one, dirs)],
    ['otherMirror', (one) => isWithin(one, foreign)],
    ['ignored', (one) => isWithin(one, ignored)],
    ['system', (one) => isWithin(one, own) || isOfSystem(one)],
    ['identity', isIdentity],
    ['generated', isGenerated],
    ['disposable', isDisposable],
  ];
  const found = rules.find(([, applies]) => applies(path));
  return found ? { rule: found[0], path: stepsTo(path).find(found[1]) ?? path } : null;
}

/** Returns the outermost directory of the same user, so that one command covers its neighbours. */
function widened(folder: string): string {
  const parent = dirname(folder);
  const owner = statOf(folder)?.uid ?? 0;
  const isSame = owner !== 0 && !isCommonFolder(parent) && statOf(parent)?.uid === owner;
  return isSame ? widened(parent) : folder;
}

/** A file that has gone still counts while its directory exists, which may be a queue. */
function ofWrite(path: string): Entry[] {
  const stat = statOf(path);
  if (stat?.isSocket() || stat?.isFIFO()) return [{ path, rule: 'disposable' }];
  const parent = dirname(path);
  const folder = stat?.isDirectory() && isCommonFolder(parent) ? path : parent;
  if (isCommonFolder(folder)) {
    return stat !== null || path.endsWith('/*') ? [{ path, rule: 'stray' }] : [];
  }
  return existsSync(folder) ? [{ path: widened(folder), rule: 'written' }] : [];
}

/** Returns the symbolic links on the way to a file, followed by the file that they lead to now. */
function routeOf(given: string, order: UsageOrder): string[] {
  const links: string[] = [];
  const names = given.split('/');
  let at = '/';
  while (names.length > 0 && links.length < linksMax) {
    const next = join(at, names.shift() ?? '');
    if (isWithin(next, [...order.dirs, ...order.foreign, '/proc'])) return links;
    const target = orNull(() => readlinkSync(next));
    if (target === null) at = next;
    else {
      links.push(next);
      names.unshift(...target.split('/'));
      if (target.startsWith('/')) at = '/';
    }
  }
  // Links such as /lib and /var/run are part of the system.
  const own = links.filter((link) => !/^\/(?:s?bin|lib\d*|usr\/lib\/ssl\/\w+)$/.test(link));
  return links.length === 0 ? [] : [...own, at];
}

/** Returns true if each link of a route may lead to its end. */
const isVouchedFor = (route: readonly string[]): boolean =>
  route.slice(0, -1).every((link) => mayLead(link, route.at(-1) ?? link));

/** In a chroot, the given path is the end of the real one, and means another file outside. */
const isChrooted = (path: string, given: string): boolean =>
  path.endsWith(resolve(given)) && orNull(() => realpathSync.native(given)) !== path;

/** A compiled table, as of Postfix, differs between servers even if its source does not. */
function sourceOf(path: string): string {
  const source = path.replace(/\.(?:db|lmdb|cdb)$/, '');
  return source !== path && statOf(source)?.isFile() ? source : path;
}

function ofReads(
  reads: AccessLog['reads'],
  data: readonly string[],
  order: UsageOrder,
  dpkg: Packages,
) {
  const unsettled = [...reads.keys()].filter((path) => byName(path, order) === null);
  const owners = dpkg.ownersOf([...unsettled.map(withoutStar), ...order.dirs]);
  // A package that alone provides a replicated directory probably has the code for that data.
  const providers = order.dirs
    .map((dir) => owners.get(dir) ?? [])
    .filter(({ length }) => length === 1);
  const packages = new Set(providers.flat().map(plainName));
  const entryOf = (read: string): Entry[] => {
    const named = byName(read, order);
    if (named !== null) return [named];
    const path = withoutStar(read);
    if (isWithin(path, data)) return [];
    const [owner] = path === read ? (owners.get(path) ?? []) : [];
    if (owner !== undefined) packages.add(plainName(owner));
    const compared = order.compared.find((one) => isWithin(path, [one]));
    if (compared !== undefined) return [{ path: compared, rule: 'compared' }];
    const isInUsr = /^\/usr\/(?!local(?:\/|$))/.test(path);
    const isShipped = owner
      ? !dpkg.isChanged(path, owner)
      : isInUsr && (path !== read || !dpkg.exist);
    if (isShipped) return [{ path: isInUsr ? '/usr' : path, rule: 'package' }];
    if (isCommonFolder(path)) return path === read ? [] : [{ path, rule: 'tooMany' }];
    return [{ path: treeOf(sourceOf(path)), rule: 'read' }];
  };
  const entries = [...reads].flatMap(([path, names]): Entry[] => {
    // A chroot, or a layer of an overlay, shows the server's identity under another path.
    if (names.some((name) => path.endsWith(name) && isIdentity(name))) {
      return [byName(path, order) ?? { path, rule: 'identity' }];
    }
    const found = entryOf(path);
    if (pathsWith(found, 'read', 'compared').length === 0) return found;
    const given = names.filter((name) => !isChrooted(path, name));
    const routes = given.map((name) => routeOf(name, order));
    // A user may have pointed a link elsewhere since the file was read through it.
    const valid = routes.filter((route) => route.at(-1) === path || isVouchedFor(route));
    return [...found, ...valid.flat().flatMap(entryOf)];
  });
  return { entries, packages: [...packages] };
}

export const pathsNamedIn = (text: string): string[] =>
  (text.match(/(?<![\w./])\/(?:etc|var\/www)\/[\w./@+-]+/g) ?? []).map((path) => resolve(path));

export const isSmall = (path: string): boolean =>
  [...filesBelow(leadsTo(path))].length < namedFilesMax;

/** Returns the administrator's own files that settings name. They may be read only on demand. */
function namedIn(files: readonly string[], isSettled: (path: string) => boolean, dpkg: Packages) {
  const named = [...textsOf(files)]
    .flatMap(([file, text]) =>
      pathsNamedIn(text.replace(/\s#.*/g, '')).filter(
        (path) => !isSettled(path) && mayName(file, path),
      ),
    )
    .filter((path) => !isCommonFolder(path) && existsSync(path) && isSmall(path));
  return [...dpkg.ownersOf(named)].flatMap(([path, owners]) => (owners.length > 0 ? [] : path));
}

/** Returns those of the paths that still exist, with their directory in the place of many files. */
function gathered(paths: readonly string[]): string[] {
  const present = [...new Set(paths)].filter((path) => statOf(path) !== null);
  const counts = new Map<string, number>();
  for (const folder of present.map(dirname)) counts.set(folder, (counts.get(folder) ?? 0) + 1);
  const full = [...counts].filter(
    ([folder, count]) =>
      count >= manyFiles && !isCommonFolder(folder) && !/^\/(?:etc|usr)\//.test(folder),
  );
  return outermostOf([...present, ...full.map(([folder]) => folder)]);
}

/** `open` are further files that the application has open for writing. */
export function usageOf(order: UsageOrder, open: readonly string[], dpkg = new Packages()): Usage {
  const log = parseAccessLog(textOf(order.log));
  const writes = [...log.writes, ...open].flatMap((path) => byName(path, order) ?? ofWrite(path));
  const data = outermostOf(pathsWith(writes, 'written', 'stray'));
  const expected = (order.expected ?? []).map((path) => [path, []] as const);
  const { entries: reads, packages } = ofReads(
    new Map([...expected, ...log.reads]),
    data,
    order,
    dpkg,
  );
  const known = order.learned.paths;
  const used = [...new Set(pathsWith(reads, 'read', 'compared'))];
  const named = namedIn(
    [...log.reads.keys()].filter((path) => path.startsWith('/etc/') && isWithin(path, used)),
    (path) =>
      byName(path, order) !== null || isWithin(path, [...order.compared, ...known, ...data]),
    dpkg,
  );
  const paths = gathered([...pathsWith(reads, 'read'), ...named]).filter(
    (path) => !isWithin(path, known),
  );
  // The list only grows, but what has been ignored or replicated since makes room on it.
  const settled = [...order.dirs, ...order.ignored];
  const counted = known.filter((path) => !isWithin(path, settled));
  const [excess] = paths.splice(Math.max(0, learnedMax - counted.length));
  // A log or a cache among an application's code would never be the same on both servers.
  const equal = [...order.compared, ...known, ...paths];
  const ignored = [...new Set(pathsWith(writes, 'disposable', 'generated'))]
    .filter((path) => isWithin(dirname(path), equal) && existsSync(path))
    .slice(0, Math.max(0, learnedMax - order.learned.ignored.length));
  const learned = merged(order.learned, { paths, ignored, packages });
  const each = (rule: FileRule, all: readonly string[]) => all.map((path) => ({ path, rule }));
  const entries = [
    ...each('replicated', order.dirs),
    ...each('compared', order.compared),
    ...each('ignored', order.ignored),
    ...each('read', keptEqualBy(order, learned).paths.slice(order.compared.length)),
    ...each('tooMany', excess === undefined ? [] : [dirname(excess)]),
    ...writes.filter(({ path, rule }) => rule !== 'written' || data.includes(path)),
    // Python has byte code in every folder, which would fill the list.
    ...reads.filter(({ path, rule }) => rule !== 'read' && !path.endsWith('/__pycache__')),
  ];
  return {
    entries: [...new Map(entries.map((one) => [one.rule + one.path, one])).values()],
    learned,
    installed: dpkg.installedOf(learned.packages),
    unsaved: outermostOf(pathsWith(writes, 'ignored', 'disposable', 'identity'))
      .filter((path) => !isWithin(path, volatile))
      .sort(),
    isComplete: log.isComplete,
    isEmpty: log.reads.size === 0,
  };
}
