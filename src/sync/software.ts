/** Names the packages and locales that a server lacks, and installs them. */
import { appendFileSync, existsSync, rmSync } from 'node:fs';
import * as z from 'zod';
import type { Stock } from '../contract/protection.ts';
import { HoldfastError } from '../errors.ts';
import { writeDurable } from '../system/durable.ts';
import { execute } from '../system/spawn.ts';
import { textOf } from '../machine/places.ts';
import { Packages, plainName } from '../machine/observation/packages.ts';
import { change, programOptions, query } from './programs.ts';

export interface Software {
  /** The version of each package. */
  readonly packages: Readonly<Record<string, string>>;
  readonly locales: readonly string[];
}

export const Lack = z.object({
  kind: z.enum(['package', 'locale']),
  name: z.string().regex(/^\w[\w.+@-]*$/),
  version: z.string().regex(/^[\w.+~:-]*$/),
  /** The version that this server has instead. */
  present: z.string().nullable(),
  /** False if that one is newer, because nothing is downgraded. */
  isInstallable: z.boolean(),
});
export type Lack = z.infer<typeof Lack>;

/** Spells a locale as `locale -a` does: de_DE.UTF-8 becomes de_DE.utf8. */
const localeName = (name: string): string =>
  name.replace(/\.[^@]*/, (charset) => charset.toLowerCase().replace(/[-_]/g, ''));

async function versionsOf(names: readonly string[]): Promise<Record<string, string>> {
  if (names.length === 0 || !new Packages().exist) return {};
  const format = ['db:Status-Status', 'Package', 'Version'].map((field) => `\${${field}}`);
  const lines = await query('dpkg-query', ['-Wf', `${format.join(' ')}\n`, '--', ...names], 1);
  const rows = lines.map((line) => line.split(' '));
  return Object.fromEntries(
    rows.flatMap(([state = '', name = '', version = '']) =>
      /^(?:installed|triggers-)/.test(state) ? [[name, version]] : [],
    ),
  );
}

/** Returns the packages of the plug-ins that a preset has named, which may never have been loaded. */
async function providersOf(names: readonly string[], known: readonly string[]): Promise<string[]> {
  if (names.length === 0 || !new Packages().exist) return [];
  const endsOf = (name: string): string[] => [`/${name}.so`, `/${name}.control`];
  const patterns = names.flatMap(endsOf).map((end) => `*${end}`);
  const lines = await query('dpkg-query', ['-S', '--', ...patterns], 1);
  // Other programs have plug-ins of the same names.
  const stem = (name: string): string => /^[a-z]*/.exec(name)?.[0] ?? '';
  return names.flatMap((name) => {
    const owners = lines.filter((line) => endsOf(name).some((end) => line.endsWith(end)));
    const related = owners.map(plainName).filter((one) => known.map(stem).includes(stem(one)));
    // With several versions of the application, the preset's own message has to do.
    return new Set(related).size === 1 ? related : [];
  });
}

const presentLocales = async (wanted: readonly string[]): Promise<string[]> =>
  wanted.length === 0 ? [] : (await query('locale', ['-a'])).map(localeName);

/** Describes those of these packages and locales that this server has. */
export async function softwareOf(
  packages: readonly string[],
  locales: readonly string[],
  stocks: readonly Stock[],
): Promise<Software> {
  const needed = (isLocale: boolean): string[] =>
    stocks.flatMap(({ word, kind, names }) =>
      word === 'needs' && (kind === 'the locale') === isLocale ? names : [],
    );
  const known = [...new Set(packages.map(plainName))];
  const wanted = [...locales, ...needed(true)].map(localeName);
  return {
    packages: await versionsOf([...known, ...(await providersOf(needed(false), known))]),
    locales: (await presentLocales(wanted)).filter((name) => wanted.includes(name)),
  };
}

