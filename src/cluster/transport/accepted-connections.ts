import type { Socket } from 'node:net';

/**
 * The connections that a port has accepted. If too many of them have not shown a certificate yet,
 * the oldest of these is closed. Strangers therefore always leave room for other nodes, however
 * many connections they open.
 */
export class Accepted {
  readonly #strangersMax: number;
  readonly #all = new Set<Socket>();
  /** Connections without a certificate so far, by remote address and port, oldest first. */
  readonly #strangers = new Map<string, Socket>();

  constructor(strangersMax: number) {
    this.#strangersMax = strangersMax;
  }

  add(socket: Socket): void {
    const end = endOf(socket);
    this.#all.add(socket);
    this.#strangers.set(end, socket);
    socket.once('close', () => {
      this.#all.delete(socket);
      if (this.#strangers.get(end) === socket) this.#strangers.delete(end);
    });
    const [oldest] = this.#strangers.values();
    if (this.#strangers.size > this.#strangersMax) oldest?.destroy();
  }

  /**
   * Records that a connection has shown a certificate. `socket` may be the TLS socket on top of the
   * added one.
   */
  know(socket: Socket): void {
    this.#strangers.delete(endOf(socket));
  }

  close(): void {
    for (const socket of this.#all) socket.destroy();
  }
}

function endOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`;
}
