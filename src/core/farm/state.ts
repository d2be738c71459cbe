/** What the farm machine remembers, and small helpers that all its parts use. */
import { type Bitmaps, bitOf, emptyMaps, lowestOf, maskHas } from './bits.ts';
import {
  type FarmConfig,
  type FarmEffect,
  type FarmTiming,
  type FollowMessage,
  nobody,
  type Reach,
  type StatusMessage,
  summaryFlag,
  type View,
  type ViewName,
} from './types.ts';
import type { FarmRules } from './rules.ts';

/**
 * excluded: another node within hearing announces a rival view. This node owns nothing until a view includes it.
 */
export type FarmRole = 'stopped' | 'listening' | 'following' | 'leading' | 'excluded';

export interface Peer {
  readonly reach: Reach;
  /** Since when `reach` has had this value. */
  readonly reachMs: number;
  readonly boot: bigint;
  readonly hung: boolean;
  /** Until when a lease from before the peer hung or restarted may last; 0 if there is none. */
  readonly lapseMs: number;
  /**
   * Since when the peer's agent has reported that it hears this node, although this node does not hear the peer;
   * null if it does not.
   */
  readonly hearsMs: number | null;
  readonly flags: number;
  readonly viewEpoch: number;
  readonly viewMembers: bigint;
  readonly status: StatusMessage | null;
  readonly statusMs: number;
  /** Its newest request to follow this node. It is kept even while this node does not lead yet. */
  readonly follow: FollowMessage | null;
}

/** A node that accepts this leader's views. */
export interface Follower {
  /** The last status that was evaluated, and the epoch of this leader's view at that time. */
  readonly learned: StatusMessage | null;
  readonly learnedEpoch: number;
  readonly startedMs: number;
  readonly followMark: number;
  readonly closeMark: number;
}

/** Connections that a member may still hold in buckets that have moved away. */
export interface Holding {
  readonly maps: Bitmaps;
  /** The view with which the newest of them were given up. Older reports do not cover them. */
  readonly epoch: number;
  readonly sinceMs: number;
}

/** What only the leader knows. */
export interface Lead {
  readonly followers: Readonly<Record<number, Follower>>;
  /** Buckets that a node may own, as far as is known. A serving node without an entry may own all of them. */
  readonly claims: Readonly<Record<number, Bitmaps>>;
  readonly holding: Readonly<Record<number, Holding>>;
  /** Members that some other members can no longer reach, and since when. */
  readonly cutMs: Readonly<Record<number, number>>;
  /** The newest view that a follower has brought along. */
  readonly base: View | null;
  /** When it issued its last view; 0 if it has not issued any. */
  readonly issuedMs: number;
  readonly sentMs: number;
  readonly refusal: string;
  /** Counts the changes of `claims` and `holding`. */
  readonly version: number;
  /** Everything with which the current view was last compared and found to be right. */
  readonly judged: string;
  /** The member that has a higher priority than the holder of floating addresses. */
  readonly challenger?: { readonly node: number; readonly sinceMs: number } | undefined;
}

export interface FarmState {
  /** Used only while a step runs, and null in every state that a step returns. */
  readonly out: unknown;
  readonly config: FarmConfig;
  /** The other nodes, lowest id first. */
  readonly others: readonly number[];
  readonly nowMs: number;
  readonly role: FarmRole;
  readonly startedMs: number;
  readonly seq: number;
  readonly electable: boolean;
  /** This node issues no view before this time, because it may not have heard the others yet. */
  readonly listenUntilMs: number;
  /** When this node continued after its last long pause; 0 if it has had none. */
  readonly wokeMs: number;
  readonly ready: boolean;
  readonly draining: boolean;
  /** When this node stops being ready, while it hands its buckets over before a stop; null otherwise. */
  readonly leavesMs: number | null;
  readonly powers: readonly (number | null)[];
  readonly peers: Readonly<Record<number, Peer>>;
  readonly epochMax: number;
  readonly mark: number;
  readonly followMark: number;
  readonly closeMark: number;
  readonly follows: number;
  readonly followSentMs: number;
  /** The newest view that this node accepted. It contains this node. */
  readonly view: View | null;
  /** Since when this node has announced its view with no rival in sight; null if it does not. */
  readonly standsMs: number | null;
  /** It has announced its view for long enough to be given buckets. */
  readonly settled: boolean;
  readonly excludedBy: ViewName | null;
  /**
   * Since when this node has been leaving the farm to others that hear it, while it hears nobody (deaf.ts);
   * null if it is not.
   */
  readonly yieldsMs: number | null;
  readonly install: number;
  readonly installDone: number;
  /** When the filter last confirmed a table with which it gave up buckets. */
  readonly gaveUpMs: number;
  readonly installed: ViewName | null;
  /**
   * The view that the heartbeats name. It is the one that the filter enforces, or the next one if the filter gives
   * up nothing for it. Otherwise, the lease of the old table would be renewed in the name of a view that has
   * already given some of its buckets to others.
   */
  readonly stands: { readonly epoch: number; readonly members: bigint } | null;
  /** The announced view if it names heirs, and from when the heartbeat thread may vote under it. */
  readonly standby: { readonly view: View; readonly fromMs: number } | null;
  /** The last view under which the heartbeat thread may have voted; null if there is none. */
  readonly pledged: View | null;
  /** The last view with a move from or to this node, for a moment after it was replaced. */
  readonly handover: { readonly view: View; readonly untilMs: number } | null;
  /** Buckets that the filter may own, by the last confirmed table and by those that are on their way. */
  readonly owned: Bitmaps;
  /** Buckets that the newest table owns (`wanted`) and holds (`held`). */
  readonly wanted: Bitmaps;
  readonly held: Bitmaps;
  /** Buckets with connections, according to the newest walk over the sockets. */
  readonly sockets: Bitmaps;
  /** This node is giving up its buckets by itself. closeMark increases when the filter has done so. */
  readonly closing: boolean;
  readonly lead: Lead | null;
  /** The last announcement and table, to detect changes. */
  readonly announced: (FarmEffect & { readonly kind: 'announce' }) | null;
  readonly compiled: string;
  /** The last status that each node was sent. */
  readonly told: Readonly<Record<number, StatusMessage>>;
  /** When all nodes were last sent the status; 0 if they have not been since the start. */
  readonly toldMs: number;
}

