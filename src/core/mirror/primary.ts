/**
 * The primary role. A primary continues alone only with a new epoch, names its peer again only when every
 * acknowledgement waits for it, and gives way to a newer record at once.
 */
import { isUnwritten, propose } from './agreement.ts';
import { askRead, askSwap, mayNamePeer } from './arbiter.ts';
import { preferred, renew } from './claim.ts';
import { givesWay, hasOffer } from './links.ts';
import { automatic } from './loops.ts';
import { hasOnlyDeadPorts, noLink } from './messages.ts';
import { goDown } from './phase.ts';
import {
  blame,
  has,
  isLater,
  isPrimary,
  isSame,
  isSet,
  mayWrite,
  nameOf,
  noteRecord,
  orderEngine,
  peerName,
  promise,
  say,
  setTimer,
  successor,
  type Work,
} from './state.ts';
import { shownOf } from './status.ts';
import { whyStranded } from './successor.ts';
import type { ArbiterRecord, MirrorState } from './types.ts';
import { reason, type Why } from '../../messages/reason.ts';

export function decidePrimary(work: Work): void {
  const { record } = work.durable;
  if (!mayWrite(work) || record === null || record.primary !== work.config.me) return;
  const { proposes } = work;
  work.proposes = 0;
  const told = work.peer.status?.record ?? null;
  if (told !== null && told.primary !== work.config.me && isLater(told, record)) {
    noteRecord(work, told);
    return stepDown(work, told);
  }
  // The peer has read a swap whose answer was lost, and follows no earlier record any more.
  const own = work.unsure.find((one) => isSame(one, told));
  if (own !== undefined && work.asked === null) return ownRecord(work, own);
  // This server's disk has failed, but the peer has everything. Hand over to it instead of continuing alone with a
  // broken copy. If no peer is in sync, continue with what is left.
  if (work.copy === 'failed' && has(record, work.config.peer)) {
    if (isPrimary(work) && work.pendingDown === null) handOver(work, reason('copyBroken'));
    return;
  }
  leaveIfUnfit(work);
  const gone = goneCause(work);
  if (gone !== null && needsPeer(work, record)) return goAlone(work, record, gone, proposes);
  if (work.asked !== null || work.pendingDown !== null || !isPrimary(work)) return;
  // The peer may have accepted a proposal that came to nothing, and has then abandoned the register.
  const isAbandoned = (work.peer.status?.incarnation ?? 0) > record.incarnation;
  if (work.arbiterBad !== null || isAbandoned) return renew(work, record);
  if (isUnwritten(work)) return askRead(work);
  // Find out what became of an unanswered swap, or who has been serving while the lease was not running.
  if ((work.unsure.length > 0 || work.lapsed) && !work.read) askRead(work);
  if (wantsJoin(work, record)) {
    const { me, peer } = work.config;
    askSwap(work, 'join', record, successor(work, record, [me, peer]));
    return;
  }
  swapHome(work, record);
  if (!isSet(work, 'look')) setTimer(work, 'look', work.config.timing.lookMs);
}

/** Ends the service if a check forbids it here, or if more clients reach the other server. Neither needs the arbiter. */
function leaveIfUnfit(work: Work): void {
  const { hold } = work;
  if (!isPrimary(work) || work.phase === 'primResting' || work.pendingDown !== null) return;
  if (hold !== null) {
    return goDown(work, { ...automatic(work, 'stopwait', hold), forHold: true }, hold);
  }
  if (!hasOffer(work) || swapObstacle(work) !== null) return;
  const by = reason('lacksLink', { reason: noLink(work.links) });
  say(work, 'check', reason('handsOver', { node: peerName(work), reason: by }), {
    event: 'action',
    action: 'swap',
    by,
  });
  handOver(work, by);
}

/**
 * Returns true if only a new epoch lets this server continue without the peer: the register names the peer or may
 * come to do so, or acknowledgements wait for it in vain.
 */
function needsPeer(work: Work, record: ArbiterRecord): boolean {
  const { config, engine } = work;
  if ([record, ...work.unsure].some((one) => has(one, config.peer))) return true;
  // If acknowledgements wait for a peer that the register does not name, no new epoch is needed as long as the peer
  // acknowledges.
  const { peerCopy } = engine;
  const acknowledges = peerCopy === 'caughtUp' || peerCopy === 'inSync';
  return !engine.alone && (engine.peer !== 'connected' || !acknowledges);
}

