/** Decides when a backup is due, and when it has been missed. */
import type { Backup, BackupFailure } from '../contract/backup.ts';
import { ageMs, hasElapsed } from '../core/schedule.ts';
import type { BackupRecord } from './record.ts';

const minuteMs = 60_000;
const dayMs = 1440 * minuteMs;
const retryMs = 5 * minuteMs;

/** After the adoption of a repository, people get a whole interval to restore from it. */
function waitedMs({ facts: { latest }, sinceWallMs }: BackupRecord, nowMs: number): number {
  return Math.min(ageMs(sinceWallMs, nowMs), ageMs(latest?.wallMs ?? sinceWallMs, nowMs));
}

/** A directory that was added since the latest backup does not wait for a whole interval. */
export function intervalAfter(latest: Backup, dirs: readonly string[], everyMs: number): number {
  const isComplete = dirs.every((dir) => latest.dirs.some((one) => one.dir === dir));
  return isComplete ? everyMs : Math.min(everyMs, minuteMs);
}

/** The other server need not wait after a failure, which a swap may have caused. */
export function isDue(record: BackupRecord, everyMs: number, node: string, nowMs: number): boolean {
  const { latest, failure } = record.facts;
  if (failure === null) return latest === null || waitedMs(record, nowMs) >= everyMs;
  return failure.node !== node || hasElapsed(Math.min(everyMs, retryMs), failure.wallMs, nowMs);
}

/** A backup may be late by half an interval, and by an hour at most. */
export function isOverdue(record: BackupRecord, everyMs: number, nowMs: number): boolean {
  return waitedMs(record, nowMs) > everyMs + Math.min(everyMs / 2, 60 * minuteMs);
}

/** A running backup excuses a delay for three intervals, and for six hours at least. */
export function mayStillRun(record: BackupRecord, everyMs: number, nowMs: number): boolean {
  return waitedMs(record, nowMs) <= everyMs + Math.max(3 * everyMs, 360 * minuteMs);
}

export const isPruneDue = ({ facts, sinceWallMs }: BackupRecord, nowMs: number): boolean =>
  hasElapsed(dayMs, facts.prunedWallMs ?? sinceWallMs, nowMs);

/** Returns why the repository keeps growing. Every reader locks it, so a lock counts after a day. */
export function retentionFailure({ facts }: BackupRecord, nowMs: number): BackupFailure | null {
  const counts = (one: BackupFailure | null): boolean =>
    one !== null && (one.error.code !== 'HF-BACKUP-206' || hasElapsed(dayMs, one.wallMs, nowMs));
  return [facts.forgetFailure, facts.pruneFailure].find(counts) ?? null;
}