/** A state while an event changes it, and the effects so far. Nested data is replaced, never modified. */
export type Work = { -readonly [K in Exclude<keyof FarmState, 'out'>]: FarmState[K] } & {
  readonly out: { effects: FarmEffect[]; readonly rules: FarmRules; hearing: Hearing | null };
};

/**
 * Nodes that this node hears (`heard`), that also hear it (`both`), and that it hears and that may accept clients
 * (`open`).
 */
export interface Hearing {
  readonly heard: bigint;
  readonly both: bigint;
  readonly open: bigint;
}

/** Interval at which a small farm repeats follow and view messages, which may have been lost with a connection. */
const smallRetryMs = 200;
/** The largest number of nodes in a small farm. */
const smallFarm = 5;
/** Every peer receives the status at least this often. */
export const statusMs = 1000;
/**
 * Time added to a peer's lease before its buckets are taken, for differing clock rates and delays in the kernel.
 */
export const lapseMarginMs = 20;
/** Number of heartbeats that the next view waits for the members to enforce the last one, if none has died. */
export const patienceBeats = 2;
/**
 * Number of heartbeats for which a node may be heard without hearing this one. After that, the connection counts as
 * one-way.
 */
export const oneWayBeats = 3;
/**
 * A holder's report counts only this long after it gave up the buckets: a handshake without a socket may still be
 * in progress.
 */
export const holdMinMs = 1000;

export const noPeer: Peer = {
  reach: 'silent',
  reachMs: 0,
  boot: 0n,
  hung: false,
  lapseMs: 0,
  hearsMs: null,
  flags: 0,
  viewEpoch: 0,
  viewMembers: 0n,
  status: null,
  statusMs: 0,
  follow: null,
};

export function groupsOf(state: { readonly config: FarmConfig }): number {
  return state.config.groups.length;
}

/**
 * Returns the factor by which a farm waits longer for answers than a small one. A leader handles the messages of all
 * nodes in turn. If they were repeated at a fixed interval, a large farm would send them faster than a busy leader
 * can read them.
 */
export function slowdownOf(state: { readonly config: FarmConfig }): number {
  return Math.min(Math.ceil(state.config.nodes.length / smallFarm), statusMs / smallRetryMs);
}

/** Returns the interval at which follow and view messages are repeated until they are confirmed. */
export function retryMs(state: { readonly config: FarmConfig }): number {
  return smallRetryMs * slowdownOf(state);
}

export function noMaps(state: { readonly config: FarmConfig }): Bitmaps {
  return emptyMaps(groupsOf(state));
}

export function peerOf(state: FarmState, node: number): Peer {
  return state.peers[node] ?? noPeer;
}

/** Returns true if this node wants no buckets although it is ready. */
export function isLeaving(state: FarmState): boolean {
  return state.draining || state.leavesMs !== null;
}

/** Returns true if a node's filter is known to enforce this node's view. */
export function hasInstalled(state: FarmState, node: number): boolean {
  const isMe = node === state.config.me;
  const installed = isMe ? state.installed : peerOf(state, node).status?.installed;
  return sameName(installed ?? null, nameOf(state.view));
}

/** Returns true if the peer is still there. A hung peer counts until its lease has surely expired. */
export function isAlive(peer: Peer, nowMs: number): boolean {
  return peer.reach !== 'silent' && !(peer.hung && nowMs >= peer.lapseMs);
}

/** Returns true if packets pass in both directions and the peer's agent does not hang. */
export function isBoth(peer: Peer): boolean {
  return peer.reach === 'both' && !peer.hung;
}

export function isRunning(peer: Peer): boolean {
  return (peer.flags & summaryFlag.running) !== 0;
}

