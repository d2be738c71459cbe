/** Finds the cron jobs and timers of an application, and the scripts that they run. */
import { statSync } from 'node:fs';
import { answerOf } from '../../system/answer.ts';
import { readUnits, type Unit } from '../../system/units.ts';
import { isDisposable, isWithin, orNull } from '../places.ts';
import { mayName } from '../observation/influence.ts';
import { Packages } from '../observation/packages.ts';
import { isAccessSetting, isIdentity, isOfSystem } from '../observation/rules.ts';
import { cronScripts, isCronScript, isCrontab, readCrontabs, readText } from './cron-files.ts';
import { isAtBoot } from './crontab.ts';
import { fullPath } from './inputs.ts';
import { belongs, type Scope } from './scope.ts';

export interface Subject {
  /** Null while it is being planned. */
  readonly module: string | null;
  /** Its units and their workers. */
  readonly units: readonly string[];
  readonly dirs: readonly string[];
  readonly scope: Scope;
}

const timeout = 120_000;
/** Returns the path at which a package would have a unit file, even if the administrator has a copy. */
const asShipped = (path: string): string =>
  path.replace(/^\/(?:etc|lib)(?=\/systemd\/)/, '/usr/lib');

/** Returns the packages that contain these units, and those that are built from the same source. */
export function familyOf(units: readonly Unit[]): string[] {
  const packages = new Packages();
  const files = units.map(({ field }) => asShipped(field('SourcePath') || field('FragmentPath')));
  return packages.familyOf([...packages.ownersOf(files).values()].flat());
}

export const packagedJobs = (packages: readonly string[]): string[] =>
  packages
    .flatMap((name) => new Packages().pathsOf(name))
    .filter((path) => isCrontab(path) || isCronScript(path) || path.endsWith('.timer'));

export async function runsCron(): Promise<boolean> {
  const names = ['cron.service', 'crond.service', 'cronie.service', 'cron.target'];
  const daemons = await readUnits(names, { properties: ['ActiveState'], timeoutMs: timeout });
  return daemons.some(({ isActive }) => isActive);
}

/** Returns the active units of a type. */
export async function activeUnits(type: string, properties: readonly string[]): Promise<Unit[]> {
  const args = ['list-units', `--type=${type}`, '--state=active', '--plain', '--no-legend'];
  const names = (await answerOf('systemctl', args, { timeout })).match(/^\S+/gm) ?? [];
  return readUnits(names, { properties, timeoutMs: timeout });
}

async function timersOf({ units, scope }: Subject) {
  const timers = await activeUnits('timer', ['Unit', 'FragmentPath', 'UnitFileState']);
  const needs = ['Requires', 'Requisite', 'BindsTo', 'Wants'];
  const services = await readUnits(
    timers.map(({ field }) => field('Unit')),
    { properties: ['User', 'FragmentPath', 'DropInPaths', ...needs], timeoutMs: timeout },
  );
  return timers.flatMap(({ id, field }, at) => {
    const [service, path] = [services[at], field('FragmentPath')];
    const isIgnored = [path, asShipped(path)].some((one) => isWithin(one, scope.ignored));
    if (service === undefined || isIgnored) return [];
    const isRelated =
      scope.users.includes(service.field('User')) ||
      scope.packaged.includes(asShipped(path)) ||
      service.words(...needs).some((unit) => units.includes(unit));
    // Any other one would not outlast a reboot, or is started by another module.
    const isLasting = ['enabled', 'static'].includes(field('UnitFileState'));
    const isOurs = units.includes(id) || (isRelated && isLasting);
    const files = service.words('FragmentPath', 'DropInPaths');
    return { id, path, service: service.id, isOurs, files };
  });
}

/** Returns the absolute paths in commands. */
const pathsIn = (latin1: string): string[] =>
  Buffer.from(latin1, 'latin1')
    .toString()
    .replace(/^\s*#.*/gm, '')
    .match(/(?<![\w/:.$}])\/[^\s"'`;&|<>()%]+/g) ?? [];

/** Returns whether a file is a program or a setting that no package brings to the other server. */
function isOwnScript(path: string): boolean {
  if (/^\/(?:usr\/(?!local\/)|s?bin\/|lib)/.test(path) || isDisposable(path)) return false;
  if (isIdentity(path) || isOfSystem(path) || isAccessSetting(path)) return false;
  const stat = orNull(() => statSync(path));
  const isSource = /\.(?:sh|py|php|pl|rb|m?js|jar|conf|cfg|ini|env)$/.test(path);
  return stat?.isFile() === true && (isSource || (stat.mode & 0o111) !== 0);
}

/** A user's crontab must not have root copy what that user cannot read. Only root defines timers. */
const counts = (place: string, path: string): boolean =>
  !place.startsWith('/') || mayName(place, path);

export async function findJobs(subject: Subject) {
  const { module, dirs, scope } = subject;
  const jobs: { place: string; text: string; isOurs: boolean }[] = [];
  /** The files with `@reboot` lines of the application's users. */
  const atBoot = new Set<string>();
  const misguarded = new Set<string>();
  const touches = (text: string): boolean => pathsIn(text).some((path) => isWithin(path, dirs));
  for (const [place, table] of await readCrontabs()) {
    for (const job of table.jobs) {
      const isOurs = belongs(job, place, scope, module);
      // A package brings the programs of its jobs.
      const text = scope.packaged.includes(place) ? '' : job.command;
      if (isAtBoot(job) && scope.users.includes(job.user)) atBoot.add(place);
      else if (isOurs || job.module === null) jobs.push({ place, text, isOurs });
      else if (touches(text) && !isWithin(place, scope.ignored)) misguarded.add(place);
    }
  }
  for (const place of await cronScripts()) {
    const isOurs = scope.packaged.includes(place);
    jobs.push({ place, text: isOurs ? '' : await readText(place), isOurs });
  }
  const allTimers = await timersOf(subject);
  for (const { id, files, isOurs } of allTimers) {
    const texts = await Promise.all(files.filter(isOwnUnit).map(readText));
    jobs.push({ place: id, text: texts.join('\n'), isOurs });
  }
  const counted = jobs.filter(({ place }) => !isWithin(place, scope.ignored));
  const ours = counted.filter(({ isOurs }) => isOurs);
  const timers = allTimers.filter(({ isOurs }) => isOurs);
  const used = [
    ...ours.flatMap(({ place, text }) =>
      pathsIn(text.replace(/>\s*\S+/g, '')).filter(
        (path) => isOwnScript(path) && counts(place, path),
      ),
    ),
    ...timers.flatMap(({ files }) => files.filter(isOwnUnit)),
  ];
  const placesOf = (some: typeof jobs): string[] => [...new Set(some.map(({ place }) => place))];
  return {
    timers,
    atBoot: [...atBoot],
    /** The files with another module's jobs that mention one of the directories. */
    misguarded: [...misguarded],
    cronFiles: placesOf(ours).filter((place) => place.startsWith('/')),
    /** The files that the other server needs to run the jobs. */
    used: [...new Set(used)].filter((path) => !isWithin(path, [...dirs, ...scope.ignored])),
    commands: ours.map(({ place, text }) =>
      text.replace(fullPath, (path) => (counts(place, path) ? path : '')),
    ),
    /** The jobs of others, usually root, that mention one of the directories. */
    foreign: placesOf(counted.filter(({ isOurs, text }) => !isOurs && touches(text))),
  };
}

const isOwnUnit = (path: string): boolean => /^\/etc\/(?!.*holdfast[^/]*\.conf$)/.test(path);
