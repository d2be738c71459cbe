/**
 * One automatic mirror on this server. core/mirror decides; this file reports events to it, and performs its
 * effects on the scripts, the replication engine, the virtual IP, the heartbeats and the register. "What the
 * agent must guarantee" in docs/internals/mirror-core.md lists its obligations.
 */
import { randomInt } from 'node:crypto';
import type { ModuleConfig } from '../../../config/model.ts';
import { mayNamePeer } from '../../../core/mirror/arbiter.ts';
import { checkedMirror } from '../../../core/mirror/check-state.ts';
import type { MirrorDriver } from '../../../core/mirror/driver.ts';
import {
  type Message,
  mirrorInit,
  type MirrorState,
  type MirrorVerb,
  mirrorReasons,
  shownOf,
} from '../../../core/mirror/machine.ts';
import { spaceLink } from '../../../core/mirror/messages.ts';
import { momentOf } from '../../../core/mirror/status.ts';
import { runsMax } from '../../../core/mirror/writer.ts';
import { HoldfastError } from '../../../errors.ts';
import type {
  ModuleStatus,
  ModuleVerb,
  ResyncSpeed,
  SecondWay,
  VerifyStatus,
} from '../../../contract/agent.ts';
import type { Handover } from '../engine/backlog-wait.ts';
import { Followers } from '../hooks/hooks.ts';
import { checkStopped, type Hosted } from '../../hosted-module.ts';
import { PrimaryMark } from '../../../machine/jobs/guard.ts';
import { type Intake, primaryTakesClients } from '../../policy/offers.ts';
import type { MirrorRecord } from '../state.ts';
import { askRegister, probeRegister, type Question } from './arbiter-query.ts';
import { type AppEvent, Supervisor } from '../../app/supervisor.ts';
import { AutomaticData } from './directory-check.ts';
import { AutomaticEngine } from './engine.ts';
import { LinkWatch } from './link-watch.ts';
import { automaticLoop } from './loop.ts';
import { PeerGate, type PeerNews } from '../../peers/peer-heartbeats.ts';
import { type AutomaticPorts, coreConfig, type MirrorAddress, stopNeededFor } from './ports.ts';
import { StateWaiter } from '../../state-waiter.ts';
import {
  announced,
  followRole,
  followsPrimary,
  rests,
  say,
  statusOf,
  summaryOf,
  tellAlerts,
} from './status.ts';
import { type AutomaticMemory, type AutomaticRecord, MemoryFile } from './state.ts';
import { StartLimit } from './start-limit.ts';
import { watchStateRoom } from './state-room.ts';
import { arbiterFault, untilArbiterIsAsked, untilSwapped } from './swap.ts';
import { believed } from '../refusals.ts';
import { hasGoneSilent } from '../../app/health-gate.ts';
import { moduleDirs } from '../../../module/name.ts';
import { keepForNext } from '../../state/runtime.ts';
import { isRefusedOrder, reason as because, type Why } from '../../../messages/reason.ts';
import { sentenceOf } from '../../../messages/wording.ts';
import { errorOf } from '../../../messages/explain.ts';

/** A start command returns after this time at the latest, as it does for a farm. */
const answerMs = 60_000;

/** What an automatic mirror consists of, apart from what its node provides. */
export interface AutomaticParts {
  readonly config: ModuleConfig;
  readonly peer: number;
  readonly record: AutomaticRecord;
  /** Epochs of the replication engine, for when this becomes a manual mirror again. */
  readonly epochs: MirrorRecord;
}

export class AutomaticMirror implements Hosted {
  readonly name: string;
  readonly farm = null;
  readonly pair = this;
  readonly supervisor: Supervisor;
  inMaintenance = false;
  /** @see MirrorEngine.hasLongBacklog */
  hasLongBacklog = false;
  readonly #ports: AutomaticPorts;
  readonly #peer: number;
  readonly #record: AutomaticRecord;
  readonly #runtime: MemoryFile;
  readonly #engine: AutomaticEngine;
  readonly #followers: Followers;
  readonly #gate: PeerGate;
  readonly #loop: MirrorDriver;
  readonly #data: AutomaticData;
  readonly #endRoomWatch: () => void;
  readonly #links: LinkWatch;
  readonly #waiter: StateWaiter;
  readonly #mark: PrimaryMark;
  readonly #startLimit: StartLimit;
  #config: ModuleConfig;
  /** The state that a previous agent left, until it is taken over. */
  #former: AutomaticMemory | null = null;
  #vip: MirrorAddress | null = null;
  #abandoned = false;
  #stays = false;
  /** Number of stop orders so far. */
  #stops = 0;
  /** Number of start orders whose data is still being checked. */
  #begins = 0;

