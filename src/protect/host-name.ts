/** Gives an application whose data depends on the name of this server the same name on the other one. */
import { lookup, lookupService } from 'node:dns/promises';
import { readFileSync } from 'node:fs';
import { open, readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { namedAfter, nameLibrary } from '../machine/inspection/host-name.ts';
import { orNull, textOf } from '../machine/places.ts';
import { environmentOf } from '../machine/jobs/guard.ts';
import type { HostName } from '../machine/jobs/scope.ts';
import type { RunningService } from '../contract/agent.ts';
import type { PresetFile } from '../presets/preset.ts';
import { ifMissing, replaceFile } from '../system/durable.ts';
import { packageRoot } from '../system/version.ts';
import { quoted, type Unit, unique } from './commands.ts';

export interface Naming extends HostName {
  /** The file that shows the dependence. */
  readonly path: string;
  /** Why the application cannot be given a name, or null if it can. */
  readonly obstacle: string | null;
  /** Each service with the libraries that it is to load first. */
  readonly units: readonly { readonly id: string; readonly preload: string }[];
}

export const dropInName = 'holdfast-name.conf';
const dropInOf = (unit: string): string => `/etc/systemd/system/${unit}.d/${dropInName}`;
/** The entry of the auxiliary vector that makes the loader ignore LD_PRELOAD. */
const atSecure = 23n;

function variableOf({ field }: Unit, name: string): string | undefined {
  const found = new RegExp(`(?:^| )(?:"${name}=([^"]*)"|${name}=(\\S*))`).exec(
    field('Environment'),
  );
  return found?.[1] ?? found?.[2];
}

async function ownName(): Promise<HostName> {
  const name = hostname();
  const found = await lookup(name)
    .then(({ address }) => lookupService(address, 0))
    .catch(() => null);
  return { name, full: found?.hostname.startsWith(`${name}.`) ? found.hostname : name };
}

async function whyDeaf(pid: number): Promise<string | null> {
  const maps = textOf(`/proc/${pid}/maps`);
  const program = await open(`/proc/${pid}/exe`).catch(() => null);
  if (program === null) return null;
  const buffer = Buffer.concat(await program.createReadStream({ end: 16 << 10 }).toArray());
  // This begins the note with the build id of Go, which makes its system calls itself.
  if (buffer.includes('\x04\0\0\0Go\0\0') || !/\/libc[.-]/.test(maps))
    return 'does not ask the C library for it';
  const bytes = Uint8Array.from(orNull(() => readFileSync(`/proc/${pid}/auxv`)) ?? []);
  const vector = new BigUint64Array(bytes.buffer);
  const isSecure = vector.some(
    (key, at) => at % 2 === 0 && key === atSecure && vector[at + 1] !== 0n,
  );
  return isSecure ? 'gains privileges when it starts' : null;
}

async function obstacleOf(unit: Unit, services: readonly RunningService[]): Promise<string | null> {
  const { id, field, words } = unit;
  if (field('RootDirectory') + field('RootImage') !== '') return `${id} has a root of its own`;
  const file = words('EnvironmentFiles').find((one) => /^\s*LD_PRELOAD=/m.test(textOf(one)));
  if (file !== undefined) return `${file} sets LD_PRELOAD`;
  for (const { pid, name } of services.find((one) => one.unit === id)?.processes ?? []) {
    const why = await whyDeaf(pid);
    if (why !== null) return `${name} ${why}`;
  }
  return null;
}

/** Returns null if nothing shows that the data depends on a name. */
export async function namingOf(
  units: readonly Unit[],
  services: readonly RunningService[],
  dirs: readonly string[],
  ignored: readonly string[],
): Promise<Naming | null> {
  // A unit may already have a name, from its module or from an earlier one.
  const [kept] = units.flatMap((unit) => {
    const name = variableOf(unit, 'HOLDFAST_HOST_NAME');
    if (name === undefined) return [];
    return { name, full: variableOf(unit, 'HOLDFAST_HOST_FQDN') ?? name, path: dropInOf(unit.id) };
  });
  const path = kept?.path ?? namedAfter(hostname(), dirs, ignored);
  if (path === null) return null;
  const obstacles = await Promise.all(units.map((unit) => obstacleOf(unit, services)));
  const preloadOf = (unit: Unit): string =>
    unique([...(variableOf(unit, 'LD_PRELOAD')?.match(/[^ :]+/g) ?? []), nameLibrary]).join(':');
  return {
    ...(kept ?? (await ownName())),
    path,
    obstacle: obstacles.find((one) => one !== null) ?? null,
    units: units.map((unit) => ({ id: unit.id, preload: preloadOf(unit) })),
  };
}

export const nameVariables = ({ name, full }: HostName, preload = nameLibrary) => ({
  LD_PRELOAD: preload,
  HOLDFAST_HOST_NAME: name,
  HOLDFAST_HOST_FQDN: full,
});

export function nameFiles(module: string, naming: Naming): PresetFile[] {
  const assignments = (preload?: string): string =>
    Object.entries(nameVariables(naming, preload))
      .map(([key, value]) => `${key}=${quoted(value)}`)
      .join(' ');
  const why = `# The data of ${module} depends on this host name.`;
  return [
    ...naming.units.map(({ id, preload }) => ({
      path: dropInOf(id),
      text: `${why}\n[Service]\nEnvironment=${assignments(preload)}\n`,
    })),
    {
      path: environmentOf(module),
      text: `#!/bin/sh\n${why} This runs a command under it.\nexport ${assignments()}\nexec "$@"\n`,
    },
  ];
}

export const isNameFile = (path: string, module: string): boolean =>
  path.endsWith(`/${dropInName}`) || path === environmentOf(module);

export async function installNameLibrary(): Promise<void> {
  const bytes = await readFile(join(packageRoot, 'build/Release/holdfast-host-name.so'));
  const present = await ifMissing(readFile(nameLibrary), Buffer.alloc(0));
  if (!present.equals(bytes)) await replaceFile(nameLibrary, bytes, 0o644);
}
