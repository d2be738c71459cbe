/**
 * Decides for a server without a role which server to follow, when to become primary, and what to wait for. Its
 * memory alone never makes it primary. Only a successful swap of the epoch does.
 */
import { isUnwritten, propose } from './agreement.ts';
import { askRead } from './arbiter.ts';
import { mayClaim } from './clone-detection.ts';
import { claim, create, granted, preferred, waitsFor } from './claim.ts';
import { waitingToSecondOpening } from './phase.ts';
import { claimWait, owesCopy, roleWait } from './backoff.ts';
import { isPeerWilling } from './successor.ts';
import {
  clearTimer,
  has,
  isSet,
  isWhole,
  noteRecord,
  peerName,
  primaryPeer,
  promise,
  refuse,
  setTimer,
  type Work,
} from './state.ts';
import type { ArbiterRecord, CopyState, StatusMessage } from './types.ts';
import { isCall } from './writer.ts';
import { reason, type Why } from '../../messages/reason.ts';

export function decideWaiting(work: Work): void {
  if (work.phase !== 'waiting' || (work.asked !== null && work.asked.what !== 'read')) return;
  if (work.asked === null && work.unsure.length === 0) work.dissentMs = null;
  const { proposes } = work;
  work.proposes = 0;
  const held = work.data ?? (work.out.rules.heldServerFollows ? null : work.hold);
  if (held !== null) return refuse(work, reason('waiting', { reason: held }));
  // A primary whose heartbeats are silent would be lost again at once.
  const isThere = work.peer.reach !== 'silent' && !work.peer.hung;
  const leader = isThere ? primaryPeer(work) : null;
  if (work.parked !== null && !(work.parked.follow && leader !== null)) {
    return refuse(work, work.parked.why);
  }
  const wait = leader === null ? claimWait(work) : roleWait(work, 'second');
  if (wait !== null) return refuse(work, wait);
  if (leader !== null) return follow(work, leader);
  const mayRest = work.order !== 'primforce' && owesCopy(work);
  if (work.hold !== null && !mayRest) return refuse(work, reason('waiting', { reason: work.hold }));
  if (work.order.startsWith('second')) {
    return refuse(work, reason('awaitsPrimary', { node: peerName(work) }));
  }
  if (!work.read) {
    if (startsByAgreement(work, proposes)) return;
    if (owesRegister(work)) return create(work);
    askRead(work);
    if (work.order === 'primforce' && work.arbiterBad !== null) return forceCreate(work);
    const trouble = work.arbiterBad ?? work.arbiterWhy;
    if (trouble !== null) refuse(work, reason('awaitsArbiter', { reason: trouble }));
    return;
  }
  if (!isSet(work, 'look')) setTimer(work, 'look', work.config.timing.pollMs);
  const { record } = work.durable;
  if (record === null) return decideFirst(work);
  const refusal = obstacle(work, record);
  if (refusal !== null) {
    refuse(work, refusal);
    if (work.order !== 'start') work.order = 'start';
    return;
  }
  if (work.order === 'start' && awaitsPeer(work, record)) {
    work.refusal = null;
    return;
  }
  work.isCurrent = true;
  if (!mayClaim(work, record)) return;
  refuse(work, null);
  claim(work, record);
}

function follow(work: Work, leader: StatusMessage): void {
  if (work.order === 'prim' || work.order === 'primforce') {
    refuse(work, reason('primaryExists', { node: peerName(work), state: leader.state }));
    work.order = 'start';
  } else {
    work.refusal = null;
  }
  work.parked = null;
  clearTimer(work, 'look');
  if (leader.record !== null) promise(work, leader.record, leader.home);
  const epoch = leader.record?.epoch ?? 0;
  const why = reason('follows', { node: peerName(work), state: leader.state, epoch });
  waitingToSecondOpening(work, work.durable.promised, why);
}

/**
 * Carries out `prim` or `primforce` with the peer, once the arbiter has failed to answer after that order. Returns true
 * unless the arbiter is to be asked. `proposes` is the proposal under way.
 */
function startsByAgreement(work: Work, proposes: number): boolean {
  const isOrdered = work.order === 'prim' || work.order === 'primforce';
  // An agreement that was interrupted may have left both servers with an abandoned register.
  const isAbandoned = (work.seen?.incarnation ?? Infinity) < work.durable.incarnation;
  if (!isOrdered || (work.arbiterWhy === null && !(isAbandoned && work.order === 'prim')))
    return false;
  if (work.mayPropose && isSet(work, 'retry')) {
    work.mayPropose = false;
    setTimer(work, 'ask', work.config.timing.askMs);
  } else if (proposes === 0) return false;
  const { reach, status } = work.peer;
  if (reach !== 'both' || status === null || status.role === 'primary') return false;
  if (status.record !== null) noteRecord(work, status.record);
  const { record, promised } = work.durable;
  if (record === null) return false;
  // The peer may have lost its record, or the mirror may have been a manual one since.
  const isKnown = status.record !== null && Math.max(promised, status.promised) <= record.epoch;
  const isOpen = isSet(work, 'ask') && (isKnown || work.order === 'primforce');
  const refusal = obstacle(work, record);
  if (refusal !== null || !isOpen) {
    refuse(work, refusal ?? reason('noAgreement', { node: peerName(work) }));
    work.order = 'start';
    return true;
  }
  refuse(work, null);
  work.proposes = proposes;
  const agreed = propose(work, record);
  if (agreed !== null) granted(work, agreed);
  return true;
}

/**
 * Returns true if this server has served by agreement, and now finds the register that the agreement replaced. A claim
 * of the peer in it may have been made after a snapshot undid its promise, which an operator must judge.
 */
