/**
 * Detects two servers with the same identity. This happens when a server is cloned, or when a snapshot is
 * restored beside it, and the copy is switched on. The copy has the keys, the data and the memory of the
 * original, and the register names it. Nothing on its disk shows that it is the copy.
 *
 *   starts   The register names a primary, and this server would claim. It *calls* first: it writes a new epoch with
 *            the same primary and the same copies, marked as a call. Only the epoch changes.
 *   serves   A server that is primary under that name finds the call when it next reads the register, and answers
 *            with a new epoch. The claim of the caller compares with its call, so it can no longer succeed.
 *   claims   If no answer arrives within callMs, no server is serving, or the one that is has not reached the
 *            register since.
 *
 * A primary may find a record with its own name that is not a call and that it did not write. It has then lost
 * its epoch to a server with the same identity, and stops serving at once.
 */
import { askSwap } from './arbiter.ts';
import { goDown } from './phase.ts';
import {
  blame,
  clearTimer,
  isLater,
  isPrimary,
  isSame,
  isSet,
  nameOf,
  noteRecord,
  refuse,
  say,
  setTimer,
  signed,
  type Work,
} from './state.ts';
import type { ArbiterRecord } from './types.ts';
import { isCall, writtenAs } from './writer.ts';
import { reason } from '../../messages/reason.ts';

/**
 * Returns true if this server, which has no role, may claim from the record. Otherwise it calls, or waits for the
 * answer to its call.
 */
export function mayClaim(work: Work, record: ArbiterRecord): boolean {
  const { out, order, called } = work;
  if (work.isKnown || !out.rules.callBeforeClaim || order === 'primforce') return true;
  if (isSet(work, 'call')) {
    if (called !== null && isLater(record, called)) onAnswered(work, record);
    if (!mayCallEarly(work, record)) return false;
    work.hasCalledEarly = true;
    clearTimer(work, 'call');
  }
  // An unanswered call permits a claim from this record only. If that claim loses, the server calls again.
  if (isSame(record, called)) return true;
  work.refusal = null;
  const { me } = work.config;
  const as = record.primary === me ? 'namesake' : 'call';
  const call = askSwap(work, 'call', record, signed(work, next(record), as));
  if (call !== null) work.called = call;
  return false;
}

/**
 * Returns true if the primary that answered the last call now says that it has no role. The server that says so may be
 * a copy as well, and each call is a chance to lose a serving primary, so this is believed only once.
 */
function mayCallEarly(work: Work, record: ArbiterRecord): boolean {
  const { called, config, hasCalledEarly, peer } = work;
  if (called !== null || hasCalledEarly || isCall(record)) return false;
  return record.primary === config.peer && peer.reach === 'both' && peer.status?.role === 'none';
}

/** Returns the record for a call or an answer, in which only the epoch changes. */
const next = (record: ArbiterRecord): ArbiterRecord => ({ ...record, epoch: record.epoch + 1 });

/** Handles a call that the register has accepted. The primary can find it from now on. */
export function onCalled(work: Work, record: ArbiterRecord): void {
  noteRecord(work, record);
  if (work.phase !== 'waiting' || !isSame(record, work.called)) return;
  setTimer(work, 'call', work.config.timing.callMs);
  const why = reason('calling', { node: nameOf(work, record.primary) });
  say(work, 'arbiter', why, { record });
}

function onAnswered(work: Work, record: ArbiterRecord): void {
  const { config } = work;
  const { callMs, callAgainMs } = config.timing;
  work.called = null;
  if (isCall(record)) {
    // Another server is starting too. It called later, so it goes first.
    setTimer(work, 'call', 2 * callMs);
    return;
  }
  setTimer(work, 'call', callAgainMs);
  work.order = 'start';
  const name = nameOf(work, record.primary);
  refuse(
    work,
    record.primary === config.me
      ? reason('namesakeServes', { node: name, epoch: record.epoch })
      : reason('peerServes', { node: name, epoch: record.epoch }),
  );
}

/** Handles a record that names this server as primary, but that this server did not write. */
export function onForeign(work: Work, record: ArbiterRecord): void {
  if (isCall(record)) answer(work, record);
  else if (work.out.rules.namesakeEndsService) giveWay(work, record);
}

function answer(work: Work, call: ArbiterRecord): void {
  // Only the epoch changes, so acknowledgements wait for the same servers as before.
  const asked = askSwap(work, 'answer', call, signed(work, next(call)));
  if (asked === null || writtenAs(call) !== 'namesake') return;
  if (!isSet(work, 'namesake')) {
    const name = nameOf(work, work.config.me);
    say(work, 'arbiter', reason('namesakeWaits', { node: name }), {
      call,
    });
  }
  // The other server calls again at intervals for as long as it runs.
  setTimer(work, 'namesake', 2 * work.config.timing.callAgainMs);
}

/**
 * Ends the service. The foreign record is not remembered: this server was never primary under its epoch, and must
 * not report that epoch as released.
 */
function giveWay(work: Work, record: ArbiterRecord): void {
  const name = nameOf(work, work.config.me);
  const why = reason('namesakeOvertook', { node: name, epoch: record.epoch });
  blame(work, why);
  work.isKnown = false;
  work.called = null;
  if (!isPrimary(work) && work.phase !== 'primStopping') return;
  goDown(work, { after: 'wait', action: 'stopwait', forced: true }, why);
}
