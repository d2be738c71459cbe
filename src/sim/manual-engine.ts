/**
 * A model of the replication engines of a manual mirror. It follows the decisions of
 * native/replica/state/lineage.cc, but compares whole lists of writes in place of their histories.
 */
import type { ManualRole, ManualWay } from '../core/manual/types.ts';
import type { ManualWorld } from './manual-world.ts';

export interface Write {
  readonly id: number;
  /** Whether it was acknowledged without the peer. */
  readonly isAlone: boolean;
}

/** The part of the engine's status that the agent reads. */
export interface EngineView {
  readonly connected: boolean;
  readonly peerConnected: boolean;
  readonly ready: boolean;
  readonly alone: boolean;
  readonly epoch: number;
}

export const noView: EngineView = {
  connected: false,
  peerConnected: false,
  ready: false,
  alone: false,
  epoch: 0,
};

interface Link {
  isInSync: boolean;
}

export class ManualEngine {
  readonly #world: ManualWorld;
  readonly #id: number;
  readonly #changed: () => void;
  #link: Link | null = null;
  peer: ManualEngine = this;
  /** Null while no engine runs. */
  role: ManualRole | null = null;
  isAlone = false;

  // These four are on the disk.
  writes: readonly Write[] = [];
  epoch = 0;
  isOutdated = false;
  /** Identifies the first primary of this history; null if the copy has none. */
  #origin: string | null = null;

  /** `changed` is called when the status has changed. */
  constructor(world: ManualWorld, id: number, changed: () => void) {
    this.#world = world;
    this.#id = id;
    this.#changed = changed;
  }

  get view(): EngineView {
    const { isAlone: alone, epoch } = this;
    const peerConnected = this.#link !== null;
    const ready = (peerConnected && !this.isOutdated) || alone;
    return { connected: true, peerConnected, ready, alone, epoch };
  }

  has(id: number): boolean {
    return this.writes.some((write) => write.id === id);
  }

  /** Returns why it refuses to open in this way, or null. */
  refusal(role: ManualRole, order: ManualWay['order']): string | null {
    if (this.role !== null) return 'a role is open';
    const needsForce = role === 'prim' && this.isOutdated && this.#world.rules.outdatedNeedsForce;
    return needsForce && order !== 'force' ? 'this copy is outdated' : null;
  }

  open(role: ManualRole, epoch: number, order: ManualWay['order']): void {
    this.role = role;
    this.epoch = Math.max(this.epoch, epoch);
    if (role === 'prim') {
      this.isOutdated = false;
      this.#origin ??= `${this.#id}/${epoch}`;
    } else if (order === 'fullsync') {
      this.writes = [];
      this.#origin = null;
      this.isOutdated = false;
    } else if (order === 'discard' && this.writes.some(({ isAlone }) => isAlone)) {
      this.writes = this.writes.map(({ id }) => ({ id, isAlone: false }));
      this.isOutdated = true;
    }
    this.reconnect();
  }

  goAlone(epoch: number): void {
    this.epoch = epoch;
    this.isAlone = true;
    this.reconnect();
  }

  /** Ends the engine, in order or not. */
  end(): void {
    this.role = null;
    this.isAlone = false;
    this.reconnect();
  }

  /** Takes a synchronous write of the application. It is never acknowledged if the link breaks. */
  write(id: number, acknowledge: () => void): void {
    if (this.role !== 'prim') return;
    const writes = [...this.writes, { id, isAlone: this.isAlone }];
    this.writes = writes;
    if (this.isAlone || !this.#world.rules.ackNeedsPeer) return acknowledge();
    const link = this.#link;
    if (link?.isInSync !== true) return;
    this.#world.after(this.#world.takes(5, 'diskSlow', 500), () => {
      if (this.#link !== link) return;
      if (writes.length > this.peer.writes.length) this.peer.writes = writes;
      acknowledge();
    });
  }

  /** Ends the connection of the two engines, which then try to meet again. */
  reconnect(): void {
    this.#link = this.peer.#link = null;
    this.#tell();
    this.#world.after(this.#world.chance.between(10, 300), () => {
      this.#call();
      this.peer.#call();
    });
  }

  #call(): void {
    const { peer } = this;
    const world = this.#world;
    const isFree = this.role === 'prim' && peer.role === 'second' && this.#link === null;
    if (!isFree || !world.passes.stream || this.epoch < peer.epoch) return;
    const more = peer.writes.filter(({ id }) => !this.has(id));
    const isRelated = peer.#origin === this.#origin;
    const isKept = !isRelated || more.some(({ isAlone }) => isAlone);
    if (more.length > 0 && isKept && world.rules.aloneWritesAreKept) {
      return world.note(this.#id, 'the engine refuses its peer, which has writes of its own');
    }
    const link = { isInSync: false };
    this.#link = peer.#link = link;
    peer.epoch = this.epoch;
    peer.#origin = this.#origin;
    if (!this.isAlone && !peer.isOutdated && isRelated && more.length === 0)
      return this.#join(link);
    peer.isOutdated = true;
    this.#tell();
    world.after(world.takes(300, 'diskSlow', 8000) + 50, () => this.#join(link));
  }

  /** Ends a resynchronisation. From then on, the primary waits for its peer again. */
  #join(link: Link): void {
    if (this.#link !== link) return;
    this.#world.note(this.#id, 'its peer is in sync');
    this.peer.writes = this.writes;
    this.peer.isOutdated = this.isAlone = false;
    link.isInSync = true;
    this.#tell();
  }

  #tell(): void {
    this.#changed();
    this.peer.#changed();
  }
}