function owesRegister(work: Work): boolean {
  const { seen, arbiterBad, config } = work;
  const { record } = work.durable;
  if (record === null || arbiterBad === null || !isUnwritten(work)) return false;
  const isUnclaimed = seen === null || seen.primary === config.me || seen.epoch < record.epoch;
  return isUnclaimed && obstacle(work, record) === null;
}

/** Creates the register on an operator's order, although its present content cannot be trusted. */
function forceCreate(work: Work): void {
  if (work.asked !== null) return;
  clearTimer(work, 'retry');
  create(work);
}

/** Handles a mirror that has never had a primary, as far as this server and the register know. */
function decideFirst(work: Work): void {
  const known = work.peer.status?.record ?? null;
  const isOrdered = work.order === 'prim' || work.order === 'primforce' || hasOnlyFiles(work);
  if (known !== null && work.order !== 'primforce') {
    refuse(work, reason('peerKnowsEpoch', { node: peerName(work), epoch: known.epoch }));
  } else if (!isOrdered) {
    refuse(work, reason('noPrimaryYet'));
  } else if (work.order === 'prim' && (work.copy === 'inconsistent' || work.copy === 'failed')) {
    refuse(work, reason('copyUnfit', { copy: work.copy }));
    work.order = 'start';
  } else {
    refuse(work, null);
    create(work);
  }
}

/** Files that appear after the start decide nothing, because they may still be being copied. */
export function onFiles(work: Work, files: boolean | null): void {
  const isLate = files === true && work.files !== true && work.phase !== 'stopped';
  work.files = isLate ? null : files;
}

/**
 * Returns true if this server has the only data there is: files in its directories, while those of
 * the other server, which waits as well, are empty. This is how an application that ran on one
 * server becomes a mirror. Neither server may ever have had a copy, because an empty directory could
 * then be a loss.
 */
function hasOnlyFiles(work: Work): boolean {
  const { status } = work.peer;
  if (work.order !== 'start' || work.veto !== null || status === null) return false;
  const isNew = (copy: CopyState, promised: number) => copy === 'none' && promised === 0;
  if (!isNew(work.copy, work.durable.promised) || !isNew(status.copy, status.promised))
    return false;
  return work.files === true && status.files === false && status.state === 'WAIT';
}

/** Returns what prevents this server from becoming primary under the record, or null. */
function obstacle(work: Work, record: ArbiterRecord): Why | null {
  if (work.veto !== null) return reason('vetoed', { reason: work.veto });
  if (work.order === 'primforce') return null;
  const { lacksData } = work.durable;
  if (lacksData !== undefined) return reason('awaitsOrder', { reason: lacksData });
  const isOrdered = work.order === 'prim';
  const { claimNeedsInSync } = work.out.rules;
  if (claimNeedsInSync && !has(record, work.config.me)) {
    return reason(isOrdered ? 'awaitsDataOrForce' : 'awaitsData', waitsFor(work, record));
  }
  const isOld = isWhole(work) && isOlder(work, record);
  if (isWhole(work) && !isOld) return null;
  const copy = isOld
    ? reason('copyOld', { epoch: work.durable.promised })
    : work.copy === 'none'
      ? reason('copyMissing')
      : reason('copyState', { copy: work.copy });
  if (!has(record, work.config.peer)) {
    return reason('onlyCopyLost', { epoch: record.epoch, copy });
  }
  if (work.copy === 'none' && work.peer.status?.copy === 'none') {
    return reason('noCopies');
  }
  const told = isOrdered ? reason('forceDiscards', { reason: copy }) : copy;
  return reason('awaitsBetterCopy', { ...waitsFor(work, record), copy: told });
}

/**
 * Returns true if the disk of this server has gone back to an older state, for example that of a snapshot. The
 * record may still name this server, if it fell behind after the snapshot and was brought up to date again. That
 * takes two epochs. A server that still has its current copy has promised the epoch of the record, or the one
 * before if it died while it was being added. A call adds one more epoch. If both servers are running, the one that
 * has promised more and has a whole copy goes first, whatever the record says.
 */
function isOlder(work: Work, record: ArbiterRecord): boolean {
  const { config, durable, peer, out } = work;
  if (!out.rules.olderCopyWaits || !config.hasData || !has(record, config.peer)) return false;
  // This is checked only once, before this server raises the epoch itself.
  if (work.isKnown || work.isCurrent) return false;
  const { status } = peer;
  // The peer has no newer copy to wait for.
  if (status !== null && (status.copy !== 'inSync' || status.promised <= durable.promised)) {
    return false;
  }
  return record.epoch - durable.promised > (isCall(record) ? 2 : 1);
}

/**
 * Returns true if it is worth waiting a moment for the peer to report or go first, because both servers may become
 * primary.
 */
function awaitsPeer(work: Work, record: ArbiterRecord): boolean {
  const { me, peer } = work.config;
  const { reach, status } = work.peer;
  if (!has(record, peer)) return false;
  const isPreferred = preferred(work, record) !== me;
  // The peer is about to become primary. It first asks through the register whether another server is serving,
  // which takes longer.
  const isAbout = status?.state === 'WAIT' && status.readiness === 'Transient' && reach === 'both';
  if (!isSet(work, 'ask')) return isPreferred && isAbout && !work.isKnown;
  if (status === null) return reach !== 'silent';
  if (status.state === 'STOP' || !isPeerWilling(work) || status.copy !== 'inSync') {
    return work.config.hasData ? false : status.state !== 'STOP' && status.refuses === null;
  }
  if (status.role === 'secondary') return status.failover || work.handOver;
  return status.role === 'none' && isPreferred;
}
