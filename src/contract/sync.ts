/**
 * Makes the other servers of a module equal to the one that serves it. No answer contains the
 * content of a file, or its checksum.
 *
 *   POST /modules/:module/sync     SyncOrder -> Synced      on any server of the cluster
 */
import type { ErrorRecord } from '../errors.ts';
import type { Protection } from './protection.ts';

export interface SyncOrder {
  readonly dryRun?: boolean | undefined;
  /** The member of a farm whose files count. By default, it is the one that is asked. */
  readonly from?: string | undefined;
  /** The servers to change. By default, these are all others of the module. */
  readonly to?: readonly string[] | undefined;
  /** Installs the packages and locales that are missing. */
  readonly install?: boolean | undefined;
  /** Also replaces the files that were edited on the other servers. */
  readonly overwrite?: boolean | undefined;
  /** Paths to keep equal from now on, also access settings and what a user's link leads to. */
  readonly include?: readonly string[] | undefined;
  /** Paths to copy as they are, although they contain a server's name or address. */
  readonly copy?: readonly string[] | undefined;
  /** Paths to copy with the other server's name and address in place of this one's. */
  readonly adapt?: readonly string[] | undefined;
  /** Does not rehearse the changes first, and starts a new server although differences remain. */
  readonly force?: boolean | undefined;
}

/** One change of a server. */
export interface SyncChange {
  readonly kind: 'file' | 'account' | 'package' | 'locale' | 'module';
  /** A path or a name. */
  readonly subject: string;
  readonly text: string;
}

/** A difference that remains, with the reason and what to do. */
export interface SyncRemainder extends ErrorRecord {
  readonly subject: string;
}

/** What `sync` has done on one server, or would do. */
export interface SyncedServer {
  readonly node: string;
  readonly changes: readonly SyncChange[];
  readonly remaining: readonly SyncRemainder[];
  readonly notes: readonly string[];
  /** The further paths that are kept equal from now on. */
  readonly approved?: readonly string[];
  /** The folder on that server with the files that were replaced or removed, if any. */
  readonly keptIn: string | null;
}

/** The result of `sync`. */
export interface Synced {
  /** In a dry run, it tells whether anything would change. */
  readonly changed: boolean;
  readonly module: string;
  /** The server whose files count. */
  readonly source: string;
  readonly servers: readonly SyncedServer[];
  /** The verdict; null after a dry run, or if the inspection has failed. */
  readonly protection: Protection | null;
}
