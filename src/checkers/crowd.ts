/**
 * Some servers, such as nginx, close new connections without a word when they are at their limit. So do a broken server
 * and a proxy whose backend is dead, but those keep no other clients either. The kernel's list of sockets tells them apart.
 */
import { hasConnections } from '../system/sockets.ts';
import { Alive } from './poll.ts';
import { ownInterfaces } from '../system/own-interfaces.ts';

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
  const own = Object.values(ownInterfaces()).flat();
  if (!addr.startsWith('127.') && !own.some((one) => one?.address === addr)) return false;
  return hasConnections(port, crowdFrom);
}
