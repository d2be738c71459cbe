/**
 * The part of the farm that every node has: whose views it accepts, and when it must own nothing.
 */
import { bitOf, isWithin, maskHas, nodesOf, ownsAny, unionMaps } from './bits.ts';
import { hasYielded } from './deaf.ts';
import { noteHandover } from './handover.ts';
import {
  announcedName,
  freshStatus,
  isAlive,
  isBetter,
  isBoth,
  isMember,
  isRunning,
  mayServe,
  nameOf,
  nextMark,
  nobody,
  noMaps,
  oneWayBeats,
  ownHearing,
  peerOf,
  record,
  sameName,
  type FarmRole,
  type FarmState,
  type Holding,
  type Lead,
  type Work,
} from './state.ts';
import { type Snapshot, summaryFlag, type View, type ViewName } from './types.ts';
import { rivalWarnedOf } from './warning.ts';

/** Changes the role, and records the change. No other code sets the role. */
export function setRole(work: Work, to: FarmRole, why: string): void {
  const from = work.role;
  if (from === to) return;
  work.role = to;
  record(work, 'transition', `${from}->${to}: ${why}`, {
    event: 'role',
    from,
    to,
    why,
    epoch: work.view?.epoch ?? 0,
    leader: work.follows,
  });
}

/** How long agents that can reach each other may take to connect, on a machine under full load. */
export const channelMs = 2000;

const noLead: Lead = {
  followers: {},
  claims: {},
  holding: {},
  cutMs: {},
  base: null,
  issuedMs: 0,
  sentMs: 0,
  refusal: '',
  version: 0,
  judged: '',
};

/** Follows the lowest node that answers and can be reached in both directions, or itself if there is none. */
export function chooseLeader(work: Work): void {
  const { me } = work.config;
  if (!work.electable && work.nowMs >= work.listenUntilMs) {
    if (awaitsLower(work) || awaitsWord(work))
      work.listenUntilMs = work.nowMs + work.config.timing.heartbeatMs;
    else work.electable = true;
  }
  const lower = work.others.find((node) => {
    if (node > me) return false;
    const status = isBoth(peerOf(work, node)) ? freshStatus(work, node) : null;
    return status !== null && status.running && status.electable;
  });
  const best = lower ?? (work.electable ? me : nobody);
  if (best === work.follows) return;
  work.follows = best;
  work.followMark = nextMark(work);
  work.followSentMs = 0;
  if (work.lead !== null) forgetFollows(work);
  work.lead = best === me ? newLead(work) : null;
}

/**
 * Returns true if the heartbeats of a lower node say that it runs the module, but its status has not arrived yet.
 * It is still listening, or the agents are still connecting. If this node led in the meantime, the view of the
 * lower one would only leave it out.
 */
function awaitsLower(work: Work): boolean {
  if (work.follows !== nobody || work.nowMs - work.startedMs >= channelMs) return false;
  return work.others.some((node) => {
    const peer = peerOf(work, node);
    return node < work.config.me && isBoth(peer) && isRunning(peer) && peer.status === null;
  });
}

/**
 * Returns true if this node has just started and hears nobody. If others hear it, their agents are about to say so,
 * and a claim of this node would shut them out.
 */
function awaitsWord(work: Work): boolean {
  const { suspectMs, heartbeatMs } = work.config.timing;
  if (work.nowMs - work.startedMs >= suspectMs + 3 * heartbeatMs) return false;
  return work.others.every((node) => peerOf(work, node).reach === 'silent');
}

/** Forgets what followers said they owned. It is out of date once this node has led them and stopped. */
export function forgetFollows(work: Work): void {
  const peers = { ...work.peers };
  for (const node of work.others) {
    const peer = peers[node];
    if (peer !== undefined && peer.follow !== null) peers[node] = { ...peer, follow: null };
  }
  work.peers = peers;
}

/** Returns what a new leader knows. If it issued the present view itself, it takes the holders from there. */
function newLead(work: Work): Lead {
  const { view } = work;
  if (view === null || view.leader !== work.config.me) return noLead;
  const holding: Record<number, Holding> = {};
  for (const [node, maps] of Object.entries(view.holders)) {
    holding[Number(node)] = { maps, epoch: view.epoch, sinceMs: work.nowMs };
  }
  return { ...noLead, holding };
}

