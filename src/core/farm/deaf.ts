/**
 * Decides what a node does if it hears no other node, but the others hear it, because its firewall drops incoming
 * heartbeats. From the heartbeats alone, it concludes that the others are dead. They cannot correct this by
 * heartbeat, and would have to give way. Their agents can tell it, however (core/peers/inquiry.ts), and then it leaves the farm
 * to them.
 *
 * A node that was serving has already taken over by then, and the others no longer own anything. It therefore
 * continues to serve, but stops announcing its view. The others announce theirs again, and when they have done so
 * for long enough to serve, this node lets go.
 */
import { isEmpty } from './bits.ts';
import { farmRules } from './rules.ts';
import {
  type FarmState,
  isRunning,
  oneWayBeats,
  type Peer,
  peerOf,
  type Work,
  isLeaving,
} from './state.ts';
import { type FarmTiming, summaryFlag } from './types.ts';

/** Decides whether this node leaves the farm to the others. */
export function judgeHearing(work: Work): void {
  const heirs = heirsOf(work);
  const settleMs = farmRules.settleMs(work.config.timing);
  // Of two servers, the one that is serving continues, so it takes more than one other. A report also has to last:
  // if heartbeats are lost in both directions, the other server may not have missed them yet.
  const sure = heirs.filter((node) => work.nowMs - (peerOf(work, node).hearsMs ?? 0) >= settleMs);
  const isIdle = isEmpty(work.owned);
  // A standby of floating addresses owns nothing either, but all clients wait for it if the holder is dead.
  const standsBy =
    work.config.float !== undefined &&
    work.settled &&
    work.ready &&
    !isLeaving(work) &&
    powerOf(work, work.config.me, 0) > 0;
  const waits = isIdle && !standsBy && work.nowMs < aloneMs(work) + wordMs(work.config.timing);
  const begins = isIdle ? heirs.length >= 1 : sure.length >= (isOutdone(work, sure) ? 1 : 2);
  const goesOn = work.yieldsMs === null ? begins : heirs.length >= 1;
  const yields = work.out.rules.mayYield(goesOn || waits);
  work.yieldsMs = yields ? (work.yieldsMs ?? work.nowMs) : null;
}

/** Returns true if this node must own nothing from now on. */
export function hasYielded(work: Work): boolean {
  if (work.yieldsMs === null) return false;
  if (isEmpty(work.owned)) return true;
  const stand = heirsOf(work).some((node) => peerOf(work, node).viewMembers !== 0n);
  return stand && work.nowMs - work.yieldsMs >= work.out.rules.handOverMs(work.config.timing);
}

/**
 * Returns true if the peer hears nobody, and serves only until the others can. Such a node has no leader, and no
 * other node can hold it back.
 */
export function letsGo(peer: Peer): boolean {
  const isOpen = (peer.flags & summaryFlag.open) !== 0;
  return peer.reach === 'heard' && isOpen && peer.viewMembers === 0n;
}

/** Returns since when this node has heard nobody. */
function aloneMs(state: FarmState): number {
  const peers = state.others.map((node) => peerOf(state, node));
  if (peers.some(({ reach }) => reach !== 'silent')) return Number.NEGATIVE_INFINITY;
  return Math.max(...peers.map(({ reachMs }) => reachMs));
}

/** Returns how long the agents of the others, if they are alive, may take to report that they hear this node. */
function wordMs(timing: FarmTiming): number {
  return oneWayBeats * timing.heartbeatMs;
}

/** Returns the times at which these decisions may change without an event. */
export function hearingTimes(state: FarmState): number[] {
  const { timing } = state.config;
  const times = state.others.flatMap((node) => {
    const { hearsMs } = peerOf(state, node);
    return hearsMs === null ? [] : [hearsMs + farmRules.settleMs(timing)];
  });
  times.push(aloneMs(state) + wordMs(timing));
  return state.yieldsMs === null
    ? times
    : [...times, state.yieldsMs + farmRules.handOverMs(timing)];
}

/**
 * Returns the nodes that hear this one and could serve all its clients. Empty if this node hears any other node.
 */
function heirsOf(work: FarmState): readonly number[] {
  if (work.others.some((node) => peerOf(work, node).reach !== 'silent')) return [];
  const heirs = work.others.filter((node) => {
    const peer = peerOf(work, node);
    const isReady = (peer.flags & summaryFlag.ready) !== 0;
    const isDraining = (peer.flags & summaryFlag.draining) !== 0;
    return peer.hearsMs !== null && isRunning(peer) && isReady && !isDraining;
  });
  const { me, groups } = work.config;
  const isLost = groups.some(
    (_group, g) => powerOf(work, me, g) > 0 && heirs.every((node) => powerOf(work, node, g) === 0),
  );
  return isLost ? [] : heirs;
}

/** Returns true if the heirs could serve a group that this node does not serve. */
function isOutdone(work: FarmState, heirs: readonly number[]): boolean {
  const { me, groups } = work.config;
  return groups.some(
    (_group, g) => powerOf(work, me, g) === 0 && heirs.some((node) => powerOf(work, node, g) > 0),
  );
}

export function powerOf(work: FarmState, node: number, group: number): number {
  const powers = node === work.config.me ? work.powers : peerOf(work, node).status?.powers;
  const set = powers?.[group];
  return set ?? work.config.groups[group]?.powers[node] ?? 0;
}
