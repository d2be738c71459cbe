/**
 * A farm with floating addresses. It tells the membership whether this server is fit and which priority it has, and holds
 * the addresses while it owns all buckets. See docs/internals/float.md.
 */
import type { ModuleConfig } from '../../config/model.ts';
import type { DrainResult, FarmStatus, Readiness } from '../../contract/agent.ts';
import type { FloatStatus } from '../../contract/float.ts';
import { maskOf } from '../../core/farm/bits.ts';
import { powerOf } from '../../core/farm/deaf.ts';
import { holderOf, swapPower } from '../../core/farm/float.ts';
import { farmStep } from '../../core/farm/machine.ts';
import { freshStatus, isMember, mayServe, peerOf } from '../../core/farm/state.ts';
import { priorityOf } from '../../core/farm/tracks.ts';
import { bucketCount, type FarmTiming, nobody } from '../../core/farm/types.ts';
import { HoldfastError } from '../../errors.ts';
import { reasonOfError } from '../../messages/explain.ts';
import type { Why } from '../../messages/reason.ts';
import { Farm, type FarmPorts, type Orders } from '../farm/runner.ts';
import type { FarmDevice } from '../network/device.ts';
import type { Assignment } from '../provider/assignment.ts';
import { type HolderPorts, openAssignment } from '../provider/open.ts';
import { StateWaiter } from '../state-waiter.ts';
import { type AddressPorts, FloatingAddresses } from './addresses.ts';
import type { Notify } from './notify.ts';
import { trackError, type TrackPorts, Tracks } from './tracks.ts';

export type FloatPorts = FarmPorts &
  TrackPorts &
  Pick<HolderPorts, 'movers'> &
  Pick<AddressPorts, 'link' | 'clients' | 'serverOf'> & {
    readonly notify: Notify;
    readonly leaseHeld?: () => boolean;
  };

/** A server whose link has returned needs this long to hear the others. Until then, it may believe that it is alone. */
const linkSettleMs = 2000;
/** A server whose kernel has refused the addresses leaves them to the others for this long. */
const refusedMs = 10_000;
const swapMs = 10_000;
/** How often a holder announces the addresses while a second one may draw the clients away. */
const insistMs = 500;
/** How often a standby practises the takeover. V8 discards code that has not run for a while. */
const practiceMs = 10_000;

type FaultKind = 'link' | 'kernel' | 'offer';

export class FloatFarm extends Farm {
  readonly #config: ModuleConfig;
  readonly #ports: FloatPorts;
  readonly #addresses: FloatingAddresses;
  readonly #assignment: Assignment;
  readonly #tracks: Tracks;
  readonly #waiter: StateWaiter;
  /** What makes this server unfit apart from its tracks, with the timer that ends it. */
  readonly #faults = new Map<FaultKind, { readonly why: Why; end?: NodeJS.Timeout }>();
  #unsubscribe = (): void => {};
  /** The power that replaces the priority during a swap. It ends with this agent. */
  #swapping: number | null = null;
  /** The servers that are known not to answer for the addresses. */
  #quiet = 0n;
  /** True while this server holds the addresses for its side of a divided clients' network. */
  #holdsApart = false;
  #insisting: NodeJS.Timeout | undefined;
  #isUnoffered: boolean | null = false;
  #isPublishDue = false;
  #practiceDueMs = 0;
  #isOver = false;
  /** The last server that was known to hold the addresses. */
  #holder: string | null = null;
  #taken: FloatStatus['taken'];

