/**
 * Gives users and groups other numbers, together with their files. A journal makes each step
 * repeatable. `usermod` is of no use here: it would follow a home directory into a replica, and
 * cannot exchange two numbers.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { ofServer } from '../contract/protect.ts';
import { HoldfastError } from '../errors.ts';
import { type AccountKind, databases } from '../system/accounts.ts';
import { makePrivateFolder, syncFolder, writeDurable } from '../system/durable.ts';
import { execute } from '../system/spawn.ts';
import { readUnits } from '../system/units.ts';
import { orNull, textOf } from '../machine/places.ts';
import { isAbsent, isUnsafe, withEntry } from '../system/safe-path.ts';
import { AccountDatabase, Renumbering } from './accounts.ts';
import { chunksOf, withFile } from './entry.ts';
import { listOwnedFiles } from './owned-files.ts';
import { change, programOptions, query } from './programs.ts';

export interface RenumberOrder {
  readonly node: string;
  readonly renumberings: readonly Renumbering[];
  /** The copies of mirrors, whose files have the numbers of their primary. */
  readonly replicas: readonly string[];
  /** The directories and the units of the other modules on this server. */
  readonly others: readonly { module: string; dirs: string[]; units: string[] }[];
}

const texts = z.array(z.string());
const Journal = z.object({
  version: z.literal(1),
  renumberings: z.array(Renumbering),
  /** The new number of each user's primary group, where it changes. */
  primaryGroups: z.record(z.string(), z.int()),
  replicas: texts,
  /** The units that have processes with a former number, and all that must run again. */
  units: texts,
  active: texts,
});
type Journal = z.infer<typeof Journal>;

/** The agent starts its helpers again by itself. */
const isHelper = ({ name }: Renumbering): boolean => /^holdfast-(?:console|alerts)$/.test(name);

const renumbered = (all: readonly Renumbering[], kind: AccountKind, number: number): number =>
  all.find((one) => one.kind === kind && one.from === number)?.to ?? number;

/** Returns the processes of this server that have a former number, with their services. */
function processesOf(renumberings: readonly Renumbering[]) {
  const namespaceOf = (pid: string) => orNull(() => fs.readlinkSync(`/proc/${pid}/ns/pid`));
  return fs.readdirSync('/proc').flatMap((pid) => {
    if (!/^\d+$/.test(pid)) return [];
    const group = textOf(`/proc/${pid}/cgroup`);
    // A container keeps its numbers, so it would lose access to a volume that is renumbered.
    const isContained = namespaceOf(pid) !== namespaceOf('self');
    if (isContained && !/docker[-/]|libpod-|lxc\.payload|kubepods/.test(group)) return [];
    const status = textOf(`/proc/${pid}/status`);
    const numbersIn = (lines: RegExp) => status.match(lines)?.join().match(/\d+/g)?.map(Number);
    const numbers = { user: numbersIn(/^Uid:.*/gm), group: numbersIn(/^(?:Gid|Groups):.*/gm) };
    const account = renumberings.find(({ kind, from }) => numbers[kind]?.includes(from));
    if (account === undefined || /^State:\s+Z/m.test(status)) return [];
    const unit = isContained
      ? undefined
      : /^(?:0:|\d+:name=systemd):.*?\/([^/\n]+\.service)(?:\/|$)/m.exec(group)?.[1];
    return { pid: Number(pid), account, unit, program: textOf(`/proc/${pid}/comm`).trim() };
  });
}

