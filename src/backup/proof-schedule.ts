/** Decides when the latest backup is due for a rehearsal, and when its lack is worth an alert. */
import { duration } from '../config/values.ts';
import type { BackupProof, BackupStatus } from '../contract/backup.ts';
import { hasElapsed } from '../core/schedule.ts';

const retryMs = 3600_000;

/** A sandbox cannot run this application, which is nobody's failure. */
const isUnconfined = (proof: BackupProof | null): boolean => proof?.error?.code === 'HF-BACKUP-314';

export const retryAfterMs = (everyMs: number): number => Math.min(everyMs, retryMs);

export function isProofDue(status: BackupStatus, nowMs: number): boolean {
  const { rehearseEveryMs: everyMs, latest, lastProof, work } = status;
  if (everyMs === null || latest === null || work.some(({ kind }) => kind !== 'backup'))
    return false;
  if (lastProof === null) return true;
  const isSettled = lastProof.outcome === 'passed' || isUnconfined(lastProof);
  return hasElapsed(isSettled ? everyMs : retryAfterMs(everyMs), lastProof.endedWallMs, nowMs);
}

/** An interruption says nothing about a backup, so it must not hide a failure. */
export const replaces = (proof: BackupProof, last: BackupProof | null): boolean =>
  proof.outcome !== 'interrupted' || last?.outcome !== 'failed' || isUnconfined(proof);

/** Returns the message of the alert, or null. */
export function proofTrouble(module: string, status: BackupStatus, nowMs: number): string | null {
  const { rehearseEveryMs: everyMs, latest, lastProof, lastPassedProof, sinceWallMs } = status;
  if (everyMs === null || latest === null || isUnconfined(lastProof)) return null;
  const why = lastProof?.error ? `: ${lastProof.error.message}` : '';
  if (lastProof?.outcome === 'failed') return `a backup of ${module} failed its rehearsal${why}`;
  const waitedMs = nowMs - (lastPassedProof?.endedWallMs ?? sinceWallMs);
  if (waitedMs <= everyMs + Math.max(everyMs, retryMs)) return null;
  return `no backup of ${module} has been started for ${duration(waitedMs)}${why}`;
}
