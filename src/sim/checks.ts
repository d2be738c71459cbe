/** The properties that must hold in the simulated world, after every event and when all faults are over. */
import { nodesOf } from '../core/farm/bits.ts';
import type { View } from '../core/farm/machine.ts';
import { isBetter, nameOf } from '../core/farm/state.ts';
import { bucketCount, nobody } from '../core/farm/types.ts';
import { checkHolder, wrongHolder } from './float.ts';
import type { KeeperTiming } from './keeper.ts';
import { Violation } from './kit.ts';
import type { SimNode } from './node.ts';
import { accepting } from './relay.ts';
import type { World } from './world.ts';

/**
 * Two servers may both answer while no news can pass between them, because each side of a partition serves, and for a
 * short time after a link is back. At any other time, not even a moment is allowed.
 *
 * nearMs applies if one server hears the other. If only one direction has come back, the server that hears needs
 * `suspect` to notice that it is not heard. It then waits three heartbeats for the other direction, and one more may
 * pass before it can announce anything.
 * farMs applies if only a third node hears both. That node follows the lower one when its channel is up again (up to
 * 250 ms here), is believed after `suspect` and two heartbeats, and then excludes the other one.
 * Servers that follow two such servers take their sides. They hear each other, but not each other's leaders.
 * talkMs applies if heartbeats pass in neither direction, but the agents can talk. Both servers must have missed
 * heartbeats for `suspect`, and one more heartbeat may pass until the next question.
 */
export const nearMs = 400;
export const farMs = 1000;
export const talkMs = 400;
export class Checks {
  readonly world: World;
  readonly heardAt: number[][];
  /** When news last could not pass in either direction. */
  readonly apartAt: number[][];
  /** When the two nodes last did not hear each other directly. */
  readonly farAt: number[][];
  /** When their agents last could not talk. */
  readonly muteAt: number[][];
  /** Since when two nodes could both answer a client; 0 if they cannot. */
  readonly bothSince: number[][];
  /**
   * The longest time for which two nodes both answered although news could pass: directly (near), through others
   * (far), or between their agents (talk).
   */
  longestNearMs = 0;
  longestFarMs = 0;
  longestTalkMs = 0;
  readonly #views = new Map<string, View>();

  constructor(world: World, count: number) {
    this.world = world;
    const square = (value: number): number[][] =>
      Array.from({ length: count }, () => Array.from({ length: count }, () => value));
    this.heardAt = square(Number.NEGATIVE_INFINITY);
    this.apartAt = square(0);
    this.farAt = square(0);
    this.muteAt = square(0);
    this.bothSince = square(0);
  }

