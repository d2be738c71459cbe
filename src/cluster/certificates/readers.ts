/**
 * Readers: programs such as Prometheus, whose certificate may only read.
 *
 * Engines and witnesses before 0.4.0 trust every certificate that the cluster CA has issued for TLS, whatever its
 * name. A reader's certificate is therefore not issued for TLS (see `purposesOf` in pki.ts), and fails verification
 * on every port of every version. Only the API looks further, and finds its fingerprint in the list that the servers
 * keep together with the people of the console. The handshake has proven that the caller has the private key.
 */
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { inSubprocess } from '../../system/subprocess.ts';
import { HoldfastError } from '../../errors.ts';
import type { IssuedReader, Reader } from '../../contract/answers/readers.ts';
import type { ReaderEntry } from '../users/merge.ts';
import { type ConsoleStore, readersMax } from '../users/store.ts';
import { fingerprint, isNodeName, type KeyPair, type signReader } from './pki.ts';

/**
 * What a reader may ask for: states and figures of the server that it has called. This is less than a person with the
 * role `monitor` sees. Logs and events may contain whatever a script has printed, and a stream would outlast the
 * withdrawal of the certificate.
 */
export const readerPaths: ReadonlySet<string> = new Set([
  '/metrics',
  '/status',
  '/summary',
  '/detection',
  '/history',
  '/cluster',
  '/modules',
  '/modules/:module',
  '/modules/:module/history',
  '/modules/:module/takeovers',
]);

const signMs = 60_000;

export interface ReadersOptions {
  readonly store: ConsoleStore;
  /** Resolves when the other servers know the present state. Returns those that did not answer. */
  readonly spread: () => Promise<readonly string[]>;
}

export class Readers {
  readonly #options: ReadersOptions;

  constructor(options: ReadersOptions) {
    this.#options = options;
  }

  /** Returns the readers whose certificates are valid, by name. */
  list(): readonly Reader[] {
    return this.#valid()
      .map(({ key, name, issuedWallMs }) => ({ name, fingerprint: key, issuedWallMs }))
      .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Returns the name of the reader at the other end of a connection, or null if it is none. */
  nameOf(socket: Socket): string | null {
    const cert = socket instanceof TLSSocket ? socket.getPeerCertificate() : null;
    if (cert?.raw === undefined) return null;
    const key = fingerprint(cert.raw).toString('hex');
    return this.#valid().find((entry) => entry.key === key)?.name ?? null;
  }

  /** Issues a certificate for a request. Rejects with HF-CLUSTER-007, -040, -041 or -043. */
  async issue(ca: KeyPair, name: string, request: string): Promise<IssuedReader> {
    this.#checkNew(name);
    // Loading the library takes longer than the lease of a fast mirror, so another process signs.
    const cert = await inSubprocess<typeof signReader>('reader', { ca, name, request }, signMs);
    // Somebody else may have been faster.
    this.#checkNew(name);
    const key = fingerprint(cert).toString('hex');
    const issuedWallMs = Date.now();
    const pending = await this.#tell([{ key, name, issuedWallMs, isWithdrawn: false }]);
    return { name, fingerprint: key, issuedWallMs, cert, caCert: ca.cert, pending };
  }

  /** Withdraws a certificate for good. Returns the servers that do not know it yet. Rejects with HF-CLUSTER-042. */
  async withdraw(name: string): Promise<readonly string[]> {
    const own = this.#valid().filter((entry) => entry.name === name);
    if (own.length === 0) throw new HoldfastError('HF-CLUSTER-042', { name: name.slice(0, 80) });
    return await this.#tell(own.map((entry) => ({ ...entry, isWithdrawn: true })));
  }

  #checkNew(name: string): void {
    if (!isNodeName(name)) throw new HoldfastError('HF-CLUSTER-040', { name: name.slice(0, 80) });
    if (this.#valid().some((entry) => entry.name === name)) {
      throw new HoldfastError('HF-CLUSTER-041', { name });
    }
    if (this.#options.store.state.readers.length >= readersMax) {
      throw new HoldfastError('HF-CLUSTER-043', { max: readersMax });
    }
  }

  #valid(): readonly ReaderEntry[] {
    return this.#options.store.state.readers.filter(({ isWithdrawn }) => !isWithdrawn);
  }

  /** The other servers are also told if the change cannot be stored here, because it applies nevertheless. */
  async #tell(readers: readonly ReaderEntry[]): Promise<readonly string[]> {
    const { store, spread } = this.#options;
    const [, pending] = await Promise.all([store.take({ readers }), spread()]);
    return pending;
  }
}