/** Returns why acknowledgements must not wait for the peer, or null if it is a working secondary. */
function goneCause(work: Work): Why | null {
  const { reach, status } = work.peer;
  const node = peerName(work);
  if (reach === 'silent') return reason('peerSilent', { node });
  // The peer will soon miss this server, and claim.
  if (reach === 'heard') return reason('peerDeaf', { node });
  const { engine, config, durable } = work;
  // Only while the register names the peer. It keeps acknowledging until it has left, in case its engine is waited
  // for again.
  if (status?.leaving === true && has(durable.record, config.peer))
    return reason('peerLeaving', { node });
  // If the two engines are connected, that counts more than a status message, which may be outdated.
  const isTogether = config.hasData && engine.peer === 'connected';
  if (status !== null && status.role !== 'secondary' && !isTogether) {
    return reason('peerState', { node, state: status.state });
  }
  if (!config.hasData) return null;
  // The engine would notice this only after sendtimeout, and writes would wait until then.
  if (status?.links.cutsStream === true && hasOnlyDeadPorts(status.links)) {
    return reason('peerLacksLink', { node, reason: noLink(status.links) });
  }
  if (engine.peer === 'lost') return reason('streamLost', { node });
  if (engine.peer === 'left') return reason('streamLeft', { node });
  const isNamed = has(durable.record, config.peer);
  // Acknowledgements would wait until the resynchronisation ends, and the peer could not take over meanwhile.
  if ((isNamed || !engine.alone) && engine.peerCopy === 'resync') {
    return reason('peerResyncs', { node });
  }
  // The engines are connected again, but the report that the peer is in sync was lost with the old connection. Only
  // another resynchronisation can produce a new one.
  const isVoid = !engine.alone && engine.peerCopy === 'none' && engine.pending === null;
  if (!isVoid || isNamed) return null;
  return reason('streamLostEarly', { node });
}

/** Requests an epoch without the peer. Acknowledgements wait for the peer until that swap has succeeded. */
function goAlone(work: Work, record: ArbiterRecord, cause: Why, proposes: number): void {
  const { me } = work.config;
  const { rules } = work.out;
  work.out.cause = cause;
  const isLapsed = work.lapsed && isPrimary(work);
  if (isLapsed && work.arbiterWhy !== null && work.peer.reach !== 'both') {
    blame(work, reason('isolated', { cause }));
    return goDown(
      work,
      { after: 'wait', action: 'stopwait', forced: false },
      reason('leaseExpired'),
    );
  }
  if (givesWay(work)) return;
  if (!rules.aloneNeedsSwap) {
    work.durable = { ...work.durable, record: { ...record, inSync: [me] } };
    return beAlone(work, record.epoch);
  }
  // No register knows this incarnation, so its epochs are this server's own.
  if (isUnwritten(work) && work.durable.incarnation === record.incarnation) {
    return ownRecord(work, successor(work, record, [me]));
  }
  const { reach, status } = work.peer;
  const isStopping = reach === 'both' && (status?.leaving === true || status?.state === 'STOP');
  if (isStopping && work.arbiterWhy !== null) {
    work.proposes = proposes;
    const agreed = propose(work, record);
    return agreed === null ? askRead(work) : ownRecord(work, agreed);
  }
  if (work.asked !== null) return;
  if (work.arbiterBad !== null && !mayNamePeer(work)) return renew(work, record);
  if (!rules.shrinkNeedsEpoch && !has(record, work.config.peer)) return askRead(work);
  askSwap(work, 'degrade', record, successor(work, record, [me]));
}

function beAlone(work: Work, epoch: number): void {
  work.engine = { ...work.engine, alone: true, peerCopy: 'none', permit: epoch };
  orderEngine(work, { what: 'alone', epoch });
}

/** Handles a successful swap that this server requested as primary. */
export function ownRecord(work: Work, record: ArbiterRecord): void {
  const { me, peer } = work.config;
  promise(work, record, work.durable.home ?? me);
  const cause = work.out.cause || reason('registerSaysSo');
  if (!has(record, peer)) {
    say(work, 'transition', reason('alone', { epoch: record.epoch, reason: cause }), { record });
    return beAlone(work, record.epoch);
  }
  say(work, 'transition', reason('joined', { node: nameOf(work, peer), epoch: record.epoch }), {
    record,
  });
  orderEngine(work, { what: 'joined', epoch: record.epoch });
}