  private constructor({ config, peer, record, epochs }: AutomaticParts, ports: AutomaticPorts) {
    this.name = config.name;
    this.#config = config;
    this.#peer = peer;
    this.#ports = ports;
    this.#record = record;
    const { mirror } = ports;
    this.#waiter = new StateWaiter(mirror.nowMs);
    this.#runtime = new MemoryFile(mirror.paths.run, config.name);
    this.#mark = new PrimaryMark(mirror.paths.run, config.name);
    this.#startLimit = new StartLimit({
      nowMs: mirror.nowMs,
      times: ports.startTimes,
      giveUp: (limitMs) => this.#giveUpStart(limitMs),
    });
    const current = (): ModuleConfig => this.#config;
    this.#engine = new AutomaticEngine(current, epochs, mirror, peer, {
      news: (event) => this.#loop.take(event),
      changed: () => {
        const { phase } = this.#loop.state;
        this.#engine.mirror.checkAlerts(phase === 'prim' || phase === 'second');
        this.#followBacklog();
        if (this.#former === null) this.#links.setLacksSpace(this.#engine.mirror.space.isWorse);
        this.#changed();
      },
      mayWait: () => followsPrimary(this.#loop.state),
    });
    const tell = (told: AppEvent): void => {
      const event = believed(told, this.#hasData && !this.#engine.mirror.connected);
      if (event.kind === 'scriptDone') this.#engine.endWaits(false);
      if (event.kind === 'health') this.#startLimit.setAlive(event.alive === true);
      this.#loop.take(event.kind === 'order' ? { ...event, auto: event.by } : event);
    };
    this.supervisor = new Supervisor(
      current,
      mirror,
      ports,
      tell,
      (resources) => this.#links.setHandicaps(resources),
      (cancelled) => this.#engine.mirror.volumes.mount(cancelled),
    );
    this.#followers = new Followers(current, mirror);
    this.#gate = new PeerGate({
      nowMs: mirror.nowMs,
      suspectMs: () => this.#loop.state.config.timing.suspectMs,
      detectMs: ports.detectMs,
      poll: ports.poll,
      hasEnded: () => ports.peer(peer)?.ended === true,
      suspect: (times) => {
        const node = ports.names()[peer] ?? 'the other server';
        const event = { event: 'suspect', node, ...times };
        mirror.record('peer', `${node} is suspect: silent for too long`, event);
      },
      news: (news) => {
        this.#loop.take({ kind: 'peer', ...news });
        // This uses the primary's head start, and does no harm if the primary returns.
        if (this.#loop.state.timers.headStart !== undefined) this.#engine.mirror.askCheckpoint();
      },
      resumed: () => (mayNamePeer(this.#loop.state) ? undefined : this.#vip?.reannounce()),
    });
    this.#loop = automaticLoop(mirrorInit(this.#coreConfig(), randomInt(runsMax)), {
      nowMs: mirror.nowMs,
      persist: (durable) => this.#record.write(durable),
      arbiter: (question) => void this.#ask(question),
      send: ({ message }) => ports.send(peer, this.#startLimit.outgoing(message)),
      engine: ({ id, order }) => {
        if (this.#hasData) this.#engine.order(id, order);
        else this.#loop.take({ kind: 'engineDone', id, ok: true, why: '' });
      },
      announce: ports.announce,
      consent: (on) => ports.consent(on),
      vip: (vip) => this.#vip?.perform(vip),
      run: (effect) => {
        this.#engine.endWaits(effect.script === 'stop_prim' && effect.force);
        const variables = this.#followers.variables(momentOf(this.#loop.state));
        this.supervisor.perform({ ...effect, variables });
      },
      guard: this.#engine.guard,
      cancel: () => this.supervisor.perform({ kind: 'cancel' }),
      transition: (now) => this.#followers.pass(now),
      watch: (on) => this.supervisor.perform({ kind: 'watch', on }),
      recover: (effect) => this.supervisor.perform(effect),
      record: (effect) => say(effect, mirror),
      poll: ports.poll,
      keep: (state) => this.#keep(state),
      changed: () => this.#changed(),
    });
    this.#data = new AutomaticData(
      () => this.#openVip(),
      async (force, probe) => (this.#hasData ? this.#engine.look(force, probe) : null),
      () => this.#loop.state,
      (why) => this.#loop.take({ kind: 'data', why }),
    );
    this.#endRoomWatch = watchStateRoom(
      moduleDirs(mirror.paths, config.name).state,
      () => this.#loop.state,
      (why) => this.#loop.take({ kind: 'data', why }),
    );
    this.#links = new LinkWatch({
      ...ports,
      loop: this.#loop,
      config: current,
      vip: () => this.#vip,
    });
  }

  /** Reads the stored state. A mirror that no previous agent left running begins stopped. */
  static async open(parts: AutomaticParts, ports: AutomaticPorts): Promise<AutomaticMirror> {
    const mirror = new AutomaticMirror(parts, ports);
    mirror.#former = mirror.#runtime.read()?.state ?? null;
    if (mirror.#former === null) await mirror.#boot();
    return mirror;
  }

  async #boot(): Promise<void> {
    // A previous agent may have left something running about which nothing is known.
    this.#ports.clearVip(this.#config);
    if (this.#hasData) await this.#engine.endLeft();
    const { copy, epoch } = this.#engine.mirror.superblock();
    const { value } = this.#record;
    // The engine refuses epochs older than the one it last received, whichever agent sent that.
    const durable = { ...value, promised: Math.max(value.promised, epoch) };
    this.#loop.take({ kind: 'boot', durable, copy });
    this.#hearPeer();
  }

  #hearPeer(): void {
    const news = this.#ports.peer(this.#peer);
    if (news !== null) this.#gate.onPeer(news);
  }

  get config(): ModuleConfig {
    return this.#config;
  }

  /** Id of the other server. */
  get peer(): number {
    return this.#peer;
  }

  get stopped(): boolean {
    return this.#former === null && this.#loop.state.phase === 'stopped';
  }

  get #hasData(): boolean {
    return this.#config.rfs !== null;
  }

  async findFormer(): Promise<boolean> {
    return this.#former !== null;
  }

  adopt(): void {
    const former = this.#former;
    if (former === null) return;
    this.#former = null;
    const { phase } = former;
    this.#vip = this.#ports.openVip(this.#config);
    const hasVip = ['primStarting', 'primGate', 'prim', 'primStopping', 'primForcing'];
    if (hasVip.includes(phase)) this.#vip?.adopt(phase === 'prim');
    else {
      this.#ports.clearVip(this.#config);
      this.#vip?.guard();
    }
    // This must happen in the same turn: heartbeats without the module would end its lease.
    const last = announced(former);
    const { leaseMs } = this.#coreConfig().timing;
    if (last !== null) void this.#ports.announce({ ...last, leaseMs });
    this.#loop.assume(last?.consent ?? false);
    void this.supervisor.settle();
    const { engine } = former;
    if (this.#hasData && engine.role !== 'none') {
      this.#engine.adopt(engine.role, engine.pending !== null);
    }
    if (engine.role === 'prim')
      this.#engine.mirror.volumes.adopt(phase === 'primGate' || phase === 'prim');
    const state: MirrorState = { ...former, config: this.#coreConfig() };
    this.#loop.take({ kind: 'adopt', state, lapsed: !this.#ports.leaseHeld() });
    if (hasGoneSilent(former, this.#config.ready)) this.supervisor.assumeSilent();
    if (former.links.down.includes(spaceLink)) this.#engine.mirror.space.assumeWorse();
    this.#links.setLacksSpace(this.#engine.mirror.space.isWorse);
    this.#links.look();
    this.#hearPeer();
  }

  /** Handles news from the peer's heartbeats. */
  onPeer(node: number, news: PeerNews): void {
    if (node === this.#peer && this.#former === null) this.#gate.onPeer(news);
  }

  /** Handles a message from the peer's agent. */
  onMessage(from: number, message: Message): void {
    if (from !== this.#peer || this.#former !== null) return;
    this.#startLimit.incoming(message);
    const take = () => this.#loop.take({ kind: 'message', message });
    if (message.kind === 'swap' && message.sync) this.#startLimit.planned(take);
    else take();
  }

  /** Handles that the kernel's lease of the virtual IP is renewed again, or has expired. */
  onLease(held: boolean): void {
    if (this.#former !== null) return;
    if (held) this.#vip?.reannounce();
    this.#loop.take({ kind: 'lease', held });
  }

  onUnrouted(on: boolean): void {
    this.#links.setUnrouted(on);
  }

  onUnoffered(on: boolean): void {
    this.#links.setUnoffered(on);
  }

  /** @see Durable.lacksData */
  setLacksData(why: string | undefined): void {
    if (this.#former === null && why !== this.#loop.state.durable.lacksData)
      this.#loop.take({ kind: 'lacksData', why });
  }

  async command(verb: ModuleVerb): Promise<void> {
    if (verb === 'stop' || verb === 'forcestop') {
      this.#stops += 1;
      this.#order(verb);
      await this.#waiter.until(() => this.stopped && this.#loop.idle);
      return this.#engine.guard.done;
    }
    await this.#begin(verb);
    return this.#untilRests();
  }

  /** @see MirrorEngine.refuseHeld */
  async refuseHeld(): Promise<void> {
    if (this.#hasData) await this.#engine.mirror.refuseHeld();
  }

  /** @see Agent.prim */
  async prim(force: boolean): Promise<void> {
    await this.#begin(force ? 'primforce' : 'prim');
    // The script has a time limit of its own, and nothing is decided before it ends.
    await this.#waiter.until(() => this.#loop.state.phase !== 'prestart');
    await this.#untilRests();
    const { phase, refusal, ladder, why } = this.#loop.state;
    if (phase.startsWith('prim') && phase !== 'primResting') return;
    const otherwise = this.stopped ? 'it was stopped' : 'it is not ready for that yet';
    const reason = refusal ?? ladder.setback?.why ?? why[0] ?? otherwise;
    const values = { module: this.name, role: 'primary (prim)', reason: sentenceOf(reason) };
    throw errorOf(reason, this.name) ?? new HoldfastError('HF-MIRROR-015', values);
  }

  /** @see Agent.second */
  async second(way: SecondWay): Promise<void> {
    const verbs = {
      plain: 'second',
      fullsync: 'secondFullsync',
      discard: 'secondDiscard',
    } as const satisfies Record<SecondWay, MirrorVerb>;
    await this.#begin(verbs[way]);
    await this.#untilRests();
  }

  /** @see MirrorEngine.awaitBacklog */
  awaitBacklog(handover: Handover): Promise<string | null> {
    return this.#engine.mirror.awaitBacklog(handover);
  }

  /**
   * @see Agent.swap
   * @param mayReturn this server works and stays, so a start that takes too long on the other one is given up
   */
  async swap(sync: boolean, mayReturn = false): Promise<void> {
    const nowMs = () => this.#ports.mirror.nowMs();
    const ports = { loop: this.#loop, waiter: this.#waiter, nowMs };
    const verb = sync ? 'swap' : 'swap nosync';
    const fault = await arbiterFault(this.#loop.state, () =>
      this.#ports.register().read(this.name),
    );
    if (fault !== null)
      throw new HoldfastError('HF-MIRROR-137', { module: this.name, verb, reason: fault });
    await untilArbiterIsAsked(ports);
    const { phase } = this.#loop.state;
    if (!['prim', 'primGate', 'primResting', 'second'].includes(phase))
      throw this.#impossible(verb);
    const order = () => this.#order(sync ? 'swap' : 'swapNosync');
    if (mayReturn) this.#startLimit.planned(order);
    else order();
    await untilSwapped(ports, this.#config, phase, verb);
  }

  #giveUpStart(limitMs: number): void {
    const late = because('startLimit', { seconds: Math.round(limitMs / 1000) });
    const isInScript = this.#loop.state.phase === 'primStarting';
    this.#loop.take({
      kind: 'order',
      verb: 'stopstart',
      auto: because('noAnswer', { reason: late }),
    });
    // The core would let the script finish first.
    if (isInScript) this.supervisor.perform({ kind: 'cancel' });
  }

  get state(): MirrorState {
    return this.#loop.state;
  }

  /** While this is on, `defaultprim` does not move the mirror. */
  stay(on: boolean): void {
    if (on === this.#stays) return;
    this.#stays = on;
    if (this.#former === null) this.#loop.reconfigure(this.#coreConfig());
  }

  /** Returns why the arbiter cannot be used, or null if it can. The state machine learns nothing of this. */
  async probeArbiter(): Promise<string | null> {
    return probeRegister(this.#ports.register(), this.name, this.#loop.state.durable.record);
  }

  /** The same, without a question to the register. */
  async inspectArbiter(): Promise<string | null> {
    return (await this.#ports.register().inspect?.()) ?? null;
  }

  /** @see Agent.failover */
  async failover(on: boolean): Promise<void> {
    this.#order(on ? 'failoverOn' : 'failoverOff');
    await this.#waiter.until(() => this.#loop.idle);
  }

  /** @see Agent.resync */
  resync(speed: ResyncSpeed): Promise<void> {
    return this.#engine.mirror.resync(speed);
  }

  /** @see Agent.verify */
  async verify(): Promise<VerifyStatus> {
    const { mirror } = this.#engine;
    const { state } = shownOf(this.#loop.state);
    const isWith = state === 'PRIM' || mirror.peerConnected;
    if (this.#loop.state.phase === 'prim' && isWith) return mirror.verify();
    throw new HoldfastError('HF-MIRROR-011', { module: this.name, state });
  }

  /** @see Hosted.maintain */
  maintain(on: boolean): void {
    this.inMaintenance = on;
    this.supervisor.maintain(on);
    this.#links.maintain(on);
    if (this.#former === null) this.#loop.reconfigure(this.#coreConfig());
  }

  stopNeeded(config: ModuleConfig): string | null {
    return this.stopped ? null : stopNeededFor(this.#config, config);
  }

  setConfig(config: ModuleConfig): void {
    const former = this.#config;
    checkStopped(this, config);
    this.#config = config;
    if (this.#former !== null) return;
    this.supervisor.reconfigure();
    this.#loop.reconfigure(this.#coreConfig());
    const { failover } = config.service;
    if (failover !== former.service.failover) this.#order(failover ? 'failoverOn' : 'failoverOff');
  }

  why(): readonly Why[] {
    if (this.#former !== null) return [];
    const { obstacles } = this.#engine.mirror;
    const fault = this.#registerFault;
    return [
      ...obstacles,
      ...mirrorReasons(this.#loop.state),
      ...(fault === null ? [] : [because('arbiterUnusable', { reason: fault })]),
      ...this.supervisor.why(),
    ];
  }

  /** What the state machine does not know: a swap that waits for a power switch has no answer for a long time. */
  get #registerFault(): string | null {
    const { arbiterBad, arbiterWhy } = this.#loop.state;
    if (this.stopped || (arbiterBad ?? arbiterWhy) !== null) return null;
    return this.#ports.register().fault ?? null;
  }

  status(): ModuleStatus {
    const { state } = this.#loop;
    const { mirror } = this.#engine;
    const hasEngine = this.#hasData && state.engine.role !== 'none';
    const isIdle = this.#hasData && !hasEngine && ['stopped', 'waiting'].includes(state.phase);
    const { lacksData } = state.durable;
    const needsJournal = isIdle && mirror.superblock().needsJournal;
    return {
      ...summaryOf(this.#config, state, this.why(), this.supervisor.resources(state.health)),
      replica: hasEngine ? mirror.status() : null,
      pair: {
        ...statusOf(state, this.#ports.register().text, this.#vip, this.#registerFault),
        startLimitMs: this.#startLimit.limitMs,
        ...(needsJournal && { needsJournal }),
        ...(lacksData !== undefined && { lacksData }),
      },
    };
  }

  intake(): Intake {
    const takesClients = primaryTakesClients(this.#loop.state, this.#vip?.status() ?? null);
    return { takesClients, leaseSlot: this.#ports.leaseSlot };
  }

  abandon(): void {
    this.#abandoned = true;
    this.#loop.end();
    this.#followers.abandon();
    this.#data.end();
    this.#endRoomWatch();
    this.#gate.end();
    this.#startLimit.end();
    this.#links.end();
    this.supervisor.abandon();
    this.#vip?.abandon();
    this.#engine.abandon();
    this.#waiter.end();
  }

  #followBacklog(): void {
    if (this.hasLongBacklog === this.#engine.mirror.hasLongBacklog) return;
    this.hasLongBacklog = !this.hasLongBacklog;
    if (this.#former === null) this.#loop.reconfigure(this.#coreConfig());
  }

  #coreConfig(): MirrorState['config'] {
    const config = this.supervisor.inForce;
    const core = coreConfig(config, this.#ports.me, this.#peer, this.#ports.names());
    return { ...core, stays: this.#stays || this.hasLongBacklog };
  }

  /** Orders the mirror to take a role, after checking whether its data is there. */
  async #begin(verb: MirrorVerb): Promise<void> {
    const stops = this.#stops;
    // Keeps the packet filter attached while the module is still stopped.
    this.#begins++;
    const why = await this.#data.found(verb).finally(() => this.#begins--);
    // A stop order came first, and has been carried out by now.
    if (stops !== this.#stops) throw this.#impossible(verb);
    if (why !== null) this.#data.tell(why);
    if (why === null || why === undefined) this.#openVip();
    this.#order(verb);
    this.#data.tell(why);
  }

  #order(verb: MirrorVerb): void {
    this.#loop.take({ kind: 'order', verb, auto: null });
    const [reason] = this.#loop.state.why;
    if (reason === undefined || !isRefusedOrder(reason)) return;
    const values = { module: this.name, verb, reason: sentenceOf(reason) };
    throw errorOf(reason, this.name) ?? new HoldfastError('HF-MIRROR-040', values);
  }

  #impossible(verb: string): HoldfastError {
    const { state, readiness } = shownOf(this.#loop.state);
    const values = { module: this.name, state: `${state} (${readiness})`, verb };
    return new HoldfastError('HF-AGENT-005', values);
  }

  /** Asks the register. The core asks one question at a time, and always gets an answer. */
  async #ask(question: Question): Promise<void> {
    const answer = await askRegister(this.#ports.register(), this.name, question);
    // Heartbeat events that arrived in the meantime must be handled first.
    this.#ports.poll();
    this.#loop.take({ kind: 'arbiter', id: question.id, answer });
  }

  /** Throws HF-AGENT-008, -020 or -021 if the device is missing. It may appear later. */
  #openVip(): void {
    this.#vip ??= this.#ports.openVip(this.#config);
    this.#vip?.guard();
    this.#links.look();
  }

  #keep(state: MirrorState): void {
    this.#startLimit.follow(state);
    keepForNext(this.name, this.#ports.mirror.alert, () => {
      const { config: _, ...memory } = state;
      if (state.phase === 'stopped') this.#runtime.remove();
      else this.#runtime.write(this.#ports.leaseSlot, memory);
    });
  }

  #changed(): void {
    // Stopping has already removed everything that belongs to the virtual IP.
    const isDown = this.stopped && this.#begins === 0 && this.#loop.idle;
    if (this.#vip !== null && isDown && !this.#abandoned) {
      this.#vip.remove();
      this.#vip = null;
      this.#links.followVip();
    }
    const { state, idle } = this.#loop;
    if (!this.#abandoned) tellAlerts(this.name, state, this.stopped, this.#ports.mirror.alert);
    if (!this.#abandoned && this.#former === null) {
      // The lease ends before the other server can take over, so no job starts on both.
      this.#mark.set(state.phase === 'prim' && !state.lapsed);
      // Until the effects have been performed, a new epoch may not be durable.
      if (idle) this.#followers.follow(momentOf(state), followRole(state));
      else this.#followers.limit(followRole(state));
      this.supervisor.follow(checkedMirror(state));
    }
    this.#ports.mirror.changed?.();
    this.#waiter.changed();
  }

  #untilRests(): Promise<void> {
    const byMs = this.#ports.mirror.nowMs() + answerMs;
    return this.#waiter.until(
      () =>
        (this.#loop.idle && rests(this.#loop.state)) ||
        this.#engine.mirror.waits ||
        this.#waiter.isLate(byMs),
      byMs,
    );
  }
}
