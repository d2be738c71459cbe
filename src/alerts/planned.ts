/** Decides which alerts and notices an order or an evacuation is expected to cause. */
import { isAlert } from '../messages/alert-ids.ts';
import { isAmong, lostServers } from './causes.ts';
import type { Fact, Word } from './forms.ts';

export type PlannedWork = Pick<Word, 'planned' | 'evacuated'>;

/** What follows from an evacuation is reported after this time, because somebody may have forgotten to undo it. */
const evacuationMs = 3600_000;

/** @param work what each server of the cluster does, or has done before it was switched off */
export function isPlanned(fact: Fact, work: readonly PlannedWork[], wallMs: number): boolean {
  if (isAlert(fact.id, 'maintenance')) return true;
  const isRecent = wallMs - fact.sinceWallMs < evacuationMs;
  const evacuations = isRecent ? work.flatMap(({ evacuated }) => evacuated ?? []) : [];
  if (isAmong(fact, lostServers))
    return evacuations.some(({ node, isIdle }) => isIdle && fact.key.startsWith(`${node}/`));
  const { module, cause, severity } = fact;
  const isExpected =
    isAmong(fact, ['alone', 'handover', 'restarted', 'resynced']) ||
    (isAlert(fact.id, 'risk') && severity !== 'critical');
  if (!isExpected || module === null) return false;
  return (
    work.some(({ planned }) => planned?.includes(module)) ||
    evacuations.some(({ node, modules }) => modules.includes(module) && (cause ?? node) === node)
  );
}
