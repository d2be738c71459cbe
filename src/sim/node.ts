/** One simulated server: kernel filter and connections, heartbeat thread, and agent with the real machine. */
import {
  farmDeadline,
  farmInit,
  farmStep,
  type FarmConfig,
  type FarmEffect,
  type FarmEvent,
  type FarmNews,
  type FarmState,
  type Snapshot,
  type View,
} from '../core/farm/machine.ts';
import { type Answers, withAnswer } from '../core/peers/admission.ts';
import type { FarmRules } from '../core/farm/rules.ts';
import { bitmapBytes, nobody } from '../core/farm/types.ts';
import { SimFilter } from './filter.ts';
import { Keeper, type KeeperEvent, type KeeperGuards, type Summary } from './keeper.ts';
import { SimInquiry } from './inquiry.ts';
import type { World } from './world.ts';

export interface Flow {
  readonly group: number;
  readonly bucket: number;
  readonly client: number;
  /** How often its server had been shut out or restarted when the connection began. */
  readonly upset: number;
  readonly endMs: number;
}

/** The longest time from the first sign of life of a resumed agent to its first action. */
const stirMs = 30;

export class SimNode {
  readonly id: number;
  readonly world: World;
  config: FarmConfig;
  readonly rules: FarmRules;
  readonly guards: KeeperGuards;
  /** The node's own clock shows base + rate x true time. */
  readonly rate: number;
  readonly base: number;
  up = true;
  /** The whole server stands still, like a paused virtual machine. */
  frozen = false;
  keeper: Keeper | null = null;
  keeperPaused = false;
  keeperWake = 0;
  readonly inbox: { readonly arrived: number; readonly beat: import('./keeper.ts').Heartbeat }[] =
    [];
  state: FarmState;
  agentUp = false;
  agentPaused = false;
  /** It resumes after a pause. The heartbeat thread counts it as alive, but it has not read anything yet. */
  agentStirs = false;
  agentStoppedMs = 0;
  /** True time at which the agent started or resumed. */
  agentSinceMs = 0;
  agentLife = 0;
  /** Actions that wait for a paused agent. */
  backlog: (() => void)[] = [];
  /** An announcement that the heartbeat thread has not read yet because it stands still. */
  #unread: { readonly summary: Summary; readonly spoken: bigint } | null = null;
  readonly inquiry: SimInquiry;
  answers: Answers = {};
  /** The server was told that it is no longer in the cluster. */
  isOut = false;
  tickAt = Number.POSITIVE_INFINITY;
  filter: SimFilter;
  flows: Flow[] = [];
  /** What the agent has left for the next one during this boot. */
  kept: Snapshot | null = null;
  /** Survives a reboot, so that the checks can tell views apart by their names. */
  #epochMax = 0;
  /** Whether the health gate is open, and since when it has been shut. */
  gate = true;
  gateShutMs = 0;
  upset = 0;
  boots = 0;
  installedView: View | null = null;
  installAt = 0;
  #startedMs = 0;
  #standbyKey = '';
  readonly #events: FarmEvent[] = [];
  ring: FarmNews[] = [];

  constructor(
    world: World,
    id: number,
    config: FarmConfig,
    rules: FarmRules,
    guards: KeeperGuards,
  ) {
    this.world = world;
    this.id = id;
    this.config = config;
    this.rules = rules;
    this.guards = guards;
    this.rate = 1 + world.chance.between(-0.02, 0.02) * world.options.skew;
    this.base = world.chance.between(1000, 1e6);
    this.state = farmInit(config);
    this.filter = new SimFilter(config.groups.length, () => this.nowMs);
    this.inquiry = new SimInquiry(this, world.inquiryRules);
  }

  get nowMs(): number {
    return this.base + this.world.nowMs * this.rate;
  }

  /** Returns the true time at which the node's own clock shows localMs. */
  trueMs(localMs: number): number {
    return (localMs - this.base) / this.rate;
  }

  /** True if the agent is running at present. */
  get acts(): boolean {
    return this.agentUp && !this.agentPaused && !this.frozen;
  }

  get leaseLive(): boolean {
    return this.up && !this.frozen && this.filter.leaseEndMs > this.nowMs;
  }

  powerOn(): void {
    this.up = true;
    this.frozen = false;
    this.filter = new SimFilter(this.config.groups.length, () => this.nowMs);
    this.flows = [];
    this.kept = null;
    this.startKeeper();
    this.startAgent();
  }