/**
 * Returns the best view that this node hears of and that excludes it, or null. A view that does not contain this
 * node excludes it. So does a better view that contains it, if the node that announces it is open and missing from
 * this node's own view: this node went its own way, and is called back. The view of a node that does not hear this
 * one has priority. That node cannot be told anything, so this node and its followers must give way.
 */
function rivalHeard(work: Work, own: View): ViewName | null {
  const { me, timing } = work.config;
  let best: ViewName | null = null;
  let deaf: ViewName | null = null;
  for (const node of work.others) {
    const peer = peerOf(work, node);
    if (peer.hung || !isRunning(peer) || !maskHas(peer.viewMembers, node)) continue;
    const name = announcedName(peer);
    const without = !maskHas(peer.viewMembers, me);
    if (!isAlive(peer, work.nowMs)) {
      // The peer's agent reports what the peer announces. The peer hears this node and serves under a better view,
      // so this node must give way.
      const serves = peer.hearsMs !== null && (peer.flags & summaryFlag.open) !== 0;
      if (serves && without && work.out.rules.excludes(name, own, false)) best = better(name, best);
      continue;
    }
    const left = !isMember(own, node) && mayServe(peer, work.nowMs);
    if (!without && !(left && isBetter(name, nameOf(own)))) continue;
    // If a member no longer hears this node, this node's lease has already expired. A node that is not a member may
    // be about to hear it.
    const since = isMember(own, node) ? 0 : oneWayBeats * timing.heartbeatMs;
    const oneWay = peer.reach === 'heard' && work.nowMs - peer.reachMs >= since;
    if (!work.out.rules.excludes(name, own, oneWay)) continue;
    best = better(name, best);
    if (oneWay) deaf = better(name, deaf);
  }
  return deaf ?? best;
}

function better(name: ViewName, other: ViewName | null): ViewName {
  return other === null || isBetter(name, other) ? name : other;
}

/** Returns a rival view that this node, or one that it speaks with, hears at present. */
export function rivalInEarshot(work: Work, own: View): ViewName | null {
  return rivalHeard(work, own) ?? rivalWarnedOf(work);
}

/**
 * Returns a rival view that others have reported. A rival of one node is a rival of all nodes that share its view:
 * a leader is excluded along with any of its members, and a follower along with its leader. Reports pass only
 * between leader and followers, so they cannot circulate.
 */
function rivalToldOf(work: Work, own: View): ViewName | null {
  const { me } = work.config;
  if (work.lead === null) {
    const rival = freshStatus(work, work.follows)?.excludedBy ?? null;
    // This node may follow a leader that its own view had excluded, and that has not reported yet that it is back.
    const isOwn = rival?.leader === own.leader && !isBetter(rival, nameOf(own));
    return isOwn || rival?.leader === me ? null : rival;
  }
  for (const node of Object.keys(work.lead.followers).map(Number)) {
    const status = freshStatus(work, node);
    const rival = status?.excludedBy ?? null;
    if (status === null || rival === null || rival.leader === me) continue;
    // Even a follower with a different view may have heard of one that is better than this node's.
    const shares = isMember(own, node) && sameName(status.installed, nameOf(own));
    if (shares || isBetter(rival, nameOf(own))) return rival;
  }
  return null;
}

/** Decides whether this node is excluded, and whether it has announced its view for long enough to own buckets. */
export function judgeStanding(work: Work): void {
  const { view } = work;
  if (view === null || hasYielded(work)) {
    work.excludedBy = null;
    work.standsMs = null;
    work.settled = false;
    return;
  }
  work.excludedBy = rivalInEarshot(work, view) ?? rivalToldOf(work, view);
  if (work.excludedBy !== null) {
    work.standsMs = null;
    work.settled = false;
    return;
  }
  if (work.settled) return;
  // Before this node answers any client, it announces its claim for as long as other nodes need to notice it.
  if (work.stands === null || (openWitnessed(work) & ~view.members) !== 0n) {
    work.standsMs = null;
    return;
  }
  work.standsMs ??= work.nowMs;
  if (work.nowMs - work.standsMs >= work.out.rules.settleMs(work.config.timing))
    work.settled = true;
}

/** Returns the nodes that may be serving, as heard by this node or by any node that it can speak with. */
export function openWitnessed(work: Work): bigint {
  let open = ownHearing(work).open;
  for (const node of work.others) {
    const speaks = isBoth(peerOf(work, node)) || work.lead?.followers[node] !== undefined;
    if (speaks) open |= freshStatus(work, node)?.open ?? 0n;
  }
  return open & ~bitOf(work.config.me);
}

