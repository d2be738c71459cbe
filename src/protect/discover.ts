/** Finds out what an application consists of. This touches its disks, and so runs in a process of its own. */
import { existsSync } from 'node:fs';
import { type BackendSearch, backendsOf } from '../machine/inspection/backends.ts';
import { isWithin, textOf } from '../machine/places.ts';
import { outermostOf } from '../machine/observation/learned.ts';
import { isAccessSetting, isCommonFolder, isEngine, treeOf } from '../machine/observation/rules.ts';
import type { RunningService } from '../contract/agent.ts';
import type { ProtectOrder } from '../contract/protect.ts';
import { HoldfastError } from '../errors.ts';
import type { Finding } from '../module/prerequisites.ts';
import { inspectPreset } from '../presets/ask.ts';
import { namesUnit, presetOf, readPresets } from '../presets/catalogue.ts';
import type { Preset } from '../presets/preset.ts';
import { safeRealPath } from '../system/safe-path.ts';
import type { Attachments } from './attachments.ts';
import { definitionOf, isOfServer, packagedConfiguration, packagesOf } from './belongings.ts';
import { codeOf, commandFilesOf, sitesIn, widerThan } from './boundary.ts';
import { accountsOf, readUnits, type Unit, unique } from './commands.ts';
import {
  belongsToServer,
  directoryAt,
  type FoundDirectory,
  meantBy,
  outermost,
  ownedBy,
  stateOf,
  tenantsOf,
} from './directories.ts';
import type { FoundGuest } from './guest-plan.ts';
import { portsOf } from './ports.ts';
import { problemsIn } from './preset-findings.ts';
import { findUnit, withRelatives, workersOf } from './units.ts';

export interface DiscoveryOrder {
  readonly order: ProtectOrder;
  readonly services: readonly RunningService[];
}

export type Application = Awaited<ReturnType<typeof discover>> & {
  readonly attachments?: Attachments;
  readonly guest?: FoundGuest;
};

const idsOf = (units: readonly Unit[]): string[] => units.map(({ id }) => id);
const pathsOf = (dirs: readonly FoundDirectory[]): string[] => dirs.map(({ path }) => path);
const programOf = ({ field }: Unit): string => /path=(\S+)/.exec(field('ExecStart'))?.[1] ?? '';

export const wrongValue = (value: string | number, expected: string): HoldfastError =>
  new HoldfastError('HF-PROTECT-006', { value, expected });

/** Returns a function that gives the preset of a unit. `wanted` is the value of `--preset`. */
async function presetChooser(wanted?: string): Promise<(unit: Unit) => Preset | undefined> {
  const all = await readPresets(wanted === undefined ? null : [wanted]);
  if (wanted === undefined) return (unit) => presetOf(all, unit.id, programOf(unit));
  if (all.length > 0 || wanted === 'none') return () => all[0];
  const names = (await readPresets()).map(({ name }) => name);
  throw wrongValue(wanted, `one of the presets ${names.join(', ')} or none`);
}

/** Returns the users of a unit and of its processes. Those of DynamicUser= exist only while it runs. */
async function usersOf(
  { id, field }: Unit,
  services: readonly RunningService[],
): Promise<string[]> {
  if (field('DynamicUser') === 'yes') return [];
  const processes = services.find(({ unit }) => unit === id)?.processes ?? [];
  const numbers = processes.map(
    ({ pid }) => /^Uid:\s+\d+\s+(\d+)/m.exec(textOf(`/proc/${pid}/status`))?.[1] ?? '0',
  );
  const accounts = await accountsOf('user', [field('User') || '0', ...unique(numbers)]);
  return unique(accounts.map(({ name }) => name)).filter((name) => name !== 'root');
}

function presetDirectories({ name, directories = [] }: Preset, { data = [], uses = [] }: Finding) {
  return [...directories, ...data, ...uses].flatMap((path) => directoryAt(path, `preset ${name}`));
}

/** Returns why the data of a preset is unknown. Only `"directories": []` says that there may be none. */
function doubtsAbout(preset: Preset, finding: Finding, hasDirs: boolean) {
  const { name, directories, mode, scripts } = preset;
  const absent = (directories ?? []).filter((path) => !existsSync(path));
  const problems = [
    ...problemsIn(finding),
    ...absent.map((path) => ({
      problem: `The preset ${name} names the directory ${path}, which does not exist.`,
      remedy: 'Create it, or correct the preset.',
    })),
  ];
  const isExpected = directories === undefined ? 'inspect' in scripts : directories.length > 0;
  const isLost = isExpected && mode !== 'farm' && presetDirectories(preset, finding).length === 0;
  if (problems.length > 0 || hasDirs || !isLost) return problems;
  const problem = `The preset ${name} has found no directory with data.`;
  return [{ problem, remedy: 'Name the directory with --dir.' }];
}

