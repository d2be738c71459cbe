/** Decides whether a server has shown that it can run a mirror's application as it is now. */
import { hasElapsed } from '../schedule.ts';

/** What a proof holds for. */
export interface Setup {
  /** A checksum of the module's configuration and of the server's traits. */
  readonly configuration: string;
  /** Changes whenever a package is installed or removed. */
  readonly packages: string;
}

export interface ProofRecord {
  readonly proof: {
    readonly kind: 'rehearsal' | 'service';
    readonly wallMs: number;
    readonly setup: Setup;
    /** The setup has changed under the running application, so no start has tried it. */
    readonly isUntried: boolean;
  } | null;
  /** The setup with which the last rehearsal has failed, unless there is a later proof. */
  readonly failed: Setup | null;
  /** Why the units cannot run in a sandbox, or null. */
  readonly obstacle: string | null;
}

export const isSameSetup = (one: Setup, other: Setup): boolean =>
  one.configuration === other.configuration && one.packages === other.packages;

/** Where only a real move could renew a proof, the comparison of the servers must suffice. */
export const isProven = ({ proof, obstacle }: ProofRecord, setup: Setup): boolean =>
  proof !== null && (obstacle !== null || isSameSetup(proof.setup, setup));

export function needsRehearsal(
  { proof }: ProofRecord,
  setup: Setup,
  everyMs: number | null,
  wallMs: number,
): boolean {
  if (proof === null || proof.isUntried || !isSameSetup(proof.setup, setup)) return true;
  return everyMs !== null && hasElapsed(everyMs, proof.wallMs, wallMs);
}

/** Returns the pause after so many rehearsals of one setup that have not passed. */
export const retryMs = (attempts: number): number => Math.min(5000 * 2 ** attempts, 4 * 3600_000);
