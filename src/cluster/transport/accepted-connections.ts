import type { Socket } from 'node:net';
import { plainAddress } from '../../system/plain-address.ts';

/** Number of addresses that are remembered because a member has called from them. */
const maxUsual = 1024;

interface Stranger {
  readonly socket: Socket;
  readonly address: string;
}

/**
 * The connections that a port has accepted. Each one is a stranger's until its caller has shown that it is a member.
 * If there are too many strangers, the address that has the most loses an old connection. The addresses of members
 * are counted apart from all others, so nobody elsewhere can interrupt a member's handshake.
 */
export class Accepted {
  readonly #strangersMax: number;
  readonly #isExpected: (address: string) => boolean;
  readonly #all = new Set<Socket>();
  readonly #usual = new Set<string>();
  /** The strangers at members' addresses, and those elsewhere. Both are listed by their ends, oldest first. */
  readonly #expected = new Map<string, Stranger>();
  readonly #others = new Map<string, Stranger>();

  /**
   * The port must have room for its members beside twice `strangersMax`. `isExpected` recognises the addresses of
   * members that have not called yet.
   */
  constructor(strangersMax: number, isExpected: (address: string) => boolean = () => false) {
    this.#strangersMax = strangersMax;
    this.#isExpected = isExpected;
  }

  add(socket: Socket): void {
    const ends = endsOf(socket);
    const address = plainAddress(socket.remoteAddress ?? '');
    const isExpected = this.#usual.has(address) || this.#isExpected(address);
    const strangers = isExpected ? this.#expected : this.#others;
    this.#all.add(socket);
    strangers.set(ends, { socket, address });
    socket.once('close', () => {
      this.#all.delete(socket);
      if (strangers.get(ends)?.socket === socket) strangers.delete(ends);
    });
    if (strangers.size > this.#strangersMax) dropOne(strangers);
  }

  /** Records that a connection is a member's. `socket` may be the TLS socket on top of the added one. */
  know(socket: Socket): void {
    const ends = endsOf(socket);
    if (!this.#expected.delete(ends) && !this.#others.delete(ends)) return;
    this.#usual.add(plainAddress(socket.remoteAddress ?? ''));
    const [oldest = ''] = this.#usual;
    if (this.#usual.size > maxUsual) this.#usual.delete(oldest);
  }

  close(): void {
    for (const socket of this.#all) socket.destroy();
  }
}

function dropOne(strangers: Map<string, Stranger>): void {
  const counts = new Map<string, number>();
  for (const { address } of strangers.values()) counts.set(address, (counts.get(address) ?? 0) + 1);
  const most = Math.max(...counts.values());
  const busiest = [...strangers].filter(([, { address }]) => counts.get(address) === most);
  // Silent connections go first, but the newer ones may not have had the time to speak.
  const older = busiest.slice(0, Math.ceil(busiest.length / 2));
  const [ends = '', stranger] =
    older.find(([, { socket }]) => socket.bytesRead === 0) ?? older[0] ?? [];
  // The event `close` comes too late for the next connections of a burst.
  strangers.delete(ends);
  stranger?.socket.destroy();
}

function endsOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}
