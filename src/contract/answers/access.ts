/**
 * What the console's process needs to know, and the agent tells only it. The process runs without root and can
 * read no key of the cluster.
 */
import type { Role } from '../role.ts';

export interface ConsoleAccess {
  /** Changes whenever anything else in this answer changes. */
  readonly revision: string;
  readonly node: string;
  readonly version: string;
  readonly port: number;
  /** What users type to reach the console if it is behind a reverse proxy; otherwise null. */
  readonly publicUrl: string | null;
  /** The addresses whose `X-Forwarded-For` is believed. */
  readonly trustProxy: readonly string[];
  /** Nobody has more rights than this in the console, whatever their own role. */
  readonly maxRole: Role;
  /** The key with which sessions are signed, as hex. It is the same on all servers. */
  readonly sessionKey: string;
  readonly tls: { readonly cert: string; readonly key: string };
  readonly people: readonly PersonAccess[];
  readonly invitations: readonly InvitationAccess[];
  readonly oidc: OidcAccess | null;
  readonly logouts?: readonly Logouts[];
}

/** What tells one session from all others. */
export interface SessionId {
  readonly person: string;
  readonly isDisplay: boolean;
  readonly expiresWallMs: number;
}

/** The sessions that one person has ended; see cluster/users/logouts.ts. */
export interface Logouts {
  readonly key: string;
  /** When each of them would have expired, in ascending order. */
  readonly expiries: readonly number[];
}

export interface PersonAccess {
  readonly name: string;
  readonly role: Role;
  /** Sessions with another number have been ended. */
  readonly generation: number;
  /** The salted hash of the password, or null if there is none. */
  readonly password: string | null;
}

export interface InvitationAccess {
  readonly name: string;
  readonly role: Role;
  /** SHA-256 of the secret in the link, as hex. */
  readonly secretHash: string;
  readonly expiresWallMs: number;
}

/** An OpenID Connect provider that vouches for people. */
export interface OidcAccess {
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecret: string;
  /** The claim that lists the groups of a person. */
  readonly groupsClaim: string;
  /** The role of each group. Somebody who is in none of them is refused. */
  readonly roles: Readonly<Record<string, Role>>;
}
