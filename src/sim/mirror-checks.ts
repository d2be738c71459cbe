/**
 * The properties that must hold in a simulated mirror after every event:
 * I1 Every server that may become primary by the arbiter's record, and the primary of the newest record, have every
 *    acknowledged change, durably.
 * I2 Two servers never acknowledge different changes: all acknowledged changes form one log, and each of them is in
 *    the log of the server that acknowledges it.
 * I3 Two servers never answer for the virtual IP at the same time, except just after the clock of one stood still.
 * I4 When all faults are over, there are one primary and one secondary in sync, once what was stopped is started.
 * I5 If the application can run on only one server, and that one has the data or can get it, it serves in the end.
 * I6 After a server was restored from a snapshot, the other one keeps every acknowledged change until an operator
 *    gives them up. I1 and I2 begin anew then, because the restored server cannot know what it has lost.
 * I7 When all faults are over and a current copy is left, clients are served within a bound, although nobody gives an
 *    order. That also holds without the arbiter, unless a fault has taken a server's role by force.
 */
import { shownOf } from '../core/mirror/status.ts';
import { Violation } from './kit.ts';
import type { Entry } from './mirror-copy.ts';
import type { MirrorNode } from './mirror-node.ts';
import type { MirrorWorld } from './mirror-world.ts';

export class MirrorChecks {
  readonly #world: MirrorWorld;
  /** The acknowledged changes, by LSN - 1. Changes that were never acknowledged are missing. */
  readonly #acked: (Entry | undefined)[] = [];
  acknowledgedCount = 0;
  /** The changes that I6 protects, and the server that has them. */
  #kept: { readonly node: MirrorNode; readonly acked: readonly (Entry | undefined)[] } | null =
    null;
  /** The longest time for which no server answered for the virtual IP while clients asked for it. */
  silentMs = 0;
  /** The original could not reach the arbiter for longer than a copy waits for it. */
  mayCopiesServe = false;
  /** How long a replaced server may answer after its clock stood still. If no heartbeat reaches it, that is a lease. */
  afterPauseMs: number;
  #lastAnswerMs = Number.POSITIVE_INFINITY;

  constructor(world: MirrorWorld) {
    this.#world = world;
    this.afterPauseMs = world.setting.timing.leaseMs;
  }

  /** Checks I3. */
  answers(): void {
    const { nodes, copies } = this.#world;
    const [a, b] = nodes;
    const one = a.answers;
    const other = b.answers;
    if (one && other && !nodes.some((node) => this.#isExcused(node))) {
      throw new Violation('two answers', 'both servers answer for the address');
    }
    if (copies.length > 0 && !this.mayCopiesServe && copies.some(({ answers }) => answers)) {
      throw new Violation('two answers', 'a copy of a server answers for the address');
    }
    if (!one && !other) return;
    const { nowMs } = this.#world;
    this.silentMs = Math.max(this.silentMs, nowMs - this.#lastAnswerMs);
    this.#lastAnswerMs = nowMs;
  }

  #isExcused({ id, clock }: MirrorNode): boolean {
    return this.#world.newest?.primary !== id && clock.nowMs <= clock.stoppedMs + this.afterPauseMs;
  }

  acknowledged(node: MirrorNode, lsn: number, entry: Entry): void {
    if (node.isCopy && this.mayCopiesServe) return;
    if (node.isCopy) throw new Violation('two acknowledge', `a copy of n${node.id} does`);
    const known = this.#acked[lsn - 1];
    if (known !== undefined && known.id !== entry.id) {
      const text = `change ${lsn} is ${known.id}, n${node.id} acknowledges ${entry.id}`;
      throw new Violation('two acknowledge', text);
    }
    this.#acked[lsn - 1] = entry;
    this.acknowledgedCount++;
    this.#world.mix(lsn);
    for (const other of this.#world.nodes)
      if (this.#needs(other)) this.#checkOne(other, lsn, entry);
  }

  /** Notes that the peer of `intact` was restored from a snapshot. */
  restored(intact: MirrorNode): void {
    this.#kept = { node: intact, acked: this.#acked.splice(0) };
  }

  /** Notes that an operator has given up the changes that only this server has. */
  discarded(node: MirrorNode): void {
    if (node === this.#kept?.node) this.#kept = null;
    else this.#acked.length = 0;
  }

  recordChanged(): void {
    for (const node of this.#world.nodes) this.copyChanged(node);
  }

  /** Checks I1, I2 and I6 for everything that was ever acknowledged. */
  copyChanged(node: MirrorNode): void {
    const kept = node === this.#kept?.node ? this.#kept.acked : [];
    const gone = kept.find((entry, i) => entry !== undefined && entry.id !== node.copy.log[i]?.id);
    if (gone !== undefined) {
      throw new Violation('overwritten', `old data has replaced change ${gone.id} at n${node.id}`);
    }
    if (!this.#needs(node)) return;
    for (const [i, entry] of this.#acked.entries()) {
      if (entry !== undefined) this.#checkOne(node, i + 1, entry);
    }
  }

  /** Returns true if the record or the server's own role requires it to have all acknowledged changes. */
  #needs(node: MirrorNode): boolean {
    if (!node.config.hasData || node.isCopy) return false;
    if (node.copy.state === 'failed' || node.lostDisk) return false;
    const { newest } = this.#world;
    if (newest === null) return true;
    return newest.inSync.includes(node.id) || newest.primary === node.id;
  }

  /** Returns true if the disks of all servers that the record names are lost. */
  isGone(): boolean {
    const { newest } = this.#world;
    if (newest === null) return false;
    return newest.inSync.every((id) => {
      const node = this.#world.node(id);
      return node.copy.state === 'failed' || node.lostDisk;
    });
  }

  #checkOne(node: MirrorNode, lsn: number, entry: Entry): void {
    const there = node.copy.log[lsn - 1];
    const isThere = there !== undefined && there.id === entry.id;
    if (isThere && lsn <= node.copy.durable) return;
    const { newest } = this.#world;
    const what = isThere ? 'is not durable' : 'is missing';
    const as = `in sync ${newest?.inSync.join()}, primary ${newest?.primary}`;
    throw new Violation(
      'lost',
      `acknowledged change ${lsn} (${entry.id}) ${what} at n${node.id}; epoch ${newest?.epoch}, ${as}`,
    );
  }

  /** Returns the first condition of liveness that is not met, or null if all are. */
  unsettled(): string | null {
    const { nodes, register } = this.#world;
    const shown = nodes.map((node) => {
      const { state, readiness } = shownOf(node.state);
      return `${state}(${readiness})`;
    });
    const where = nodes.map(({ engine, copy }) => {
      return `${engine.role} ${engine.session} ${engine.run} ${copy.state}`;
    });
    const primary = nodes.find((_node, i) => shown[i] === 'PRIM(Ready)');
    if (primary === undefined || !shown.includes('SECOND(Ready)'))
      return [...shown, ...where].join(', ');
    if (!primary.answers) return `n${primary.id} is primary and does not answer`;
    if (register.record?.inSync.length !== 2) return 'the record has not both in sync';
    if (primary.config.hasData && primary.engine.session === 0)
      return 'the engines are not connected';
    return null;
  }
}