/**
 * Returns true if the peer's filter may accept new clients, according to everything that this node hears from it.
 */
export function mayServe(peer: Peer, nowMs: number): boolean {
  const open = (peer.flags & summaryFlag.open) !== 0;
  return isAlive(peer, nowMs) && (open || nowMs < peer.lapseMs);
}

/**
 * Returns true if the peer may serve, or may start to at any moment without another announcement: a leader can open
 * a node that announces a view.
 */
export function mayOpen(peer: Peer, nowMs: number): boolean {
  const stands = isRunning(peer) && peer.viewMembers !== 0n;
  return mayServe(peer, nowMs) || (isAlive(peer, nowMs) && stands);
}

/**
 * Returns how long a peer may be silent on its channel before it is passed over, even if its heartbeats arrive.
 * This is longer than the agent deadline: heartbeats reveal a hung agent, and its lease has expired by then.
 */
export function statusExpiryMs(timing: FarmTiming): number {
  return timing.agentDeadlineMs + 2 * statusMs;
}

/**
 * Returns true if so much time has passed since the last event that statuses may have expired unread. A running
 * node has an event at least every `statusMs`.
 */
export function wasPaused(state: FarmState, nowMs: number): boolean {
  const limitMs = statusMs + state.config.timing.agentDeadlineMs / 2;
  return state.role !== 'stopped' && nowMs - state.nowMs > limitMs;
}

/**
 * Returns until when a leader waits for the status of a peer that it reaches. A pause of this node is not held
 * against the peer.
 */
export function answerDueMs(state: FarmState, peer: Peer): number {
  return Math.max(peer.reachMs, state.wokeMs) + statusExpiryMs(state.config.timing);
}

/** Returns the status of a peer if it is recent enough to rely on, and null otherwise. */
export function freshStatus(state: FarmState, node: number): StatusMessage | null {
  const peer = peerOf(state, node);
  const fresh = state.nowMs - peer.statusMs < statusExpiryMs(state.config.timing);
  return fresh && isAlive(peer, state.nowMs) && isRunning(peer) ? peer.status : null;
}

export function nameOf(view: View | null): ViewName | null {
  return view === null ? null : { epoch: view.epoch, leader: view.leader };
}

export function announcedName(peer: Peer): ViewName {
  return { epoch: peer.viewEpoch, leader: lowestOf(peer.viewMembers) };
}

/** Returns true if `a` is the better view: the higher epoch wins, then the lower leader. */
export function isBetter(a: ViewName, b: ViewName | null): boolean {
  return b === null || a.epoch > b.epoch || (a.epoch === b.epoch && a.leader < b.leader);
}

export function sameName(a: ViewName | null, b: ViewName | null): boolean {
  return a?.epoch === b?.epoch && a?.leader === b?.leader;
}

/** Returns true if the view can give buckets to this node: it was made after the node last closed. */
export function viewOpens(state: FarmState): boolean {
  return state.view !== null && (state.view.marks[state.config.me] ?? -1) >= state.closeMark;
}

export function nextMark(work: Work): number {
  work.mark = Math.max(work.mark + 1, Math.floor(work.nowMs));
  return work.mark;
}

export function record(
  work: Work,
  kind: 'view' | 'transition' | 'refusal',
  text: string,
  data: Readonly<Record<string, unknown>> = {},
): void {
  work.out.effects.push({ kind: 'record', record: kind, text, data });
}

/** Returns what this node itself hears. It is worked out once per step, after the event was handled. */
export function ownHearing(work: Work): Hearing {
  if (work.out.hearing !== null) return work.out.hearing;
  let heard = 0n;
  let both = 0n;
  let open = 0n;
  for (const node of work.others) {
    const peer = peerOf(work, node);
    if (!isAlive(peer, work.nowMs)) continue;
    if (!isRunning(peer) && work.nowMs >= peer.lapseMs) continue;
    const bit = bitOf(node);
    heard |= bit;
    if (isBoth(peer)) both |= bit;
    if (mayOpen(peer, work.nowMs)) open |= bit;
  }
  work.out.hearing = { heard, both, open };
  return work.out.hearing;
}

/** Changes what the leader knows. A change of `claims` or `holding` makes it check the view again. */
export function setLead(work: Work, change: Partial<Lead>): void {
  if (work.lead === null) return;
  const counts = change.claims !== undefined || change.holding !== undefined;
  work.lead = { ...work.lead, ...change, version: work.lead.version + (counts ? 1 : 0) };
}

export function withKey<T>(
  all: Readonly<Record<number, T>>,
  key: number,
  value: T,
): Record<number, T> {
  return { ...all, [key]: value };
}

export function withoutKey<T>(all: Readonly<Record<number, T>>, key: number): Record<number, T> {
  const { [key]: _gone, ...rest } = all;
  return rest;
}

export function nodeKeys(all: Readonly<Record<number, unknown>>): number[] {
  return Object.keys(all).map(Number);
}

export function isMember(view: View | null, node: number): boolean {
  return view !== null && maskHas(view.members, node);
}

export { nobody };
