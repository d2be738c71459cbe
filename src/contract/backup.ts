/** The backups of a mirror's data, as the API and `--json` show them. */
import type { ErrorRecord } from '../errors.ts';

/** A replicated directory in a backup. */
export interface BackupDirectory {
  /** Its name in userconfig.xml. */
  readonly dir: string;
  /** Its place in the backup, which differs if `dir` led through a symbolic link. */
  readonly path: string;
}

/** A complete snapshot in the repository. */
export interface Backup {
  /** The id that restic has given it. People see its first eight characters. */
  readonly id: string;
  /** When it began. It contains no later change of the data. */
  readonly wallMs: number;
  /** The server that made it. */
  readonly node: string;
  /** The id of that server's cluster. */
  readonly cluster: string;
  /** `beforeRestore`: what a restore has replaced. Only its id chooses it, and it never expires. */
  readonly kind: 'regular' | 'beforeRestore';
  /** Everything else in the backup is configuration. */
  readonly dirs: readonly BackupDirectory[];
  /** The size of its files, or null if that is not known. */
  readonly bytes: number | null;
}

export const shortId = ({ id }: Pick<Backup, 'id'>): string => id.slice(0, 8);

/** How long a caller waits for a backup. A first one may take days. */
export const backupLimitMs = 14 * 86_400_000;

/** How far long work has come. */
export interface BackupProgress {
  /** What is being done, such as "saving". */
  readonly step: string;
  readonly doneBytes: number;
  /** Null while it is not known, and for a step that moves no data. */
  readonly totalBytes: number | null;
}

export const backupWorkKinds = ['backup', 'prune', 'rehearsal', 'restore'] as const;

/** Long work that is under way. */
export interface BackupWork extends BackupProgress {
  readonly kind: (typeof backupWorkKinds)[number];
  readonly node: string;
  readonly beganWallMs: number;
}

/** An attempt that has failed. */
export interface BackupFailure {
  readonly node: string;
  readonly wallMs: number;
  readonly error: ErrorRecord;
}

/** The result of starting the application on a backup. */
export interface BackupProof {
  readonly backupId: string;
  readonly backupWallMs: number;
  readonly node: string;
  readonly endedWallMs: number;
  readonly outcome: 'passed' | 'failed' | 'interrupted';
  readonly recoveryMs: number | null;
  /** Null if it has passed. */
  readonly error: ErrorRecord | null;
}

/** The servers of a mirror share all of this. */
export interface BackupStatus {
  /** It contains no credentials. */
  readonly repository: string;
  /** Null if backups are made only on request. */
  readonly everyMs: number | null;
  /** What is kept, such as "within=2d daily=14", or "all". */
  readonly keep: string;
  readonly rehearseEveryMs: number | null;
  /** Since when the module has had this repository. */
  readonly sinceWallMs: number;
  /** The latest regular backup. */
  readonly latest: Backup | null;
  /** True if a scheduled backup has been missed. */
  readonly isOverdue: boolean;
  /** Null unless the last attempt has failed. */
  readonly failure: BackupFailure | null;
  readonly lastProof: BackupProof | null;
  readonly lastPassedProof: BackupProof | null;
  readonly work: readonly BackupWork[];
}

/** What is left out stays as it is, or gets its default. */
export interface BackupOrder {
  readonly repository?: string | undefined;
  readonly every?: string | undefined;
  readonly keep?: string | undefined;
  readonly rehearse?: string | undefined;
  readonly password?: string | undefined;
  /** Lines of the form NAME=VALUE, with the variables from which restic takes credentials. */
  readonly credentials?: string | undefined;
  /** Accepts a repository in which another cluster has backed up a module of this name. */
  readonly adopt?: boolean | undefined;
}

/** The answer to a change of the settings. */
export interface BackupSetup {
  readonly changed: boolean;
  /** True if the module had no repository before, or another one. */
  readonly isNewRepository: boolean;
  /** Null if backups are off. */
  readonly status: BackupStatus | null;
}
