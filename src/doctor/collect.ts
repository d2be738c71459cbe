/**
 * Collects the files of one server for a bug report, in a process of its own (system/subprocess.ts). Only what is named
 * here gets into the archive: no keys, no scripts, no settings of applications and none of their data. That rules out the user
 * logs, in which databases quote statements and rows in more ways than a filter could know.
 */
import { lstat, open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { BundlePart } from '../contract/doctor.ts';
import { messageOf } from '../errors.ts';
import { moduleDirs } from '../module/name.ts';
import { writeZip } from '../module/zip.ts';
import type { Paths } from '../system/paths.ts';
import { execute } from '../system/spawn.ts';
import { cleanXml, Redactor } from './redact.ts';
import { findSecrets, readIfThere } from './secrets.ts';
import { type InstalledModule, readModules, readSetup } from './setup.ts';

/** The contents of files, by their names. */
export type Texts = Readonly<Record<string, string>>;

export interface BundleOrder {
  readonly paths: Paths;
  readonly node: string;
  /** What is added to the files of this server. If it is null, they are not collected. */
  readonly own: Texts | null;
  /** What is added outside the folder of this server. */
  readonly others: Texts;
}

const fileBytes = 512 * 1024;
/** The limit for all logs keeps the answer small, since the agent has to pass it on. */
const logBytes = 8 * 1024 * 1024;
const filesPerFolder = 20;

const commands: Readonly<Record<string, readonly [string, ...string[]]>> = {
  system: [
    'cat',
    '/proc/version',
    '/etc/os-release',
    '/proc/uptime',
    '/proc/loadavg',
    '/proc/meminfo',
  ],
  mounts: ['cat', '/proc/self/mountinfo'],
  addresses: ['ip', '-details', '-statistics', 'address'],
  routes: ['ip', 'route', 'show', 'table', 'all'],
  ports: ['ss', '-tulpn'],
  nftables: ['nft', '--terse', 'list', 'ruleset'],
  iptables: ['iptables-save'],
  // What scripts start belongs to the same unit, and may write to syslog.
  unit: [
    'journalctl',
    '--lines=500',
    '--no-pager',
    '--output=short-iso',
    ...['_SYSTEMD_UNIT=holdfast.service', '_TRANSPORT=stdout', '+', 'UNIT=holdfast.service'],
  ],
};

/** Rejects with HF-DOCTOR-051. */
export async function collectFiles({ paths, node, own, others }: BundleOrder): Promise<BundlePart> {
  const modules = await readModules(paths, readSetup(paths).member);
  const files = own && {
    ...own,
    ...(await configurations(paths, modules)),
    ...(await logs(paths, modules)),
    ...(await systemState()),
  };
  // The secrets are read last, so that none in the logs is newer.
  const redactor = new Redactor(await findSecrets(paths, modules));
  const named = Object.entries(files ?? {}).map(
    ([name, text]) => [`${node}/${name}`, text] as const,
  );
  const entries = [...Object.entries(others), ...named].map(([name, text]) => ({
    name,
    directory: false,
    mode: 0o600,
    data: Buffer.from(redactor.file(name, text)),
  }));
  return { zip: Buffer.from(writeZip(entries)).toString('base64') };
}

async function configurations(paths: Paths, modules: readonly InstalledModule[]): Promise<Texts> {
  const texts: Record<string, string> = {};
  const add = (name: string, root: string, stored: string | null, inForce: string | null): void => {
    if (stored !== null) texts[`${name}.xml`] = cleanXml(stored, root);
    if (inForce !== null && inForce !== stored)
      texts[`${name}.in-force.xml`] = cleanXml(inForce, root);
  };
  add(
    'cluster',
    'cluster',
    await readIfThere(paths.clusterXml),
    await readIfThere(paths.formerClusterXml),
  );
  for (const { name, xml } of modules) {
    add(
      `modules/${name}/userconfig`,
      'safe',
      await readIfThere(moduleDirs(paths, name).userconfig),
      xml,
    );
  }
  return texts;
}

async function logs(paths: Paths, modules: readonly InstalledModule[]): Promise<Texts> {
  const folders = [
    { from: paths.log, to: 'log', form: /^(holdfast|replica-.*)\.log(\.1)?$/ },
    ...['journal', 'audit', 'audit-sync', 'deliveries'].map((to) => ({
      from: join(paths.state, to),
      to,
      form: /^events-\d+\.log$/,
    })),
    ...modules.map(({ name }) => ({
      from: moduleDirs(paths, name).state,
      to: `modules/${name}`,
      form: /^((pair|mirror)\.json|runs\.jsonl)$/,
    })),
  ];
  const lists = await Promise.all(
    folders.map(async ({ from, to, form }) =>
      (await newest(from, form)).map((name, rank) => ({
        path: join(from, name),
        name: `${to}/${name}`,
        rank,
      })),
    ),
  );
  const texts: Record<string, string> = {};
  let left = logBytes;
  // The newest file of each folder comes before the older ones of any.
  for (const { path, name } of lists.flat().sort((a, b) => a.rank - b.rank)) {
    if (left <= 0) break;
    const text = await tail(path).catch(messageOf);
    texts[name] = text;
    left -= text.length;
  }
  return texts;
}

/** Links are left out, because they could lead to any file. */
async function newest(folder: string, form: RegExp): Promise<readonly string[]> {
  const files = [];
  for (const name of await readdir(folder).catch(() => [])) {
    const stats = form.test(name) ? await lstat(join(folder, name)).catch(() => null) : null;
    if (stats?.isFile() === true) files.push({ name, ms: stats.mtimeMs });
  }
  return files
    .sort((a, b) => b.ms - a.ms)
    .slice(0, filesPerFolder)
    .map(({ name }) => name);
}

/** It begins with a whole line, because half a secret would not be recognised. */
async function tail(path: string): Promise<string> {
  const file = await open(path);
  try {
    const position = Math.max(0, (await file.stat()).size - fileBytes);
    const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(fileBytes), position });
    const text = buffer.toString('utf8', 0, bytesRead);
    return position === 0 ? text : text.replace(/^[^\n]*/, '[earlier lines are left out]');
  } finally {
    await file.close();
  }
}

async function systemState(): Promise<Texts> {
  const texts: Record<string, string> = {};
  for (const [name, [program, ...args]] of Object.entries(commands)) {
    const { error, stdout } = await execute(program, args, { timeout: 5000, maxBuffer: fileBytes });
    texts[`system/${name}.txt`] =
      error === null ? stdout : stdout.slice(0, stdout.lastIndexOf('\n') + 1) + error.message;
  }
  return texts;
}
