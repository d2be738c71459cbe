/**
 * Opens the port of the console. It looks at the first byte of each connection, and sends browsers that ask for
 * http:// to https://.
 */
import type { Server, Socket } from 'node:net';
import { Accepted } from '../cluster/transport/accepted-connections.ts';
import { HoldfastError } from '../errors.ts';

const maxConnections = 512;
const maxStrangers = 128;
/** Time limit for the first byte, and for the end of a connection that does not speak TLS. */
const firstByteMs = 10_000;
/** The first byte of every TLS connection. */
const tlsHandshake = 22;

export class Door {
  readonly #server: Server;
  readonly #accepted: Accepted;
  #port: number | null = null;

  /** `server` speaks TLS, and does not listen yet. */
  constructor(server: Server, isTrusted: (address: string) => boolean) {
    this.#server = server;
    this.#accepted = new Accepted(maxStrangers, isTrusted);
    server.maxConnections = maxConnections;
    const accept = server.listeners('connection');
    server.removeAllListeners('connection');
    server.on('connection', (socket: Socket) => {
      this.#accepted.add(socket);
      awaitTls(socket, () => accept.forEach((listener) => listener.call(server, socket)));
    });
  }

  /** Listens on a port, and no longer on the former one. Rejects with HF-API-013 if the port is taken. */
  async moveTo(port: number): Promise<void> {
    if (port === this.#port) return;
    if (this.#port !== null) this.#server.close();
    this.#port = port;
    await new Promise<void>((resolve, reject) => {
      const refuse = ({ message }: Error): void =>
        reject(new HoldfastError('HF-API-013', { where: `port ${port}`, reason: message }));
      this.#server.once('error', refuse);
      this.#server.listen(port, () => {
        this.#server.off('error', refuse);
        resolve();
      });
    });
  }

  /** Records that somebody who is logged in uses a connection, so that it is never closed to make room. */
  know(socket: Socket): void {
    this.#accepted.know(socket);
  }
}

function awaitTls(socket: Socket, accept: () => void): void {
  const giveUp = (): void => {
    socket.destroy();
  };
  const timer = setTimeout(giveUp, firstByteMs);
  socket.on('error', giveUp);
  socket.once('close', () => clearTimeout(timer));
  socket.once('data', (first: Buffer) => {
    if (first[0] !== tlsHandshake) {
      // The time limit stays, because the visitor may never close the connection.
      socket.end(redirection(first.toString('latin1')));
      return;
    }
    clearTimeout(timer);
    socket.pause();
    socket.unshift(first);
    accept();
  });
}

/** Answers a request that begins with this text. */
function redirection(request: string): string {
  const host = /^host: *([\w.:[\]-]+)\r$/im.exec(request)?.[1];
  const text = 'The console answers at https://, not at http://.\n';
  return [
    host === undefined ? 'HTTP/1.1 400 Bad Request' : 'HTTP/1.1 307 Temporary Redirect',
    ...(host === undefined ? [] : [`Location: https://${host}/`]),
    'Connection: close',
    'Content-Type: text/plain; charset=utf-8',
    `Content-Length: ${text.length}`,
    '',
    text,
  ].join('\r\n');
}