  get #asks(): boolean {
    const timing: KeeperTiming = this.world.node(0).config.timing;
    return timing.askMs !== undefined;
  }

  /**
   * A link carries news if a heartbeat has arrived over it within two intervals, by the slowest clock. Servers that ask
   * take over as little as 1.5 intervals after a partition has begun, so for them it is that long.
   */
  get #directMs(): number {
    return (this.#asks ? 1.5 : 2) * 50 * 0.98;
  }

  /**
   * Returns true if the link carries news at present. If heartbeats were lost just before a partition, servers that ask
   * need no more than their burst of questions to take over. For them, a link that is cut stops counting at once.
   */
  #carries(from: number, to: number, limit: number): boolean {
    if (this.#asks && !this.world.carriesBeats(from, to)) return false;
    return (this.heardAt[from]?.[to] ?? 0) >= limit && this.#areMembers(from, to);
  }

  heard(from: number, to: number): void {
    const row = this.heardAt[from];
    if (row === undefined) return;
    if (this.world.nowMs - (row[to] ?? 0) >= this.#directMs) this.noteApart();
    row[to] = this.world.nowMs;
  }

  /** Notes that the others have taken a node out of cluster.xml. They forget everything that they have heard of it. */
  forget(node: number): void {
    this.heardAt[node]?.fill(Number.NEGATIVE_INFINITY);
  }

  /**
   * Returns, for each node, the nodes from which it can get news at present. A link counts if a heartbeat has
   * arrived over it in the last two intervals.
   */
  #reachable(): number[] {
    const limit = this.world.nowMs - this.#directMs;
    const masks = this.world.nodes.map((node, from) => {
      let mask = 1 << from;
      // Agents pass on news between nodes that do not hear each other.
      if (!passesNews(node)) return mask;
      this.world.nodes.forEach((other, to) => {
        if (passesNews(other) && this.#carries(from, to, limit)) mask |= 1 << to;
      });
      return mask;
    });
    for (let round = 0; round < masks.length; round++) {
      masks.forEach((mask, i) => {
        let all = mask;
        masks.forEach((more, j) => {
          // Heartbeats carry no news about third nodes, and the channel between agents needs both directions.
          if (((mask >> j) & 1) === 1 && this.world.isWired(i, j)) all |= more;
        });
        masks[i] = all;
      });
    }
    return masks;
  }

  /**
   * Returns false if one of the nodes was taken out of the cluster. Its heartbeats arrive but are refused, so they
   * carry no news.
   */
  #areMembers(a: number, b: number): boolean {
    const out = this.world.removed?.node;
    return a === b || (a !== out && b !== out);
  }

  noteApart(): void {
    const masks = this.#reachable();
    const limit = this.world.nowMs - this.#directMs;
    for (let i = 0; i < masks.length; i++) {
      // All of this is symmetric, and is always looked up with the lower node first.
      for (let j = i + 1; j < masks.length; j++) {
        const linked = ((((masks[i] ?? 0) >> j) | ((masks[j] ?? 0) >> i)) & 1) === 1;
        const apart = this.apartAt[i];
        if (!linked && apart !== undefined) apart[j] = this.world.nowMs;
        const near = this.#carries(i, j, limit) || this.#carries(j, i, limit);
        const far = this.farAt[i];
        if (!near && far !== undefined) far[j] = this.world.nowMs;
        const mute = this.muteAt[i];
        if (mute !== undefined && !this.#talk(i, j)) mute[j] = this.world.nowMs;
      }
    }
  }

  #talk(a: number, b: number): boolean {
    const { world } = this;
    const run = passesNews(world.node(a)) && passesNews(world.node(b));
    if (!run || !world.isCallable(a, b) || !world.isCallable(b, a)) return false;
    // A server that was taken out believes only the one that writes cluster.xml at once.
    const { removed } = world;
    return removed === null || !pairOf(a, b, removed.node) || pairOf(a, b, removed.writer);
  }

  /** Checks invariant 1: no bucket is open on two nodes that could know of each other. */
  owners(): void {
    const accepted = this.world.nodes.map((node) => accepting(this.world, node));
    for (const a of this.world.nodes) {
      for (const b of this.world.nodes) if (a.id < b.id) this.#pair(a, b, accepted);
    }
  }

  #pair(a: SimNode, b: SimNode, accepted: readonly (readonly Uint32Array[])[]): void {
    const since = this.bothSince[a.id];
    if (since === undefined) return;
    const meet = a.leaseLive && b.leaseLive && this.world.side[a.id] === this.world.side[b.id];
    const bucket = meet ? commonBucket(accepted[a.id] ?? [], accepted[b.id] ?? []) : -1;
    if (bucket < 0) {
      if (since[b.id] !== 0) this.#noteLongest(a, b, since[b.id] ?? 0);
      since[b.id] = 0;
      return;
    }
    this.noteApart();
    const began = (since[b.id] ||= this.world.nowMs);
    const near = this.world.nowMs - Math.max(this.farAt[a.id]?.[b.id] ?? 0, this.#leadersFar(a, b));
    const linked = this.world.nowMs - Math.max(began, this.apartAt[a.id]?.[b.id] ?? 0);
    const talked = this.world.nowMs - Math.max(began, this.muteAt[a.id]?.[b.id] ?? 0);
    if (near > nearMs || linked > farMs || talked > talkMs) {
      const touch =
        near > nearMs
          ? `hear each other for ${near.toFixed(1)}`
          : linked > farMs
            ? `could know for ${linked.toFixed(1)}`
            : `could ask each other for ${talked.toFixed(1)}`;
      throw new Violation(
        'two answers',
        `bucket ${bucket} at n${a.id} and n${b.id}, which ${touch} ms`,
      );
    }
    const leftMs = Math.min(nearMs - near, farMs - linked, talkMs - talked);
    this.world.at(this.world.nowMs + leftMs + 0.1, { kind: 'recheck' });
  }

  /**
   * Returns when the leaders of two nodes last did not hear each other, if only their heartbeats are blocked. Each
   * node serves what its leader gives it. A leader that has gone does not count.
   */
  #leadersFar(a: SimNode, b: SimNode): number {
    const [one, other] = [a, b]
      .map(({ state }) => this.world.nodes[state.follows])
      .toSorted((x, y) => (x?.id ?? 0) - (y?.id ?? 0));
    if (one === undefined || other === undefined || one === other) return 0;
    const lead = [one, other].every((node) => passesNews(node) && node.state.follows === node.id);
    const { blocked } = this.world;
    const isBlocked =
      (blocked[one.id]?.[other.id] ?? 0) > 0 && (blocked[other.id]?.[one.id] ?? 0) > 0;
    return lead && isBlocked ? (this.farAt[one.id]?.[other.id] ?? 0) : 0;
  }

  #noteLongest(a: SimNode, b: SimNode, began: number): void {
    const near = this.world.nowMs - Math.max(began, this.farAt[a.id]?.[b.id] ?? 0);
    const linked = this.world.nowMs - Math.max(began, this.apartAt[a.id]?.[b.id] ?? 0);
    const talked = this.world.nowMs - Math.max(began, this.muteAt[a.id]?.[b.id] ?? 0);
    this.longestTalkMs = Math.max(this.longestTalkMs, talked);
    this.longestNearMs = Math.max(this.longestNearMs, near);
    this.longestFarMs = Math.max(this.longestFarMs, linked);
  }

  name(view: View): void {
    const name = `${view.epoch}.${view.leader}`;
    const known = this.#views.get(name);
    if ((view.members & ((1n << BigInt(view.leader)) - 1n)) !== 0n) {
      throw new Violation('a member below the leader', name);
    }
    if (known === undefined) {
      this.#views.set(name, view);
      const before = this.#views.get(`${view.epoch - 1}.${view.leader}`);
      const { float } = this.world.node(0).config;
      if (float !== undefined) checkHolder(float, before, view, this.#servedAlone(view));
      else if (before !== undefined) checkMoves(before, view, this.#servedAlone(view));
    } else if (known !== view) throw new Violation('one name, two views', name);
  }

  /**
   * Returns a test of whether a node's filter is the only one in the world that lets new clients of a bucket in. A
   * node that enforces a better view than `next` does not count: it never accepts `next`, so it loses nothing.
   */
  #servedAlone(next: View): (group: number, bucket: number, node: number) => boolean {
    const { nodes } = this.world;
    const owned = nodes.map((node) => node.filter.own);
    const isAhead = nodes.map(({ installedView: view }) => view !== null && isBetter(view, next));
    return (group, bucket, id) =>
      isAhead[id] === false &&
      owned.every((own, node) => {
        const word = own[group]?.[bucket >> 5] ?? 0;
        return (((word >>> (bucket & 31)) & 1) === 1) === (node === id);
      });
  }

  viewInstalled(node: SimNode, view: View | null): void {
    if (view === null) return;
    this.name(view);
    if (node.installedView !== null && isBetter(node.installedView, nameOf(view))) {
      throw new Violation(
        'view goes back',
        `n${node.id} ${node.installedView.epoch} -> ${view.epoch}`,
      );
    }
  }

  /**
   * Checks what must hold while a link stays cut: the best view among the nodes with a lease serves each bucket
   * exactly once, and the node that the cut leaves out is silent.
   */
  unserved(): string | null {
    const live = this.world.nodes.filter((node) => node.leaseLive && node.installedView !== null);
    let best: View | null = null;
    for (const node of live) {
      if (node.installedView !== null && isBetter(node.installedView, nameOf(best))) {
        best = node.installedView;
      }
    }
    if (best === null) return 'nobody has a lease';
    // The node that a cut leaves out stays silent, even if no other one has any power.
    const members = nodesOf(best.members);
    const { world } = this;
    const wired = world.nodes.filter(({ id }) =>
      members.every((member) => world.carriesBeats(id, member) && world.carriesBeats(member, id)),
    );
    for (let group = 0; group < best.owners.length; group++) {
      const total = Object.values(best.powers[group] ?? {}).reduce((sum, power) => sum + power, 0);
      const wants = wired.some((node) => this.#power(node, group) > 0);
      if (total === 0) {
        if (wants) return `view ${best.epoch} gives group ${group} to nobody`;
        continue;
      }
      const bucket = withoutOneOwner(live, group);
      if (bucket >= 0) return `bucket ${bucket} of group ${group} has no owner, or several`;
    }
    return null;
  }

  /** Returns buckets that no server answers although one could, or null if there are none. */
  unanswered(): string | null {
    const live = this.world.nodes.filter((node) => node.leaseLive);
    const accepted = live.map((node) => accepting(this.world, node));
    const groups = this.world.node(0).config.groups.map((_group, at) => at);
    for (const group of groups) {
      if (this.world.nodes.every((node) => this.#power(node, group) === 0)) continue;
      for (let i = 0; i < bucketCount / 32; i++) {
        let all = 0;
        for (const maps of accepted) all |= maps[group]?.[i] ?? 0;
        if (all !== -1) return `buckets from ${i * 32} on of group ${group}`;
      }
    }
    return null;
  }

  /**
   * Compares what a server that hears nobody can serve with what the others can. may: the others can serve
   * everything that it can, and it can serve everything that they can. must: the others can serve more. cannot:
   * neither side could serve everything.
   */
  heirsOf(id: number): 'may' | 'must' | 'cannot' {
    const node = this.world.node(id);
    const others = this.world.nodes.filter((other) => other !== node);
    const groups = node.config.groups.map((_group, at) => at);
    const isServed = (g: number): boolean => others.some((other) => this.#power(other, g) > 0);
    const hasMore = groups.some((g) => this.#power(node, g) === 0 && isServed(g));
    const hasLess = groups.some((g) => this.#power(node, g) > 0 && !isServed(g));
    if (!hasMore) return 'may';
    return hasLess ? 'cannot' : 'must';
  }

  /** Returns an error if this server still serves, although it should have left the service to others. */
  serves(id: number): string | null {
    const node = this.world.node(id);
    const others = this.world.nodes.filter((other) => other !== node);
    const heirs = others.filter(({ state }) => state.ready && !state.draining);
    // Of two servers that could serve, the one that is heard continues.
    const isNeeded =
      heirs.length < 2 ||
      node.config.groups.some((_group, g) => heirs.every((other) => this.#power(other, g) === 0));
    const owns = node.filter.own.some((map) => map.some((word) => word !== 0));
    return owns && node.leaseLive && !isNeeded ? `n${id} serves, though it hears nobody` : null;
  }

  #power(node: SimNode, group: number): number {
    const { state } = node;
    if (!state.ready || state.draining) return 0;
    return state.powers[group] ?? state.config.groups[group]?.powers[node.id] ?? 0;
  }

  /** Returns the first condition of liveness that is not met, or null if all are. */
  unsettled(): string | null {
    const running = this.world.nodes.filter((node) => node.up);
    const first = running[0];
    if (first === undefined) return 'no node is up';
    for (const node of running) {
      if (node.installedView === null || node.installedView !== first.installedView) {
        return `n${node.id} has view ${node.installedView?.epoch}, n${first.id} ${first.installedView?.epoch}`;
      }
      if (!node.leaseLive) return `n${node.id} has no lease`;
      if ((((first.installedView?.members ?? 0n) >> BigInt(node.id)) & 1n) === 0n)
        return `n${node.id} is left out`;
      if (node.state.installDone !== node.state.install) return `n${node.id} is installing`;
    }
    for (let group = 0; group < first.config.groups.length; group++) {
      const wrong = this.#wrongShares(running, group);
      if (wrong !== null) return wrong;
    }
    return null;
  }

  #wrongShares(running: readonly SimNode[], group: number): string | null {
    const power = (node: SimNode): number => this.#power(node, group);
    if (this.world.node(0).config.float !== undefined) return wrongHolder(running, power);
    let total = 0;
    for (const node of running) total += power(node);
    for (const node of running) {
      const owned = node.filter.countOwn(group);
      const due = total === 0 ? 0 : (power(node) * bucketCount) / total;
      if (Math.abs(owned - due) >= 1)
        return `n${node.id} owns ${owned} of group ${group}, due ${due.toFixed(1)}`;
    }
    if (total > 0 && withoutOneOwner(running, group) >= 0)
      return `a bucket of group ${group} without its one owner`;
    return null;
  }
}

function pairOf(a: number, b: number, one: number): boolean {
  return a === one || b === one;
}

function passesNews(node: SimNode): boolean {
  return node.agentUp && !node.agentPaused && node.state.role !== 'stopped';
}

/** Checks that no server gives up more buckets than it must to reach its share. */
function checkMoves(
  before: View,
  after: View,
  serves: (group: number, bucket: number, node: number) => boolean,
): void {
  for (const [g, owners] of after.owners.entries()) {
    const powers = after.powers[g] ?? {};
    let total = 0;
    for (const power of Object.values(powers)) total += power;
    const previous = before.owners[g];
    if (previous === undefined || previous === owners) continue;
    const had = new Int32Array(nobody + 1);
    const lost = new Int32Array(nobody + 1);
    for (let b = 0; b < bucketCount; b++) {
      const node = previous[b] as number;
      had[node] = (had[node] as number) + 1;
      if (owners[b] === node || !serves(g, b, node)) continue;
      lost[node] = (lost[node] as number) + 1;
    }
    for (const [node, count] of lost.entries()) {
      const power = powers[node] ?? 0;
      if (count === 0 || node === nobody || power === 0) continue;
      const due = Math.floor((power * bucketCount) / total);
      if (count <= Math.max(0, (had[node] ?? 0) - due)) continue;
      // A server that had gone its own way may serve more than the previous view gave it.
      const serving = owners.reduce((sum, _to, b) => sum + (serves(g, b, node) ? 1 : 0), 0);
      if (count > Math.max(0, serving - due)) {
        throw new Violation('needless moves', `view ${after.epoch}: n${node} lost ${count}`);
      }
    }
  }
}

/** Returns a bucket that not exactly one of the nodes accepts, or -1 if there is none. */
function withoutOneOwner(nodes: readonly SimNode[], group: number): number {
  const maps = nodes.map((node) => node.filter.own[group]);
  for (let i = 0; i < bucketCount / 32; i++) {
    let once = 0;
    let twice = 0;
    for (const map of maps) {
      twice |= once & (map?.[i] ?? 0);
      once |= map?.[i] ?? 0;
    }
    const wrong = ~once | twice;
    if (wrong !== 0) return i * 32 + (31 - Math.clz32(wrong & -wrong));
  }
  return -1;
}

function commonBucket(a: readonly Uint32Array[], b: readonly Uint32Array[]): number {
  for (const [g, mine] of a.entries()) {
    const theirs = b[g];
    if (theirs === undefined) continue;
    for (let i = 0; i < mine.length; i++) {
      const both = (mine[i] ?? 0) & (theirs[i] ?? 0);
      if (both !== 0) return i * 32 + (31 - Math.clz32(both & -both));
    }
  }
  return -1;
}
