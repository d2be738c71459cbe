/** A server that cannot save its state gives up its role, and takes part again as soon as a save has succeeded. */
import { goDown } from './phase.ts';
import { blame, isSet, persist, setTimer, type Work } from './state.ts';
import { isReason, reason } from '../../messages/reason.ts';

const awaitsSave = ({ parked, phase }: Work): boolean =>
  phase === 'waiting' && parked !== null && isReason(parked.why, 'parkedUnsaved');

/** The effects after the failed one were not performed, so the latest announcements must be repeated. */
export function onPersistFailed(work: Work, why: string): void {
  work.unsaved = true;
  work.told = { ...work.told, status: '', announce: '' };
  blame(work, reason('unsaved', { reason: why }));
  // After `swap nosync`, only an order may end the wait.
  if (work.parked?.follow !== false) work.parked = { why: reason('parkedUnsaved'), follow: false };
  // These phases have no role to give up, and the module would stay stopped.
  if (work.phase === 'prestart' || work.phase === 'poststop') return;
  goDown(work, { after: 'wait', action: 'stopwait', forced: false }, why);
}

export function scheduleSave(work: Work): void {
  if (awaitsSave(work) && !isSet(work, 'look')) setTimer(work, 'look', work.config.timing.pollMs);
}

/**
 * Saves again, or ends the wait if no failure has been reported since the last attempt. A failure that is reported
 * later does no harm, because all further effects wait for the save.
 */
export function retrySave(work: Work): void {
  if (!awaitsSave(work)) return;
  if (work.unsaved) return persist(work, {});
  const { failover, record } = work.durable;
  // With failover off, a full disk must not be a way to take over without an order.
  const mayClaim = failover || record === null || record.primary === work.config.me;
  work.parked = mayClaim ? null : { why: reason('parkedWithoutFailover'), follow: true };
  work.why = work.why.filter((why) => !isReason(why, 'unsaved'));
  // The operator was told that this order had failed.
  if (work.order.startsWith('prim')) work.order = 'start';
}
