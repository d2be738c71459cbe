/**
 * The secondary role. A secondary receives what the primary sends. It takes over when the primary is lost, if
 * and only if the register lists it among the servers in sync.
 */
import { askRead } from './arbiter.ts';
import { claim, granted, waitsFor } from './claim.ts';
import { hasJustLostLink, mustReplace, prepareOffer } from './links.ts';
import { noLink } from './messages.ts';
import { goDown, secondToLeave } from './phase.ts';
import { claimWait } from './backoff.ts';
import {
  clearTimer,
  has,
  isSet,
  isWhole,
  peerName,
  persist,
  primaryPeer,
  promise,
  refuse,
  say,
  setTimer,
  successor,
  type Work,
} from './state.ts';
import type { ArbiterRecord } from './types.ts';
import { reason, type Why } from '../../messages/reason.ts';

export function decideSecond(work: Work): void {
  if (work.phase !== 'second' && work.phase !== 'secondStarting') return;
  if (work.asked !== null && work.asked.what !== 'read') return;
  const leader = primaryPeer(work);
  // While the module is stopping, do not try a disk again that has failed to save the state.
  const isKept = !work.unsaved || work.pendingDown === null;
  if (isKept && leader?.record !== null && leader?.record !== undefined) {
    promise(work, leader.record, leader.home);
    // From here on, this server claims from no older register, so any claim it made there is void.
    const mayPromise = !work.suspecting && work.asked === null;
    if (mayPromise && leader.incarnation > work.durable.incarnation) {
      persist(work, { incarnation: leader.incarnation });
      work.unsure = [];
    }
  }
  if (work.leaving) return secondToLeave(work);
  const { record } = work.durable;
  if (record === null) return;
  const cause = lostCause(work, record);
  if (cause === null) return trust(work);
  if (!work.suspecting) suspect(work, cause, isReleased(work, record));
  // A server that is about to stop does not claim.
  if (work.pendingDown !== null) return;
  if (!work.durable.failover && !isHandedOver(work, record)) return park(work);
  const refusal = obstacle(work, record, cause);
  if (refusal !== null) {
    refuse(work, refusal);
    if (!work.read) askRead(work);
    else if (!isSet(work, 'look')) setTimer(work, 'look', work.config.timing.pollMs);
    return;
  }
  refuse(work, null);
  if (isSet(work, 'headStart')) return;
  if (!work.out.rules.takeoverNeedsSwap) {
    return granted(work, successor(work, record, [work.config.me]));
  }
  claim(work, record);
}

/** Trusts the primary again: its lease may depend on this server's heartbeats. */
function trust(work: Work): void {
  if (work.suspecting) {
    work.suspecting = false;
    work.refusal = null;
    clearTimer(work, 'headStart', 'look');
  }
  work.dissentMs = null;
  // The primary repairs a bad register, and only another look shows that it has done so.
  if (work.arbiterBad !== null) return askRead(work);
  // The arbiter may have been lost with a cable. Its alert ends only with an answer.
  if (work.arbiterWhy !== null) return askRead(work);
  prepareOffer(work);
  // An unanswered claim may still take effect, so keep reading the register until another epoch has made it void.
  if (work.unsure.length === 0) return;
  if (!work.read) askRead(work);
  else if (!isSet(work, 'look')) setTimer(work, 'look', work.config.timing.pollMs);
}

/** Gives the primary a head start, so that it keeps its role if only the connection is cut. */
function suspect(work: Work, cause: Why, released: boolean): void {
  work.suspecting = true;
  work.read = false;
  work.out.cause = cause;
  if (released || mustReplace(work)) return;
  const { headStartMs, linkMs } = work.config.timing;
  // If the primary has lost its link as well, it waits before it continues alone.
  const waitMs = headStartMs + (hasJustLostLink(work) ? linkMs : 0);
  if (!hasEnded(work)) return setTimer(work, 'headStart', waitMs);
  say(work, 'check', reason('peerEnded', { node: peerName(work) }));
}

/**
 * Returns true if the processes of the peer have ended, although its server may be running. Its address then answers
 * until its lease expires, so this does not shorten the grace period.
 */
function hasEnded({ peer }: Work): boolean {
  return peer.reach === 'silent' && peer.ended;
}

function park(work: Work): void {
  work.parked = { why: reason('parkedWithoutFailover'), follow: true };
  refuse(work, reason('noFailover'));
  goDown(work, { after: 'wait', action: 'stopwait', forced: false }, reason('failoverIsOff'));
}

/** Returns true if the peer has reported that it ended its service under the epoch of the record. */
function isReleased(work: Work, record: ArbiterRecord): boolean {
  const released = work.peer.status?.released ?? 0;
  return record.primary === work.config.peer && released === record.epoch;
}

/** Returns true if the peer wants this server to take over. Giving an epoch back adds one that nobody follows. */
function isHandedOver({ peer: { status }, config, durable }: Work, record: ArbiterRecord): boolean {
  return (
    record.primary === config.peer &&
    status?.handOver === true &&
    status.released >= durable.promised
  );
}

/** Returns why there is no primary to follow, or null if there is one. */
function lostCause(work: Work, record: ArbiterRecord): Why | null {
  const { reach, hung, status } = work.peer;
  const node = peerName(work);
  if (isReleased(work, record)) return reason('peerReleased', { node });
  if (record.primary === work.config.me) return reason('registerNamesMe');
  if (reach === 'silent') return reason('peerSilent', { node });
  if (hung) return reason('peerHangs', { node });
  // A primary whose disk does not respond continues if no other server can take over. With failover off, it is
  // therefore no reason to leave the primary.
  if (status !== null && status.stalled !== null && work.durable.failover) {
    return reason('peerStalled', { node, reason: status.stalled });
  }
  if (status !== null && mustReplace(work))
    return reason('peerLacksLink', { node, reason: noLink(status.links) });
  if (status !== null && status.role === 'none' && reach === 'both') {
    return reason('peerState', { node, state: status.state });
  }
  return null;
}

function obstacle(work: Work, record: ArbiterRecord, cause: Why): Why | null {
  const because = (why: Why) => reason('noTakeover', { cause, reason: why });
  if (work.hold !== null) return because(work.hold);
  if (work.parked !== null) return because(reason('takesNoPart', { reason: work.parked.why }));
  if (work.veto !== null) return because(work.veto);
  if (work.data !== null) return because(work.data);
  const { lacksData } = work.durable;
  if (lacksData !== undefined && !isHandedOver(work, record))
    return reason('awaitsOrder', { reason: lacksData });
  const wait = claimWait(work);
  if (wait !== null) {
    const { setback } = work.ladder;
    if (setback?.kind !== 'refusal') return because(reason('serverWaits', { reason: wait }));
    return reason('noTakeoverWithoutOperator', { cause, reason: setback.why });
  }
  if (!isWhole(work)) return reason('noTakeoverIncomplete', { cause, copy: work.copy });
  if (has(record, work.config.me) || !work.out.rules.claimNeedsInSync) return null;
  return reason('noTakeoverBehind', { cause, ...waitsFor(work, record) });
}
