/** The restore of a whole mirror from a backup. */
import type { ErrorRecord } from '../errors.ts';

export interface RestoreOrder {
  /** Identifies the restore on all servers. */
  readonly id: string;
  /** The id of the backup. */
  readonly backup: string;
  /** Whether the present data is backed up first. */
  readonly save: boolean;
}

export type RestorePhase =
  | 'stopping'
  | 'checking'
  | 'saving'
  | 'removing'
  | 'writing'
  | 'syncing'
  | 'starting'
  | 'done'
  | 'failed';

/** The latest restore of a mirror on one server, since its agent was started. */
export interface RestoreStatus {
  readonly id: string;
  readonly module: string;
  readonly node: string;
  readonly backup: string;
  readonly phase: RestorePhase;
  /** When this phase began. */
  readonly sinceWallMs: number;
  /** The progress of this phase. The total is null if it is unknown. */
  readonly doneBytes: number;
  readonly totalBytes: number | null;
  /** The id of the backup that undoes the restore, as soon as there is one. */
  readonly saved: string | null;
  /** True if it has failed and left the data half-restored. */
  readonly isPartial: boolean;
  readonly error: ErrorRecord | null;
}

export const isUnderWay = ({ phase }: RestoreStatus): boolean =>
  phase !== 'done' && phase !== 'failed';

const phaseTexts: Readonly<Record<RestorePhase, string>> = {
  stopping: 'stopping the application',
  checking: 'opening the backup',
  saving: 'saving the present data',
  removing: 'removing the present data',
  writing: 'writing the files',
  syncing: 'making the files durable',
  starting: 'starting the application',
  done: 'the application runs again',
  failed: 'it has failed',
};

export const restoreText = ({ phase, error }: RestoreStatus): string =>
  error?.message ?? phaseTexts[phase];

/** What a restore would do at present. */
export interface RestorePlan {
  /** The server that would write the data. */
  readonly node: string;
  readonly isServing: boolean;
  readonly directories: readonly string[];
  /** The servers on which the mirror is stopped, and would be started. */
  readonly starts: readonly string[];
  /** The modules that run with this one, and stop with it. */
  readonly followers: readonly string[];
}