/** Adds those of `--dir` to the directories that were found, and removes those of `--ignore`. */
function chosenDirectories(
  found: readonly FoundDirectory[],
  { dirs = [] }: ProtectOrder,
  ignored: readonly string[],
  volumes: readonly string[],
) {
  const given = dirs.map((dir) => {
    const [one] = directoryAt(dir, '--dir');
    if (one === undefined) throw wrongValue(dir, 'the absolute path of a directory on this server');
    return one;
  });
  const all = outermost([...given, ...found.filter(({ path }) => !isWithin(path, ignored))]);
  for (const { path, given: named } of all) {
    // A user's link must not choose what the other server gives up.
    if (safeRealPath(named) !== path) throw wrongValue(named, 'a directory that stays in place');
    // Unasked, this would replace the SSH keys of the other server.
    const isHome = /^\/home(?:\/[^/]+)?$/.test(path) && given.every((one) => one.path !== path);
    if (isHome) throw new HoldfastError('HF-PROTECT-043', { dir: path });
    if (belongsToServer(path) && !volumes.includes(path))
      throw new HoldfastError('HF-PROTECT-007', { dir: path });
  }
  return { all, given };
}

const filesOf = (unit: Unit): string[] =>
  commandFilesOf(unit).filter((path) => /^\/(?:etc|opt|usr)\//.test(path));

/** Returns the configuration and the code that units and their packages name. */
function configurationOf(units: readonly Unit[]): string[] {
  const named = units.flatMap((unit) => [
    ...unit.words('ConfigurationDirectory').map((name) => `/etc/${name}`),
    ...unit.words('EnvironmentFiles', 'WorkingDirectory'),
    ...filesOf(unit),
  ]);
  return [
    ...packagedConfiguration(units.map(definitionOf)),
    ...named.filter((path) => /^\/(?:etc|opt)\//.test(path)).map(treeOf),
  ];
}

const hasSocket = ({ words }: Unit, units: readonly string[]): boolean =>
  words('TriggeredBy').some((one) => one.endsWith('.socket') && units.includes(one));

async function backendNotes(
  search: Pick<BackendSearch, 'units' | 'users' | 'configuration'>,
  pids: readonly number[],
  settled: readonly string[],
): Promise<string[]> {
  const units = await backendsOf({ ...search, settled, pids: pids.map(String) });
  return units.map((unit) => `The application uses ${unit}, which would not move with it.`);
}

export async function discover({ order, services }: DiscoveryOrder) {
  const named = await Promise.all(order.units.map((name) => findUnit(name, services)));
  const presetFor = await presetChooser(order.preset);
  const presets = unique(named.flatMap((unit) => presetFor(unit) ?? []));
  const companions = await readUnits(presets.flatMap((one) => one.companions ?? []));
  const everywhere = idsOf(await readUnits(presets.flatMap((one) => one.everywhere ?? [])));
  const wanted = [...named, ...companions.filter(({ isActive }) => isActive)];
  const moving = await withRelatives(wanted.filter(({ id }) => !everywhere.includes(id)));
  const units = idsOf(moving);
  const working = [...moving, ...(await workersOf(moving))];
  if (named.length > 0 && everywhere.length === 0 && !working.some(({ isActive }) => isActive)) {
    throw new HoldfastError('HF-PROTECT-002', { units: idsOf(named).join(' ') });
  }
  const isUnknown = (unit: Unit): boolean => {
    const preset = presetFor(unit);
    if (idsOf(companions).includes(unit.id)) return false;
    if (preset === undefined) return true;
    // A unit of the user's own may run a web server for an application that stores data.
    if (preset.mode === 'farm') return order.preset === undefined && !namesUnit(preset, unit.id);
    return preset.directories === undefined && !('inspect' in preset.scripts);
  };
  const hasUnknown = named.some(isUnknown);
  const unknown = hasUnknown ? working.filter(isUnknown) : [];
  const isStateless =
    !hasUnknown && !order.dirs?.length && presets.every(({ mode }) => mode === 'farm');
  const isFarm = order.farm ?? isStateless;
  const others = services.flatMap(({ unit }) =>
    unit === null || idsOf(working).includes(unit) ? [] : [unit],
  );
  const [port] = (await portsOf(working, services, [])).map((one) => one.port);
  const subject = { units, port: order.port ?? port, isServing: true };
  const answers = await Promise.all(
    presets.map(async (preset) => [preset, await inspectPreset(preset, subject)] as const),
  );
  const known = answers.flatMap((answer) => presetDirectories(...answer));
  const searched = await Promise.all(
    unknown.map(async (unit) => stateOf(unit, await usersOf(unit, services), others)),
  );
  const usersIn = async (some: readonly Unit[]): Promise<string[]> =>
    unique((await Promise.all(some.map((unit) => usersOf(unit, services)))).flat());
  // The preset of a web server knows nothing about the data of its sites.
  const hosts = working.filter((unit) => presetFor(unit)?.mode === 'farm');
  const needless = presets.flatMap((one) => one.ignore ?? []);
  const owned = await ownedBy(await usersIn([...unknown, ...hosts]), others);
  const found = [
    ...known,
    ...searched.flat(),
    ...owned.filter(({ path }) => !isWithin(path, needless)),
  ];
  const unshared = isFarm ? pathsOf(outermost(found)) : [];
  const left = (order.ignore ?? []).map(meantBy);
  const volumes = answers
    .flatMap(([, finding]) => finding.volumes ?? [])
    .filter((path) => !isFarm && !isWithin(path, left));
  const engine = units.findLast(isEngine);
  const hasProblem = answers.some(([, finding]) => problemsIn(finding).length > 0);
  if (engine !== undefined && volumes.length === 0 && !hasProblem)
    throw new HoldfastError('HF-PROTECT-044', { unit: engine });
  const { all: narrow, given } = chosenDirectories(isFarm ? [] : found, order, left, volumes);
  const servers = presets.flatMap(({ mode, compare = [] }) => (mode === 'farm' ? compare : []));
  const code = isFarm ? [] : [...unknown.flatMap(codeOf), ...sitesIn(servers)];
  const data = pathsOf(narrow);
  const { wider, notes } = await widerThan(data, code, pathsOf(given), left, others);
  const directories = outermost([...narrow, ...wider]);
  const isLocal = (path: string): boolean =>
    existsSync(path) && !isWithin(path, pathsOf(directories));
  const pids = answers.flatMap(([, finding]) => finding.processes ?? []);
  const users = await usersIn(working);
  const processes = services
    .filter(({ unit }) => idsOf(working).includes(unit ?? ''))
    .flatMap((one) => one.processes.map(({ pid }) => pid));
  const compared = [
    ...presets.flatMap((one) => one.compare ?? []),
    ...answers
      .flatMap(([, finding]) => finding.compared ?? [])
      .filter((path) => !isAccessSetting(path)),
    ...configurationOf(unknown),
  ].filter((path) => !isOfServer(path) && !isCommonFolder(path));
  const search = { units: idsOf(working), users, configuration: compared };
  if (!isFarm) notes.push(...(await backendNotes(search, processes, [...data, ...left])));
  const certain = pathsOf([...given, ...known]);
  const guessed = narrow.filter(({ path }) => !certain.includes(path));
  const syncs =
    !hasUnknown &&
    given.length === 0 &&
    answers.every(([{ ack }, { unsynced }]) => ack === 'fsync' && unsynced === undefined);
  const doubts = answers.flatMap((answer) => doubtsAbout(...answer, isFarm || given.length > 0));
  return {
    presets,
    units,
    everywhere,
    directories,
    named: idsOf(named),
    mode: isFarm ? ('farm' as const) : ('mirror' as const),
    ack: syncs ? ('fsync' as const) : ('strict' as const),
    hasUnknown,
    ...(doubts.length > 0 && { doubts }),
    ...(notes.length > 0 && { notes }),
    ...(volumes.length > 0 && { volumes }),
    ...(pids.length > 0 && { hasOutsiders: true }),
    /** Other services that would lose a directory on the secondary, where it is read-only. */
    tenants: await tenantsOf(guessed, users, others),
    /** The state that each server of a farm keeps for itself. */
    unshared,
    stopped: idsOf(named.filter(({ isActive }) => !isActive)),
    /** These may end when they are idle, because a socket starts them again. */
    onDemand: presets.length === 0 ? idsOf(moving.filter((unit) => hasSocket(unit, units))) : [],
    users,
    ports: await portsOf(working, services, pids),
    needed: unique(working.flatMap(filesOf)).filter(isLocal),
    compared: outermostOf(compared).filter(isLocal),
    // With --farm, the administrator has chosen that each server keeps its own state.
    ignored: unique([...needless, ...left, ...(order.farm === true ? unshared : [])]),
    ...({ packages: packagesOf(working, processes) } as { packages?: string[] }),
  };
}