export async function lacksOf({ packages, locales }: Software): Promise<Lack[]> {
  const [versions, generated] = await Promise.all([
    versionsOf(Object.keys(packages)),
    presentLocales(locales),
  ]);
  const lacks: Lack[] = [];
  for (const [name, version] of Object.entries(packages)) {
    const present = versions[name] ?? null;
    if (present === version) continue;
    const order = ['--compare-versions', present ?? '', 'lt', version];
    const isInstallable = (await execute('dpkg', order, programOptions)).error === null;
    lacks.push({ kind: 'package', name, version, present, isInstallable });
  }
  for (const name of locales.filter((one) => !generated.includes(one)))
    lacks.push({ kind: 'locale', name, version: '', present: null, isInstallable: true });
  return lacks;
}

const policy = '/usr/sbin/policy-rc.d';
/** It allows everything, so that it does no harm if a crash leaves it behind. */
const placeholder = '#!/bin/sh\n# `holdfast sync` mounts its own policy over this file.\nexit 0\n';

/**
 * Runs apt where the replicas are empty directories in memory, and where neither invoke-rc.d nor
 * systemctl starts anything. The arguments are those directories, `--`, and the packages.
 */
const confinedApt = String.raw`
  while [ "$1" != -- ]; do
    [ ! -d "$1" ] || mount -t tmpfs -o "$(stat -c uid=%u,gid=%g,mode=%a "$1")" tmpfs "$1"
    shift
  done
  refusal=$(mktemp ${policy}.XXXXXX)
  printf '#!/bin/sh\nexit 101\n' >"$refusal"; chmod 755 "$refusal"
  mount --bind "$refusal" ${policy}; rm "$refusal"
  export SYSTEMD_OFFLINE=1 DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 LC_ALL=C.UTF-8
  install() {
    apt-get install -qy --no-remove -o DPkg::Lock::Timeout=300 -o DPkg::Options::=--force-confold "$@"
  }
  exec </dev/null >/dev/null
  dpkg --force-confold --configure -a || true
  install --download-only "$@" 2>&1 || apt-get update -q || true
  install --simulate "$@" 2>&1 || set -- $(printf '%s\n' "$@" | cut -d = -f 1)
  install "$@"`;

async function installPackages(words: readonly string[], replicas: readonly string[]) {
  if (!existsSync(policy)) writeDurable(policy, placeholder, 0o755);
  const shell = ['sh', '-ec', confinedApt, 'sh', ...replicas, '--', ...words];
  const shown = `apt-get install ${words.join(' ')}`;
  try {
    await change('unshare', ['--mount', '--propagation', 'slave', ...shell], shown);
  } finally {
    if (textOf(policy) === placeholder) rmSync(policy);
  }
}

async function generateLocales(names: readonly string[]): Promise<void> {
  const supported = textOf('/usr/share/i18n/SUPPORTED').split('\n');
  for (const name of names) {
    const line = supported.find((one) => {
      const [locale = '', charset] = one.split(' ');
      return [locale, `${locale}.${charset}`].map(localeName).includes(name);
    });
    if (line === undefined)
      throw new HoldfastError('HF-SYNC-007', {
        command: 'locale-gen',
        reason: `${name} is unknown`,
      });
    // Without this line, the next upgrade of the C library would remove the locale.
    if (!textOf('/etc/locale.gen').split('\n').includes(line))
      appendFileSync('/etc/locale.gen', `\n${line}\n`);
  }
  await change('locale-gen', ['--keep-existing']);
}

/** Installs the versions that the other server has, or the present ones if those have left the archive. */
export async function install(lacks: readonly Lack[], replicas: readonly string[]): Promise<void> {
  const locales = lacks.filter(({ kind }) => kind === 'locale').map(({ name }) => name);
  const words = lacks
    .filter(({ kind, isInstallable }) => kind === 'package' && isInstallable)
    .map(({ name, version }) => `${name}=${version}`);
  if (locales.length > 0 && !existsSync('/usr/sbin/locale-gen')) words.push('locales');
  if (words.length > 0) await installPackages(words, replicas);
  if (locales.length > 0) await generateLocales(locales);
}
