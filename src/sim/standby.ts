/**
 * Model of native/beat/engine_standby.cc: the votes of one heartbeat thread, and the words that it writes. The planted
 * bugs of its rules are in native/test/beat_standby.cc.
 */
import { bitOf, lowestOf, nodesOf } from '../core/farm/bits.ts';
import { summaryFlag } from '../core/farm/machine.ts';
import type { Heartbeat, Keeper } from './keeper.ts';

/** A word of the standby map. */
export interface StandbyWord {
  readonly tag: number;
  readonly lost: number;
  readonly endMs: number;
}

/** The words of the module. They are in the kernel, so they survive the heartbeat thread. */
export interface StandbyMap {
  promise: StandbyWord | null;
  takeover: StandbyWord | null;
}

/** Returns the word if it has not ended. */
export function lasting(word: StandbyWord | null, nowMs: number): StandbyWord | null {
  return word !== null && nowMs < word.endMs ? word : null;
}

export class Standby {
  /** The member that this node takes for lost, or null if it does not vote. */
  vote: number | null = null;
  readonly #keeper: Keeper;
  readonly #map: StandbyMap;
  readonly #backing = new Map<number, { readonly lost: number | null; readonly endMs: number }>();

  constructor(keeper: Keeper, map: StandbyMap) {
    this.#keeper = keeper;
    this.#map = map;
    map.takeover = null;
  }

  get #tag(): number {
    const { epoch, members } = this.#keeper.summary;
    return (epoch % 1024) * 64 + lowestOf(members);
  }

  get #promiseMs(): number {
    return 3.25 * this.#keeper.timing.heartbeatMs;
  }

  get #trustMs(): number {
    return (this.#promiseMs * 15) / 16;
  }

  /** Forgets the votes of the others, because this node announces another view. */
  forget(): void {
    this.#backing.clear();
  }

  /** Decides on the vote and writes the promise. Returns true if the vote has changed. */
  cast(nowMs: number): boolean {
    let lost = this.#lost(nowMs);
    const promise = lasting(this.#map.promise, nowMs);
    if (promise !== null && (promise.lost !== lost || promise.tag !== this.#tag)) lost = null;
    if (lost !== null) this.#map.promise = { tag: this.#tag, lost, endMs: nowMs + this.#promiseMs };
    const changed = lost !== this.vote;
    this.vote = lost;
    return changed;
  }

  take({ from, summary, vote, echoBoot, echoSentMs }: Heartbeat): void {
    const { boot, summary: own } = this.#keeper;
    if (this.#map.takeover?.lost === from) this.#map.takeover = null;
    if (summary.epoch !== own.epoch || summary.members !== own.members) return;
    const endMs = echoBoot === boot ? echoSentMs + this.#trustMs : 0;
    this.#backing.set(from, { lost: vote, endMs });
  }

  /** Writes for how long the filter may answer the buckets that it inherits. */
  count(nowMs: number): void {
    const { me, summary } = this.#keeper;
    const lost = this.vote;
    if (lost === null) {
      if (this.#map.takeover?.tag === this.#tag) this.#map.takeover = null;
      return;
    }
    let endMs = nowMs + this.#trustMs;
    const voters = summary.members & ~bitOf(me) & ~bitOf(lost);
    for (const node of nodesOf(voters)) {
      const backing = this.#backing.get(node);
      endMs = Math.min(endMs, backing?.lost === lost ? backing.endMs : 0);
    }
    this.#map.takeover = { tag: this.#tag, lost, endMs };
  }

  #lost(nowMs: number): number | null {
    const { me, summary, spoken, hung, peers, timing } = this.#keeper;
    if ((summary.flags & summaryFlag.standby) === 0 || spoken !== 0n || hung) return null;
    const members = nodesOf(summary.members & ~bitOf(me));
    if (members.some((node) => !peers.has(node))) return null;
    for (const [node, peer] of peers) {
      const isOutsider = peer.up && !members.includes(node) && peer.summary.flags !== 0;
      if (!peer.known || isOutsider) return null;
    }
    const [lost, ...more] = members.filter((node) => peers.get(node)?.up === false);
    if (lost === undefined || more.length > 0) return null;
    return nowMs - (peers.get(lost)?.heardMs ?? 0) >= timing.suspectMs ? lost : null;
  }
}