  powerOff(): void {
    this.up = false;
    this.upset++;
    this.stopKeeper();
    this.stopAgent();
    this.flows = [];
    this.world.filterChanged();
  }

  startKeeper(): void {
    this.boots++;
    this.keeperPaused = false;
    this.inbox.length = 0;
    this.#unread = null;
    // Like src/agent/state/runtime.ts: the claim ended with the heartbeats that announced it.
    if (this.kept !== null) this.kept = { ...this.kept, settled: false };
    this.keeper = new Keeper(
      this.id,
      this.config.nodes,
      this.id * 1000 + this.boots,
      this.nowMs,
      this.config.timing,
      this.guards,
      (beat) => this.world.sendBeat(beat),
      (event) => this.#fromKeeper(event),
      this.filter,
    );
    this.wakeKeeper();
  }

  stopKeeper(): void {
    this.keeper = null;
    this.keeperWake++;
  }

  wakeKeeper(): void {
    const { keeper } = this;
    if (keeper === null || this.keeperPaused || this.frozen) return;
    const lives = this.agentUp && (this.agentStirs || !this.agentPaused);
    const alive = lives ? this.nowMs : this.agentStoppedMs;
    const next = keeper.tick(this.nowMs, alive);
    this.#syncLease();
    const wake = ++this.keeperWake;
    // The next time must be a later one: the conversion between two clocks rounds.
    const at = Math.max(this.trueMs(next), this.world.nowMs + 0.01);
    this.world.at(at, { kind: 'keeper', node: this.id, wake });
  }

  resumeKeeper(): void {
    if (this.frozen) return;
    this.keeperPaused = false;
    const { keeper } = this;
    if (keeper === null) return;
    keeper.noteLateness(this.nowMs);
    this.#readAnnouncement();
    for (const { arrived, beat } of this.inbox.splice(0)) this.receiveBeat(beat, arrived);
    this.wakeKeeper();
  }

  receiveBeat(beat: import('./keeper.ts').Heartbeat, arrivedMs: number): void {
    const { keeper } = this;
    if (keeper === null || !this.up) return;
    if (this.keeperPaused || this.frozen) {
      if (this.inbox.length < 4096) this.inbox.push({ arrived: arrivedMs, beat });
      return;
    }
    if (keeper.receive(beat, arrivedMs, this.nowMs)) this.world.checks.heard(beat.from, this.id);
    this.#syncLease();
  }

  /** Hands the heartbeat thread a new announcement. */
  announce(summary: Summary, spoken: bigint): void {
    this.#unread = { summary, spoken };
    if (!this.keeperPaused && !this.frozen) this.#readAnnouncement();
  }

  #readAnnouncement(): void {
    if (this.#unread === null) return;
    const { summary, spoken } = this.#unread;
    this.#unread = null;
    this.keeper?.announce(summary, spoken, this.nowMs);
    this.#syncLease();
  }

  #syncLease(): void {
    if (this.keeper === null) return;
    const was = this.leaseLive;
    this.filter.leaseEndMs = this.keeper.leaseEndMs;
    if (!was && this.leaseLive) this.world.filterChanged();
    const { standbyKey, promise } = this.filter;
    if (standbyKey !== this.#standbyKey) this.world.filterChanged();
    this.#standbyKey = standbyKey;
    // Buckets may open when the promise ends.
    if (standbyKey === '' || promise === null) return;
    this.world.at(this.trueMs(promise.endMs) + 0.001, { kind: 'recheck' });
  }

  /** Adds an event to the ring. The agent hears the doorbell a moment later. */
  #fromKeeper(event: KeeperEvent): void {
    if (!this.agentUp) return;
    this.ring.push(this.#newsOf(event));
    if (this.ring.length > 1) return;
    // This delay is not random, so that the first report on a peer that was never heard changes nothing else in a
    // seed.
    const isFirst = event.kind === 'peer' && event.boot === 0;
    const at = this.world.nowMs + (isFirst ? 0.5 : this.world.chance.between(0.05, 1));
    this.world.at(at, { kind: 'doorbell', node: this.id, life: this.agentLife });
  }

