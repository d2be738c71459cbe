/** What `holdfast doctor` finds. */
import type { CodedReason } from '../messages/reason.ts';
import type { Protection } from './protection.ts';

/** The states of a Nagios plug-in. `unknown` means that something could not be checked. */
export type DoctorStatus = 'ok' | 'warning' | 'critical' | 'unknown';

/** The result of one check. */
export interface DoctorFinding {
  /** What was checked, such as `kernel` or `mtu`. Later versions may add checks. */
  readonly check: string;
  /** A `note` is shown, but counts as `ok`. */
  readonly level: DoctorStatus | 'note';
  /** Null if it concerns no single server. */
  readonly node: string | null;
  readonly module: string | null;
  /** Null if the level is `ok`. */
  readonly reason: CodedReason | null;
  readonly text: string;
  /** Empty if there is nothing to do. */
  readonly remedy: string;
}

/** What a server has found out about itself, and about its paths to the others. */
export interface ServerCheckup {
  readonly findings: readonly DoctorFinding[];
  readonly hasCaKey: boolean;
  /** When this server last wrote a backup with the key of the cluster CA, or null. */
  readonly backupWallMs: number | null;
}

/** The server's times for the request and the answer let the caller compare its clock. */
export interface TimedCheckup extends ServerCheckup {
  readonly beganWallMs: number;
  readonly endedWallMs: number;
}

export interface DoctorReport {
  readonly status: DoctorStatus;
  /** The worst finding, or what was checked if all is well. */
  readonly summary: string;
  readonly wallMs: number;
  readonly servers: readonly string[];
  /** `protection` is null if no server could give a verdict. */
  readonly modules: readonly { readonly name: string; readonly protection: Protection | null }[];
  readonly findings: readonly DoctorFinding[];
}

/** The part of one server in the archive for a bug report. */
export interface BundlePart {
  /** A ZIP archive in base64. */
  readonly zip: string;
}
