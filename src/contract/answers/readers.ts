/** What the API says about the certificates that may only read. */
import type { Spread } from './users.ts';

/** A program, such as Prometheus, that has a certificate with which it may only read. */
export interface Reader {
  readonly name: string;
  /** SHA-256 of the certificate, as hex. */
  readonly fingerprint: string;
  readonly issuedWallMs: number;
}

/** A new reader with its certificate, and that of the cluster CA, both in PEM format. */
export interface IssuedReader extends Reader, Spread {
  readonly cert: string;
  readonly caCert: string;
}
