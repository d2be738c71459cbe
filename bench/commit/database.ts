import type { Host } from '../../src/lab/host.ts';

/** A PostgreSQL that runs on s1, can fail over to s2, has the tables of pgbench, and trusts every client. */
export interface Database {
  /** The hosts that a client names to libpq. */
  readonly addresses: readonly string[];
  /** Rejects unless a takeover would lose nothing. */
  assertProtected(): Promise<void>;
  readonly primary: Host;
}
