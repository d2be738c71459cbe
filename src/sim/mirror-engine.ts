/**
 * Model of the replication engine of one server (native/replica): a log of changes, how much of it is durable, a
 * superblock, and one connection. Every acknowledgement waits for the peer unless an order says otherwise, and that
 * order is saved. mirror-copy.ts decides which of two copies continues, and how.
 *
 * The real engine also keeps on its disk the highest epoch that it was told. The model does not, because the core has
 * to make the promise durable. If it fails to, the simulator must notice.
 */
import type { MirrorRules } from '../core/mirror/rules.ts';
import type { CopyState, EngineOrder, PeerCopy } from '../core/mirror/types.ts';
import {
  addEpoch,
  commonEnd,
  type CopyDisk,
  type Entry,
  later,
  origin,
  type Position,
  positionOf,
  rejoin,
  takeBack,
  wentBack,
} from './mirror-copy.ts';

/** A primary's watermark is saved this long after the acknowledgement. */
const watermarkMs = 100;

interface OfStream {
  readonly session: number;
  readonly epoch: number;
}

export type StreamMessage =
  /** after: the LSN before the first entry. */
  | (OfStream & {
      readonly kind: 'records';
      readonly after: number;
      readonly entries: readonly Entry[];
      readonly shared: Position;
    })
  | (OfStream & { readonly kind: 'state'; readonly run: number; readonly log: readonly Entry[] })
  | (OfStream & {
      readonly kind: 'synced';
      readonly run: number;
      readonly lsn: number;
      readonly history: CopyDisk['history'];
    })
  | (OfStream & { readonly kind: 'ack'; readonly lsn: number })
  | (OfStream & { readonly kind: 'whole'; readonly run: number; readonly lsn: number })
  /** A secondary reports that it cannot write any more. */
  | (OfStream & { readonly kind: 'leave' });

export type EngineNews =
  | { readonly kind: 'enginePeer'; readonly peer: 'connected' | 'lost' | 'left' }
  /** From a primary: what is known about the peer's copy. */
  | {
      readonly kind: 'peerCopy';
      readonly copy: PeerCopy;
      readonly epoch: number;
      readonly alone: boolean;
    }
  /** The state of this copy, from the superblock. */
  | { readonly kind: 'copy'; readonly copy: CopyState };

/** The rules of the machine that the engine implements. */
export type EngineRules = Pick<
  MirrorRules,
  'ackNeedsPeer' | 'syncMustBeNewest' | 'receiverChecksEpoch' | 'newerCopyStays'
>;

export interface EngineHost {
  readonly node: number;
  readonly rules: EngineRules;
  /** Returns a number x with 0 <= x < 1, from the seed. */
  chance(): number;
  /** Runs `act` later on the engine's own threads, unless the server has lost its power by then. */
  after(ms: number, act: () => void): void;
  send(message: StreamMessage): void;
  /** The connection has ended on this side. */
  hungUp(session: number): void;
  news(news: EngineNews): void;
  /** A change of the application was acknowledged. */
  acknowledged(lsn: number, entry: Entry): void;
  /** The content of the log was replaced or shortened, or less of it is durable. */
  changed(): void;
  /** Returns how long a write to the disk takes at present. */
  diskMs(): number;
}

export type Done = (why: string | null) => void;

export class SimEngine {
  readonly host: EngineHost;
  readonly disk: CopyDisk;
  role: 'none' | 'prim' | 'second' = 'none';
  /** Number of the connection, the same on both sides; 0 if there is none. */
  session = 0;
  /**
   * For a primary: the epoch of new changes. For a secondary: changes of lower epochs are refused. Kept only in
   * memory.
   */
  epoch = 0;
  /** For a primary: the epoch of the newest order that allowed it to acknowledge alone. */
  permit = 0;
  /** For a primary: the number of the current resynchronisation; 0 if there is none. */
  run = 0;
  /** The last reported state of the peer's copy. */
  #told: PeerCopy = 'none';
  #streaming = false;
  #sent = 0;
  #peerDurable = 0;
  #acked = 0;
  /** For a secondary: the newest whole state that it accepted. */
  #stateRun = 0;
  #stateLength = 0;
  readonly #orders: { readonly order: EngineOrder; readonly done: Done }[] = [];

