/** What BIRD and FRR report in common. */
import { isIPv6 } from 'node:net';

export const families = [4, 6] as const;
export type Family = (typeof families)[number];

export const familyOf = (addr: string): Family => (isIPv6(addr) ? 6 : 4);
export const hostRoute = (addr: string): string => `${addr}/${isIPv6(addr) ? 128 : 32}`;

/** Only sessions with this in their name or description count. Others may lead anywhere. */
export const sessionMark = /holdfast/i;

/** One address family of a BGP session. */
export interface Session {
  /** What the daemon's commands call it. */
  readonly name: string;
  readonly family: Family;
  readonly localAddr: string | null;
  /** The daemon's word for its state, or null if it is established. */
  readonly down: string | null;
  /** Why it evidently would not export an offer. */
  readonly obstacle: string | null;
  /** Whether it asks for BFD, and that is not up. */
  readonly isBfdDown: boolean;
}

export interface DaemonClient {
  sessions(): Promise<readonly Session[]>;
  exports(session: Session, addr: string): Promise<boolean>;
}

/** Connects to a daemon whose sockets are below `run`. Resolves to null if it is not running. */
export type OpenDaemon = (run: string, signal: AbortSignal) => Promise<DaemonClient | null>;
