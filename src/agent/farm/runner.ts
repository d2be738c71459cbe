/**
 * The farm side of one module. It passes everything that the node observes to core/farm, and performs the
 * effects in order on the filter, the heartbeats and the peer channel.
 */
import { isDeepStrictEqual } from 'node:util';
import { allClientAddrsOf } from '../../config/arrival.ts';
import type { ModuleConfig } from '../../config/model.ts';
import { isEmpty, nodesOf } from '../../core/farm/bits.ts';
import { type BalancingRule, canStandIn } from '../../core/farm/balancing.ts';
import type {
  CompiledTable,
  FarmEffect,
  FarmEvent,
  FarmTiming,
  Message,
  Snapshot,
} from '../../core/farm/types.ts';
import { bitmapBytes, nobody, tableFlag } from '../../core/farm/types.ts';
import { homesOf } from '../../core/farm/next-view.ts';
import { silentTables } from '../../core/farm/filter-table.ts';
import { snapshotOf, speakerOf } from '../../core/farm/member.ts';
import { farmDeadline, farmInit, farmStep, type FarmState } from '../../core/farm/machine.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { WhichSockets } from '../../native/filter.ts';
import { timerMs } from '../../system/timers.ts';
import { resetAddrsOf, resetClients, type ResetPorts } from '../connections/reset.ts';
import type { FarmDevice, PartRule, PartVip } from '../network/device.ts';
import type { DrainResult, FarmStatus, NewEvent } from '../../contract/agent.ts';
import { FarmAnnouncing } from './announcements.ts';
import { type BalancingPorts, FarmBalancing } from './balancing.ts';
import { BalancerNotice } from './notice.ts';
import { FarmNews } from './view-events.ts';
import { balancingOf, groupsOf, partRules, partVips } from './filter-rules.ts';
import { type ClusterTimes, retimed, timesFor } from './timing.ts';
import { linkless } from '../../machine/interfaces.ts';
import { memberTakesClients } from '../policy/offers.ts';
import type { Orders } from '../state/runtime.ts';
import { StateWaiter } from '../state-waiter.ts';
import { portError, type PortFault, type PortWatch } from '../switch-port/faults.ts';
import type { TunnelWatch } from '../tunnel/watch.ts';
import type { Reason, Why } from '../../messages/reason.ts';
import { reasonOfError } from '../../messages/explain.ts';

/** What a farm needs from its node. */
export interface FarmPorts extends BalancingPorts, Pick<ResetPorts, 'link'> {
  readonly me: number;
  readonly nowMs: () => number;
  /** One device for each `<interface>` of the configuration, in its order. */
  readonly devices: readonly FarmDevice[];
  readonly leaseSlot: number;
  /** Sets this module's part of the heartbeats and whether its lease is renewed. */
  readonly announce: (effect: Extract<FarmEffect, { kind: 'announce' }>) => void;
  readonly send: (to: number, message: Message) => void;
  readonly record: (...event: NewEvent) => void;
  readonly persist: (snapshot: Snapshot) => void;
  readonly watchPorts?: (changed: () => void) => PortWatch;
  readonly watchTunnel?: (onRound: () => void) => TunnelWatch | undefined;
  /** Called when tables or members may have changed. */
  readonly changed: () => void;
}

interface LinkFaults {
  /** The device of each watched interface that has no link, and whether no device at all has one. */
  readonly down: readonly string[];
  readonly isCut: boolean;
  /** The interfaces that have a link, but a dead switch port. */
  readonly dead?: readonly PortFault[];
}

/** What one interface carries. The tables belong to the module as a whole. */
interface Place {
  readonly device: FarmDevice;
  readonly vips: readonly PartVip[];
  readonly rules: readonly PartRule[];
}

/** How often a node counts its old connections while it keeps buckets for them. */
const socketScanMs = 1000;

/** An event without its time, which the farm adds. */
type Untimed<E> = E extends FarmEvent ? Omit<E, 'nowMs'> : never;

export type { Orders };

export const ordersOf = ({ draining, powers }: Orders): Orders => ({ draining, powers });

/**
 * Why a farm must not accept clients here: the other servers take this one for dead, no client can
 * reach it, it lacks a BGP session or a working tunnel, another server has different rules, or it
 * is unfit for floating addresses.
 */
export type FarmBar = 'stranded' | 'link' | 'route' | 'rules' | 'tunnel' | 'unfit';

