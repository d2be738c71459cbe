/** Finds out what runs on this server: its services, their ports, and the modules that watch them. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import type { ModuleConfig } from '../config/model.ts';
import {
  groupServices,
  type Member,
  parseCgroup,
  parseStatus,
  type Service,
  type Socket,
  type UnitFacts,
  unitFacts,
  withoutOwn,
} from '../core/checks/services.ts';
import type { RunningService } from '../contract/agent.ts';
import { fullUnitName } from '../core/checks/unit-properties.ts';
import { listeningSockets, socketInodes } from '../system/sockets.ts';
import { readUnits } from '../system/units.ts';
import { listedUnits } from '../checkers/listed-units.ts';

export interface ServicesOptions {
  /** The root directory of the server. */
  readonly root?: string;
  /** The process that asks; it is left out together with those that it has started. */
  readonly self?: number;
}

/** Reading goes on for this long at a time, after which other work of this process has its turn. */
const sliceMs = 5;
const systemctlMs = 5000;

/**
 * Returns the services of this server. Only files that never wait for a process are read, so one that hangs does not
 * delay the answer.
 */
export async function runningServices(options: ServicesOptions = {}): Promise<readonly Service[]> {
  const { root = '/', self = process.pid } = options;
  const hasSystemd = existsSync(join(root, 'run/systemd/system'));
  const pause = pauses();
  const members: Member[] = [];
  for (const entry of readdirSync(join(root, 'proc'))) {
    const pid = Number(entry);
    if (!Number.isInteger(pid)) continue;
    const member = memberOf(join(root, 'proc', entry), pid, hasSystemd);
    if (member !== null) members.push(member);
    await pause();
  }
  const kept = withoutOwn(members, self);
  const sockets = await socketsOf(root);
  const found = new Map<number, readonly Socket[]>();
  const pids = new Set(kept.map(({ pid }) => pid));
  const own = members.filter(({ pid }) => !pids.has(pid));
  // The search ends with the last socket. Most listeners are the first process of their service, with the lowest pid.
  for (const { pid } of [...own, ...kept]) {
    if (sockets.size === 0) break;
    const open = socketInodes(pid, root).flatMap((inode) => sockets.get(inode) ?? []);
    for (const { inode } of open) sockets.delete(inode);
    if (open.length > 0) found.set(pid, open);
    await pause();
  }
  const units = new Set(kept.flatMap(({ unit }) => (unit === null ? [] : [unit])));
  return groupServices(kept, found, await factsOf([...units]));
}

/** Adds to each service the module that watches it. */
export function withModules(
  services: readonly Service[],
  modules: Iterable<ModuleConfig>,
): readonly RunningService[] {
  const watched = [...modules].map((config) => ({ name: config.name, ...watchedBy(config) }));
  return services.map((service) => {
    const names = [service.unit, ...service.aliases].filter((name) => name !== null);
    const module = watched.find(
      ({ units, programs }) =>
        names.some((name) => units.has(name)) || programs.has(service.main.name),
    );
    return { ...service, module: module?.name ?? null };
  });
}

/** Returns the units that a module checks or starts, and the programs for which `<errd>` looks. */
function watchedBy(config: ModuleConfig) {
  const { checks, errd } = config;
  const procs = errd?.procs ?? [];
  const units = [
    ...checks.flatMap((check) => (check.kind === 'unit' ? [check.unit] : [])),
    ...procs.flatMap(({ service, name }) => (service ? [name] : [])),
    ...listedUnits(config),
  ];
  const programs = procs.flatMap(({ service, name }) => (service ? [] : [name.slice(0, 15)]));
  return { units: new Set(units.map(fullUnitName)), programs: new Set(programs) };
}

/** Returns a function that lets other work have its turn when a slice of time is over. */
function pauses(): () => Promise<void> | undefined {
  let since = performance.now();
  return () => {
    if (performance.now() - since < sliceMs) return undefined;
    return turn(undefined).then(() => {
      since = performance.now();
    });
  };
}

/** Returns null for kernel threads, sessions of users, and processes that have ended. */
function memberOf(folder: string, pid: number, hasSystemd: boolean): Member | null {
  try {
    const process = parseStatus(pid, readFileSync(join(folder, 'status'), 'utf8'));
    if (process === null || pid === 1) return null;
    if (!hasSystemd) return hasTerminal(folder) ? null : { ...process, unit: null };
    const group = parseCgroup(readFileSync(join(folder, 'cgroup'), 'utf8'));
    return group === 'session' ? null : { ...process, unit: group?.unit ?? null };
  } catch {
    return null;
  }
}

function hasTerminal(folder: string): boolean {
  const stat = readFileSync(join(folder, 'stat'), 'utf8');
  // After the name: state, parent, group, session, terminal.
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[4] !== '0';
}

/** Returns the sockets that wait for anyone, by inode. */
async function socketsOf(root: string): Promise<Map<number, Socket>> {
  const all = await listeningSockets(['tcp', 'udp'], root);
  // Programs also use such UDP sockets to ask others, from ports that the kernel chooses.
  const range = await readOr(join(root, 'proc/sys/net/ipv4/ip_local_port_range'), '32768');
  const [first = 0, last = 65_535] = range.match(/\d+/g)?.map(Number) ?? [];
  const kept = all.filter(
    ({ protocol, port }) => protocol === 'tcp' || port < first || port > last,
  );
  return new Map(kept.map((socket) => [socket.inode, socket]));
}

function readOr(path: string, preset: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => preset);
}

/** Asks systemd for the descriptions. Without an answer, there are none. */
async function factsOf(units: readonly string[]): Promise<ReadonlyMap<string, UnitFacts>> {
  const query = { properties: ['Names', 'Description', 'MainPID'], timeoutMs: systemctlMs };
  return unitFacts(await readUnits(units, query).catch(() => []));
}
