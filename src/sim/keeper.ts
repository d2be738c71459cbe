/**
 * Model of native/beat on one node: heartbeats with echo and proof of boot, detection, and leases. It follows the
 * rules of native/beat/engine.cc and lease.h, for one module and one network. Times are in milliseconds on the
 * node's own clock. With `askMs`, all nodes ask before they judge, as in native/beat/ask.h.
 */
import { maskHas } from '../core/farm/bits.ts';
import { type FarmTiming, type Reach, summaryFlag } from '../core/farm/machine.ts';
import { Questions } from './questions.ts';
import { Standby, type StandbyMap } from './standby.ts';

/** With `askMs`, `suspectMs` must be 1.5 intervals longer than that. */
export type KeeperTiming = FarmTiming & { readonly askMs?: number };

/** The module's part of a heartbeat, and whether its lease must be renewed. */
export interface Summary {
  readonly flags: number;
  readonly epoch: number;
  readonly members: bigint;
  readonly serving: boolean;
}

export interface Heartbeat {
  readonly from: number;
  readonly to: number;
  readonly boot: number;
  readonly seq: number;
  /** On the sender's clock. */
  readonly sentMs: number;
  readonly hung: boolean;
  readonly isQuestion: boolean;
  readonly summary: Summary;
  /** The member that the sender takes for lost, or null if it does not vote. */
  readonly vote: number | null;
  /** The newest heartbeat that the sender has heard from the receiver. */
  readonly echoBoot: number;
  readonly echoSeq: number;
  readonly echoSentMs: number;
  /** A new boot of the receiver that was heard but is not believed yet. */
  readonly challengeBoot: number;
  readonly challengeSeq: number;
}

export type KeeperEvent =
  | {
      readonly kind: 'peer';
      readonly node: number;
      readonly reach: Reach;
      readonly boot: number;
      readonly hung: boolean;
    }
  | { readonly kind: 'summary'; readonly node: number; readonly summary: Summary }
  | { readonly kind: 'hung' };

interface KeeperPeer {
  /** When it is reported as silent if it was never heard. */
  readonly firstMs: number;
  boot: number;
  candidate: number;
  candidateSeq: number;
  seq: number;
  sentMs: number;
  provenSeq: number;
  heardMs: number;
  /** Since when it has been heard again after a silence. */
  backMs: number;
  /** After it was declared silent, its heartbeats are not echoed until this time. */
  muteUntilMs: number;
  echoedMs: number;
  known: boolean;
  up: boolean;
  reach: Reach;
  hung: boolean;
  changed: boolean;
  summary: Summary;
  /** Null if nodes do not ask. */
  readonly questions: Questions | null;
}

/** Guards of the heartbeat thread. Each one that is switched off is a planted bug. */
export interface KeeperGuards {
  /** The echoes of members limit the lease. */
  readonly echoCap: boolean;
  /** The echoes of nodes that are not members here, but count this node as a member, limit the lease too. */
  readonly strangersCap: boolean;
  /** The echoes of nodes that are no longer heard limit it too, if those nodes had not heard this one before. */
  readonly deafCap: boolean;
  /**
   * After a hang, there is no lease until the agent reports that the filter is shut. Its planted bug is in
   * native/test/beat_lease_world.cc.
   */
  readonly shutFirst: boolean;
  /** An expired lease is renewed only when this node enforces the newest view and no rival is left. */
  readonly noRevival: boolean;
  /** A peer that was just declared silent gets no echo while the agent acts on that. */
  readonly mute: boolean;
  /** There is no lease while another node that does not hear this one serves under a view without it. */
  readonly givesWay: boolean;
}

export const allGuards: KeeperGuards = {
  echoCap: true,
  strangersCap: true,
  deafCap: true,
  shutFirst: true,
  noRevival: true,
  mute: true,
  givesWay: true,
};

const never = Number.NEGATIVE_INFINITY;
export const noSummary: Summary = { flags: 0, epoch: 0, members: 0n, serving: false };

export class Keeper {
  readonly me: number;
  nodes: readonly number[];
  readonly boot: number;
  readonly timing: KeeperTiming;
  readonly guards: KeeperGuards;
  readonly peers = new Map<number, KeeperPeer>();
  readonly emit: (event: KeeperEvent) => void;
  readonly send: (beat: Heartbeat) => void;
  readonly standby: Standby;
  summary = noSummary;
  /** Silent nodes whose agents are still in contact. */
  spoken = 0n;
  seq = 0;
  nextSendMs: number;
  lastSendMs = never;
  plannedMs = 0;
  doubtUntilMs = never;
  hung = false;
  /** The agent hung while its filter was open. There is no lease until the agent reports that it is shut. */
  mustShut = false;
  everHung = false;
  excludedEpoch = 0;
  leaseEndMs = 0;
  listenUntilMs = never;