export function refreshRole(work: Work): void {
  if (work.role === 'stopped') return;
  const { view, follows } = work;
  const rival = work.excludedBy;
  if (hasYielded(work)) {
    setRole(
      work,
      'excluded',
      'it hears no other node, so it leaves the farm to those that hear it',
    );
  } else if (rival !== null) {
    setRole(work, 'excluded', `node ${rival.leader} announces rival view ${rival.epoch}`);
  } else if (follows === work.config.me) {
    setRole(work, 'leading', 'this node is the lowest that can be reached');
  } else if (follows !== nobody) {
    setRole(work, 'following', `node ${follows} is the lowest that can be reached`);
  } else {
    setRole(work, 'listening', view === null ? 'started' : 'its leader is gone');
  }
}

/** Handles a view that another node has sent. It counts only if this node follows the sender. */
export function onView(work: Work, from: number, view: View): void {
  work.epochMax = Math.max(work.epochMax, view.epoch);
  if (from !== work.follows || view.leader !== from || !isMember(view, work.config.me)) return;
  if (!work.out.rules.mayAdopt(work, view)) return;
  takeView(work, view);
}

export function takeView(work: Work, view: View): void {
  const before = work.view;
  work.view = view;
  noteHandover(work, before);
  work.epochMax = Math.max(work.epochMax, view.epoch);
  record(work, 'view', `view ${view.epoch} of node ${view.leader}`, {
    epoch: view.epoch,
    leader: view.leader,
    members: view.members,
  });
  if (speakerOf(view) !== work.config.me) return;
  // No node has answered until now, so the addresses may have been on another machine, or of another type.
  const opens = before === null || speakerOf(before) === nobody;
  const gone = before === null ? nobody : departed(before, view);
  if (opens || gone !== nobody) work.out.effects.push({ kind: 'gratuitous', gone });
}

/** Returns the node that tells the neighbours where the virtual IPs are: the lowest one that owns buckets. */
export function speakerOf(view: View): number {
  return nodesOf(view.members).find((node) => ownsAny(view.owners, node)) ?? nobody;
}

/**
 * Returns a node of `before` that no longer answers any client, or `nobody`. Clients may still be sending to it: in
 * vmac_directed, a server that leaves forwards packets only while its filter exists.
 */
function departed(before: View, view: View): number {
  const owns = (of: View, node: number) => ownsAny(of.owners, node);
  const gone = (node: number) => !isMember(view, node) || (owns(before, node) && !owns(view, node));
  return nodesOf(before.members).find(gone) ?? nobody;
}

/** Ends the closing once the filter enforces its table. */
export function finishClosing(work: Work): void {
  if (!work.closing || work.installDone !== work.install) return;
  work.closing = false;
  work.closeMark = nextMark(work);
  work.out.effects.push({ kind: 'count' });
}

/**
 * Returns true if this node has connections in buckets that it neither owns nor holds. They date from a time when
 * it was separated from the farm.
 */
export function strays(work: Work): boolean {
  return !isWithin(work.sockets, unionMaps(work.owned, work.held));
}

/**
 * Returns true if a holder can report a walk over its sockets: it must have begun well after the node gave up the
 * buckets.
 */
export function reportable(work: Work, beganMs: number): boolean {
  return (
    work.view !== null &&
    sameName(work.installed, nameOf(work.view)) &&
    work.installDone === work.install &&
    work.out.rules.walkCounts(beganMs, work.gaveUpMs) &&
    work.held.some((map) => map.some((byte) => byte !== 0))
  );
}

export function snapshotOf(work: FarmState): Snapshot {
  return {
    view: work.view,
    epochMax: work.epochMax,
    mark: work.mark,
    closeMark: work.closeMark,
    owned: work.owned,
    settled: work.settled,
    powers: work.powers,
    draining: work.draining,
  };
}

/** Resets the part of the state that ends when the module stops. */
export function leaveFarm(work: Work): void {
  work.follows = nobody;
  work.lead = null;
  forgetFollows(work);
  work.electable = false;
  work.settled = false;
  work.standsMs = null;
  work.excludedBy = null;
  work.handover = null;
  work.sockets = noMaps(work);
}
