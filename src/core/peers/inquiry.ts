/**
 * A second opinion on a server whose heartbeats have fallen silent. The server may be dead, or only its
 * heartbeats may be lost, for example because of a firewall or a new address from DHCP. In the second case, both
 * servers would serve all clients, and every connection would be reset. Therefore, the agent of the silent
 * server is asked over the channel between agents.
 *
 * A farm still acts on the silence at once. If an answer arrives, it corrects the farm a few milliseconds later.
 * Nothing waits for the answer, so the loss of a server is noticed as fast as without this.
 *
 * An answer counts only if its question was asked after the silence began. A connection that is still open, or
 * data that a dead server had sent before, proves nothing. An answer stops counting when the peer, if its agent
 * hangs, can no longer have a lease. It also does not count if the peer hears the heartbeats of this node. In
 * that case one direction works, the lease of the peer waits for echoes that cannot arrive, and the rules of the
 * farm for one direction apply. The farm is informed, because a node that hears no other, but is heard, should
 * leave the farm to the others (core/farm/deaf.ts).
 *
 * An agent answers only while its own heartbeat thread runs. If that thread stands still, the agent does not
 * know whom it hears, and its lease is not renewed, so the silence is correct.
 *
 * This module is pure, like everything in src/core. The host and the simulator perform its effects.
 */
import { bitOf } from '../farm/bits.ts';
import { lapseMarginMs } from '../farm/state.ts';
import type { FarmTiming, Reach } from '../farm/types.ts';

/** What heartbeats say about one module. */
export interface InquiryModule {
  readonly key: number;
  readonly flags: number;
  readonly viewEpoch: number;
  readonly viewMembers: bigint;
}

export type InquiryMessage =
  /** atMs: when the question was asked, on the clock of the node that asks. */
  | { readonly kind: 'ask'; readonly atMs: number }
  /** Repeats the time of the question. The rest is what a heartbeat would say. */
  | {
      readonly kind: 'here';
      readonly atMs: number;
      /** Whether the node that answers hears the heartbeats of the one that asks. */
      readonly hears: boolean;
      readonly boot: bigint;
      readonly modules: readonly InquiryModule[];
    };

export interface InquiryPeer {
  /** How far its heartbeats reach, and since when. */
  readonly reach: Reach;
  readonly sinceMs: number;
  readonly boot: bigint;
  readonly hung: boolean;
  readonly askedMs: number;
  /** A time since its heartbeats fell silent at which its agent was certainly alive; null if none is known. */
  readonly provenMs: number | null;
  /**
   * Since when the peer has reported that it hears this node, although this node does not hear it; null if it does
   * not.
   */
  readonly oneWayMs: number | null;
  /** Time of the newest question that it answered in this way; null if there is none. */
  readonly hearsMs: number | null;
  /** What its agent last said in place of its heartbeats, and what the farms were last told of that. */
  readonly modules: readonly InquiryModule[];
  readonly toldModules: readonly InquiryModule[] | null;
  /** Its newest question, and when that arrived; null if there is none. */
  readonly question: { readonly atMs: number; readonly arrivedMs: number } | null;
  /** What the farms were last told about this peer. */
  readonly told: Omit<PeerReport, 'kind' | 'node'> | null;
}

export interface InquiryState {
  readonly timing: FarmTiming;
  readonly peers: Readonly<Record<number, InquiryPeer>>;
  /** Peers that are reached only through their agents. */
  readonly spoken: bigint;
}

/** How far a peer is reached, according to its heartbeats or to its agent. */
export interface PeerReport {
  readonly kind: 'peer';
  readonly node: number;
  readonly reach: Reach;
  readonly boot: bigint;
  readonly hung: boolean;
  /** The peer is silent, but its agent reports that it hears this node. */
  readonly hears?: boolean;
}

export type InquiryEvent =
  /** A heartbeat event. */
  | PeerReport
  | { readonly kind: 'message'; readonly from: number; readonly message: InquiryMessage }
  /** What this node's heartbeats say has changed. */
  | { readonly kind: 'announced' }
  | { readonly kind: 'tick' };

export type InquiryEffect =
  | { readonly kind: 'ask'; readonly to: number; readonly atMs: number }
  /** Answer with what this node's heartbeats say at present, once its heartbeat thread has shown that it runs. */
  | { readonly kind: 'answer'; readonly to: number; readonly atMs: number }
  /** For the farms: what the peer's agent says in place of its heartbeats. */
  | {
      readonly kind: 'modules';
      readonly node: number;
      readonly modules: readonly InquiryModule[];
    }
  /** For the farms: the heartbeats of this peer are back, and what they last said counts again. */
  | { readonly kind: 'back'; readonly node: number }
  /** For the farms: how far this peer is reached, in whichever way. */
  | PeerReport
  /** The set of peers that are reached only through their agents has changed. */
  | { readonly kind: 'spoken'; readonly nodes: bigint };

