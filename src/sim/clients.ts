/** The clients of the simulated world, and what must never happen to them. */
import { bucketCount, nobody, tableFlag } from '../core/farm/types.ts';
import { Violation } from './kit.ts';
import type { Flow, SimNode } from './node.ts';
import { getsRelayed } from './relay.ts';
import type { World } from './world.ts';

export class Clients {
  readonly #world: World;
  /** False where connections are given up early by design (a short drain timeout). */
  checkHolders = true;

  constructor(world: World) {
    this.#world = world;
  }

  /** Opens a connection from a client in the same part of the network as a random node. */
  connect(): void {
    this.#world.at(this.#world.nowMs + this.#world.chance.between(5, 60), { kind: 'clients' });
    const client = this.#world.chance.below(this.#world.nodes.length);
    const bucket = this.#world.chance.below(bucketCount);
    const group = this.#world.chance.below(this.#world.node(0).config.groups.length);
    const endMs = this.#world.nowMs + this.#world.chance.between(10, 8000);
    let answers = 0;
    for (const node of this.#world.nodes) {
      if (this.#world.side[node.id] !== this.#world.side[client] || !node.leaseLive) continue;
      const flags = node.flagsOf(group, bucket);
      if ((flags & tableFlag.own) === 0 && !getsRelayed(this.#world, node, group, bucket)) continue;
      this.#checkGate(node);
      // No view protects the connections of an heir. They are lost if the owner returns in time.
      const upset = (flags & tableFlag.heir) === 0 ? node.upset : -1;
      if (++answers === 1) node.flows.push({ group, bucket, client, upset, endMs });
    }
  }

  #checkGate(node: SimNode): void {
    const busy = node.agentPaused || !node.agentUp || node.keeperPaused;
    // An agent that starts or resumes learns of the closed gate only then, and its filter stays open until it does.
    const knownMs = Math.max(node.gateShutMs, node.agentSinceMs);
    if (!node.gate && !busy && this.#world.nowMs - knownMs > 10) {
      throw new Violation('open though not ready', `n${node.id}`);
    }
  }

  /** Sends one packet on each connection. Every server in the client's part of the network sees it. */
  send(): void {
    this.#world.at(this.#world.nowMs + 60, { kind: 'packets' });
    for (const holder of this.#world.nodes) {
      holder.flows = holder.flows.filter((flow) => flow.endMs > this.#world.nowMs);
      if (!holder.up || holder.frozen) continue;
      for (const flow of holder.flows) {
        const side = this.#world.side[flow.client];
        if (this.#world.side[holder.id] !== side) continue;
        for (const other of this.#world.nodes) {
          if (other === holder || this.#world.side[other.id] !== side || !other.leaseLive) continue;
          const flags = other.flagsOf(flow.group, flow.bucket);
          if ((flags & tableFlag.own) === 0) continue;
          // All other members take the holder for dead.
          if ((flags & tableFlag.heir) !== 0 && other.filter.takeover?.lost === holder.id) continue;
          const isQuiet = (flags & tableFlag.quiet) !== 0;
          const by = isQuiet ? this.#resetsByAsking(other, holder, flow) : other;
          if (by !== null) this.#checkReset(holder, by, flow.upset === holder.upset, flow.bucket);
        }
      }
    }
  }

  /**
   * Returns the server that answers with a reset although `holder` was not asked, or null if there is none. As in
   * native/filter, a quiet owner asks one server after another which of them has the connection. A server that went
   * its own way owns the bucket too.
   */
  #resetsByAsking(
    owner: SimNode,
    holder: SimNode,
    { group, bucket, client }: Flow,
  ): SimNode | null {
    // With a planted bug in the tags, a question may go in a circle.
    for (let from = owner, hops = 0; hops <= this.#world.nodes.length; hops++) {
      const { next, view } = from.entryOf(group, bucket);
      if (next === nobody) return from === owner ? null : owner;
      const asked = this.#world.node(next);
      const isReached = this.#world.side[next] === this.#world.side[client] && asked.leaseLive;
      if (asked === holder || !isReached) return null;
      const flags = asked.flagsOf(group, bucket);
      if ((flags & tableFlag.own) !== 0) return (flags & tableFlag.quiet) === 0 ? asked : null;
      if ((flags & tableFlag.hold) === 0 || asked.entryOf(group, bucket).view !== view) return null;
      from = asked;
    }
    return null;
  }

  /**
   * Checks that the server that sends a reset was right to do so: from its point of view, the holder was dead, shut
   * out or hung.
   */
  #checkReset(holder: SimNode, other: SimNode, undisturbed: boolean, bucket: number): void {
    if (!this.checkHolders || !undisturbed || !holder.leaseLive) return;
    const together =
      holder.installedView !== null &&
      other.installedView === holder.installedView &&
      ((holder.installedView.members >> BigInt(other.id)) & 1n) === 1n;
    if (together) {
      throw new Violation(
        'reset of a live connection',
        `bucket ${bucket}: held by n${holder.id}, reset by n${other.id}`,
      );
    }
  }
}
