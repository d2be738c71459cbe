/** Finds the files and the accounts that systemd needs to start the units of a module. */
import { readdirSync, readlinkSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { hostSystemd, whyNoSystemd } from '../checkers/systemctl.ts';
import { readUnits, type Unit } from '../system/units.ts';
import { packageBase, packageRoot } from '../system/version.ts';
import { isWithin, orNull } from './places.ts';

export const hasSystemd = (): boolean => whyNoSystemd(hostSystemd) === null;

const commands = ['ExecStartPre', 'ExecStart', 'ExecStartPost', 'ExecReload', 'ExecStop'];
const definitions = ['FragmentPath', 'SourcePath', 'DropInPaths', 'EnvironmentFiles'];
const places = ['WorkingDirectory', 'ReadWritePaths'];
const properties = [
  ...[...commands, ...definitions, ...places, 'ConsistsOf', 'Triggers', 'Environment', 'MainPID'],
  ...['User', 'Group', 'SupplementaryGroups', 'DynamicUser', 'RootDirectory'],
];

const pathsIn = (words: readonly string[]): string[] =>
  words.flatMap((word) => /^[-+!]*(\/.+)/.exec(word)?.[1] ?? []).map((path) => resolve(path));

/** Returns the places for an administrator's version of a unit, which may exist on one server alone. */
export const overridesOf = (id: string): string[] =>
  [id, id.replace(/@.*\./, '@.')]
    .flatMap((name) => [name, `${name}.d`])
    .map((name) => `/etc/systemd/system/${name}`);

function filesOf({ id, field, words }: Unit): string[] {
  const programs = field('RootDirectory') === '' ? words(...commands) : [];
  return [
    ...overridesOf(id),
    // A drop-in for all services belongs to the server.
    ...pathsIn(words(...definitions)).filter((path) => !/\/system\/\w+\.d\//.test(path)),
    // A preset's script belongs to each server's own version of Holdfast.
    ...pathsIn(programs.flatMap((word) => /^path=(.*)/.exec(word)?.[1] ?? [])).filter(
      (path) => !isWithin(path, [packageBase ?? packageRoot]),
    ),
  ];
}

/** A package creates the folder of its logs, but nobody does that for a home-made service. */
function logFoldersOf({ field }: Unit): string[] {
  const folder = `/proc/${field('MainPID')}/fd`;
  return (orNull(() => readdirSync(folder)) ?? [])
    .map((fd) => dirname(orNull(() => readlinkSync(`${folder}/${fd}`)) ?? ''))
    .filter((path) => /^\/var\/log\/(?!journal|private)/.test(path));
}

export async function needsOfUnits(names: readonly string[]) {
  const read = (all: readonly string[]) =>
    Promise.all(all.map((name) => readUnits([name], { properties })));
  const listed = (await read(hasSystemd() ? names : [])).flat();
  const parts = listed.flatMap(({ words }) => words('ConsistsOf', 'Triggers'));
  const units = [...listed, ...(await read(parts)).flat()];
  const fixed = units.filter(({ field }) => field('DynamicUser') !== 'yes');
  return {
    files: units.flatMap(filesOf),
    overrides: units.flatMap(({ id }) => overridesOf(id)),
    folders: units.flatMap((one) => [...pathsIn(one.words(...places)), ...logFoldersOf(one)]),
    users: fixed.flatMap(({ words }) => words('User')),
    groups: fixed.flatMap(({ words }) => words('Group')),
    otherGroups: units.flatMap(({ words }) => words('SupplementaryGroups')),
    locales: units
      .flatMap(({ words }) => words('Environment'))
      .flatMap((word) => /^(?:LANG|LC_\w+)=(.+)/.exec(word)?.[1] ?? []),
  };
}
