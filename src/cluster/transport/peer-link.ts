/** What PeerLinks stores about each other node. */
import type { TLSSocket } from 'node:tls';
import type { NodeAddress } from './dial.ts';

/** Events that are counted over all nodes. The names are used as metric labels. */
export const counterNames = [
  'sent',
  'received',
  'dropped_not_connected',
  'dropped_queue_full',
  'dropped_oversize',
  'dial_failed',
  'connects',
  'disconnects',
  'silent_closed',
  'refused_handshake',
  'refused_unknown',
  'refused_frame',
  'truncated',
  'replaced',
] as const;
export type Counter = (typeof counterNames)[number];

/** Removes the prefix that an IPv4 address has on a socket for both families. */
function plain(addr: string | undefined): string | undefined {
  return addr?.replace(/^::ffff:(?=\d+\.)/, '');
}

/**
 * The connection that this node opens to another one. Everything that this node sends to it goes
 * over this connection.
 */
export class Link {
  peer: NodeAddress;
  socket: TLSSocket | null = null;
  /**
   * True once the peer has answered on this connection, which shows that it has accepted this node.
   */
  open = false;
  /** True from when the peer's side has closed an open connection in order, until the next one is open. */
  hasEnded = false;
  attempt = 0;
  /** How many connections in a row were ended because the peer's agent did not answer in time. */
  slowTries = 0;
  /** Index of the peer's address to try next, and the address in use. */
  turn = 0;
  addr: string | null = null;
  /** Addresses on networks where the peer is currently not heard. They are tried last. */
  readonly silent = new Set<string>();
  /** The address from which the peer last called. It may be new, for example from DHCP. */
  seen: string | null = null;
  retry: NodeJS.Timeout | null = null;
  /** When the peer last answered on this connection, or when the connection attempt began. */
  heardMs = 0;
  /** When the last ping was sent, and the first one since the last answer. */
  pingedMs = 0;
  awaitedMs: number | null = null;
  signature: string | null = null;

  constructor(peer: NodeAddress) {
    this.peer = peer;
  }

  /** The address from which the peer called if cluster.xml does not contain it, otherwise null. */
  get stranger(): string | null {
    return this.seen !== null && !this.peer.addrs.includes(this.seen) ? this.seen : null;
  }

  /** Records the address from which the peer has called. */
  see(remote: string | undefined): void {
    this.seen = plain(remote) ?? null;
  }

  /** Returns whether this node uses the given local address to reach the peer. */
  isFrom(local: string): boolean {
    return plain(this.socket?.localAddress) === local;
  }

  /**
   * True if the current attempt uses an outdated address, although the peer has called from another
   * one.
   */
  get isMistaken(): boolean {
    const { stranger } = this;
    return !this.open && stranger !== null && this.addr !== stranger && this.isLost;
  }

  /** True if the peer is not heard at any of its addresses. */
  private get isLost(): boolean {
    const { addrs } = this.peer;
    return addrs.length > 0 && addrs.every((addr) => this.silent.has(addr));
  }

  /** Returns the peer's addresses in the order in which to try them. */
  addresses(): readonly string[] {
    const { peer, silent, stranger } = this;
    const known = peer.addrs.toSorted((a, b) => Number(silent.has(a)) - Number(silent.has(b)));
    // If the peer is not heard at any of its addresses, it may have the one from which it called.
    return this.isLost && stranger !== null ? [stranger, ...known] : known;
  }
}