/** The guards. The simulator removes them one at a time. */
export interface InquiryRules {
  /** Whether the answer to a question from `atMs` proves anything about a silence that began at `sinceMs`. */
  readonly isFresh: (atMs: number, sinceMs: number) => boolean;
  /** How long after its last sign of life a peer may still have a lease if its agent hangs. */
  readonly patienceMs: (timing: FarmTiming) => number;
  /** Whether a peer that hears this node, but is not heard, counts as out of reach. */
  readonly minds: (oneWay: boolean) => boolean;
}

export const inquiryRules: InquiryRules = {
  isFresh: (atMs, sinceMs) => atMs >= sinceMs,
  patienceMs: (timing) =>
    Math.ceil((timing.agentDeadlineMs + timing.leaseMs) * 1.04) + lapseMarginMs,
  minds: (oneWay) => oneWay,
};

/**
 * A peer that does not answer is asked at each heartbeat for eagerMs, and then only every patientMs. Two servers
 * that have lost each other both serve until the first answer.
 */
const eagerMs = 2000;
const patientMs = 250;
/** A node that asked this recently is told of changes without asking again. */
const questionMs = 1000;

/**
 * Returns how long a connection that works in one direction is tolerated. Heartbeats return in one direction a
 * moment before the other, and a single one may slip through.
 */
function graceMs(timing: FarmTiming): number {
  return 2 * timing.suspectMs;
}

const newPeer: InquiryPeer = {
  reach: 'silent',
  sinceMs: 0,
  boot: 0n,
  hung: false,
  askedMs: Number.NEGATIVE_INFINITY,
  provenMs: null,
  oneWayMs: null,
  hearsMs: null,
  modules: [],
  toldModules: null,
  question: null,
  told: null,
};

export function inquiryInit(timing: FarmTiming): InquiryState {
  return { timing, peers: {}, spoken: 0n };
}

export function inquiryStep(
  state: InquiryState,
  event: InquiryEvent,
  nowMs: number,
  rules: InquiryRules = inquiryRules,
): readonly [InquiryState, readonly InquiryEffect[]] {
  const effects: InquiryEffect[] = [];
  const peers: Record<number, InquiryPeer> = { ...state.peers };
  const change = (node: number, next: InquiryPeer): void => void (peers[node] = next);
  switch (event.kind) {
    case 'peer':
      change(event.node, onHeartbeats(peers[event.node] ?? newPeer, event, nowMs, effects));
      break;
    case 'message': {
      const peer = peers[event.from] ?? newPeer;
      const { message } = event;
      if (message.kind === 'here') {
        change(event.from, onAnswer(peer, message, nowMs, rules));
        break;
      }
      const { atMs } = message;
      change(event.from, { ...peer, question: { atMs, arrivedMs: nowMs } });
      effects.push({ kind: 'answer', to: event.from, atMs });
      break;
    }
    case 'announced':
      for (const [node, peer] of entries(peers)) {
        if (peer.question === null || nowMs - peer.question.arrivedMs > questionMs) continue;
        effects.push({ kind: 'answer', to: node, atMs: peer.question.atMs });
      }
      break;
    case 'tick':
      break;
  }
  const heartbeatsOf = event.kind === 'peer' ? event.node : null;
  let spoken = 0n;
  for (const [node, peer] of entries(peers)) {
    const asked = ask(node, peer, state.timing, nowMs, effects);
    const reach = reachOf(asked, state.timing, nowMs, rules);
    const hears = reach === 'silent' && saysItHears(asked, state.timing, nowMs, rules);
    const next = tell(node, asked, { reach, hears }, node === heartbeatsOf, effects);
    peers[node] = next;
    if (next.reach === 'silent' && next.told?.reach === 'both') spoken |= bitOf(node);
  }
  if (spoken !== state.spoken) effects.push({ kind: 'spoken', nodes: spoken });
  return [{ ...state, peers, spoken }, effects];
}

/** Returns when the next `tick` is due, or null if only an event can change anything. */
export function inquiryDeadline(state: InquiryState, nowMs: number): number | null {
  const times = entries(state.peers).flatMap(([, peer]) => {
    if (peer.told === null || peer.reach === 'both') return [];
    if (peer.reach === 'heard') return [peer.sinceMs + graceMs(state.timing)];
    return [peer.askedMs + askEveryMs(peer, state.timing, nowMs)];
  });
  const later = times.filter((time) => time > nowMs);
  return later.length === 0 ? null : Math.min(...later);
}

function entries(peers: Readonly<Record<number, InquiryPeer>>): [number, InquiryPeer][] {
  return Object.entries(peers).map(([node, peer]) => [Number(node), peer]);
}

/** Returns true if the heartbeats of a peer arrive here. */
export function hears(state: InquiryState, node: number): boolean {
  const peer = state.peers[node];
  return peer !== undefined && peer.told !== null && peer.reach !== 'silent';
}

