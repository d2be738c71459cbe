/** The order that installs a module on its servers and starts it, and its result. */
import type { ErrorRecord } from '../errors.ts';

/**
 * How a module is brought into service.
 *
 * - `none`: its directories are created, and it stays stopped.
 * - `ready`: it is started everywhere, and must become ready. A new mirror gets its first primary.
 * - `float`: the servers start one after the other, and may turn out to be unfit.
 * - `watch`: its application already runs on this server, and a failure does not stop it.
 */
export const startModes = ['none', 'ready', 'float', 'watch'] as const;
export type StartMode = (typeof startModes)[number];

export interface DeployOrder {
  /** The different .safe archives, in base64. */
  readonly archives: readonly string[];
  /**
   * Each server with the index of its archive. Null removes the module from that server, and
   * `installed` starts the one that is there, which a failure stops but does not remove.
   */
  readonly servers: readonly {
    readonly node: string;
    readonly archive: number | 'installed' | null;
  }[];
  /** The server whose files count, if a mirror has no primary yet. By default, the only one with files. */
  readonly primary?: string | undefined;
  readonly start: StartMode;
  /** Whether a different module of this name may be replaced. */
  readonly replace: boolean;
  /** Whether the module is stopped on all these servers before it is replaced. */
  readonly stopFirst: boolean;
}

export interface Deployed {
  readonly changed: boolean;
  readonly notes: readonly string[];
  /** Empty after a success. Otherwise the causes, followed by what could not be undone yet. */
  readonly errors: readonly ErrorRecord[];
  /** The server on which it has failed, if that is known. */
  readonly failedOn: string | null;
}