  constructor(
    config: ModuleConfig,
    nodes: readonly number[],
    timing: FarmTiming,
    ports: FloatPorts,
  ) {
    super(config, nodes, timing, ports);
    this.#config = config;
    this.#ports = ports;
    this.#waiter = new StateWaiter(ports.nowMs);
    this.#tracks = new Tracks(config, ports, () => this.#judge());
    const moment = () => ({ current: 'UP', action: 'start' }) as const;
    this.#assignment = openAssignment({ config: () => config, moment }, ports);
    this.#addresses = new FloatingAddresses(
      { ...config, servers: nodes },
      {
        ...ports,
        record: (text, data) => ports.record('peer', text, data),
        changed: () => this.#publishSoon(),
        refused: (why) => {
          this.#setFault('kernel', why);
          this.#endFault('kernel', refusedMs);
        },
      },
    );
  }

  override dispatch(event: Parameters<Farm['dispatch']>[0]): void {
    if (this.#isOver) return;
    if (event.kind === 'start') {
      const { adopt } = event;
      this.#tracks.start(adopt?.settled === true);
      this.#unsubscribe = this.#ports.links.subscribe(({ kind }) => {
        if (kind !== 'addr') this.#lookAtLinks();
      });
      this.#lookAtLinks();
      this.#judge();
      super.dispatch({ ...event, adopt: adopt && { ...adopt, powers: [this.#priority] } });
    } else {
      // The kernel may report a lost link later than the heartbeats report the silence that it causes.
      const news = event.kind === 'news' ? event.news : [];
      if (news.some((one) => one.kind === 'peer' && one.reach === 'silent')) this.#lookAtLinks();
      super.dispatch(event);
    }
    this.#followPartition();
    this.#publishSoon();
  }

  protected override enforce(): void {
    this.#addresses.set(this.owned() === bucketCount || this.#holdsApart);
    // A move must end at once, but begins only when the change is published.
    if (!this.#mayMove) this.#assignment.follow(null);
  }

  get #mayMove(): boolean {
    return this.#addresses.isOpen && this.#ports.leaseHeld?.() !== false;
  }

  /** Wins back the clients that a second holder may have drawn away. */
  #reclaim(): void {
    this.#addresses.reannounce();
    this.#assignment.reclaim();
  }

  protected override onPortFaults(): void {
    this.#followPartition();
    this.#publishSoon();
    clearInterval(this.#insisting);
    const announce = (): void => this.#addresses.reannounce();
    if (this.portFaults.length === 0) this.#reclaim();
    // The other holder can send, but may not receive. Clients must not follow its announcements.
    if (this.portFaults.some(({ verdict, receives }) => verdict === 'partition' && receives)) {
      this.#insisting = setInterval(announce, insistMs).unref();
    }
  }

  /** If nobody can tell whose port is dead, every fit server holds the addresses, as with VRRP. */
  #followPartition(): void {
    const divided = this.portFaults.filter(({ verdict }) => verdict === 'partition');
    // On a network that is still whole, two holders would compete for the same clients.
    const isDivided = divided.length > 0 && divided.length === this.devices.length;
    const holdsApart = isDivided && this.running && this.#isFit;
    if (holdsApart === this.#holdsApart) return;
    this.#holdsApart = holdsApart;
    this.enforce();
  }

  // Connections end when the addresses move, so none are counted or held.
  override prepare(): void {}

  override async scanSockets(): Promise<void> {}

  override holding(): number {
    return 0;
  }

  /** Also waits for the kernel to remove the addresses, or a stop that follows would overtake the call with BACKUP. */
  override async drained(untilMs: number): Promise<DrainResult> {
    const result = await super.drained(untilMs);
    const isPublished = (): boolean => !this.#addresses.isChanging && !this.#isPublishDue;
    await this.#waiter.until(() => isPublished() || this.#waiter.isLate(untilMs), untilMs);
    return result;
  }

  override obey({ draining }: Orders): void {
    super.obey({ draining, powers: [] });
  }

  override onLease(isHeld: boolean): void {
    if (isHeld) this.#addresses.reannounce();
    else this.#assignment.follow(null);
    this.#publishSoon();
  }

  /** Moves the addresses away from the holder, or to a standby. Rejects with HF-FLOATING-011, -012 or -013. */
  async swap(): Promise<void> {
    const { me, nowMs } = this.#ports;
    const leaves = this.#addresses.isOpen;
    this.#checkSwap(leaves);
    this.#ports.record('command', 'swap', { event: 'order', order: 'swap' });
    const hasMoved = (): boolean => {
      const holder = holderOf(this.state.view);
      if (!leaves) return this.#addresses.isOpen;
      return holder !== me && mayServe(peerOf(this.state, holder), nowMs());
    };
    const byMs = nowMs() + swapMs;
    const isInVain = (): boolean => this.#waiter.isLate(byMs) || this.#fitOthers().length === 0;
    this.#swapping = leaves ? 0 : swapPower;
    this.#judge();
    await this.#waiter.until(() => hasMoved() || isInVain(), byMs);
    this.#swapping = null;
    this.#judge();
    if (!hasMoved()) throw new HoldfastError('HF-FLOATING-013', { module: this.#config.name });
  }

  #checkSwap(leaves: boolean): void {
    const values = { module: this.#config.name };
    const others = this.#fitOthers().map((node) => powerOf(this.state, node, 0));
    if (others.length === 0 || this.floatStatus().role === 'unfit' || this.#swapping !== null) {
      throw new HoldfastError('HF-FLOATING-011', values);
    }
    const lead = this.#priority - Math.max(...others);
    if (this.#config.float?.preempt === true && (leaves ? lead > 0 : lead < 0)) {
      throw new HoldfastError('HF-FLOATING-012', values);
    }
  }

  #fitOthers(): readonly number[] {
    const { state } = this;
    return state.others.filter((node) => {
      const status = isMember(state.view, node) ? freshStatus(state, node) : null;
      return status?.ready === true && !status.draining && powerOf(state, node, 0) > 0;
    });
  }

  override why(): readonly Why[] {
    const down = this.#tracks.status().filter(({ state }) => state === 'down');
    const own = [...this.#faults.values()].map(({ why }) => why);
    const tracks = down.map((track) => reasonOfError(trackError(this.#config.name, track)));
    // The farm would name a missing link a second time.
    return [...own, ...tracks, ...(this.#faults.has('link') ? [] : super.why())];
  }

  override status(): FarmStatus {
    const status = super.status();
    const groups = status.groups.map((one) => ({ ...one, power: this.#priority, holding: 0 }));
    return { ...status, serving: status.serving && this.state.settled, groups };
  }

  override get takesClients(): boolean {
    return this.#addresses.isOpen;
  }

  floatStatus(): FloatStatus {
    const { view, settled, others, nowMs } = this.state;
    const { me, nodeName } = this.#ports;
    const { isOpen } = this.#addresses;
    // The view of a server that is left out is outdated.
    const other = settled
      ? holderOf(view)
      : (others.find((node) => mayServe(peerOf(this.state, node), nowMs)) ?? nobody);
    return {
      holder: isOpen ? nodeName(me) : other === nobody || other === me ? null : nodeName(other),
      role: isOpen ? 'holder' : this.#isFit ? 'standby' : 'unfit',
      priority: this.#priority,
      tracks: this.#tracks.status(),
      ...(isOpen && this.#taken && { taken: this.#taken }),
    };
  }

  /** The readiness of the module once its own start is complete. */
  get readiness(): Readiness {
    const { ready, settled, role } = this.state;
    if (this.#isFaulty || this.yieldsPort || this.yieldsRoute || role === 'excluded')
      return 'NotReady';
    return ready && settled ? 'Ready' : 'Transient';
  }

  override remove(): readonly FarmDevice[] {
    const unused = super.remove();
    this.#tracks.forget();
    this.#addresses.forget();
    this.#ports.notify.tell(this.#config, 'STOP');
    return unused;
  }

  override abandon(): void {
    super.abandon();
    this.#isOver = true;
    clearInterval(this.#insisting);
    this.#unsubscribe();
    this.#tracks.abandon();
    this.#addresses.abandon();
    this.#assignment.follow(null);
    this.#waiter.end();
  }

  get #priority(): number {
    return priorityOf(this.#config.float?.priorities[this.#ports.me] ?? 0, this.#tracks.status());
  }

  get #isFit(): boolean {
    const { ready, settled, draining } = this.state;
    return ready && settled && !draining && this.#priority > 0;
  }

  get #isFaulty(): boolean {
    const tracks = this.#tracks.status();
    return this.#faults.size > 0 || tracks.some((one) => one.state === 'down' && one.weight === 0);
  }

  #judge(): void {
    const power = this.#swapping ?? this.#priority;
    if (this.running && power !== this.state.powers[0]) {
      this.dispatch({ kind: 'power', group: null, power });
    }
    const isUntried = this.#tracks.status().some(({ state }) => state === 'init');
    this.bar('unfit', this.#isFaulty || isUntried || this.#isUnoffered === null);
    this.#publishSoon();
  }

  /** Leaves the addresses to others while this server could not offer them, or does not know (null). */
  setUnoffered(on: boolean | null): void {
    if (on === this.#isUnoffered) return;
    this.#isUnoffered = on;
    const values = { module: this.#config.name };
    if (on)
      return this.#setFault('offer', reasonOfError(new HoldfastError('HF-OFFER-005', values)));
    this.#faults.delete('offer');
    this.#judge();
  }

  #lookAtLinks(): void {
    const devices = this.links().down.join(', ');
    if (devices === '') return this.#endFault('link', linkSettleMs);
    const values = { module: this.#config.name, devices };
    this.#setFault('link', reasonOfError(new HoldfastError('HF-AGENT-028', values)));
  }

  #setFault(kind: FaultKind, why: Why): void {
    clearTimeout(this.#faults.get(kind)?.end);
    this.#faults.set(kind, { why });
    this.#judge();
  }

  #endFault(kind: 'link' | 'kernel', afterMs: number): void {
    const fault = this.#faults.get(kind);
    if (fault === undefined) return;
    fault.end ??= setTimeout(() => {
      this.#faults.delete(kind);
      this.#judge();
    }, afterMs).unref();
  }

  /** What follows from a change waits until the addresses have been opened and announced. */
  #publishSoon(): void {
    if (this.#isPublishDue) return;
    this.#isPublishDue = true;
    setImmediate(() => {
      this.#isPublishDue = false;
      if (this.running && !this.#isOver && !this.#addresses.isChanging) this.#publish();
      else this.#waiter.changed();
    });
  }

  #publish(): void {
    const { state } = this;
    const isQuiet = (node: number): boolean => {
      const peer = peerOf(state, node);
      return peer.reach !== 'silent' && !mayServe(peer, state.nowMs);
    };
    // A server that was out of reach may have been a second holder, and have attracted the neighbours.
    const quiet = maskOf(state.others.filter(isQuiet));
    if ((quiet & ~this.#quiet) !== 0n) this.#reclaim();
    this.#quiet = quiet;
    this.#noteHolder();
    this.#assignment.follow(this.#mayMove ? 'holder' : null);
    const hasFault = this.#isFaulty || this.yieldsPort;
    const word = this.#addresses.isOpen ? 'MASTER' : hasFault ? 'FAULT' : 'BACKUP';
    this.#ports.notify.tell(this.#config, word);
    this.#waiter.changed();
    this.#ports.changed();
    if (word === 'BACKUP' && this.#isFit) this.#practise();
  }

  #noteHolder(): void {
    const { holder, role } = this.floatStatus();
    const from = this.#holder;
    if (holder === null || holder === from) return;
    this.#holder = holder;
    this.#taken = role === 'holder' && from !== null ? { from, wallMs: Date.now() } : undefined;
  }

  /** Calculates a takeover and discards it. Otherwise, clients would wait while that code is compiled. */
  #practise(): void {
    const { state } = this;
    const { nowMs } = state;
    const isCalm = nowMs >= state.listenUntilMs && holderOf(state.view) !== nobody;
    if (!isCalm || nowMs < this.#practiceDueMs) return;
    this.#practiceDueMs = nowMs + practiceMs;
    const news = state.others.map(
      (node) =>
        ({
          kind: 'peer',
          node,
          reach: 'silent',
          boot: peerOf(state, node).boot,
          hung: false,
        }) as const,
    );
    farmStep(state, { kind: 'news', news, nowMs });
    try {
      this.#addresses.practise();
    } catch {
      // The filter is full at the moment. A real takeover would report that.
    }
  }
}
