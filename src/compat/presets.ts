/** Presets in the form that they had before they were folders. Their commands run the scripts. */
import { join } from 'node:path';
import { presetOf as findPreset, readPresets, shippedPresets } from '../presets/catalogue.ts';
import type { Preset as Folder, PresetFile } from '../presets/preset.ts';
import { quoted } from '../protect/commands.ts';
import { type Design, moduleArchive as archiveOf } from '../protect/design.ts';
import type { Application } from '../protect/discover.ts';
import { packageRoot } from '../system/version.ts';

export type { PresetFile };
export type Command = string;

export interface Prerequisite {
  readonly check: Command;
  readonly problem: string;
  readonly remedy: string;
  readonly needsCopy?: true;
}

const hookFiles = {
  beforeStart: 'before_start',
  afterStart: 'after_start',
  afterStop: 'after_stop',
  onStandby: 'start_second',
};
export type Hooks = { readonly [Name in keyof typeof hookFiles]?: Command };

/** @deprecated A preset is a folder. */
export interface Preset extends Partial<Omit<Folder, 'directories'>> {
  readonly name: string;
  readonly units: readonly string[];
  readonly program?: string;
  readonly mode: 'farm' | 'mirror';
  readonly directories?: readonly (string | { readonly printedBy: Command })[];
  readonly processes?: Command;
  readonly ready?: { readonly port: number } | { readonly exec: Command };
  readonly hooks?: Hooks;
  readonly accounts?: Command;
  readonly prerequisites?: readonly Prerequisite[];
}

export const soundConfiguration = (test: Command, check = test): Prerequisite => ({
  check,
  problem: 'The application rejects its configuration.',
  remedy: `Correct what \`${test}\` names.`,
  needsCopy: true,
});

const command = ({ folder }: Folder, script: string): Command =>
  `SAFEUSERBIN=${quoted(packageRoot)} HOLDFAST_STATE=\${HOLDFAST_STATE:-ALONE} ${quoted(join(folder, script))}`;

function former(preset: Folder) {
  const { scripts, checks, programs: [program] = [], mode = 'mirror', units = [] } = preset;
  const inspect = command(preset, 'inspect');
  const port = checks?.find((one) => one.port !== undefined)?.port;
  const hooks = Object.entries(hookFiles).filter(([, file]) => file in scripts);
  const printed = mode === 'farm' ? [] : [{ printedBy: `${inspect} | sed -n 's/^data //p'` }];
  const check = `said=$(${inspect}) && ! echo "$said" | grep -qE '^(missing|risk) '`;
  const shaped: Preset = {
    ...{ ...preset, units, mode },
    ...(program !== undefined && { program }),
    ...(port !== undefined && mode !== 'farm' && { ready: { port } }),
    ...('ready' in scripts && { ready: { exec: command(preset, 'ready') } }),
    ...(program === 'podman' && { processes: `${inspect} | sed -n 's/^process //p'` }),
    directories: [...(preset.directories ?? []), ...printed],
    hooks: Object.fromEntries(hooks.map(([name, file]) => [name, command(preset, file)])),
    prerequisites: [soundConfiguration(inspect, check)],
  };
  return shaped as Preset & Folder;
}

/** @deprecated Presets are the folders in presets/. */
export const presets = (await readPresets(null, [shippedPresets])).map(former);

export const presetOf = (unit: string, program = '') =>
  findPreset(presets, unit, program) as (Preset & Folder) | undefined;

const named = (name: string) => presets.find((one) => one.name === name) as Preset & Folder;
export const apache = named('apache');
export const gateway = named('gateway');
export const haproxy = named('haproxy');
export const mail = named('mail');
export const mariadb = named('mariadb');
export const mosquitto = named('mosquitto');
export const nfs = named('nfs');
export const nginx = named('nginx');
export const podman = named('podman');
export const postgresql = named('postgresql');
export const redis = named('redis');
export const samba = named('samba');

type FormerApplication = Omit<Application, 'presets'> & {
  readonly presets: readonly (Preset | Folder)[];
};

const isFolder = (preset: Preset | Folder): preset is Folder => preset.scripts !== undefined;

/** Returns the lines of an inspection for a preset that a program has made of commands. */
function linesOf({ prerequisites = [], accounts, directories = [] }: Preset): string[] {
  const numbers = 'while read -r name; do echo "$name=$(id -u -- "$name" || echo none)"; done';
  const users = `echo "alike the numbers of the application's users:"`;
  const searches = directories.flatMap((one) => (typeof one === 'string' ? [] : one.printedBy));
  const data = `grep ^/ | sed 's|$|/|' | xargs -rd '\\n' readlink -e | sed 's/^/data /'`;
  return [
    ...prerequisites.map(
      ({ check, problem, remedy }) =>
        `( ${check} ) >/dev/null 2>&1 || echo "$word" ${quoted(`${problem} ${remedy}`)}`,
    ),
    ...(accounts === undefined ? [] : [`${users} $( ( ${accounts} ) | sort | ${numbers})`]),
    ...searches.map((search) => `[ "$word" = missing ] || ( ${search} ) | ${data}`),
  ];
}

/** @deprecated Each preset has its own script `inspect`. */
export function inspectionScript(app: FormerApplication): string[] {
  const lines = app.presets.flatMap((one) => {
    if (!isFolder(one)) return linesOf(one);
    return 'inspect' in one.scripts ? `${command(one, 'inspect')} || exit` : [];
  });
  if (lines.length === 0) return [];
  const given = app.directories.filter(({ source }) => source === '--dir').map(({ path }) => path);
  const word = '[ "$HOLDFAST_STATE" = SECOND ] && word=missing || word=risk';
  return [`DIRS=${quoted(given.join('\n'))}`, word, ...lines, 'exit 0'];
}

function asFolder(preset: Preset | Folder, app: FormerApplication): Folder {
  if (isFolder(preset)) return preset;
  const inspection = inspectionScript({ ...app, presets: [preset] });
  const scripts: Record<string, string> = {
    inspect: ['#!/bin/sh', 'echo ok The preset was asked.', ...inspection, ''].join('\n'),
  };
  for (const [name, hook] of Object.entries(preset.hooks ?? {}))
    scripts[hookFiles[name as keyof Hooks]] = `#!/bin/sh\n${hook}\n`;
  return { ...preset, folder: '', directories: [], files: preset.files ?? [], scripts };
}

/** Also accepts presets that are made of commands. */
export function moduleArchive({
  app,
  ...design
}: Omit<Design, 'app'> & { readonly app: FormerApplication }) {
  const folders = app.presets.map((one) => asFolder(one, app));
  return archiveOf({ ...design, app: { ...app, presets: folders } });
}