export class Farm {
  readonly rules: readonly BalancingRule[];
  /** The other servers that lack a steady BGP session. */
  unrouted: readonly number[] = [];
  readonly #config: ModuleConfig;
  readonly #ports: FarmPorts;
  readonly #places: readonly Place[];
  readonly #announcing: FarmAnnouncing;
  readonly #news: FarmNews;
  readonly #notice: BalancerNotice;
  readonly #balancing: FarmBalancing;
  readonly #queue: FarmEvent[] = [];
  #state: FarmState;
  #tables: readonly CompiledTable[];
  #timer: NodeJS.Timeout | null = null;
  #scan: NodeJS.Timeout | null = null;
  #scanning = false;
  #scanAgain = false;
  #running = false;
  #serving = false;
  #kept: Snapshot | null = null;
  #busy = false;
  #abandoned = false;
  /**
   * Whether the application and the operator want the farm to accept clients, and what prevents it.
   */
  #isReady = false;
  readonly #bars = new Set<FarmBar>();
  readonly #waiter: StateWaiter;
  readonly #switchPorts: PortWatch | undefined;
  readonly #tunnel: TunnelWatch | undefined;

  constructor(
    config: ModuleConfig,
    nodes: readonly number[],
    timing: FarmTiming,
    ports: FarmPorts,
  ) {
    this.#config = config;
    this.#ports = ports;
    this.#waiter = new StateWaiter(ports.nowMs);
    this.#notice = new BalancerNotice(config, ports.nowMs);
    this.#news = new FarmNews(ports.nodeName);
    this.rules = balancingOf(groupsOf(config));
    this.#balancing = new FarmBalancing(config.name, this.rules, ports);
    this.#places = ports.devices.map((device, index) => {
      const vips = partVips(config, index);
      return { device, vips, rules: partRules(config, vips) };
    });
    this.#announcing = new FarmAnnouncing(config.float ? [] : (config.vip?.interfaces ?? []), {
      isUp: (place) => ports.devices[place]?.isUp() ?? false,
      announce: (place) => ports.devices[place]?.announce(config.name),
      isSpeaker: () => this.#view !== null && speakerOf(this.#view) === ports.me,
      record: (text) => ports.record('refusal', text, {}),
    });
    this.#tables = silentTables(groupsOf(config).length);
    this.#state = farmInit({
      me: ports.me,
      nodes,
      timing: timesFor(config, timing),
      groups: groupsOf(config).map((group) => ({ name: group.name, powers: group.powers })),
      sessions: config.udpSessions,
      float: config.float,
    });
    // Otherwise, clients would wait for this calculation when this node replaces a leader.
    homesOf(this.#state.config);
    this.#switchPorts = ports.watchPorts?.(() => this.onPortFaults());
    if (this.#deadPorts.length > 0) this.#bars.add('link');
    // A server that has clients keeps them, because the fault may be at the other end.
    this.#tunnel = ports.watchTunnel?.(() =>
      this.bar('tunnel', !this.#state.ready && this.tunnelObstacle() !== null),
    );
  }

  /** Follows a change of the times after which the heartbeats suspect a server. */
  retime(times: ClusterTimes): void {
    const { config } = this.#state;
    const timing = retimed(config.timing, timesFor(this.#config, times));
    // With another configuration, the core calculates its home tables again, which delays a failover.
    if (isDeepStrictEqual(timing, config.timing)) return;
    this.#state = { ...this.#state, config: { ...config, timing } };
  }

  /**
   * Bars the farm or ends that. While it is barred, this node accepts no clients, as if its
   * application did not answer.
   */
  bar(why: FarmBar, on: boolean): void {
    if (this.#bars.has(why) === on) return;
    if (on) this.#bars.add(why);
    else this.#bars.delete(why);
    if (!this.#running) return;
    this.dispatch({ kind: 'ready', on: this.#isReady });
    void this.scanSockets();
  }

  /** Bars the farm, or ends that, according to the rules that the other servers have reported. */
  compareRules(): void {
    if (!this.#abandoned) this.bar('rules', this.#balancing.judge(this.#state));
  }

  /** Returns the reasons outside its application for which this server answers no clients. */
  why(): readonly Why[] {
    const module = this.#config.name;
    const devices = this.#bars.has('link') ? this.links().down.join(', ') : '';
    const isLeftOut = this.#state.role === 'excluded' || this.#bars.has('stranded');
    const tunnel = this.#bars.has('tunnel') ? this.tunnelObstacle() : null;
    const reasons = [
      devices === '' ? null : new HoldfastError('HF-AGENT-028', { module, devices }),
      portError(module, this.portFaults),
      this.yieldsRoute ? new HoldfastError('HF-ROUTE-010', { module }) : null,
      this.#balancing.error,
      isLeftOut ? new HoldfastError('HF-AGENT-031', { module }) : null,
    ].flatMap((error) => (error === null ? [] : reasonOfError(error)));
    return tunnel === null ? reasons : [...reasons, tunnel];
  }

  /** Returns why packets may not reach another member, or null if they do or need no tunnel. */
  tunnelObstacle(): Reason | null {
    return this.#tunnel?.obstacle() ?? null;
  }

  links(): LinkFaults {
    const { devices } = this.#ports;
    const isCut = devices.length > 0 && !devices.some((device) => device.isUp());
    const down = isCut ? devices.map(({ name }) => name) : linkless(this.#config, devices);
    return { down, isCut, dead: this.#deadPorts.filter(({ device }) => !down.includes(device)) };
  }

  protected get portFaults(): readonly PortFault[] {
    return this.#switchPorts?.faults() ?? [];
  }

  get #deadPorts(): readonly PortFault[] {
    return this.portFaults.filter(({ verdict }) => verdict === 'dead');
  }

  /** True while this server leaves its clients to others because of a dead switch port. */
  protected get yieldsPort(): boolean {
    return this.#bars.has('link') && this.#deadPorts.length > 0;
  }

  protected get yieldsRoute(): boolean {
    return this.#bars.has('route');
  }

  /** True if somebody has clients to serve, and no other member would receive and forward their packets. */
  get needsOwnRoutes(): boolean {
    if (this.hasStandIn((node) => !this.unrouted.includes(node))) return false;
    return this.owned() + this.holding() > 0 || this.hasStandIn(() => true);
  }

  protected onPortFaults(): void {}

  /** Returns true if those of the other servers that `isFit` accepts could serve all clients of this one. */
  hasStandIn(isFit: (node: number) => boolean): boolean {
    return canStandIn(this.#state, this.#state.others.filter(isFit));
  }

  /**
   * Handles an event. Its effects are performed before this returns, unless it is called from
   * within an effect.
   */
  dispatch(event: Untimed<FarmEvent>): void {
    if (this.#abandoned) return;
    this.#queue.push({ ...this.#gated(event), nowMs: this.#ports.nowMs() } as FarmEvent);
    if (this.#busy) return;
    this.#busy = true;
    try {
      for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
        if (next.kind === 'start') this.#onStart(next.adopt);
        if (next.kind === 'stop') this.#setRunning(false);
        const [state, effects] = farmStep(this.#state, next);
        this.#state = state;
        for (const effect of effects) this.#perform(effect);
        // An order may leave the view unchanged, but must still survive this agent.
        const isOrder = next.kind === 'drain' || next.kind === 'power';
        if (isOrder) this.#keep({ ...(this.#kept ?? snapshotOf(state)), ...ordersOf(state) });
      }
    } finally {
      this.#busy = false;
    }
    this.compareRules();
    this.#notice.follow(this);
    this.#arm();
    this.#ports.changed();
    this.#waiter.changed();
  }

  #keep(snapshot: Snapshot): void {
    this.#kept = snapshot;
    this.#ports.persist(snapshot);
  }

  get #view(): Snapshot['view'] {
    return this.#kept?.view ?? null;
  }

  #onStart(adopt: Snapshot | null): void {
    if (!this.#running) this.#news.resume(adopt?.view?.members ?? 0n);
    this.#setRunning(true);
  }

  #setRunning(on: boolean): void {
    this.#running = on;
    if (on) this.#announcing.begin();
    else this.#announcing.stop();
  }

  #gated(event: Untimed<FarmEvent>): Untimed<FarmEvent> {
    if (event.kind === 'ready') {
      this.#isReady = event.on;
      return { ...event, on: event.on && this.#bars.size === 0 };
    }
    if (event.kind !== 'start') return event;
    this.#isReady = event.ready;
    if (hasClients(event.adopt, this.#ports.me)) this.#bars.delete('tunnel');
    else if (this.tunnelObstacle() !== null) this.#bars.add('tunnel');
    return { ...event, ready: event.ready && this.#bars.size === 0 };
  }

  /** Applies the orders that operators gave before the module was stopped for a restart. */
  obey({ draining, powers }: Orders): void {
    if (draining) this.dispatch({ kind: 'drain', on: true });
    for (const [group, power] of powers.entries()) {
      if (power !== null) this.dispatch({ kind: 'power', group, power });
    }
  }

  /** Resets the connections that the application has left. Never rejects. */
  async resetClients(): Promise<void> {
    const record: ResetPorts['record'] = (...what) => this.#ports.record('peer', ...what);
    await resetClients(resetAddrsOf(this.#config), { link: this.#ports.link, record });
  }

  /** Removes the virtual IPs and the rules. Returns the devices that have no module left. */
  remove(): readonly FarmDevice[] {
    this.abandon();
    return this.#places
      .filter((place) => place.device.removePart(this.#config.name))
      .map((place) => place.device);
  }

  /** Ends the timers and leaves everything in the kernel for the next agent. */
  abandon(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    if (this.#scan !== null) clearInterval(this.#scan);
    this.#timer = null;
    this.#scan = null;
    this.#announcing.stop();
    this.#balancing.stop();
    this.#switchPorts?.end();
    this.#tunnel?.end();
    this.#abandoned = true;
  }

  get takesClients(): boolean {
    return memberTakesClients(this.status());
  }

  /** Returns for how much longer a balancer may send new clients here. */
  noticeLeftMs(): number {
    return this.#notice.leftMs();
  }

  get running(): boolean {
    return this.#running;
  }

  /**
   * Returns the number of buckets that this node owns in all groups. If it is 0, the node accepts
   * no new clients.
   */
  owned(): number {
    return this.#tables.reduce((sum, table) => sum + countFlag(table.flags, tableFlag.own), 0);
  }

  /**
   * Returns the number of buckets that this node keeps only because it still has connections from
   * them.
   */
  holding(): number {
    return this.#tables.reduce((sum, table) => sum + countFlag(table.flags, tableFlag.hold), 0);
  }

  /**
   * Waits until this node neither owns nor holds any buckets, has stopped, is no longer being
   * drained, or the time is over.
   */
  async drained(untilMs: number): Promise<DrainResult> {
    const left = (): number => (this.#running ? this.owned() + this.holding() : 0);
    const noticedMs = Math.min(untilMs, this.#ports.nowMs() + this.noticeLeftMs());
    await this.#waiter.until(
      () => !this.#state.draining || this.#waiter.isLate(noticedMs),
      noticedMs,
    );
    const isOver = (): boolean => left() === 0 || !this.#state.draining;
    await this.#waiter.until(() => isOver() || this.#waiter.isLate(untilMs), untilMs);
    if (left() === 0) return { outcome: 'drained', left: 0 };
    return { outcome: this.#state.draining ? 'timeout' : 'undone', left: left() };
  }

  get devices(): readonly FarmDevice[] {
    return this.#ports.devices;
  }

  status(): FarmStatus {
    const info = this.#ports.devices[0]?.info() ?? null;
    const view = this.#view;
    const members = view === null ? [] : nodesOf(view.members);
    return {
      viewEpoch: view?.epoch ?? 0,
      leader: view === null || view.leader === nobody ? null : this.#ports.nodeName(view.leader),
      members: members.map((node) => this.#ports.nodeName(node)),
      // The lease is already held before the application answers. The virtual IP opens only after
      // that.
      serving: this.#serving && this.#isReady && this.#bars.size === 0,
      draining: this.#state.draining,
      groups: groupsOf(this.#config).map((group, index) => ({
        name: group.name,
        buckets: countFlag(this.#tables[index]?.flags ?? new Uint8Array(), tableFlag.own),
        power: view?.powers[index]?.[this.#ports.me] ?? group.powers[this.#ports.me] ?? 0,
        holding: countFlag(this.#tables[index]?.flags ?? new Uint8Array(), tableFlag.hold),
      })),
      vips: allClientAddrsOf(this.#config),
      hook: info?.hook ?? null,
      device: info?.device ?? null,
      hookReasons: info?.reasons ?? [],
    };
  }

  #perform(effect: FarmEffect): void {
    switch (effect.kind) {
      case 'install':
        this.#install(effect.tables);
        this.#queue.push({
          kind: 'installed',
          nowMs: this.#ports.nowMs(),
          install: effect.install,
        });
        this.#watchSockets();
        return;
      case 'announce':
        this.#serving = effect.serving;
        this.#ports.announce(effect);
        return;
      case 'send':
        this.#ports.send(effect.to, effect.message);
        return;
      case 'record':
        this.#ports.record(effect.record, effect.text, this.#news.told(effect.data));
        return;
      case 'gratuitous':
        this.#announcing.tell();
        return;
      case 'count':
        void this.scanSockets();
        return;
      case 'persist':
        this.#keep(effect.snapshot);
        return;
    }
  }

  #install(tables: readonly CompiledTable[]): void {
    const before = this.owned();
    this.#tables = tables;
    this.enforce();
    const isComplete = tables.every(({ owner }) => !owner.includes(nobody));
    const tookOver = this.#news.tookOver(this.owned() - before, isComplete);
    if (tookOver.length === 0) return;
    const text = `answers the clients of ${tookOver.join(', ')}`;
    this.#ports.record('view', text, { event: 'tookOver', tookOver });
  }

  /** Puts the tables in force. */
  protected enforce(): void {
    const { leaseSlot } = this.#ports;
    for (const { device, vips, rules } of this.#places) {
      device.setPart(this.#config.name, { vips, rules, tables: this.#tables, leaseSlot });
    }
  }

  protected get state(): FarmState {
    return this.#state;
  }

  /** Called when the lease is renewed again, or has expired. */
  onLease(_isHeld: boolean): void {}

  #arm(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const at = farmDeadline(this.#state);
    if (at === null) return;
    const delayMs = timerMs(at - this.#ports.nowMs());
    this.#timer = setTimeout(() => this.dispatch({ kind: 'tick' }), delayMs);
  }

  /** Returns true if this node may still have connections in buckets that it no longer owns. */
  isHolding(): boolean {
    return this.holding() > 0;
  }

  /** Returns true if this node has answered a client's SYN and is still waiting for its ACK. */
  hasHalfOpen(): Promise<boolean> {
    return this.#hasSockets('halfOpen');
  }

  /** Returns true if the kernel is still sending what the application wrote before it closed a connection. */
  hasClosing(): Promise<boolean> {
    return this.#hasSockets('closing');
  }

  async #hasSockets(which: WhichSockets): Promise<boolean> {
    const maps = await Promise.all(
      this.#places.map(({ device }) => device.socketBuckets(this.#config.name, which)),
    );
    return !isEmpty(maps.flat());
  }

  /** Counts connections regularly, but only while there are buckets that are merely held. */
  #watchSockets(): void {
    if (this.isHolding() === (this.#scan !== null)) return;
    if (this.#scan !== null) {
      clearInterval(this.#scan);
      this.#scan = null;
      return;
    }
    this.#scan = setInterval(() => void this.scanSockets(), socketScanMs);
  }

  /**
   * Tells the device about this module before the farm starts, so that its connections can be
   * counted in advance. The device is still collecting parts at that time, so packets are not
   * affected.
   */
  prepare(): void {
    this.enforce();
  }

  /** Reports to the core in which buckets this node has connections. */
  async scanSockets(): Promise<void> {
    if (this.#scanning) {
      // The count that is under way began too early to include the current state.
      this.#scanAgain = true;
      return;
    }
    this.#scanning = true;
    const beganMs = this.#ports.nowMs();
    try {
      const maps = await Promise.all(
        this.#places.map(({ device }) => device.socketBuckets(this.#config.name)),
      );
      // Without a link, no packets of these connections arrive, so the other servers need not wait
      // for them.
      const reached = this.#bars.has('link') ? [] : maps;
      const groups = this.#tables.map((_table, group) =>
        unionOf(reached.map((perDevice) => perDevice[group])),
      );
      this.dispatch({ kind: 'sockets', beganMs, groups });
    } catch (error) {
      // Without a count, the node keeps holding its buckets, which is safe. It is counted again
      // later.
      this.#ports.record('alert', `connections of ${this.#config.name} could not be counted`, {
        reason: messageOf(error),
      });
    } finally {
      this.#scanning = false;
    }
    if (!this.#scanAgain) return;
    this.#scanAgain = false;
    await this.scanSockets();
  }
}

function hasClients(snapshot: Snapshot | null, me: number): boolean {
  return snapshot !== null && !isEmpty([...snapshot.owned, ...(snapshot.view?.holders[me] ?? [])]);
}

function countFlag(flags: Uint8Array, bit: number): number {
  // All buckets of floating addresses are alike, and their takeover would wait for the loop.
  const isUniform = Buffer.compare(flags.subarray(1), flags.subarray(0, -1)) === 0;
  if (isUniform) return ((flags[0] ?? 0) & bit) === 0 ? 0 : flags.length;
  let count = 0;
  for (const flag of flags) if ((flag & bit) !== 0) count++;
  return count;
}

/** Returns the bits that are set in any of the maps. */
function unionOf(maps: readonly (Uint8Array | undefined)[]): Uint8Array {
  const union = new Uint8Array(bitmapBytes);
  for (const map of maps)
    map?.forEach((bits, index) => (union[index] = (union[index] ?? 0) | bits));
  return union;
}