  constructor(
    me: number,
    nodes: readonly number[],
    boot: number,
    nowMs: number,
    timing: KeeperTiming,
    guards: KeeperGuards,
    send: (beat: Heartbeat) => void,
    emit: (event: KeeperEvent) => void,
    map: StandbyMap,
  ) {
    this.me = me;
    this.nodes = nodes;
    this.boot = boot;
    this.timing = timing;
    this.guards = guards;
    this.send = send;
    this.emit = emit;
    this.standby = new Standby(this, map);
    this.nextSendMs = nowMs;
    for (const node of nodes) if (node !== me) this.peers.set(node, newPeer(timing, nowMs));
  }

  setNodes(nodes: readonly number[], nowMs: number): void {
    this.nodes = nodes;
    for (const node of this.peers.keys()) if (!nodes.includes(node)) this.peers.delete(node);
    for (const node of nodes) {
      if (node !== this.me && !this.peers.has(node))
        this.peers.set(node, newPeer(this.timing, nowMs));
    }
  }

  announce(summary: Summary, spoken: bigint, nowMs: number): void {
    const { epoch, members } = this.summary;
    if (summary.epoch !== epoch || summary.members !== members) this.standby.forget();
    this.summary = summary;
    this.spoken = spoken;
    // Like withdraw_leases in engine_lease.cc: the lease ends before a heartbeat says that it is not wanted.
    if (!summary.serving) {
      this.leaseEndMs = 0;
      this.listenUntilMs = never;
    }
    if ((summary.flags & summaryFlag.open) === 0) this.mustShut = false;
    if (summary.epoch >= this.excludedEpoch) this.excludedEpoch = 0;
    for (const peer of this.peers.values()) this.#checkExcluded(peer.summary);
    this.standby.cast(nowMs);
    this.#sendAll(nowMs);
    this.#renew(nowMs);
  }

  /** Checks the peers, sends heartbeats that are due, and renews the lease. Returns when it must be called next. */
  tick(nowMs: number, agentAliveMs: number): number {
    this.noteLateness(nowMs);
    const hung = nowMs - agentAliveMs > this.timing.agentDeadlineMs;
    if (hung && !this.hung) {
      this.everHung = true;
      this.emit({ kind: 'hung' });
    }
    if (this.guards.shutFirst && hung && (this.summary.flags & summaryFlag.open) !== 0)
      this.mustShut = true;
    this.hung = hung;
    this.#judgeAll(nowMs, true);
    if (this.standby.cast(nowMs)) this.#sendAll(nowMs);
    if (nowMs >= this.nextSendMs) {
      this.nextSendMs += this.timing.heartbeatMs;
      if (this.nextSendMs <= nowMs) this.nextSendMs = nowMs + this.timing.heartbeatMs;
      this.#sendAll(nowMs);
    }
    for (const [node, peer] of this.peers) {
      if (peer.up && peer.questions?.take(peer, nowMs) === true)
        this.#sendTo(node, peer, nowMs, true);
    }
    this.#renew(nowMs);
    return this.#plan();
  }

  receive(beat: Heartbeat, arrivedMs: number, nowMs: number): boolean {
    const peer = this.peers.get(beat.from);
    if (peer === undefined) return false;
    if (beat.boot !== peer.boot && !this.#prove(peer, beat)) return false;
    if (beat.seq <= peer.seq) return false;
    peer.seq = beat.seq;
    peer.sentMs = beat.sentMs;
    if (arrivedMs - peer.heardMs > this.timing.suspectMs) peer.backMs = arrivedMs;
    peer.heardMs = Math.max(peer.heardMs, arrivedMs);
    peer.up = peer.known = true;
    peer.questions?.heard();
    if (beat.echoBoot === this.boot) {
      peer.provenSeq = Math.max(peer.provenSeq, beat.echoSeq);
      peer.echoedMs = Math.max(peer.echoedMs, beat.echoSentMs);
    }
    if (beat.hung !== peer.hung) peer.changed = true;
    peer.hung = beat.hung;
    if (beat.summary !== peer.summary) {
      peer.summary = beat.summary;
      this.emit({ kind: 'summary', node: beat.from, summary: beat.summary });
    }
    this.#checkExcluded(beat.summary);
    this.#judgeAll(nowMs, false);
    this.standby.take(beat);
    if (this.standby.cast(nowMs)) this.#sendAll(nowMs);
    if (beat.isQuestion) this.#sendTo(beat.from, peer, nowMs, false);
    this.#renew(nowMs);
    return true;
  }

  /** True if each peer has been heard or has been reported as silent. */
  get knowsPeers(): boolean {
    return [...this.peers.values()].every((peer) => peer.known);
  }

  /** Reports everything that is known to a new agent. */
  resync(): void {
    for (const [node, peer] of this.peers) {
      if (peer.summary !== noSummary) this.emit({ kind: 'summary', node, summary: peer.summary });
      if (peer.known) this.#emitPeer(node, peer);
    }
    // Like src/agent/heartbeats/exchange.ts: a farm that continues with an open filter must shut it first.
    if (this.mustShut) this.emit({ kind: 'hung' });
  }

  #prove(peer: KeeperPeer, beat: Heartbeat): boolean {
    const echoed = beat.echoBoot === this.boot ? beat.echoSeq : 0;
    const challenged = beat.challengeBoot === this.boot ? beat.challengeSeq : 0;
    if (Math.max(echoed, challenged) <= peer.provenSeq) {
      peer.candidate = beat.boot;
      peer.candidateSeq = beat.seq;
      return false;
    }
    peer.boot = beat.boot;
    peer.candidate = 0;
    peer.seq = 0;
    peer.changed = true;
    return true;
  }

