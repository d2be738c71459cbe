/**
 * Connects an automatic mirror to its replication engine. Orders of the core become commands on the
 * engine's control socket, and the engine's status becomes events for the core. This file makes no
 * decisions.
 */
import { alertId } from '../../../messages/alert-ids.ts';
import type { ModuleConfig } from '../../../config/model.ts';
import type {
  CopyState,
  EngineOrder,
  MirrorEvent,
  Outcome,
  PeerCopy,
} from '../../../core/mirror/machine.ts';
import { HoldfastError } from '../../../errors.ts';
import { DirectoryGuard } from './read-only-guard.ts';
import { MirrorEngine } from '../engine/engine.ts';
import { hasFiles } from '../reserved-names.ts';
import type { MirrorPorts, OpenWay } from '../ports.ts';
import type { MirrorRecord, MirrorRole } from '../state.ts';
import { MirrorUnits } from '../secondary-units.ts';
import { reason, type Why } from '../../../messages/reason.ts';
import { sentenceOf } from '../../../messages/wording.ts';
import { reasonOfError } from '../../../messages/explain.ts';

type Of<K extends MirrorEvent['kind']> = Omit<Extract<MirrorEvent, { kind: K }>, 'nowMs'>;
/** What the core learns about an engine. The time of an event is when the core receives it. */
export type EngineNews =
  | Of<'engineDone'>
  | Of<'enginePeer'>
  | Of<'peerCopy'>
  | Of<'copy'>
  | Of<'files'>
  | Of<'engineGone'>
  | Of<'stall'>;

export interface AutomaticEngineHooks {
  readonly news: (event: EngineNews) => void;
  /** Called when `holdfast status` may have to show something else. */
  readonly changed: () => void;
  /** @see MirrorEngineHooks.mayWait */
  readonly mayWait: () => boolean;
}

/**
 * Writes that have waited for the peer for this long are failed. A peer that is there answers
 * sooner.
 */
const giveUpMs = 1000;
const giveUpEveryMs = 500;

/**
 * Draining, unmounting and signing off take 8 s at most. An engine that takes longer hangs, and is
 * killed.
 */
const closeLimitMs = 20_000;

/** No further attempt changes these answers to `open`. */
const lasting: ReadonlySet<string> = new Set([
  'HF-MIRROR-031',
  'HF-MIRROR-043',
  'HF-MIRROR-052',
  'HF-MIRROR-056',
]);

const copies: Readonly<Record<string, CopyState>> = {
  none: 'none',
  in_sync: 'inSync',
  outdated: 'stale',
  failed: 'failed',
  inconsistent: 'inconsistent',
};
const peerCopies: Readonly<Record<string, PeerCopy>> = {
  none: 'none',
  resync: 'resync',
  caught_up: 'caughtUp',
  in_sync: 'inSync',
};

export class AutomaticEngine {
  readonly mirror: MirrorEngine;
  readonly guard: DirectoryGuard;
  readonly #config: () => ModuleConfig;
  readonly #ports: MirrorPorts;
  readonly #units: MirrorUnits;
  readonly #peer: number;
  readonly #hooks: AutomaticEngineHooks;
  /** Must have resolved before an order is carried out. */
  #before: Promise<unknown> = Promise.resolve();
  /**
   * True while an order is being carried out. The status may then describe the state before or
   * after it.
   */
  #busy = false;
  #role: MirrorRole | null = null;
  /** What was last reported to the core; null if nothing has been since the last order. */
  #toldPeer: 'connected' | 'lost' | 'left' | null = null;
  #toldPeerCopy = '';
  #toldCopy: CopyState | null = null;
  #isStalled = false;
  #ending: NodeJS.Timeout | null = null;
  /** Runs while the engines are disconnected and the core has not been told yet. */
  #apart: NodeJS.Timeout | null = null;
  /** The last change that the peer had acknowledged at the previous check. */
  #acked: number | undefined;

  constructor(
    config: () => ModuleConfig,
    record: MirrorRecord,
    ports: MirrorPorts,
    peer: number,
    hooks: AutomaticEngineHooks,
  ) {
    this.#config = config;
    this.#ports = ports;
    this.#units = new MirrorUnits(config, ports);
    this.#peer = peer;
    this.#hooks = hooks;
    this.guard = new DirectoryGuard(config, ports, () => this.mirror.volumes.guard());
    this.mirror = new MirrorEngine(config, record, ports, {
      isAutomatic: true,
      changed: () => this.#look(),
      gone: () => this.#gone('its processes ended'),
      left: () => this.#tellPeer('left'),
      mayWait: hooks.mayWait,
    });
  }

