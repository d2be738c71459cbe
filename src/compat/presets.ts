/** Presets in the form that they had before they were folders. Their commands run the scripts. */
import { join } from 'node:path';
import { presetOf as findPreset, readPresets, shippedPresets } from '../presets/catalogue.ts';
import type { Preset as Folder, PresetFile } from '../presets/preset.ts';
import { quoted } from '../protect/commands.ts';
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

/** @deprecated Each preset has its own script `inspect`. */
export const inspectionScript = (app: Application): string[] =>
  app.presets.filter(({ scripts }) => 'inspect' in scripts).map((one) => command(one, 'inspect'));