  noteLateness(nowMs: number): void {
    if (this.plannedMs === 0 || nowMs - this.plannedMs <= this.timing.heartbeatMs) return;
    this.doubtUntilMs = nowMs + this.timing.heartbeatMs;
    if (this.leaseEndMs > 0 && this.leaseEndMs <= nowMs) {
      this.listenUntilMs = nowMs + 2 * this.timing.heartbeatMs;
    }
  }

  #judgeAll(nowMs: number, maySuspect: boolean): void {
    for (const [node, peer] of this.peers) {
      if (!peer.known && nowMs >= peer.firstMs) {
        peer.known = true;
        this.#emitPeer(node, peer);
      }
      if (!peer.known) continue;
      const silentMs = this.#silentMs(peer);
      if (peer.up && maySuspect && nowMs >= silentMs && nowMs >= this.doubtUntilMs) {
        peer.up = false;
        peer.muteUntilMs = nowMs + 2 * this.timing.heartbeatMs;
      }
      const echoed = peer.heardMs < peer.echoedMs + this.timing.suspectMs;
      const reach = !peer.up ? 'silent' : echoed ? 'both' : 'heard';
      if (reach === peer.reach && !peer.changed) continue;
      peer.reach = reach;
      peer.changed = false;
      this.#emitPeer(node, peer);
    }
  }

  #silentMs(peer: KeeperPeer): number {
    return peer.questions?.verdictMs() ?? peer.heardMs + this.timing.suspectMs;
  }

  #emitPeer(node: number, peer: KeeperPeer): void {
    const { reach, boot, hung } = peer;
    this.emit({ kind: 'peer', node, reach, boot, hung });
  }

  #sendAll(nowMs: number): void {
    this.lastSendMs = nowMs;
    this.seq++;
    for (const [to, peer] of this.peers) this.#compose(to, peer, nowMs, false);
  }

  /** Sends a question or an answer. Nobody counts losses here, so it can have a number of its own. */
  #sendTo(to: number, peer: KeeperPeer, nowMs: number, isQuestion: boolean): void {
    this.seq++;
    this.#compose(to, peer, nowMs, isQuestion);
  }

  #compose(to: number, peer: KeeperPeer, nowMs: number, isQuestion: boolean): void {
    // The agent is acting on the peer's silence at this moment. An echo would give the peer its lease back.
    const mute = this.guards.mute && nowMs < peer.muteUntilMs;
    this.send({
      from: this.me,
      to,
      boot: this.boot,
      seq: this.seq,
      sentMs: nowMs,
      hung: this.hung,
      isQuestion,
      summary: this.summary,
      vote: this.standby.vote,
      echoBoot: mute ? 0 : peer.boot,
      echoSeq: peer.seq,
      echoSentMs: peer.sentMs,
      challengeBoot: peer.candidate,
      challengeSeq: peer.candidateSeq,
    });
  }

  #checkExcluded(theirs: Summary): void {
    if ((this.summary.flags & 1) === 0 || theirs.members === 0n) return;
    if (maskHas(theirs.members, this.me)) return;
    // Like isBetter in core/farm/state.ts: of two views with the same epoch, the one with the lower leader wins.
    const tie = theirs.epoch === this.summary.epoch && lowest(theirs) < lowest(this.summary);
    if (theirs.epoch > this.summary.epoch || tie) {
      this.excludedEpoch = Math.max(this.excludedEpoch, tie ? theirs.epoch + 1 : theirs.epoch);
    }
  }

  #renew(nowMs: number): void {
    this.standby.count(nowMs);
    if (!this.summary.serving || this.hung || this.mustShut) return;
    const isOutdone = this.guards.givesWay && this.#isOutdone(nowMs);
    if (this.excludedEpoch > this.summary.epoch || isOutdone) {
      this.leaseEndMs = 0;
      return;
    }
    if (nowMs < this.listenUntilMs) return;
    const { suspectMs, leaseMs } = this.timing;
    // The lease has already expired. Others may have the clients under a later view that this node's filter does
    // not have yet.
    if (this.guards.noRevival && this.leaseEndMs <= nowMs && this.#isBehind(nowMs)) return;
    let end = this.lastSendMs + leaseMs;
    const margin = Math.min(20, suspectMs / 10);
    for (const [node, peer] of this.peers) {
      if (this.guards.echoCap && this.#mayTakeOver(node, peer, nowMs)) {
        const stepMs = this.#isDeaf(peer) ? never : (peer.questions?.harmlessMs(nowMs) ?? never);
        end = Math.min(end, Math.max(peer.echoedMs + suspectMs, stepMs) - margin);
      }
    }
    this.leaseEndMs = end;
  }

  /**
   * Returns true if the other node might consider this one dead. That is possible if it counts this node as a
   * member and is still heard, or if it had not echoed for a while when it was last heard: it is then alive, but
   * deaf. A node that has simply died echoed until the end.
   */
  #mayTakeOver(node: number, peer: KeeperPeer, nowMs: number): boolean {
    const { heartbeatMs, suspectMs } = this.timing;
    const silentMs = nowMs - peer.heardMs;
    const deaf = this.guards.deafCap && this.#isDeaf(peer);
    const isRecent = silentMs <= 2 * heartbeatMs;
    if (!isRecent && maskHas(this.spoken, node)) return false;
    const heard = peer.questions === null ? isRecent : peer.up;
    if (maskHas(this.summary.members, node)) return heard || deaf;
    const counts = this.guards.strangersCap && maskHas(peer.summary.members, this.me);
    return counts && (heard || (deaf && silentMs <= suspectMs));
  }

  #isDeaf({ questions, heardMs, echoedMs }: KeeperPeer): boolean {
    return echoedMs < heardMs - (questions === null ? 2 : 11 / 8) * this.timing.heartbeatMs;
  }

  /** Returns true if a node is heard that announces a later view, or serves under a view without this node. */
  #isBehind(nowMs: number): boolean {
    for (const peer of this.peers.values()) {
      const { epoch, members, flags } = peer.summary;
      if (nowMs - peer.heardMs > this.timing.suspectMs || peer.hung || members === 0n) continue;
      const rival = (flags & summaryFlag.open) !== 0 && !maskHas(members, this.me);
      if (rival || epoch > this.summary.epoch) return true;
    }
    return false;
  }

  /**
   * Returns true if another node serves, or is about to, under a view without this one, and has not heard this node
   * for so long that it cannot be told.
   */
  #isOutdone(nowMs: number): boolean {
    const { heartbeatMs, suspectMs } = this.timing;
    for (const peer of this.peers.values()) {
      const { members, flags } = peer.summary;
      if (nowMs - peer.heardMs > suspectMs || peer.hung || maskHas(members, this.me)) continue;
      if ((flags & summaryFlag.open) === 0 && members === 0n) continue;
      if (nowMs - Math.max(peer.backMs, peer.echoedMs) >= suspectMs + 2 * heartbeatMs) return true;
    }
    return false;
  }

  #plan(): number {
    let wake = this.nextSendMs;
    for (const peer of this.peers.values()) {
      if (!peer.up) continue;
      const judgeMs = Math.max(this.#silentMs(peer), this.doubtUntilMs);
      wake = Math.min(wake, judgeMs, peer.questions?.dueMs(peer) ?? wake);
    }
    this.plannedMs = wake;
    return wake;
  }
}

/** Returns the lowest bit of the members, as a number that can be compared. */
function lowest(summary: Summary): bigint {
  return summary.members & -summary.members;
}

function newPeer({ heartbeatMs, suspectMs, askMs }: KeeperTiming, nowMs: number): KeeperPeer {
  return {
    firstMs: nowMs + suspectMs + heartbeatMs,
    questions: askMs === undefined ? null : new Questions(heartbeatMs, askMs),
    boot: 0,
    candidate: 0,
    candidateSeq: 0,
    seq: 0,
    sentMs: 0,
    provenSeq: 0,
    heardMs: never,
    backMs: never,
    muteUntilMs: never,
    echoedMs: never,
    known: false,
    up: false,
    reach: 'silent',
    hung: false,
    changed: false,
    summary: noSummary,
  };
}
