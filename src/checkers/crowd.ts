/**
 * Some servers, such as nginx, close new connections without a word when they are at their limit. So do a broken server
 * and a proxy whose backend is dead, but those keep no other clients either. The kernel's list of sockets tells them apart.
 */
import { createReadStream } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { Alive } from './poll.ts';

/** Fewer connections than these may be those of other checks, which are about to be closed as well. */
const crowdFrom = 4;

/** Returns whether an error means that the server has accepted a connection and then closed it. */
export const isHangUp = (errno: string): boolean => errno === 'ECONNRESET' || errno === 'EPIPE';

/**
 * Judges a connection that was closed without an answer. Rejects with `Alive` if the server runs on this machine and has
 * other clients on that port. Otherwise, returns `why`.
 */
export async function judgeHangUp(addr: string, port: number, why: string): Promise<string> {
  if (!(await isCrowded(addr, port).catch(() => false))) return why;
  const text = 'closes new connections but keeps others, so it is probably at its connection limit';
  throw new Alive('busy', `${addr}:${port} ${text}`);
}

async function isCrowded(addr: string, port: number): Promise<boolean> {
  const own = Object.values(networkInterfaces()).flat();
  if (!addr.startsWith('127.') && !own.some((one) => one?.address === addr)) return false;
  const hex = port.toString(16).toUpperCase().padStart(4, '0');
  // State 01 is "established". A connection that no process has accepted has the inode 0.
  const accepted = new RegExp(`^ *\\d+: \\w+:${hex} \\S+ 01 (?:\\S+ +){5}[1-9]`);
  let count = 0;
  for (const file of ['/proc/net/tcp', '/proc/net/tcp6']) {
    let rest = '';
    // The list of a busy server is long, so only as much of it is read as is needed.
    for await (const chunk of createReadStream(file, 'latin1')) {
      const lines = `${rest}${String(chunk)}`.split('\n');
      rest = lines.pop() ?? '';
      count += lines.filter((line) => accepted.test(line)).length;
      if (count >= crowdFrom) return true;
    }
  }
  return false;
}