/** Handles a read that showed nothing new. Only a mutant of the simulator then stops waiting for the peer. */
export function sameRecord(work: Work, record: ArbiterRecord): void {
  if (work.out.rules.shrinkNeedsEpoch || work.engine.alone) return;
  if (!has(record, work.config.peer) && goneCause(work) !== null) beAlone(work, record.epoch);
}

function wantsJoin(work: Work, record: ArbiterRecord): boolean {
  const { config, engine, out, phase } = work;
  const { reach, status } = work.peer;
  if (has(record, config.peer) || phase === 'primOpening') return false;
  if (reach !== 'both' || status?.role !== 'secondary' || status.leaving) return false;
  if (engine.pending !== null) return false;
  if (!config.hasData) return true;
  if (engine.peer !== 'connected') return false;
  if (engine.peerCopy === 'inSync') return true;
  if (engine.peerCopy === 'caughtUp') return !out.rules.joinNeedsRequired;
  return engine.peerCopy === 'resync' && !out.rules.joinNeedsCaughtUp;
}

/** Ends the service because another server holds a later epoch. */
export function stepDown(work: Work, record: ArbiterRecord): void {
  const why = reason('overtaken', { node: nameOf(work, record.primary), epoch: record.epoch });
  blame(work, why);
  if (!isPrimary(work) && work.phase !== 'primStopping') return;
  // The application's synchronous writes wait for an acknowledgement that cannot come, so an orderly stop would
  // only take long.
  goDown(work, { after: 'wait', action: 'stopwait', forced: work.config.hasData }, why);
}

/** Returns why the service cannot move to the other server at present, or null if it can. */
export function swapObstacle(work: MirrorState, isOrdered = false): Why | null {
  const { record } = work.durable;
  const node = peerName(work);
  if (work.phase !== 'prim' && work.phase !== 'primGate' && work.phase !== 'primResting')
    return reason('notServing');
  const { reach, status } = work.peer;
  if (reach !== 'both' || status === null) return reason('peerUnreachable', { node });
  if (status.state !== 'SECOND') return reason('peerState', { node, state: status.state });
  if (!has(record, work.config.peer)) return reason('peerOutdated', { node });
  if (status.refuses === null || (isOrdered && status.awaitsOrder === true)) return null;
  return reason('peerRefuses', { node, reason: status.refuses });
}

/** Returns why a check or a rule cannot move the service at present, or null if it can. */
export const automaticSwapObstacle = (work: MirrorState): Why | null =>
  swapObstacle(work) ?? whyStranded(work);

/** Returns why a swap that can wait should not begin, or null if it may. */
export function plannedSwapObstacle(work: MirrorState, isOrdered = false): Why | null {
  const links = work.peer.status?.links ?? work.links;
  if (links.down.length > work.links.down.length) {
    return reason('peerRefuses', {
      node: peerName(work),
      reason: reason('lacksLink', { reason: noLink(links) }),
    });
  }
  const why = work.arbiterBad ?? work.arbiterWhy;
  return (
    swapObstacle(work, isOrdered) ??
    (why === null ? null : reason('arbiterUnusable', { reason: why }))
  );
}

export function handOver(work: Work, why: Why, isOrdered = false): void {
  work.handOver = isOrdered || work.peer.status?.awaitsOrder !== true;
  goDown(work, { after: 'wait', action: 'swap', forced: false }, why);
}

/** Implements defaultprim: moves the service to the preferred server once both are in sync. */
function swapHome(work: Work, record: ArbiterRecord): void {
  if (work.phase !== 'prim' || work.swapTried || work.asked !== null) return;
  if (preferred(work, record) !== work.config.peer || plannedSwapObstacle(work) !== null) return;
  if (isSet(work, 'peerLink') || work.config.stays === true) return;
  if (shownOf(work).readiness !== 'Ready' || work.peer.status?.readiness !== 'Ready') return;
  if (work.peer.status.failure !== null && work.out.rules.homeMustWork) return;
  work.swapTried = true;
  say(work, 'check', reason('swapsHome'), { epoch: record.epoch });
  handOver(work, 'defaultprim');
}
