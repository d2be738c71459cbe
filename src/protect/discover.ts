/** Finds out what an application consists of. This touches its disks, and so runs in a process of its own. */
import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { isWithin, orNull, textOf } from '../agent/inspection/places.ts';
import type { RunningService } from '../contract/agent.ts';
import type { ProtectOrder } from '../contract/protect.ts';
import { HoldfastError } from '../errors.ts';
import { linesOf, readUnits, shell, type Unit, unique } from './commands.ts';
import {
  belongsToServer,
  directoryAt,
  type FoundDirectory,
  outermost,
  realOf,
  stateOf,
  tenantsOf,
} from './directories.ts';
import { portsOf } from './ports.ts';
import { presetOf, presets as allPresets } from './presets.ts';
import type { Preset } from './presets/preset.ts';
import { findUnit, withRelatives, workersOf } from './units.ts';

export interface DiscoveryOrder {
  readonly order: ProtectOrder;
  readonly services: readonly RunningService[];
}

export type Application = Awaited<ReturnType<typeof discover>>;

const idsOf = (units: readonly Unit[]): string[] => units.map(({ id }) => id);
const programOf = ({ field }: Unit): string => /path=(\S+)/.exec(field('ExecStart'))?.[1] ?? '';

export const wrongValue = (value: string | number, expected: string): HoldfastError =>
  new HoldfastError('HF-PROTECT-006', { value, expected });

function presetFor(unit: Unit, wanted: string | undefined): Preset | undefined {
  if (wanted === undefined) return presetOf(unit.id, programOf(unit));
  const preset = allPresets.find(({ name }) => name === wanted);
  if (preset !== undefined || wanted === 'none') return preset;
  throw wrongValue(
    wanted,
    `one of the presets ${allPresets.map(({ name }) => name).join(', ')} or none`,
  );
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
  const lines = await linesOf('getent', 'passwd', field('User') || '0', ...unique(numbers));
  return unique(lines.map((line) => line.split(':')[0] ?? '')).filter((name) => name !== 'root');
}

async function presetDirectories({ name, directories = [] }: Preset, units: readonly string[]) {
  const paths = directories.map(async (one) =>
    typeof one === 'string' ? [one] : (await shell(one.printedBy, units)).lines,
  );
  return (await Promise.all(paths))
    .flat()
    .flatMap((path) => directoryAt(path.trim(), `preset ${name}`));
}

/** Adds those of `--dir` to the directories that were found, and removes those of `--ignore`. */
function chosenDirectories(
  found: readonly FoundDirectory[],
  { dirs = [] }: ProtectOrder,
  ignored: readonly string[],
) {
  const given = dirs.map((dir) => {
    const [one] = directoryAt(dir, '--dir');
    if (one === undefined) throw wrongValue(dir, 'the absolute path of a directory on this server');
    return one;
  });
  const all = outermost([...given, ...found.filter(({ path }) => !isWithin(path, ignored))]);
  for (const { path, source } of all) {
    // Unasked, this would replace the SSH keys of the other server.
    const isHome = source !== '--dir' && /^\/home(?:\/[^/]+)?$/.test(path);
    if (belongsToServer(path) || isHome) throw new HoldfastError('HF-PROTECT-007', { dir: path });
  }
  return all;
}