/** Returns the services that need a restart. Throws HF-SYNC-008 if something else would suffer. */
export async function checkRenumbering({ node, renumberings, others }: RenumberOrder) {
  const refusal = (account: Renumbering, reason: string) =>
    new HoldfastError('HF-SYNC-008', { ...account, node, reason });
  for (const { module, dirs } of others) {
    for (const account of renumberings) {
      const owned = [account.kind === 'user' ? '-uid' : '-gid', String(account.from)];
      const args = [...dirs, '-maxdepth', '3', '-name', '.holdfast*', '-prune', '-o', ...owned];
      const [file] = dirs.length === 0 ? [] : await query('find', [...args, '-print', '-quit'], 1);
      if (file !== undefined) throw refusal(account, `it owns ${file} of the mirror ${module}`);
    }
  }
  const units = new Set<string>();
  for (const { pid, account, unit, program } of processesOf(renumberings)) {
    // The agent's inspections run programs as the application's user, but only for a moment.
    const isOurs = textOf(`/proc/${pid}/cgroup`) === textOf('/proc/self/cgroup');
    if (isHelper(account) || (isOurs && (await hasEndedSoon(pid)))) continue;
    if (unit === undefined || /^(?:holdfast|sshd?|systemd-networkd)\./.test(unit))
      throw refusal(account, `its process ${pid} (${program}) cannot be restarted, and has to end`);
    units.add(unit);
    const [found] = await readUnits([unit], { properties: ['PartOf'] });
    const names = [unit, ...(found?.words('PartOf') ?? [])];
    const owner = others.find((one) => one.units.some((name) => names.includes(name)));
    if (owner !== undefined)
      throw refusal(account, `the module ${owner.module} runs ${unit} there`);
  }
  return [...units];
}

async function hasEndedSoon(pid: number): Promise<boolean> {
  const wait = ['--pid', String(pid), '--sleep-interval', '0.1', '-f', '/dev/null'];
  return (await execute('tail', wait, { timeout: 3000 })).error === null;
}

async function activeUnits(): Promise<string[]> {
  const args = ['--plain', '--no-legend', '--state=active', '--type=service,socket,path,timer'];
  return (await query('systemctl', ['list-units', ...args])).map(
    (line) => line.split(' ')[0] ?? '',
  );
}

function changeOwner(record: string, renumberings: readonly Renumbering[]): void {
  const [, user, group, bits = '', path = ''] = /^(\d+) (\d+) (\d+) (.*)$/s.exec(record) ?? [];
  const uid = renumbered(renumberings, 'user', Number(user));
  const gid = renumbered(renumberings, 'group', Number(group));
  try {
    withEntry(Buffer.from(path, 'latin1'), (at, stat) => {
      // The name may lead to somebody else's file by now.
      if (![`${user}:${group}`, `${uid}:${gid}`].includes(`${stat.uid}:${stat.gid}`)) return;
      fs.chownSync(at, uid, gid);
      // A change of the owner clears the setuid and setgid bits.
      if (stat.isFile() && bits.length > 3) fs.chmodSync(at, Number.parseInt(bits, 8));
    });
  } catch (error) {
    if (!isAbsent(error) && !isUnsafe(error)) throw error;
  }
}

/** Rewrites /etc/passwd or /etc/group, under the lock that `useradd` and its relatives respect. */
function rewriteDatabase(kind: AccountKind, { renumberings, primaryGroups }: Journal): void {
  const file = `/etc/${databases[kind]}`;
  const lock = `${file}.lock`;
  if (!fs.existsSync(`/proc/${Number.parseInt(textOf(lock), 10)}`))
    fs.rmSync(lock, { force: true });
  fs.writeFileSync(lock, String(process.pid), { flag: 'wx', mode: 0o600 });
  const umask = process.umask(0);
  try {
    const lines = fs.readFileSync(file, 'latin1').split('\n');
    const changed = lines.map((line) => {
      const fields = line.split(':');
      const [name = ''] = fields;
      const own = renumberings.find((one) => one.kind === kind && one.name === name);
      if (own !== undefined) fields[2] = String(own.to);
      if (kind === 'user' && Object.hasOwn(primaryGroups, name))
        fields[3] = String(primaryGroups[name]);
      return fields.join(':');
    });
    writeDurable(file, Buffer.from(changed.join('\n'), 'latin1'), fs.statSync(file).mode & 0o777);
  } finally {
    process.umask(umask);
    fs.rmSync(lock);
  }
}

