/** Finds out which data the units of a module use. It touches disks, so the agent never runs it. */
import { createHash } from 'node:crypto';
import { lstatSync, readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { parseCgroup } from '../core/checks/services.ts';
import {
  type Copy,
  type DataUse,
  findSubstitute,
  isLog,
  type PathSetting,
  type UsedFile,
} from '../core/protection/data-use.ts';
import { readUnits, type Unit } from '../system/units.ts';
import {
  isDisposable,
  isWithin,
  needsNoCopy,
  orNull,
  readMounts,
  textOf,
  typeAt,
} from './places.ts';
import { filesBelow, isTransient, textsOf } from './samples.ts';

export interface UseOrder {
  readonly node: string;
  readonly units: readonly string[];
  readonly dirs: readonly string[];
  readonly ignored: readonly string[];
  /** The files and folders of the application's configuration. */
  readonly configuration: readonly string[];
  /** The paths that are kept equal, even if this server lacks them. */
  readonly kept?: readonly string[];
  /** What the application used on the other server, if it is to be compared with that. */
  readonly reference: DataUse | null;
  /** When clients were let in, or null if there are none. */
  readonly openedWallMs: number | null;
}

const limits = { settings: 2000, processes: 100, descriptors: 500 };
/** So many files of each directory, and so many settings, travel to the other server. */
const reportedMax = 60;
/** The times of files come from a coarse clock. */
const tickMs = 20;

const real = (path: string): string => orNull(() => realpathSync.native(path)) ?? path;

export const copyAt = (dirs: readonly string[]): Copy => ({
  dirs: dirs.map(real),
  kindOf: (path) => orNull(() => (statSync(path).isDirectory() ? 'folder' : 'file')),
});

/** Reads properties of units, and of those that do their work. */
export async function withWorkers(
  names: readonly string[],
  more: readonly string[],
): Promise<Unit[]> {
  const query = { properties: ['ActiveState', 'ConsistsOf', ...more], timeoutMs: 60_000 };
  const units = await readUnits(names, query);
  return [
    ...units,
    ...(await readUnits(
      units.flatMap(({ words }) => words('ConsistsOf')),
      query,
    )),
  ];
}

/** Returns what a process has open in the directories, and what it can write to elsewhere. */
function openFiles(pid: string, dirs: readonly string[]): string[] {
  const descriptors = orNull(() => readdirSync(`/proc/${pid}/fd`)) ?? [];
  const opened = descriptors.slice(0, limits.descriptors).flatMap((fd) => {
    const link = `/proc/${pid}/fd/${fd}`;
    const path = orNull(() => readlinkSync(link)) ?? '';
    if (Number(fd) <= 2 || !path.startsWith('/')) return [];
    return isWithin(path, dirs) || orNull(() => lstatSync(link).mode & 0o200) ? path : [];
  });
  const mapped = textOf(`/proc/${pid}/maps`).matchAll(/^\S+ r(.).s [^/\n]*(\/.*)$/gm);
  return [
    ...opened,
    ...[...mapped].flatMap(([, mode, path = '']) =>
      mode === 'w' || isWithin(path, dirs) ? path : [],
    ),
  ];
}

function usedFiles(order: UseOrder, pids: readonly string[], startedWallMs: number): UsedFile[] {
  const { dirs, ignored, openedWallMs } = order;
  const found = new Map<string, UsedFile>();
  const add = (path: string, isOpen: boolean): void => {
    const dir = dirs.find((one) => isWithin(path, [one]));
    if (dir === undefined ? isDisposable(path) || isLog(path) : isTransient(path.slice(dir.length)))
      return;
    const stat = found.has(path) || isWithin(path, ignored) ? null : orNull(() => statSync(path));
    if (!stat?.isFile()) return;
    const isEarly =
      openedWallMs === null || (stat.mtimeMs >= startedWallMs && stat.mtimeMs < openedWallMs);
    found.set(path, { path, isOpen, isEarly });
  };
  const open = new Set(pids.flatMap((pid) => openFiles(pid, dirs)));
  for (const path of [...open].sort((a, b) => a.length - b.length)) add(path, true);
  for (const { path, stat } of dirs.flatMap((dir) => [...filesBelow(dir)])) {
    // chown changes only the one time, and the other may come from the clock of the other server.
    if (Math.min(stat.ctimeMs, stat.mtimeMs) >= startedWallMs) add(path, false);
  }
  return [...found.values()];
}

/** Returns the paths that configuration files name, and those that processes were started with. */
export function pathSettings(
  { configuration, dirs }: Pick<UseOrder, 'configuration' | 'dirs'>,
  pids: readonly string[] = [],
): PathSetting[] {
  const files = [...textsOf(configuration)];
  const started = pids.flatMap((pid) =>
    ['cmdline', 'environ'].map(
      (name) => [name, textOf(`/proc/${pid}/${name}`).replaceAll('\0', ' ')] as const,
    ),
  );
  const mounts = readMounts();
  const found = new Map<string, PathSetting>();
  for (const [source, text] of [...started, ...files]) {
    for (const [, word, named = ''] of text.matchAll(
      /\b(\w+)[ \t"'=:>(,]+(?=\/*((?:\/[\w.@+-]+)+))/g,
    )) {
      if (found.size >= limits.settings) break;
      const key = createHash('sha256').update(`${source} ${word}`).digest('hex').slice(0, 6);
      // A file system of another server may hang, and each release moves a link in the mirror.
      const isKept = needsNoCopy(typeAt(mounts, named)) || isWithin(named, dirs);
      found.set(key + named, { key, path: isKept ? named : real(named) });
    }
  }
  return [...found.values()];
}

function abridged(use: DataUse, dirs: readonly string[]): DataUse {
  const dirOf = (path: string) => dirs.find((dir) => isWithin(path, [dir]));
  const keys = new Set(use.settings.filter(({ path }) => dirOf(path)).map(({ key }) => key));
  return {
    ...use,
    files: [...dirs, undefined].flatMap((dir) =>
      use.files.filter(({ path }) => dirOf(path) === dir).slice(0, reportedMax),
    ),
    settings: use.settings.filter(({ key }) => keys.has(key)).slice(0, reportedMax),
  };
}

/** Returns what the units use, and what of that takes the place of the reference's data. */
export async function examineUse(order: UseOrder) {
  const { node, reference } = order;
  const copy = copyAt(order.dirs);
  const since = 'InactiveExitTimestampMonotonic';
  const units = (await withWorkers(order.units, [since, 'MainPID'])).filter(
    ({ isActive }) => isActive,
  );
  const bootWallMs = Date.now() - Number(process.hrtime.bigint()) / 1e6;
  const startedWallMs =
    bootWallMs + Math.min(...units.map(({ field }) => Number(field(since)) / 1000));
  const owners = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => ({ pid, group: parseCgroup(textOf(`/proc/${pid}/cgroup`)) }));
  const pids = units.flatMap(({ id }) =>
    owners
      .flatMap(({ pid, group }) => (group !== 'session' && group?.unit === id ? pid : []))
      .slice(0, limits.processes),
  );
  const use: DataUse = {
    node,
    identity: [hostname().replace(/\..*/, ''), textOf('/etc/machine-id').trim()],
    files: usedFiles({ ...order, dirs: copy.dirs }, pids, startedWallMs - tickMs),
    settings: pathSettings(
      order,
      units.map(({ field }) => field('MainPID')),
    ),
  };
  return {
    use: abridged(use, copy.dirs),
    substitute: reference && findSubstitute(reference, use, copy),
  };
}
