/**
 * Moves the service to the server that has more links to the clients. A missing link forbids nothing: a server without
 * one still replicates, and serves if the other one cannot do better.
 *
 * The secondary decides, because the primary may have lost the arbiter with the same cable, and may not have heard yet
 * that the secondary has lost its link too. The primary only reports its loss, and accepts the offer to take over.
 */
import { portTiming } from '../network/switch-port.ts';
import { askRead } from './arbiter.ts';
import { allLinked, hasOnlyDeadPorts, type Links, type StatusMessage } from './messages.ts';
import { clearTimer, isPrimaryYet, isSet, primaryPeer, setTimer, type Work } from './state.ts';
import type { MirrorState } from './types.ts';

export function onLinks(work: Work, links: Links): void {
  const { linkMs, linkBackMs } = work.config.timing;
  const lost = links.down.length - work.links.down.length;
  work.links = links;
  if (lost === 0) return;
  work.read = false;
  if (lost > 0) {
    // A port has been dead for a while by the time that is known.
    const passedMs = hasOnlyDeadPorts(links) ? portTiming.noticeMs + portTiming.confirmMs : 0;
    setTimer(work, 'link', linkMs - passedMs);
    setTimer(work, 'giveWay', 2 * linkMs);
  } else if (peerLacks(work) > 0) {
    // The ports of a switch that has restarted do not all come up at the same moment.
    setTimer(work, 'link', linkBackMs);
  } else if (links.down.length === 0) clearTimer(work, 'link');
}

/** Handles the links in a status of the peer, before that replaces the previous one. */
export function onPeerLinks(work: Work, { links }: StatusMessage): void {
  const lost = links.down.length - peerLacks(work);
  if (lost > 0) work.read = false;
  if (lost < 0) setTimer(work, 'peerLink', work.config.timing.linkHomeMs);
}

const peerLacks = ({ peer }: MirrorState): number => peer.status?.links.down.length ?? 0;

/** Returns true if a link has only just been lost, and may be back in a moment. */
export const hasJustLostLink = (state: MirrorState): boolean =>
  state.links.down.length > 0 && isSet(state, 'link');

/**
 * Returns true if a primary must not continue alone yet. It may have lost its secondary with the cable of the clients,
 * and the secondary then has to win at the arbiter.
 */
export function givesWay(state: MirrorState): boolean {
  const { links, peer } = state;
  if (links.inMaintenance) return false;
  if (peer.reach !== 'both') return hasJustLostLink(state);
  return links.cutsStream && isSet(state, 'giveWay');
}

/** Returns the links as the peer is told. A primary reports only a loss that has lasted. */
export function reportedLinks(state: MirrorState): Links {
  return isPrimaryYet(state) && isSet(state, 'link') ? allLinked : state.links;
}

/** Returns true if this secondary has more links than its primary, and may act on that. */
function isBetter(work: Work): boolean {
  const theirs = primaryPeer(work)?.links ?? allLinked;
  if (work.phase !== 'second' || theirs.down.length === 0) return false;
  if (theirs.inMaintenance || !work.durable.failover) return false;
  if (!work.out.rules.moveNeedsMoreLinks) return true;
  return work.links.down.length < theirs.down.length && !isSet(work, 'link');
}

/** Lets a secondary find out whether it could claim, before the primary stops the application for it. */
export function prepareOffer(work: Work): void {
  if (!isBetter(work) && primaryPeer(work)?.doubtsArbiter !== true) return;
  if (!work.read) askRead(work);
  else if (!isSet(work, 'look')) setTimer(work, 'look', work.config.timing.pollMs);
}

/** Returns true if this secondary asks its primary to hand over. */
export function offers(work: Work): boolean {
  if (!isBetter(work) || work.suspecting) return false;
  return (work.read && work.arbiterBad === null) || !work.out.rules.offerNeedsArbiter;
}

/** Returns true if this primary has an offer whose cause still exists. */
export function hasOffer(work: Work): boolean {
  const { down, cutsStream, inMaintenance } = reportedLinks(work);
  return work.peer.status?.offers === true && down.length > 0 && !cutsStream && !inMaintenance;
}

/**
 * Returns true if this secondary must take over without a handover. The synchronous writes of a primary that has also
 * lost the replication do not return, so its application cannot stop in order.
 */
export function mustReplace(work: Work): boolean {
  return isBetter(work) && work.peer.status?.links.cutsStream === true;
}
