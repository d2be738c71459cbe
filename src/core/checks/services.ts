/** What runs on a server: parses files of /proc, and groups the processes by systemd unit or by program. */
import { parseUnit, type Unit } from './unit-properties.ts';

/** A process that can belong to a service. */
export interface ServiceProcess {
  readonly pid: number;
  readonly parent: number;
  /** At most 15 bytes. */
  readonly name: string;
  readonly privateKib: number;
  /** Memory that it may share with others of its group, such as program code and shared buffers. */
  readonly sharedKib: number;
}

/** A port on which a service waits for connections or datagrams. */
export interface ServicePort {
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** `0.0.0.0` and `::` mean every address of the server. */
  readonly addrs: readonly string[];
}

export interface Socket extends Omit<ServicePort, 'addrs'> {
  readonly addr: string;
  readonly inode: number;
}

export interface Service {
  /** Name of its systemd unit, or null if it was started in another way. */
  readonly unit: string | null;
  /** Other names of the unit. */
  readonly aliases: readonly string[];
  readonly description: string;
  readonly main: { readonly pid: number; readonly name: string };
  readonly processes: readonly { readonly pid: number; readonly name: string }[];
  readonly ports: readonly ServicePort[];
  readonly memoryBytes: number;
}

/** Where a control group belongs: to a unit, to a session of a user, or to neither. */
export type Belonging = { readonly unit: string } | 'session' | null;

/** Reads /proc/PID/status. Returns null for kernel threads and for processes that have ended. */
export function parseStatus(pid: number, text: string): ServiceProcess | null {
  const field = (name: string): string => {
    const at = text.indexOf(`\n${name}:`);
    return at < 0 ? '' : text.slice(at + name.length + 2, text.indexOf('\n', at + 1)).trim();
  };
  if (field('VmSize') === '') return null;
  const kib = (name: string): number => Number.parseInt(field(name), 10) || 0;
  // The kernel writes \n and \\ for these two characters of a name.
  const name = text.slice(text.indexOf('\t') + 1, text.indexOf('\n'));
  return {
    pid,
    parent: Number(field('PPid')),
    name: name.replace(/\\(.)/g, (_, letter: string) => (letter === 'n' ? '\n' : letter)),
    privateKib: kib('RssAnon'),
    sharedKib: kib('RssFile') + kib('RssShmem'),
  };
}

/** Reads /proc/PID/cgroup of a server on which systemd runs. */
export function parseCgroup(text: string): Belonging {
  // Systemd uses either of the two versions, or both.
  for (const line of text.split('\n')) {
    if (!/^0:|:name=systemd:/.test(line)) continue;
    const parts = line.split('/');
    if (isOfRehearsal(line)) return null;
    if (parts.includes('user.slice')) return 'session';
    // A unit may have control groups of its own below.
    const unit = parts.find((part) => part.endsWith('.service'));
    if (unit !== undefined) return { unit };
  }
  return null;
}

/** The units of a rehearsal have the names of the real ones, below a scope of their own. */
export const isOfRehearsal = (cgroup: string): boolean => cgroup.includes('/holdfast-rehearsal-');

const listening = { tcp: '0A', udp: '07' };

/**
 * Reads /proc/net/tcp, tcp6, udp or udp6: the sockets that wait for anyone.
 * @param bigEndian the byte order of this machine, in which the kernel writes addresses
 */
export function parseSockets(
  text: string,
  protocol: 'tcp' | 'udp',
  bigEndian = false,
): readonly Socket[] {
  const sockets: Socket[] = [];
  for (const line of text.split('\n')) {
    // A busy server has many thousand connections, which are in the same file.
    if (!line.includes(` ${listening[protocol]} `)) continue;
    const [, local = '', remote = '', state, , , , , , inode] = line.trim().split(/\s+/);
    if (state !== listening[protocol] || !remote.endsWith(':0000')) continue;
    const [addr = '', port = ''] = local.split(':');
    sockets.push({
      protocol,
      port: Number.parseInt(port, 16),
      addr: addressOf(addr, bigEndian),
      inode: Number(inode),
    });
  }
  return sockets;
}

function addressOf(hex: string, bigEndian: boolean): string {
  const words = hex.match(/.{8}/g) ?? [];
  const bytes = words.flatMap((word) => {
    const four = (word.match(/../g) ?? []).map((two) => Number.parseInt(two, 16));
    return bigEndian ? four : four.reverse();
  });
  if (bytes.length === 4) return bytes.join('.');
  const isMapped = bytes.slice(0, 10).every((byte) => byte === 0) && bytes[10] === 0xff;
  if (isMapped) return bytes.slice(12).join('.');
  const groups = Array.from({ length: 8 }, (_, at) =>
    (((bytes[2 * at] ?? 0) << 8) | (bytes[2 * at + 1] ?? 0)).toString(16),
  );
  // This also shortens the address.
  return new URL(`http://[${groups.join(':')}]`).hostname.slice(1, -1);
}

