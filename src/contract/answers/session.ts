/** What the console's process tells its page about the person who uses it. */
import type { ErrorRecord } from '../../errors.ts';
import type { Role } from '../role.ts';

/** Answers `GET` and `POST console/session`, `POST console/invitation` and `PUT console/password`. */
export interface ConsoleSession {
  readonly person: string;
  readonly role: Role;
  readonly expiresWallMs: number;
  /** True if the person can change their password here. False for wall displays and for people of a provider. */
  readonly hasPassword: boolean;
  readonly node: string;
  readonly version: string;
  /** Only after a login: what the page has to send in the header `holdfast-proof` with each request. */
  readonly proof?: string;
}

/** Answers `GET console/session` with status 401. */
export interface NoSession {
  readonly error: ErrorRecord;
  /** True if people can log in at an OpenID Connect provider: `GET console/oidc`. */
  readonly oidc: boolean;
}

/** Answers `POST console/invitation` with a secret and no password. */
export interface InvitedPerson {
  readonly name: string;
  readonly role: Role;
  readonly expiresWallMs: number;
}