  /**
   * Returns why the directories should not be opened while no engine has them open, or null if no
   * reason is known. This includes a distant copy that was made primary, because the register does
   * not distinguish it from this copy.
   */
  async look(force: boolean, probe = false): Promise<Why | null> {
    const why = await this.mirror.look(force, probe);
    const config = this.#config();
    const distant = config.rfs?.distant ?? [];
    if (distant.length === 0 && this.mirror.superblock().copy === 'none') {
      const dirs = config.rfs?.directories.map(({ dir }) => dir) ?? [];
      this.#hooks.news({ kind: 'files', files: why === null ? await hasFiles(dirs) : null });
    }
    if (why !== null || force || distant.length === 0) return why;
    const others = await this.#ports.askOthers(config);
    const far = others.find(
      ({ id, replica }) => replica.role === 'prim' && distant.some(({ node }) => node === id),
    );
    return far === undefined ? null : `the distant copy on ${far.name} is primary`;
  }

  /** Carries out an order. The result arrives as `engineDone` through `news`. */
  order(id: number, order: EngineOrder): void {
    this.#busy = true;
    const done = Promise.all([this.#before, this.guard.done]).then(() => this.#carryOut(order));
    void done.then(
      () => this.#done(id, { ok: true, why: '' }),
      (error: unknown) => {
        const isRefusal = error instanceof HoldfastError && lasting.has(error.code);
        const why = reasonOfError(error);
        this.#done(id, { ok: false, why, isRefusal, isUnopened: !this.mirror.mayHaveServed });
      },
    );
  }

  /**
   * Finds the engine that a previous agent left running in a role, and reports its whole state
   * again. If the engine is gone, reports that, unless an order to it follows.
   */
  adopt(role: MirrorRole, follows: boolean): void {
    const found = follows ? this.mirror.attach(role) : this.mirror.find(role);
    this.#before = found.then((isThere) => {
      this.#role = role;
      if (isThere) this.#look();
      else if (!follows) this.#gone('it ended while no agent was running');
    });
  }

  /** Ends an engine whose task nobody knows any more. */
  async endLeft(): Promise<void> {
    if (await this.mirror.attach('second')) await this.mirror.close(closeLimitMs);
  }

