/** Who ordered what. */
import type { Role } from '../role.ts';

export interface AuditRecord {
  /** Position in the audit of this server, counted from 1. */
  readonly seq: number;
  readonly wallMs: number;
  /** The server that received the order. */
  readonly node: string;
  readonly module: string | null;
  /** The method and path of the request, such as `POST /modules/db/swap`. */
  readonly order: string;
  /** What the order asked for, without files and secrets. */
  readonly details: Readonly<Record<string, unknown>>;
  /** Who gave it, or an empty string if this is unknown. */
  readonly by: string;
  /** The address of the browser; empty for the command line. */
  readonly from: string;
  /** Why it was refused or has failed, or null if it was carried out. */
  readonly error: { readonly code: string; readonly message: string } | null;
}

/** What `sync` has changed on this server. */
export interface SyncChange {
  readonly module: string;
  /** One word, such as `write` or `remove`. */
  readonly action: string;
  /** The path of a file, or the name of an account or a package. */
  readonly path: string;
  /** The server from which the change came. */
  readonly source?: string;
}

/** A login or a logout, as the console's process reports it. */
export interface LoginReport {
  readonly event: 'login' | 'logout';
  readonly method?: 'password' | 'invitation' | 'oidc' | undefined;
  /** For a failed login, this is only the name that was claimed. */
  readonly by: string;
  readonly from: string;
  readonly role?: Role | undefined;
  readonly error?: NonNullable<AuditRecord['error']> | undefined;
  /** The number of failures, if they are too many to be reported one by one. */
  readonly count?: number | undefined;
}