/** Returns the files that the command line of a unit names, such as its script and its configuration. */
function filesOf({ words }: Unit): string[] {
  return words('ExecStart')
    .map((word) => word.replace(/^[^/]*=/, ''))
    .filter((path) => /^\/(?:etc|opt|usr)\//.test(path) && orNull(() => statSync(path).isFile()));
}

function configurationOf(unit: Unit): string[] {
  const name = unit.id.replace(/(?:-server)?(?:@.*)?\.\w+$/, '');
  const paths = [
    `/etc/${name}`,
    `/etc/${name}.conf`,
    ...unit.words('EnvironmentFiles'),
    ...filesOf(unit),
  ];
  return paths.filter((path) => path.startsWith('/etc/'));
}

export async function discover({ order, services }: DiscoveryOrder) {
  const named = await Promise.all(order.units.map((name) => findUnit(name, services)));
  const presets = unique(named.flatMap((unit) => presetFor(unit, order.preset) ?? []));
  const companions = await readUnits(presets.flatMap((one) => one.companions ?? []));
  const everywhere = idsOf(await readUnits(presets.flatMap((one) => one.everywhere ?? [])));
  const wanted = [...named, ...companions.filter(({ isActive }) => isActive)];
  const moving = await withRelatives(wanted.filter(({ id }) => !everywhere.includes(id)));
  const units = idsOf(moving);
  const working = [...moving, ...(await workersOf(moving))];
  if (everywhere.length === 0 && !working.some(({ isActive }) => isActive)) {
    throw new HoldfastError('HF-PROTECT-002', { units: idsOf(named).join(' ') });
  }
  const isUnknown = (unit: Unit): boolean =>
    !idsOf(companions).includes(unit.id) &&
    presetFor(unit, order.preset)?.directories === undefined;
  const hasUnknown = named.some(isUnknown);
  const unknown = hasUnknown ? working.filter(isUnknown) : [];
  const isStateless =
    !hasUnknown && !order.dirs?.length && presets.every(({ mode }) => mode === 'farm');
  const isFarm = order.farm ?? isStateless;
  const others = services.flatMap(({ unit }) =>
    unit === null || idsOf(working).includes(unit) ? [] : [unit],
  );
  const found = await Promise.all([
    ...presets.map((preset) => presetDirectories(preset, units)),
    ...unknown.map(async (unit) => stateOf(unit, await usersOf(unit, services), others)),
  ]);
  const left = (order.ignore ?? []).map((path) => realOf(path) ?? resolve('/', path));
  const directories = isFarm ? [] : chosenDirectories(found.flat(), order, left);
  const isLocal = (path: string): boolean =>
    existsSync(path) &&
    !isWithin(
      path,
      directories.map((one) => one.path),
    );
  const pids = presets.map(async ({ processes }) =>
    processes === undefined ? [] : (await shell(processes, units)).lines,
  );
  const users = unique((await Promise.all(working.map((unit) => usersOf(unit, services)))).flat());
  const compared = [
    ...presets.flatMap((one) => one.compare ?? []),
    ...unknown.flatMap(configurationOf),
    ...(hasUnknown ? users.map((user) => `/etc/${user}`) : []),
  ];
  const guessed = directories.filter(({ source }) => !/^(?:--dir$|preset )/.test(source));
  const syncs = !hasUnknown && !order.dirs?.length && presets.every(({ ack }) => ack === 'fsync');
  return {
    presets,
    units,
    everywhere,
    directories,
    named: idsOf(named),
    mode: isFarm ? ('farm' as const) : ('mirror' as const),
    ack: syncs ? ('fsync' as const) : ('strict' as const),
    hasUnknown,
    /** Other services that would lose a directory on the secondary, where it is read-only. */
    tenants: await tenantsOf(guessed, users, others),
    /** The state that each server of a farm keeps for itself. */
    unshared: isFarm ? outermost(found.flat()).map(({ path }) => path) : [],
    stopped: idsOf(named.filter(({ isActive }) => !isActive)),
    /** These may end when they are idle, because a socket starts them again. */
    onDemand: idsOf(
      moving.filter(
        ({ words }) =>
          words('TriggeredBy').some((one) => one.endsWith('.socket') && units.includes(one)) &&
          presets.length === 0,
      ),
    ),
    users,
    ports: await portsOf(working, services, (await Promise.all(pids)).flat()),
    needed: unique(working.flatMap(filesOf)).filter(isLocal),
    compared: unique(compared).filter(isLocal),
    ignored: unique([...presets.flatMap((one) => one.ignore ?? []), ...left]),
  };
}
