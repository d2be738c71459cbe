/** What `status` and the console say about the backups of a mirror. */
import { type BackupProgress, type BackupStatus, type BackupWork, shortId } from './backup.ts';
import type { ErrorRecord } from '../errors.ts';

export interface BackupFact {
  /** Only evidence is `good`. */
  readonly tone: 'good' | 'idle' | 'warn' | 'bad';
  readonly text: string;
  readonly error?: ErrorRecord | null;
}

/** Returns how old the latest backup is, when one last started, and what has failed since. */
export function backupFacts(
  { latest, isOverdue, failure, lastProof, lastPassedProof, rehearseEveryMs }: BackupStatus,
  nowMs: number,
  duration: (ms: number) => string,
): BackupFact[] {
  // The clock of another server may be ahead.
  const age = (wallMs: number): string => duration(Math.max(1000, nowMs - wallMs));
  const made: BackupFact =
    latest === null
      ? { tone: 'warn', text: 'there is no backup yet' }
      : { tone: 'good', text: `the latest backup is ${age(latest.wallMs)} old` };
  const facts: BackupFact[] = [
    isOverdue ? { tone: 'bad', text: `${made.text}, and a scheduled one was missed` } : made,
  ];
  if (failure !== null) {
    const text = `the last attempt failed ${age(failure.wallMs)} ago on ${failure.node}`;
    facts.push({ tone: 'bad', text, error: failure.error });
  }
  const hasFailed = lastProof?.outcome === 'failed';
  if (lastProof !== null && lastProof.outcome !== 'passed') {
    const { backupId, node, endedWallMs, error } = lastProof;
    const end = `${hasFailed ? 'failed' : 'was interrupted'} ${age(endedWallMs)} ago on ${node}`;
    const text = `the rehearsal of backup ${shortId({ id: backupId })} ${end}`;
    facts.push({ tone: hasFailed ? 'bad' : 'idle', text, error });
  }
  if (lastPassedProof !== null) {
    const text = `the application last started on a backup ${age(lastPassedProof.endedWallMs)} ago`;
    const isOld = nowMs - lastPassedProof.endedWallMs > 2 * (rehearseEveryMs ?? Infinity);
    facts.push({ tone: hasFailed || isOld ? 'idle' : 'good', text });
  } else if (latest !== null) {
    facts.push({ tone: 'warn', text: 'no rehearsal has shown yet that a backup starts' });
  }
  return facts;
}

const activities: Readonly<Record<BackupWork['kind'], string>> = {
  backup: 'making a backup',
  prune: 'pruning the repository',
  rehearsal: 'rehearsing a backup',
  restore: 'restoring a backup',
};

type SizeText = (bytes: number) => string;

/** Returns a text such as `saving, 1 GiB of 4 GiB (25 %)`. */
export function backupProgressText(progress: BackupProgress, size: SizeText): string {
  const { step, doneBytes, totalBytes } = progress;
  if (!totalBytes) return doneBytes === 0 ? step : `${step}, ${size(doneBytes)}`;
  const percent = Math.min(100, Math.floor((100 * doneBytes) / totalBytes));
  return `${step}, ${size(doneBytes)} of ${size(totalBytes)} (${percent} %)`;
}

export const backupWorkText = (work: BackupWork, size: SizeText): string =>
  `${work.node} is ${activities[work.kind]}: ${backupProgressText(work, size)}`;