/** What systemd knows about a unit. */
export interface UnitFacts {
  readonly aliases: readonly string[];
  readonly description: string;
  readonly mainPid: number;
}

/** Needs the properties `Names`, `Description` and `MainPID`. */
export function unitFacts(units: readonly Unit[]): ReadonlyMap<string, UnitFacts> {
  const factsOf = ({ id, field, words }: Unit): UnitFacts => ({
    aliases: words('Names').filter((name) => name !== id),
    description: field('Description'),
    mainPid: Number(field('MainPID')) || 0,
  });
  return new Map(units.filter(({ id }) => id !== '').map((unit) => [unit.id, factsOf(unit)]));
}

/** @deprecated Use `unitFacts`. */
export const parseUnits = (text: string) => unitFacts(text.split('\n\n').map(parseUnit));

/** A process and the unit to which it belongs. */
export interface Member extends ServiceProcess {
  readonly unit: string | null;
}

/**
 * Leaves out Holdfast and everything that one of its processes has started and still waits for. Applications that its
 * scripts have started run in its unit, and count as started without one.
 */
export function withoutOwn(members: readonly Member[], self: number): readonly Member[] {
  const byPid = new Map(members.map((member) => [member.pid, member]));
  // The shell in which a command was entered, and what that shell runs in.
  const above = new Set<number>();
  for (
    let at = byPid.get(self);
    at !== undefined && !above.has(at.pid);
    at = byPid.get(at.parent)
  ) {
    if (at.unit === null) above.add(at.pid);
    else break;
  }
  const isOwn = (member: Member | undefined): boolean => {
    // A process may have ended between two readings, so that the chain of parents is cut or closed to a ring.
    for (let at = member, steps = 0; at !== undefined && steps < 64; steps++) {
      const { pid, parent, name } = at;
      if (pid === self || name.startsWith('holdfast')) return true;
      at = byPid.get(parent);
    }
    return false;
  };
  return members
    .filter((member) => !above.has(member.pid) && !isOwn(member))
    .map((member) =>
      member.unit?.startsWith('holdfast') === true ? { ...member, unit: null } : member,
    );
}

/** Groups processes by unit, or by program where there is none. Those with ports come first, then by name. */
export function groupServices(
  members: readonly Member[],
  socketsOf: ReadonlyMap<number, readonly Socket[]>,
  units: ReadonlyMap<string, UnitFacts>,
): readonly Service[] {
  const groups = Map.groupBy(members, ({ unit, name }) => unit ?? `/${name}`);
  const services = [...groups.values()].map((group): Service => {
    const unit = group[0]?.unit ?? null;
    const processes = group.toSorted((a, b) => a.pid - b.pid);
    const facts = unit === null ? undefined : units.get(unit);
    const { pid, name } = mainOf(processes, facts?.mainPid ?? 0);
    const shared = Math.max(...processes.map(({ sharedKib }) => sharedKib));
    const own = processes.reduce((sum, { privateKib }) => sum + privateKib, 0);
    return {
      unit,
      aliases: facts?.aliases ?? [],
      description: facts?.description ?? '',
      main: { pid, name },
      processes: processes.map((one) => ({ pid: one.pid, name: one.name })),
      ports: portsOf(processes.flatMap((one) => socketsOf.get(one.pid) ?? [])),
      memoryBytes: (own + shared) * 1024,
    };
  });
  const rank = ({ ports }: Service): number => (ports.length > 0 ? 0 : 1);
  return services.toSorted((a, b) => rank(a) - rank(b) || nameOf(a).localeCompare(nameOf(b)));
}

/** Returns the unit without `.service`, or the program. */
export function nameOf({ unit, main }: Pick<Service, 'unit' | 'main'>): string {
  return unit?.replace(/\.service$/, '') ?? main.name;
}

/** Returns the process that systemd names, or the first one that no other process of the group has started. */
function mainOf(processes: readonly ServiceProcess[], mainPid: number): ServiceProcess {
  const pids = new Set(processes.map(({ pid }) => pid));
  const found =
    processes.find(({ pid }) => pid === mainPid) ??
    processes.find(({ parent }) => !pids.has(parent)) ??
    processes[0];
  if (found === undefined) throw new Error('a group without processes');
  return found;
}

function portsOf(sockets: readonly Socket[]): readonly ServicePort[] {
  const groups = Map.groupBy(sockets, ({ protocol, port }) => `${protocol} ${port}`);
  return [...groups.values()]
    .map((group) => {
      const { protocol = 'tcp', port = 0 } = group[0] ?? {};
      return { protocol, port, addrs: [...new Set(group.map(({ addr }) => addr))].toSorted() };
    })
    .toSorted((a, b) => a.protocol.localeCompare(b.protocol) || a.port - b.port);
}