  #newsOf(event: KeeperEvent): FarmNews {
    if (event.kind === 'peer') return { ...event, boot: BigInt(event.boot) };
    if (event.kind === 'hung') return { kind: 'lapsed' };
    const { flags, epoch, members } = event.summary;
    return { kind: 'summary', node: event.node, flags, viewEpoch: epoch, viewMembers: members };
  }

  /** Hands over everything that the heartbeats have brought, when the doorbell rings and before each message. */
  pollRing(): void {
    if (!this.agentUp || this.agentPaused || this.frozen || this.ring.length === 0) return;
    const news = this.ring;
    this.ring = [];
    if (news.some((item) => item.kind === 'lapsed')) {
      this.upset++;
      if (this.keeper !== null) this.keeper.everHung = false;
    }
    this.step({
      kind: 'news',
      nowMs: this.nowMs,
      news: news.flatMap((item) => this.inquiry.onNews(item)),
    });
  }

  /** Applies a new cluster.xml: the farm and the heartbeats continue with these nodes, as in src/agent/module/runner.ts. */
  setNodes(nodes: readonly number[]): void {
    this.config = { ...this.config, nodes };
    this.keeper?.setNodes(nodes, this.nowMs);
    this.when(() => {
      // Pending actions of the previous farm do not concern the new one.
      this.agentLife++;
      this.tickAt = Number.POSITIVE_INFINITY;
      const isRunning = this.state.role !== 'stopped';
      this.state = farmInit(this.config);
      this.inquiry.start();
      if (isRunning) this.startModule(this.kept);
      this.keeper?.resync();
    });
  }

  startModule(adopt: Snapshot | null): void {
    const epochMax = this.#epochMax;
    // A start takes time, so no two starts of a server have the same time. The others use it to tell which status
    // is newer.
    this.#startedMs = Math.max(this.nowMs, this.#startedMs + 0.001);
    this.step({ kind: 'start', nowMs: this.#startedMs, ready: this.gate, adopt, epochMax });
  }

  startAgent(): void {
    const { keeper } = this;
    if (keeper === null || this.agentUp) return;
    // Like src/agent/node.ts: a farm is taken over only when the heartbeats have reported on all peers.
    if (this.kept !== null && !keeper.knowsPeers) {
      this.world.do(this.world.nowMs + 5, '', () => this.frozen || this.startAgent());
      return;
    }
    this.agentUp = true;
    this.agentPaused = false;
    this.agentStirs = false;
    this.agentSinceMs = this.world.nowMs;
    this.agentLife++;
    this.backlog = [];
    this.ring = [];
    this.state = farmInit(this.config);
    this.inquiry.start();
    if (this.kept === null || keeper.everHung) this.upset++;
    keeper.everHung = false;
    this.answers = {};
    this.isOut = false;
    this.startModule(this.kept);
    keeper.resync();
    for (const { id } of this.world.nodes) {
      const upMs = this.world.upAt[this.id]?.[id] ?? 0;
      if (id !== this.id) this.world.connect(this.id, id, Math.max(this.world.nowMs, upMs));
    }
  }

  /** Handles the answer to a call. A server that is out of the cluster stops its module (src/agent/membership/admission.ts). */
  onCallAnswered(node: number, answer: { accepts: boolean; admits: boolean }): void {
    this.answers = withAnswer(this.answers, node, answer, this.nowMs);
    const isOut = this.world.admissionRules.isOut(this.answers, this.nowMs);
    if (isOut === this.isOut) return;
    this.isOut = isOut;
    this.world.record(this.id, 'admission', isOut ? 'out' : 'in again');
    this.upset++;
    if (isOut) this.step({ kind: 'stop', nowMs: this.nowMs });
    else this.startModule(null);
  }

  stopAgent(): void {
    if (!this.agentUp) return;
    if (this.agentStirs || !this.agentPaused) this.agentStoppedMs = this.nowMs;
    this.agentUp = false;
    this.agentLife++;
    this.agentPaused = this.agentStirs = false;
    this.backlog = [];
    this.tickAt = Number.POSITIVE_INFINITY;
    this.world.breakChannels(this.id);
  }

  pauseAgent(): void {
    if (!this.agentUp || (this.agentPaused && !this.agentStirs)) return;
    this.agentPaused = true;
    this.agentStirs = false;
    this.agentStoppedMs = this.nowMs;
  }

  /** Resumes the agent after a delay: timers and doorbell are served in any order, and memory may be read back. */
  resumeAgent(): void {
    if (!this.agentUp || !this.agentPaused || this.agentStirs || this.frozen) return;
    this.agentStirs = true;
    const life = this.agentLife;
    const at = this.world.nowMs + this.world.chance.between(0, stirMs);
    this.world.do(at, `agent n${this.id} acts again`, () => {
      if (this.agentLife === life && this.agentStirs) this.#actAgain();
    });
  }

  #actAgain(): void {
    this.agentPaused = this.agentStirs = false;
    this.agentSinceMs = this.world.nowMs;
    const waiting = this.backlog;
    this.backlog = [];
    this.pollRing();
    for (const act of waiting) act();
    this.step({ kind: 'tick', nowMs: this.nowMs });
  }

  /** Gives the machine an event, now or when the agent runs again. */
  take(event: FarmEvent): void {
    this.when(() => this.step({ ...event, nowMs: this.nowMs }));
  }

  /** Runs something in the agent, now or when it runs again. */
  when(act: () => void): void {
    if (!this.agentUp) return;
    if (this.agentPaused || this.frozen) {
      this.backlog.push(act);
      return;
    }
    this.pollRing();
    act();
  }

  /** Gives the machine an event. One that an effect causes waits for the others, as in src/agent/farm/runner.ts. */
  step(event: FarmEvent): void {
    this.#events.push(event);
    if (this.#events.length > 1) return;
    for (let next = this.#events[0]; next !== undefined; next = this.#events[0]) {
      this.#takeStep(next);
      this.#events.shift();
    }
  }

  #takeStep(event: FarmEvent): void {
    const [next, effects] = farmStep(this.state, event, this.rules);
    const role = this.state.role;
    this.state = next;
    if (role !== 'excluded' && next.role === 'excluded') this.upset++;
    this.world.note(this.id, event);
    for (const effect of effects) this.#perform(effect);
    const deadline = farmDeadline(next);
    if (deadline === null) return;
    const at = Math.max(this.trueMs(deadline), this.world.nowMs + 0.01);
    if (at < this.tickAt - 1e-6 || this.tickAt <= this.world.nowMs) {
      this.tickAt = at;
      this.world.at(at, { kind: 'tick', node: this.id, life: this.agentLife, at });
    }
  }

  #perform(effect: FarmEffect): void {
    switch (effect.kind) {
      case 'install':
        this.installAt = Math.max(
          this.installAt,
          this.world.nowMs + this.world.chance.between(0, 2),
        );
        this.world.at(this.installAt, {
          kind: 'install',
          node: this.id,
          life: this.agentLife,
          effect,
          view: this.state.role === 'stopped' ? null : this.state.view,
        });
        return;
      case 'announce':
        this.inquiry.announce({
          flags: effect.flags,
          epoch: effect.viewEpoch,
          members: effect.viewMembers,
          serving: effect.serving,
        });
        return;
      case 'send':
        this.world.sendMessage(this.id, effect.to, effect.message);
        return;
      case 'record':
        this.world.record(this.id, effect.record, effect.text);
        return;
      case 'persist':
        this.kept = effect.snapshot;
        this.#epochMax = effect.snapshot.epochMax;
        return;
      case 'gratuitous':
        return;
      case 'count':
        this.walk();
        return;
    }
  }

  install(effect: FarmEffect & { readonly kind: 'install' }, view: View | null): void {
    this.filter.install(effect.tables);
    this.world.checks.viewInstalled(this, view);
    this.installedView = view;
    // The module has stopped, and all its connections end with it.
    if (view === null) this.upset++;
    this.world.filterChanged();
    this.take({ kind: 'installed', nowMs: this.nowMs, install: effect.install });
  }

  walk(): void {
    if (!this.agentUp || this.agentPaused || this.frozen) return;
    const { world } = this;
    world.at(world.nowMs + world.chance.between(1, 60), {
      kind: 'walked',
      node: this.id,
      life: this.agentLife,
      beganMs: this.nowMs,
      groups: this.socketMaps(),
    });
  }

  /** Returns what a walk over the sockets would find at this moment. */
  socketMaps(): Uint8Array[] {
    const maps = this.config.groups.map(() => new Uint8Array(bitmapBytes));
    for (const { group, bucket } of this.flows) {
      const map = maps[group];
      if (map !== undefined) map[bucket >> 3] = (map[bucket >> 3] ?? 0) | (1 << (bucket & 7));
    }
    return maps;
  }

  flagsOf(group: number, bucket: number): number {
    return this.filter.flagsOf(group, bucket);
  }

  /** Returns which server the filter asks next about a connection that it does not have, and under which view. */
  entryOf(group: number, bucket: number): { readonly next: number; readonly view: number } {
    const table = this.filter.tables[group];
    return { next: table?.holder[bucket] ?? nobody, view: table?.view ?? 0 };
  }
}