  constructor(host: EngineHost, disk: CopyDisk) {
    this.host = host;
    this.disk = disk;
  }

  get last(): number {
    return this.disk.log.length;
  }

  /** True if acknowledgements do not wait for the peer. */
  get alone(): boolean {
    return this.role === 'prim' && !this.disk.required;
  }

  /** Carries out one order after another, whoever gave them. */
  order(order: EngineOrder, done: Done): void {
    this.#orders.push({ order, done });
    if (this.#orders.length === 1) this.#carryOut();
  }

  #carryOut(): void {
    const next = this.#orders[0];
    if (next === undefined) return;
    const done: Done = (why) => {
      next.done(why);
      this.#orders.shift();
      this.#carryOut();
    };
    const { order } = next;
    switch (order.what) {
      case 'prim':
        return this.#close(() => this.#openPrim(order.epoch, order.force, done));
      case 'second':
        return this.#close(() => this.#openSecond(order.floor, order.way, done));
      case 'close':
        return this.#close(() => done(null));
      case 'alone':
        return this.#goAlone(order.epoch, done);
      case 'joined':
        return this.#joined(order.epoch, done);
    }
  }

  #openPrim(epoch: number, force: boolean, done: Done): void {
    const { disk } = this;
    if (disk.state === 'failed' && !force) return done('this copy has failed');
    const isWhole = disk.state === 'inSync' || disk.state === 'none';
    if (!isWhole && !force) return done('this copy is not in sync');
    this.#save(() => {
      if (disk.state === 'inconsistent') takeBack(disk);
      if (disk.role === 'second') disk.promoted = later(disk.promoted, positionOf(disk, this.last));
      disk.state = 'inSync';
      disk.role = 'prim';
      disk.clean = false;
      // The server that holds the epoch has accepted everything in this log permanently.
      disk.durable = this.last;
      this.role = 'prim';
      this.#setAlone(epoch);
      this.#acked = this.last;
      this.host.news({ kind: 'copy', copy: 'inSync' });
      done(null);
    });
  }

  #openSecond(floor: number, way: 'plain' | 'fullsync' | 'discard', done: Done): void {
    const { disk } = this;
    this.#save(() => {
      if (disk.role !== 'prim' || disk.clean) disk.role = 'second';
      disk.anew = way !== 'plain';
      if (disk.anew) disk.shared = disk.promoted = origin;
      if (disk.anew && disk.state === 'inSync') disk.state = 'stale';
      this.role = 'second';
      this.epoch = Math.max(this.epoch, floor);
      this.#stateRun = 0;
      this.host.news({ kind: 'copy', copy: disk.state });
      done(null);
    });
  }

  #goAlone(epoch: number, done: Done): void {
    if (this.role !== 'prim') return done('it is no primary');
    this.#save(() => {
      if (this.role !== 'prim') return done('it is no primary');
      const followed = !this.disk.left;
      this.#setAlone(epoch);
      // During a resynchronisation, the peer already knows that it does not follow.
      if (followed) this.disconnected();
      this.#acknowledge();
      done(null);
    });
  }

  #setAlone(epoch: number): void {
    this.disk.required = false;
    this.disk.left = true;
    this.epoch = this.permit = epoch;
    addEpoch(this.disk, { epoch, first: this.last, node: this.host.node, alone: true });
  }

  /** New changes belong to this epoch from here on. Whether the peer is required stays the same. */
  #joined(epoch: number, done: Done): void {
    if (this.role !== 'prim') return done('it is no primary');
    this.#save(() => {
      if (this.role === 'prim' && epoch > this.epoch) {
        this.epoch = epoch;
        const alone = !this.disk.required;
        addEpoch(this.disk, { epoch, first: this.last, node: this.host.node, alone });
      }
      done(null);
    });
  }

  /** Closes in an orderly way: while the connection exists, the peer gets everything. */
  #close(then: () => void): void {
    if (this.role === 'none') return then();
    const byMs = this.role === 'prim' && this.disk.required ? 1500 : 0;
    const look = (leftMs: number): void => {
      const drained = this.session === 0 || this.#peerDurable >= this.last;
      if (!drained && leftMs > 0 && this.role === 'prim') {
        this.host.after(10, () => look(leftMs - 10));
        return;
      }
      this.#save(() => {
        this.disk.durable = this.last;
        this.disk.clean = true;
        this.disconnected();
        this.role = 'none';
        then();
      });
    };
    look(byMs);
  }

  /** The application writes and syncs a change. Returns false if there is nothing to write to. */
  append(id: number): boolean {
    if (this.role !== 'prim' || this.disk.state === 'failed') return false;
    this.disk.log.push({ epoch: this.epoch, id });
    const lsn = this.last;
    this.host.after(this.host.diskMs(), () => {
      if (lsn > this.last) return;
      this.disk.durable = Math.max(this.disk.durable, lsn);
      this.#acknowledge();
    });
    this.#stream();
    return true;
  }

  /** Simulates a disk that can no longer be written. */
  fail(): void {
    if (this.disk.state === 'failed') return;
    this.disk.state = 'failed';
    if (this.role === 'none') return;
    this.host.news({ kind: 'copy', copy: 'failed' });
    const { session, epoch } = this;
    if (this.role === 'second' && session !== 0) this.host.send({ kind: 'leave', session, epoch });
  }

  /** Reports what a restarted agent needs to know. */
  tellAll(): void {
    this.host.news({ kind: 'copy', copy: this.disk.state });
    if (this.role === 'none') return;
    this.host.news({ kind: 'enginePeer', peer: this.session === 0 ? 'lost' : 'connected' });
    if (this.role === 'prim') this.#tellPeer(this.session === 0 ? 'none' : this.#told);
  }

  #tellPeer(copy: PeerCopy): void {
    this.#told = copy;
    this.host.news({ kind: 'peerCopy', copy, epoch: this.permit, alone: this.alone });
  }

  #acknowledge(): void {
    const { disk } = this;
    if (this.role !== 'prim' || disk.state === 'failed') return;
    const needed = disk.required && this.host.rules.ackNeedsPeer;
    const upTo = needed ? Math.min(disk.durable, this.#peerDurable) : disk.durable;
    while (this.#acked < upTo) {
      const entry = disk.log[this.#acked];
      if (entry === undefined) return;
      this.#acked++;
      this.host.acknowledged(this.#acked, entry);
    }
  }

  /** With `asks`, the peer acknowledges what it has even if there is nothing new. */
  #stream(asks = false): void {
    if (!this.#streaming || this.session === 0 || (this.#sent >= this.last && !asks)) return;
    const { session, epoch } = this;
    const entries = this.disk.log.slice(this.#sent);
    const { shared } = this.disk;
    this.host.send({ kind: 'records', session, epoch, after: this.#sent, entries, shared });
    this.#sent = this.last;
  }

  /** Connects this engine, a primary, to that of a secondary. Returns false if the connection is refused. */
  connectedTo(target: SimEngine, session: number): boolean {
    const isOld = this.host.rules.receiverChecksEpoch && this.epoch < target.epoch;
    const isRestored = this.host.rules.newerCopyStays && wentBack(this.disk, target.disk);
    const what = isOld || isRestored ? null : rejoin(this.disk, target.disk);
    if (what === null) return false;
    this.session = target.session = session;
    target.epoch = Math.max(target.epoch, this.epoch);
    this.host.news({ kind: 'enginePeer', peer: 'connected' });
    target.host.news({ kind: 'enginePeer', peer: 'connected' });
    // Changes that the secondary had received but not made durable may be lost.
    const common = commonEnd(this.disk.log, target.disk.log);
    this.#peerDurable = what === 'follow' ? Math.min(common, target.disk.durable) : 0;
    this.#streaming = what === 'follow';
    this.#sent = common;
    if (what === 'follow') {
      this.#tellPeer('inSync');
      this.#stream();
      this.#acknowledge();
      return true;
    }
    this.disk.left = true;
    this.run = 1 + Math.floor(this.host.chance() * 1e9);
    this.#tellPeer('resync');
    target.#beginRun(what === 'catchUp', common);
    const { run } = this;
    const workMs = what === 'catchUp' ? 1 : 5 + this.host.chance() * 400;
    this.host.after(workMs, () => this.#stated(run, what === 'state'));
    return true;
  }

  /** All differences were sent, so the log continues from here. */
  #stated(run: number, whole: boolean): void {
    if (this.run !== run) return;
    if (whole) {
      const { session, epoch } = this;
      const log = this.disk.log.slice();
      this.host.send({ kind: 'state', session, epoch, run, log });
      this.#sent = log.length;
    }
    this.#streaming = true;
    this.#stream(!whole);
    this.#closeIn(run);
  }

  /** Ends the resynchronisation once the peer has received nearly everything. */
  #closeIn(run: number): void {
    this.host.after(2 + this.host.chance() * 30, () => {
      if (this.run !== run) return;
      if (this.#peerDurable < this.last - 2) return this.#closeIn(run);
      this.#tellPeer('caughtUp');
      this.host.after(this.host.diskMs(), () => this.#endRun(run));
    });
  }

  /**
   * From here on, nothing is acknowledged without the peer, durably. Then the record that ends the
   * resynchronisation is sent.
   */
  #endRun(run: number): void {
    if (this.run !== run) return;
    const { disk, session, epoch } = this;
    if (!disk.required) {
      addEpoch(disk, { epoch, first: this.last, node: this.host.node, alone: false });
    }
    disk.required = true;
    disk.left = false;
    // The superblock keeps the end of the log. If this disk loses some of it, the peer therefore does not count as
    // newer.
    disk.durable = this.last;
    this.#tellPeer('caughtUp');
    const { history } = disk;
    this.host.send({ kind: 'synced', session, epoch, run, lsn: this.last, history });
  }

  /** Begins a resynchronisation. The new state of the copy is durable before any data is accepted. */
  #beginRun(catchUp: boolean, common: number): void {
    const { disk } = this;
    this.#stateRun = 0;
    if (!catchUp && disk.state !== 'inconsistent') {
      disk.base = disk.log.slice(0, Math.max(common, disk.durable));
      disk.state = 'inconsistent';
    } else if (catchUp) disk.state = 'stale';
    this.host.changed();
    this.host.news({ kind: 'copy', copy: disk.state });
  }

  receive(message: StreamMessage): void {
    const { session, epoch } = message;
    const checks = this.host.rules.receiverChecksEpoch;
    if (checks && (session !== this.session || this.session === 0)) return;
    if (this.role === 'second' && checks && epoch < this.epoch) return;
    switch (message.kind) {
      case 'records':
        return this.#takeRecords(message);
      case 'state':
        return this.#takeState(message);
      case 'synced':
        return this.#takeSynced(message);
      case 'ack':
        if (this.role !== 'prim') return;
        this.#peerDurable = Math.max(this.#peerDurable, message.lsn);
        if (this.#told === 'inSync') this.#saveWatermark(positionOf(this.disk, message.lsn));
        return this.#acknowledge();
      case 'whole':
        return this.#takeWhole(message);
      case 'leave':
        if (this.role === 'prim') this.host.news({ kind: 'enginePeer', peer: 'left' });
    }
  }

  #saveWatermark(at: Position): void {
    this.host.after(watermarkMs, () => (this.disk.shared = later(this.disk.shared, at)));
  }

  get #takes(): boolean {
    return this.role === 'second' && this.disk.state !== 'failed';
  }

  #takeRecords(message: StreamMessage & { readonly kind: 'records' }): void {
    if (!this.#takes) return;
    if (message.after !== this.last) return this.#gap(message);
    this.epoch = Math.max(this.epoch, message.epoch);
    this.disk.log.push(...message.entries);
    if (this.disk.state === 'inSync') this.disk.shared = later(this.disk.shared, message.shared);
    this.#journal(message.session, message.epoch, this.last);
  }

  /** Earlier changes are missing, so the connection must start again. */
  #gap({ session }: StreamMessage): void {
    if (session === this.session) this.disconnected();
  }

  #journal(session: number, epoch: number, lsn: number): void {
    this.host.after(this.host.diskMs(), () => {
      if (!this.#takes || lsn > this.last) return;
      if (this.host.rules.receiverChecksEpoch && session !== this.session) return;
      this.disk.durable = Math.max(this.disk.durable, lsn);
      this.host.send({ kind: 'ack', session, epoch, lsn });
    });
  }

  #takeState(message: StreamMessage & { readonly kind: 'state' }): void {
    if (!this.#takes) return;
    const { run, log } = message;
    const isOld = this.disk.state !== 'inconsistent';
    const isShort = run === this.#stateRun && log.length < this.#stateLength;
    if (this.host.rules.syncMustBeNewest && (isOld || isShort)) return;
    this.#stateRun = run;
    this.#stateLength = log.length;
    this.disk.log = log.slice();
    this.disk.durable = Math.min(this.disk.durable, log.length);
    this.host.changed();
    this.#journal(message.session, message.epoch, log.length);
  }

  #takeSynced(message: StreamMessage & { readonly kind: 'synced' }): void {
    const { session, epoch, run, lsn } = message;
    this.host.after(this.host.diskMs(), () => {
      if (!this.#takes) return;
      if (this.host.rules.receiverChecksEpoch && session !== this.session) return;
      if (lsn > this.last) return this.#gap(message);
      const { disk } = this;
      disk.durable = Math.max(disk.durable, lsn);
      disk.state = 'inSync';
      disk.base = null;
      disk.role = 'second';
      disk.clean = false;
      disk.anew = false;
      disk.history = message.history;
      this.epoch = Math.max(this.epoch, epoch);
      this.host.changed();
      this.host.news({ kind: 'copy', copy: 'inSync' });
      this.host.send({ kind: 'whole', session, epoch, run, lsn });
    });
  }

  #takeWhole(message: StreamMessage & { readonly kind: 'whole' }): void {
    // This server has been alone since then. The peer learns that when it returns.
    if (this.role !== 'prim' || message.run !== this.run || this.disk.left) return;
    this.run = 0;
    this.#peerDurable = Math.max(this.#peerDurable, message.lsn);
    this.#tellPeer('inSync');
    this.#acknowledge();
  }

  /** Handles the end of the connection, whichever side caused it. */
  disconnected(): void {
    const { session } = this;
    if (session === 0) return;
    this.session = 0;
    this.#streaming = false;
    // If the end of the resynchronisation was in transit, the peer reports it when it returns.
    this.run = 0;
    this.host.hungUp(session);
    this.host.news({ kind: 'enginePeer', peer: 'lost' });
    if (this.role === 'prim' && !this.alone) this.#tellPeer('none');
  }

  /** Saves the superblock. After a loss of power it is either the old or the new one, never a mixture. */
  #save(then: () => void): void {
    this.host.after(this.host.diskMs(), then);
  }
}