function onHeartbeats(
  peer: InquiryPeer,
  event: InquiryEvent & { readonly kind: 'peer' },
  nowMs: number,
  effects: InquiryEffect[],
): InquiryPeer {
  const { reach, boot, hung } = event;
  const isBack = reach !== 'silent' && peer.toldModules !== null;
  if (isBack) effects.push({ kind: 'back', node: event.node });
  const isNew = reach !== peer.reach || peer.told === null;
  const toldModules = isBack ? null : peer.toldModules;
  const next = { ...peer, reach, boot, hung, sinceMs: isNew ? nowMs : peer.sinceMs, toldModules };
  // What was proven during one silence says nothing about the next.
  return reach === 'both' ? { ...next, provenMs: null, oneWayMs: null, hearsMs: null } : next;
}

function onAnswer(
  peer: InquiryPeer,
  answer: InquiryMessage & { readonly kind: 'here' },
  nowMs: number,
  rules: InquiryRules,
): InquiryPeer {
  if (peer.reach !== 'silent' || !rules.isFresh(answer.atMs, peer.sinceMs)) return peer;
  if (rules.minds(answer.hears)) {
    const { modules } = answer;
    return { ...peer, oneWayMs: peer.oneWayMs ?? nowMs, hearsMs: answer.atMs, modules };
  }
  return {
    ...peer,
    provenMs: Math.max(answer.atMs, peer.provenMs ?? answer.atMs),
    oneWayMs: null,
    hearsMs: null,
    boot: answer.boot,
    hung: false,
    modules: answer.modules,
  };
}

function askEveryMs(peer: InquiryPeer, timing: FarmTiming, nowMs: number): number {
  const isEager = peer.provenMs !== null || nowMs - peer.sinceMs < eagerMs;
  return isEager ? timing.heartbeatMs : Math.max(patientMs, timing.heartbeatMs);
}

function ask(
  node: number,
  peer: InquiryPeer,
  timing: FarmTiming,
  nowMs: number,
  effects: InquiryEffect[],
): InquiryPeer {
  if (peer.reach !== 'silent' || peer.sinceMs === 0) return peer;
  if (nowMs - peer.askedMs < askEveryMs(peer, timing, nowMs)) return peer;
  effects.push({ kind: 'ask', to: node, atMs: nowMs });
  return { ...peer, askedMs: nowMs };
}

/** Returns how far a peer is reached, through its heartbeats or its agent. */
function reachOf(peer: InquiryPeer, timing: FarmTiming, nowMs: number, rules: InquiryRules): Reach {
  const { reach, provenMs, oneWayMs, sinceMs } = peer;
  const speaks = provenMs !== null && nowMs - provenMs < rules.patienceMs(timing);
  const isOdd = oneWayMs !== null && nowMs - oneWayMs >= graceMs(timing);
  if (reach === 'both' || !speaks || isOdd) return reach;
  return reach === 'silent' || nowMs - sinceMs < graceMs(timing) ? 'both' : 'heard';
}

/** Returns true if the peer's agent has reported, recently and during this silence, that it hears this node. */
function saysItHears(
  { hearsMs, sinceMs }: InquiryPeer,
  timing: FarmTiming,
  nowMs: number,
  rules: InquiryRules,
): boolean {
  return hearsMs !== null && hearsMs >= sinceMs && nowMs - hearsMs < rules.patienceMs(timing);
}

/** Tells the farms what has changed. What heartbeats say is always passed on. */
function tell(
  node: number,
  peer: InquiryPeer,
  { reach, hears }: { readonly reach: Reach; readonly hears: boolean },
  isHeartbeats: boolean,
  effects: InquiryEffect[],
): InquiryPeer {
  const { boot, hung, told } = peer;
  if (told === null && !isHeartbeats) return peer;
  const isSpoken = peer.reach === 'silent' && reach === 'both';
  let { toldModules } = peer;
  // As with heartbeats, the farms learn first what its modules do, and then that the peer is there.
  if ((isSpoken || hears) && !sameModules(peer.modules, toldModules)) {
    toldModules = peer.modules;
    effects.push({ kind: 'modules', node, modules: toldModules });
  }
  const now = { reach, boot, hung, ...(hears && { hears }) };
  const isSame =
    told?.reach === reach &&
    told.boot === boot &&
    told.hung === hung &&
    (told.hears ?? false) === hears;
  if (!isSame || isHeartbeats) effects.push({ kind: 'peer', node, ...now });
  // A peer that is out of reach by now must prove again that it is alive.
  const isOver = peer.reach !== 'both' && reach !== 'both' && peer.provenMs !== null;
  const proof = isOver ? { provenMs: null, oneWayMs: null } : {};
  return { ...peer, ...proof, toldModules, told: now };
}

function sameModules(a: readonly InquiryModule[], b: readonly InquiryModule[] | null): boolean {
  if (a.length !== b?.length) return false;
  return a.every((one, at) => {
    const other = b[at];
    return (
      one.key === other?.key &&
      one.flags === other.flags &&
      one.viewEpoch === other.viewEpoch &&
      one.viewMembers === other.viewMembers
    );
  });
}
