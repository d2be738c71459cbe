/** What an agent is doing at present, as the status shows it. */
import { activityNames } from './planned-work.ts';

export const operationNames = {
  ...activityNames,
  upgrade: 'a restart for an upgrade',
  restore: 'a restore',
  protect: 'the order protect',
  unprotect: 'the order unprotect',
  sync: 'a sync',
  backup: 'a backup',
  prune: 'the removal of old backups',
  backupRehearsal: 'the rehearsal of a backup',
  replacement: 'the replacement of the agent',
  order: 'an order',
} as const;

export type OperationKind = keyof typeof operationNames;

export interface OperationProgress {
  /** What is being done, in words. */
  readonly step: string;
  /** A code for the step, if the kind of operation has such codes. */
  readonly phase?: string;
  readonly doneBytes: number;
  /** Null while it is not known, and for a step that moves no data. */
  readonly totalBytes: number | null;
}

export interface RunningOperation {
  /** A later version may add kinds. */
  readonly kind: OperationKind;
  /** What is under way, such as "a live drill" or "the order swap". */
  readonly title: string;
  /** Null if it concerns the whole server. */
  readonly modules: readonly string[] | null;
  /** Who has ordered it, or an empty string if nobody has or this is unknown. */
  readonly by: string;
  readonly startedWallMs: number;
  readonly progress: OperationProgress | null;
}

/** Returns a text such as `a backup for db`. */
export function operationText({ title, modules }: Pick<RunningOperation, 'title' | 'modules'>) {
  return modules?.length ? `${title} for ${modules.join(', ')}` : title;
}

/** Returns the step, followed by its percentage if it has one. */
export function progressText({ step, doneBytes, totalBytes }: OperationProgress): string {
  if (!totalBytes) return step;
  return `${step} (${Math.min(100, Math.floor((100 * doneBytes) / totalBytes))} %)`;
}