  /**
   * While an application is being ended by force, makes the writes that wait for the peer fail. The
   * peer may be gone, and a process that waits for it cannot be killed.
   */
  endWaits(isEnding: boolean): void {
    if (this.#ending !== null) clearInterval(this.#ending);
    this.#ending = null;
    if (!isEnding || this.#role !== 'prim') return;
    const end = (): void => void this.mirror.giveUp(giveUpMs).catch(() => undefined);
    this.#ending = setInterval(end, giveUpEveryMs).unref();
    end();
  }

  abandon(): void {
    this.endWaits(false);
    this.#wait(null);
    this.#units.abandon();
    this.mirror.abandon();
  }

  async #carryOut(order: EngineOrder): Promise<void> {
    switch (order.what) {
      case 'prim':
        await this.#units.stop();
        await this.#open('prim', order.epoch, {
          order: order.force ? 'force' : null,
          heard: { primary: null, epoch: order.epoch },
        });
        // This also applies to a failed copy if it was opened by force.
        return this.#tellCopy('inSync');
      case 'alone':
      case 'joined':
        return this.mirror.tell(order.what, order.epoch);
      case 'second': {
        // A previous agent may have given the engine an epoch that this agent does not know.
        const epoch = Math.max(1, order.floor, this.mirror.superblock().epoch);
        return this.#open('second', epoch, {
          order: order.way === 'plain' ? null : order.way,
          heard: { primary: this.#peer, epoch },
        });
      }
      case 'close':
        return this.#close();
    }
  }

  async #open(role: MirrorRole, epoch: number, way: OpenWay): Promise<void> {
    this.#forget();
    // A new primary acknowledges without the peer, under the epoch that allows it.
    await this.mirror.take(role, epoch, way, role === 'prim');
    this.#role = role;
  }

  async #close(): Promise<void> {
    this.#forget();
    const reason = await this.mirror.close(closeLimitMs, true);
    this.#role = null;
    if (reason !== null) {
      this.#ports.record('peer', `replication: not closed cleanly: ${reason}`, { reason });
    }
  }

  /**
   * Forgets what was reported about the previous role, because it does not apply to the new one.
   */
  #forget(): void {
    this.#wait(null);
    this.#toldPeer = null;
    this.#toldPeerCopy = '';
    this.#toldCopy = null;
    this.#acked = undefined;
    this.#tellStall(false);
  }

  #done(id: number, outcome: Outcome): void {
    this.#busy = false;
    this.#hooks.news({ kind: 'engineDone', id, ...outcome });
    this.#look();
  }

  #gone(why: string): void {
    this.#forget();
    this.#hooks.news({ kind: 'engineGone', why });
  }

  /** Reports to the core what has changed in the latest status. */
  #look(): void {
    this.#units.watch(this.#role === 'second' ? 'second' : null);
    this.#hooks.changed();
    const { reported } = this.mirror;
    if (this.#busy || this.#role === null) return;
    // While an engine process is being replaced, it reports no peer. The peer then counts as away.
    const isThere = reported.peer === 'connected';
    const isStuck = this.#isStuck();
    if (isThere && !isStuck) {
      this.#wait(null);
      this.#tellPeer('connected');
    } else if (this.#toldPeer !== 'left' && this.#toldPeer !== 'lost' && this.#apart === null) {
      const { rfs } = this.#config();
      this.#wait(() => this.#tellPeer('lost'), rfs?.sendTimeoutMs ?? 0);
    }
    if (this.#role === 'second') this.#tellCopy(copies[reported.state ?? '']);
    else this.#lookPrimary(isThere);
    if (reported.failed === true || reported.ownFailed === true) this.#tellCopy('failed');
  }

  /**
   * Returns true if the peer is connected but acknowledges none of the changes that writes wait
   * for. It is then as good as away: the network may let only small packets through, or its disk
   * may hang.
   */
  #isStuck(): boolean {
    const { durable, waiters = 0 } = this.mirror.reported;
    const isStuck = this.#role === 'prim' && waiters > 0 && durable === this.#acked;
    this.#acked = durable;
    return isStuck;
  }

  #lookPrimary(isThere: boolean): void {
    const { reported } = this.mirror;
    const limitMs = this.#config().rfs?.diskTimeoutMs ?? 0;
    this.#tellStall(limitMs > 0 && (reported.diskWaitMs ?? 0) >= limitMs);
    const alone = reported.alone !== false;
    // If the peer was lost just after its resynchronisation ended, the primary still waits for it
    // without a report about its copy. The core then needs `none`.
    const away = alone ? undefined : 'none';
    const copy = isThere ? peerCopies[reported.peerCopy ?? ''] : away;
    if (copy === undefined) return;
    const epoch = reported.permit ?? 0;
    const text = `${copy} ${epoch} ${alone}`;
    if (text === this.#toldPeerCopy) return;
    this.#toldPeerCopy = text;
    this.#hooks.news({ kind: 'peerCopy', copy, epoch, alone });
  }

  #tellStall(isStalled: boolean): void {
    if (isStalled === this.#isStalled) return;
    this.#isStalled = isStalled;
    const { name, rfs } = this.#config();
    const why = reason('diskStalled', { seconds: Math.round((rfs?.diskTimeoutMs ?? 0) / 1000) });
    this.#ports.alert(
      alertId('disk', { module: name }),
      isStalled,
      'critical',
      `${name}: ${sentenceOf(why)}`,
    );
    this.#hooks.news({ kind: 'stall', why: isStalled ? why : null });
  }

  #tellPeer(peer: 'connected' | 'lost' | 'left'): void {
    if (this.#toldPeer === peer || this.#role === null) return;
    this.#toldPeer = peer;
    // When a peer is away, the core forgets what the engine reported about it.
    this.#toldPeerCopy = '';
    this.#hooks.news({ kind: 'enginePeer', peer });
  }

  #tellCopy(copy: CopyState | undefined): void {
    if (copy === undefined || copy === this.#toldCopy) return;
    this.#toldCopy = copy;
    this.#hooks.news({ kind: 'copy', copy });
  }

  #wait(then: (() => void) | null, ms = 0): void {
    if (this.#apart !== null) clearTimeout(this.#apart);
    this.#apart = null;
    if (then === null) return;
    this.#apart = setTimeout(() => {
      this.#apart = null;
      then();
    }, ms);
  }
}
