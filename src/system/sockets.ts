/** Reads the kernel's tables of TCP and UDP sockets. */
import { createReadStream, existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { endianness } from 'node:os';
import { join } from 'node:path';
import { parseSockets, type Socket } from '../core/checks/services.ts';

type Protocol = Socket['protocol'];

/** An application opens its listening sockets before those of its clients. */
const descriptorsMax = 1000;
const connected = /^ *\d+: \S+ \w+:(?!0000)/m;

/** Returns true if the kernel may have chosen this port, which then differs after each start. */
export function isEphemeral(port: number): boolean {
  if (port < 32_768) return false;
  const range = '/proc/sys/net/ipv4/ip_local_port_range';
  const [, last = 65_535] = unlessGone(() => readFileSync(range, 'utf8').split(/\s+/));
  return port <= Number(last);
}

/** A kernel without IPv6 lacks the second table. */
function tablesOf(protocol: Protocol, root: string): string[] {
  const table = join(root, 'proc/net', protocol);
  return existsSync(`${table}6`) ? [table, `${table}6`] : [table];
}

/** Yields some whole lines at a time, because the table of a busy server is long. */
async function* partsOf(table: string): AsyncGenerator<string> {
  let rest = '';
  for await (const chunk of createReadStream(table, 'latin1')) {
    const text = `${rest}${String(chunk)}`;
    const end = text.lastIndexOf('\n') + 1;
    rest = text.slice(end);
    yield text.slice(0, end);
  }
}

/** Returns the sockets that wait for anyone. Rejects if a table cannot be read. */
export async function listeningSockets(
  protocols: readonly Protocol[] = ['tcp', 'udp'],
  root = '/',
): Promise<Socket[]> {
  const sockets: Socket[] = [];
  for (const protocol of protocols) {
    for (const table of tablesOf(protocol, root)) {
      for await (const part of partsOf(table)) {
        sockets.push(...parseSockets(part, protocol, endianness() === 'BE'));
        // The kernel lists all TCP listeners before the first connection.
        if (protocol === 'tcp' && connected.test(part)) break;
      }
    }
  }
  return sockets;
}

/** Returns whether processes have accepted at least `count` open connections on a TCP port. */
export async function hasConnections(port: number, count: number): Promise<boolean> {
  const hex = port.toString(16).toUpperCase().padStart(4, '0');
  // State 01 is "established". A connection that no process has accepted has the inode 0.
  const accepted = new RegExp(`^ *\\d+: \\w+:${hex} \\S+ 01 (?:\\S+ +){5}[1-9]`, 'gm');
  let found = 0;
  for (const table of tablesOf('tcp', '/')) {
    for await (const part of partsOf(table)) {
      found += part.match(accepted)?.length ?? 0;
      if (found >= count) return true;
    }
  }
  return false;
}

/**
 * Returns up to `max` ends of other machines that have completed a handshake with a local address
 * and port, in the kernel's notation. Connections that have just been closed are among them.
 */
export async function remoteEnds(ip: Uint8Array, port: number, max: number): Promise<string[]> {
  const words = Buffer.from(ip);
  const addr = (endianness() === 'LE' ? words.swap32() : words).toString('hex');
  const local = `${addr}:${port.toString(16).padStart(4, '0')}`;
  // The states 03 and 0A are "SYN received" and "listen".
  const remote = new RegExp(`${local} (?!\\w*${addr}:)(\\w+:\\w+) (?!03|0A)`, 'gi');
  const found: string[] = [];
  for (const table of tablesOf('tcp', '/')) {
    for await (const part of partsOf(table)) {
      for (const [, end = ''] of part.matchAll(remote)) if (found.push(end) >= max) return found;
    }
  }
  return found;
}

/** Returns the inodes of the sockets among the first descriptors of a process. */
export function socketInodes(pid: number | string, root = '/'): number[] {
  const folder = join(root, `proc/${pid}/fd`);
  return unlessGone(() => readdirSync(folder))
    .sort((one, other) => Number(one) - Number(other))
    .slice(0, descriptorsMax)
    .flatMap((fd) => unlessGone(() => [readlinkSync(join(folder, fd))]))
    .flatMap((target) => /^socket:\[(\d+)\]$/.exec(target)?.[1] ?? [])
    .map(Number);
}

/** A process may end, or close a descriptor, at any time. */
function unlessGone(read: () => string[]): string[] {
  try {
    return read();
  } catch {
    return [];
  }
}
