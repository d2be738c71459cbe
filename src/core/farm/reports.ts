/**
 * What a node reports to the others, and to whom. A leader learns of every change at once. All other nodes learn at
 * once only what they act on, and the rest with the status that every node sends once a second. If every change
 * went to every node, the messages would grow with the cube of the nodes.
 */
import { bitOf, unionMaps } from './bits.ts';
import { rivalInEarshot } from './member.ts';
import {
  type FarmState,
  isBoth,
  isRunning,
  nobody,
  ownHearing,
  peerOf,
  retryMs,
  sameName,
  statusMs,
  withKey,
  withoutKey,
  type Work,
  isLeaving,
} from './state.ts';
import type { StatusMessage } from './types.ts';
import { warningOf } from './warning.ts';

/** Returns the status that this node would send next. */
function statusOf(work: Work): StatusMessage {
  const { me } = work.config;
  const followers: Record<number, number> = {};
  for (const [node, follower] of Object.entries(work.lead?.followers ?? {})) {
    followers[Number(node)] = follower.followMark;
  }
  const { heard, both, open } = ownHearing(work);
  return {
    kind: 'status',
    startedMs: work.startedMs,
    seq: work.seq + 1,
    running: work.role !== 'stopped' || work.installDone !== work.install,
    electable: work.electable && work.role !== 'stopped',
    ready: work.ready && work.settled && work.excludedBy === null,
    draining: isLeaving(work),
    powers: work.powers,
    follows: work.role === 'stopped' ? nobody : work.follows,
    followers,
    heard,
    both,
    open: open | (heard & joining(work)),
    // A follower does not report the exclusion of its leader, because it would return there as news.
    excludedBy:
      work.view === null
        ? null
        : work.follows === me
          ? work.excludedBy
          : rivalInEarshot(work, work.view),
    warning: warningOf(work),
    epochMax: work.epochMax,
    installed: work.installed,
    followMark: work.followMark,
    closeMark: work.closeMark,
    sessions: work.config.sessions === true,
    relays: true,
    standby: work.config.timing.standby === true,
  };
}

/**
 * Returns the nodes whose first view is on its way to them. They are reported as open in advance, all in one
 * message, because each of them is about to announce that view.
 */
function joining(work: Work): bigint {
  let named = work.view?.members ?? 0n;
  let fresh = 0n;
  for (const node of work.others) {
    const peer = peerOf(work, node);
    if (peer.viewEpoch === 0) fresh |= bitOf(node);
    else if (work.view === null && isBoth(peer)) named |= peer.viewMembers;
  }
  return named & fresh;
}

/** Returns true if a node must learn of the change, whether it leads or not. */
function isNewsForAll(work: Work, node: number, now: StatusMessage, told: StatusMessage): boolean {
  const { me } = work.config;
  const whom = ({ follows }: StatusMessage): number =>
    follows === me || follows === node || follows === nobody ? follows : -1;
  return (
    now.running !== told.running ||
    // Only a higher node can follow this one.
    (node > me && now.electable !== told.electable) ||
    whom(now) !== whom(told) ||
    now.followers[node] !== told.followers[node] ||
    (now.follows === me && !sameName(now.excludedBy, told.excludedBy)) ||
    now.warning?.epoch !== told.warning?.epoch ||
    now.warning?.members !== told.warning?.members ||
    // A node does not settle while one outside its view may be serving.
    (now.open !== told.open && ((now.open ^ told.open) & ~(work.view?.members ?? 0n)) !== 0n) ||
    // Any server can be asked to swap floating addresses, and must know who could take them.
    (work.config.float !== undefined &&
      (now.ready !== told.ready || now.draining !== told.draining)) ||
    now.powers.some((power, g) => power !== told.powers[g])
  );
}

/** Returns true if anything has changed from which views are made. */
function isNewsForLeader(node: number, now: StatusMessage, told: StatusMessage): boolean {
  return (
    now.both !== told.both ||
    now.open !== told.open ||
    now.ready !== told.ready ||
    now.draining !== told.draining ||
    now.follows !== told.follows ||
    now.followMark !== told.followMark ||
    now.closeMark !== told.closeMark ||
    !sameName(now.excludedBy, told.excludedBy) ||
    // Only its own leader waits until this node has installed a view.
    (node === now.follows && !sameName(now.installed, told.installed))
  );
}

/**
 * Returns true if this node has just started and has not found its place yet. Until then, it speaks only with
 * leaders and with nodes that follow it. To the others, it is like a node whose agent is still connecting.
 */
function isNewcomer(work: FarmState): boolean {
  if (work.role === 'stopped' || work.follows === work.config.me) return false;
  if (work.nowMs - work.startedMs >= statusMs) return false;
  return work.view === null || !(work.electable || work.settled);
}

/** Sends the status after a change to the nodes that the change concerns, and to all of them at intervals. */
export function tellStatus(work: Work): void {
  const { me } = work.config;
  const message = statusOf(work);
  const isNew = isNewcomer(work);
  const isDue = !isNew && work.toldMs > 0 && work.nowMs - work.toldMs >= statusMs;
  if (isDue || (!isNew && work.toldMs === 0)) work.toldMs = work.nowMs;
  // A node that begins to lead issues no view until all that announce one follow it, and they report everything
  // then. It does not wait for other nodes, so these must keep everybody up to date.
  const isAwaited = message.follows !== nobody && (work.announced?.viewMembers ?? 0n) !== 0n;
  let sent: Record<number, StatusMessage> | null = null;
  for (const node of work.others) {
    const peer = peerOf(work, node);
    if (!isBoth(peer) || !isRunning(peer)) continue;
    const told = work.told[node];
    const leads = node === work.follows || peer.status?.follows === node;
    if (told === undefined) {
      if (isNew && !leads && peer.status?.follows !== me) continue;
    } else if (!isDue && !isNewsForAll(work, node, message, told)) {
      if ((isAwaited && !leads) || !isNewsForLeader(node, message, told)) continue;
    }
    work.out.effects.push({ kind: 'send', to: node, message });
    sent ??= { ...work.told };
    sent[node] = message;
  }
  if (sent === null) return;
  work.told = sent;
  work.seq = message.seq;
}

/** Returns when the status is next sent without a change. */
export function statusDueMs(state: FarmState): number {
  return (state.toldMs === 0 ? state.startedMs : state.toldMs) + statusMs;
}

/** Has the status sent again to a node that may know nothing of this one. */
export function tellAgain(work: Work, node: number): void {
  if (work.told[node] !== undefined) work.told = withoutKey(work.told, node);
}

/** Tells the leader that this node accepts its views, until the leader confirms that it knows. */
export function tellFollow(work: Work): void {
  const { follows } = work;
  if (follows === work.config.me || follows === nobody || work.role === 'stopped') return;
  const known = peerOf(work, follows).status?.followers[work.config.me] === work.followMark;
  if (known || work.nowMs - work.followSentMs < retryMs(work)) return;
  const status = statusOf(work);
  work.followSentMs = work.nowMs;
  work.seq = status.seq;
  work.told = withKey(work.told, follows, status);
  work.out.effects.push({
    kind: 'send',
    to: follows,
    message: {
      kind: 'follow',
      status,
      owned: work.owned,
      // The newest walk over the sockets may have begun before the last buckets were given up.
      sockets: unionMaps(work.sockets, work.held),
      view: work.view,
    },
  });
}