async function changeNumbers(journal: Journal, folder: string): Promise<void> {
  const list = join(folder, 'files');
  if (!fs.existsSync(list)) await listOwnedFiles(journal.renumberings, journal.replicas, list);
  syncFolder(folder);
  rewriteDatabase('group', journal);
  rewriteDatabase('user', journal);
  await execute('nscd', ['-i', 'passwd', '-i', 'group'], programOptions);
  withFile(list, 0, (fd) => {
    let rest = '';
    for (const chunk of chunksOf(fd)) {
      const records = (rest + chunk.toString('latin1')).split('\0');
      rest = records.pop() ?? '';
      for (const record of records) changeOwner(record, journal.renumberings);
    }
  });
  await change('sync', []);
}

/** Completes the renumbering whose journal is in `folder`. Returns the units that do not start. */
export async function finishRenumbering(folder: string): Promise<string[]> {
  const file = join(folder, 'journal.json');
  if (!fs.existsSync(file)) return [];
  const journal = Journal.parse(JSON.parse(fs.readFileSync(file, 'utf8')));
  const failed: string[] = [];
  const attempt = (verb: string, unit: string) =>
    change('systemctl', [verb, '--', unit]).catch(() => failed.push(unit));
  try {
    // The server cannot do without its own services for as long as the search takes.
    const stopping = journal.units.filter((unit) => !ofServer.test(unit));
    const units = await readUnits(stopping, { properties: ['TriggeredBy', 'LoadState'] });
    for (const { id, words, field } of units) {
      if (field('LoadState') !== 'loaded') continue;
      await change('systemctl', ['stop', '--', ...words('TriggeredBy'), id]);
    }
    await changeNumbers(journal, folder);
    for (const { pid } of processesOf(journal.renumberings.filter(isHelper)))
      if (textOf(`/proc/${pid}/cgroup`) === textOf('/proc/self/cgroup'))
        orNull(() => process.kill(pid));
    for (const unit of journal.units) if (ofServer.test(unit)) await attempt('restart', unit);
  } finally {
    for (const unit of journal.active) await attempt('start', unit);
  }
  fs.rmSync(file);
  syncFolder(folder);
  fs.rmSync(folder, { recursive: true });
  return failed;
}

/** Returns the active units that stop with these, or trigger them. Sockets must start first. */
async function withDependents(units: readonly string[]): Promise<string[]> {
  const active = units.length === 0 ? [] : await activeUnits();
  const properties = ['TriggeredBy', 'RequiredBy', 'BoundBy', 'ConsistsOf'];
  const all = new Set(units);
  for (const name of all) {
    const [unit] = await readUnits([name], { properties });
    for (const one of unit?.words(...properties) ?? []) if (active.includes(one)) all.add(one);
  }
  return [...all].sort((a, b) => Number(b.endsWith('.socket')) - Number(a.endsWith('.socket')));
}

/** Returns the units that do not start again. `folder` must not hold an unfinished journal. */
export async function renumber(order: RenumberOrder, folder: string): Promise<string[]> {
  const { renumberings, replicas } = order;
  const { known } = new AccountDatabase();
  for (const { kind, name, from } of renumberings) {
    if (!known.some((one) => one.kind === kind && one.name === name && one.number === from))
      throw new HoldfastError('HF-SYNC-005', { path: `/etc/${databases[kind]}` });
  }
  const units = await checkRenumbering(order);
  const primaryGroups = Object.fromEntries(
    known.flatMap(({ kind, name, gid }) => {
      const next = renumbered(renumberings, 'group', gid);
      return kind === 'user' && next !== gid ? [[name, next]] : [];
    }),
  );
  const active = await withDependents(units);
  const journal = { version: 1, renumberings, primaryGroups, replicas, units, active };
  fs.rmSync(folder, { recursive: true, force: true });
  makePrivateFolder(folder);
  syncFolder(join(folder, '..'));
  writeDurable(join(folder, 'journal.json'), JSON.stringify(journal));
  return finishRenumbering(folder);
}
