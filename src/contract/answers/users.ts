/** The people who may use the console. */
import type { Role } from '../role.ts';

/** Somebody who may use the console, or is invited to. */
export interface Person {
  readonly name: string;
  readonly role: Role;
  /** False until the person has accepted an invitation, or if somebody else vouches for them. */
  readonly hasPassword: boolean;
  /** When the open invitation expires, or null if there is none. */
  readonly invitedUntilWallMs: number | null;
}

/** What has become of an order that concerns all servers. */
export interface Spread {
  /** The servers that did not answer. They learn of the change when they are back. */
  readonly pending: readonly string[];
}

/** An open invitation, with the link to send. */
export interface Invitation extends Spread {
  readonly name: string;
  readonly role: Role;
  /** The part of the link after `#invite=`. It can be used once. */
  readonly secret: string;
  readonly expiresWallMs: number;
  /** Complete links, one for each address at which a console answers. */
  readonly links: readonly string[];
  /** SHA-256 of the console's certificate, as browsers show it. */
  readonly fingerprint: string;
}

/** The certificate that browsers see. */
export interface ConsoleCertificate {
  /** SHA-256 as browsers show it; empty if nobody has been invited yet. */
  readonly fingerprint: string;
  /** `operator`: from /etc/holdfast/console on the server that answers. `own`: made by the cluster. */
  readonly from: 'operator' | 'own';
  readonly expiresWallMs: number;
  /** Names and addresses of the console that the certificate does not contain. */
  readonly missing: readonly string[];
  readonly pem: string;
}
