/** The port on which other agents call. It completes their TLS handshakes and passes the connections on. */
import { once } from 'node:events';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { HoldfastError, messageOf } from '../../errors.ts';
import { Accepted } from './accepted-connections.ts';
import { followKeys, handshakeMs, tlsIdentity } from './dial.ts';
import type { NodeKeys } from '../certificates/pki.ts';

export const peerProtocol = 'holdfast-peer/1';
/** Maximum number of accepted connections: two per peer, and room for handshakes of strangers. */
const maxConnections = 512;
const maxStrangers = 128;

export interface PortListeners {
  /** Called with a connection whose caller has shown a certificate of the cluster CA. */
  readonly onCall: (socket: TLSSocket) => void;
  readonly onFailedHandshake: () => void;
  readonly isPeerAddress?: (address: string) => boolean;
}

export class PeerPort {
  readonly #accepted: Accepted;
  readonly #server: Server;
  readonly #listeners: PortListeners;

  constructor(keys: NodeKeys, listeners: PortListeners) {
    this.#listeners = listeners;
    this.#accepted = new Accepted(maxStrangers, listeners.isPeerAddress);
    this.#server = createServer({
      ...tlsIdentity(keys),
      requestCert: true,
      rejectUnauthorized: true,
      handshakeTimeout: handshakeMs,
      ALPNProtocols: [peerProtocol],
      noDelay: true,
      keepAlive: true,
    });
    this.#server.maxConnections = maxConnections;
    this.#server.on('connection', (socket) => this.#accepted.add(socket));
    this.#server.on('tlsClientError', (_error, socket) => {
      listeners.onFailedHandshake();
      // Node.js leaves the socket open after a handshake timeout, so strangers could use up all
      // connections.
      socket.destroy();
    });
    followKeys(this.#server, keys);
    this.#server.on('secureConnection', listeners.onCall);
  }

  /** Listens on one address, or on all if `addr` is undefined. Rejects with HF-PEER-002. */
  async open(port: number, addr: string | undefined): Promise<void> {
    try {
      if (addr !== undefined) await this.#listen(port, addr);
      else {
        // A kernel without IPv6 has no "::".
        await this.#listen(port, '::').catch((cause: NodeJS.ErrnoException) => {
          if (cause.code !== 'EAFNOSUPPORT' && cause.code !== 'EADDRNOTAVAIL') throw cause;
          return this.#listen(port, '0.0.0.0');
        });
      }
    } catch (cause) {
      throw new HoldfastError('HF-PEER-002', { port, reason: messageOf(cause) }, null, cause);
    }
    this.#server.on('error', this.#listeners.onFailedHandshake);
  }

  /** Records that a connection is that of a peer, so that it is never closed to make room. */
  know(socket: TLSSocket): void {
    this.#accepted.know(socket);
  }

  async close(): Promise<void> {
    this.#accepted.close();
    if (this.#server.listening) await new Promise<void>((done) => this.#server.close(() => done()));
  }

  async #listen(port: number, host: string): Promise<void> {
    this.#server.listen({ port, host, exclusive: true });
    await once(this.#server, 'listening');
  }
}
