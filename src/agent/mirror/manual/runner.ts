/**
 * One manual mirror on this server. The machine in src/core/manual/machine.ts makes the decisions. This
 * file turns what happens into its events, and performs its effects.
 */
import type { ModuleConfig } from '../../../config/model.ts';
import { isExcused } from '../../../core/manual/recovery.ts';
import { checkedManual, manualShown, manualWaitsFor } from '../../../core/manual/status.ts';
import type {
  ManualEffect,
  ManualEvent,
  ManualFacts,
  ManualOrder,
  ManualRefusal,
  ManualSaved,
} from '../../../core/manual/types.ts';
import {
  manualDeadline,
  manualStart,
  manualStep,
  mayVerify,
  mayWaitToOpen,
} from '../../../core/manual/machine.ts';
import { countingLoops } from '../../../core/recovery/loops.ts';
import { HoldfastError } from '../../../errors.ts';
import { timerMs } from '../../../system/timers.ts';
import type { MirrorClients } from '../../connections/tickle.ts';
import type { DistantVip } from '../vip/distant.ts';
import type {
  ModuleStatus,
  ModuleVerb,
  ResyncSpeed,
  SecondWay,
  VerifyStatus,
} from '../../../contract/agent.ts';
import { Followers } from '../hooks/hooks.ts';
import { checkStopped, heldAlert, type Hosted, triesStatus } from '../../hosted-module.ts';
import { type Intake, manualTakesClients } from '../../policy/offers.ts';
import { MirrorEngine } from '../engine/engine.ts';
import { isDistant } from '../../policy/mirror-endpoints.ts';
import { engineFigures, fixedOf, type MirrorPorts } from '../ports.ts';
import { type MirrorRecord, MirrorRuntimeFile } from '../state.ts';
import { believed } from '../refusals.ts';
import { type AppEvent, type MonitorPorts, Supervisor } from '../../app/supervisor.ts';
import { keepForNext } from '../../state/runtime.ts';
import { MirrorUnits } from '../secondary-units.ts';
import { scriptFailure, type Why } from '../../../messages/reason.ts';
import { journalFields, sentenceOf, whyFields } from '../../../messages/wording.ts';
import { reasonOfError } from '../../../messages/explain.ts';

export class ManualMirror implements Hosted {
  readonly name: string;
  readonly farm = null;
  readonly pair = null;
  readonly supervisor: Supervisor;
  readonly #ports: MirrorPorts;
  readonly #runtime: MirrorRuntimeFile;
  readonly #engine: MirrorEngine;
  /** Null if the virtual IPs are not managed here. */
  readonly #vip: DistantVip | null;
  readonly #clients: MirrorClients | null;
  readonly #epochs: MirrorRecord;
  readonly #followers: Followers;
  readonly #units: MirrorUnits;
  readonly #events: ManualEvent[] = [];
  /** The callers that wait for the answer to an order, by its id. */
  readonly #callers = new Map<number, (refusal: ManualRefusal | null) => void>();
  #config: ModuleConfig;
  #state = manualStart;
  #stepping = false;
  #lastId = 0;
  #maintenance = false;
  #isWatched = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    config: ModuleConfig,
    record: MirrorRecord,
    ports: MirrorPorts,
    monitors: MonitorPorts,
    vip: DistantVip | null = null,
    clients: MirrorClients | null = null,
  ) {
    this.name = config.name;
    this.#config = config;
    this.#ports = ports;
    this.#vip = vip;
    this.#clients = clients;
    this.#epochs = record;
    const tell = (event: AppEvent): void =>
      this.#take(eventOf(believed(event, !this.#engine.connected)));
    this.supervisor = new Supervisor(
      () => this.#monitored(),
      ports,
      monitors,
      tell,
      undefined,
      (cancelled) => this.#engine.volumes.mount(cancelled),
    );
    this.#followers = new Followers(() => this.#config, ports);
    this.#units = new MirrorUnits(() => this.#config, ports);
    this.#engine = new MirrorEngine(() => this.#config, record, ports, {
      changed: () => {
        this.#engine.checkAlerts(this.#state.phase === 'serving' || this.#state.recovery.isActive);
        this.#take({ kind: 'changed' });
      },
      gone: () => this.#take({ kind: 'gone' }),
      mayWait: () => mayWaitToOpen(this.#state),
    });
    this.#runtime = new MirrorRuntimeFile(ports.paths.run, config.name);
  }

  get config(): ModuleConfig {
    return this.#config;
  }

  get isDistant(): boolean {
    return this.#ports.isDistant(this.#config);
  }

  get stopped(): boolean {
    return this.#state.phase === 'stopped';
  }

  async findFormer(): Promise<boolean> {
    const saved = this.#runtime.read();
    this.#take({ kind: 'found', saved });
    return saved !== null;
  }

  adopt(): void {
    this.#vip?.adopt(this.#config, this.#state.phase, this.#state.role);
    void this.#followClients(this.#state);
    // A manual primary also serves while its application waits for the secondary.
    if (this.#state.role === 'prim') this.#engine.volumes.adopt(false);
    this.#take({ kind: 'adopt' });
  }

  command(verb: ModuleVerb): Promise<void> {
    return this.#order({ verb });
  }

  /** @see MirrorEngine.refuseHeld */
  readonly refuseHeld = (): Promise<void> => this.#engine.refuseHeld();

  readonly awaitBacklog: MirrorEngine['awaitBacklog'] = (handover) =>
    this.#engine.awaitBacklog(handover);

  /** @see Agent.prim */
  prim(alone: boolean, force = false): Promise<void> {
    return this.#order({ verb: 'prim', alone, force, lacks: this.#engine.lag.text });
  }

  /** @see Agent.second */
  second(way: SecondWay = 'plain'): Promise<void> {
    return this.#order({ verb: 'second', way });
  }

  /** @see Agent.resync */
  resync(speed: ResyncSpeed): Promise<void> {
    return this.#engine.resync(speed);
  }

  /** @see Agent.verify */
  async verify(): Promise<VerifyStatus> {
    const facts = this.#facts();
    if (mayVerify(this.#state, facts)) return this.#engine.verify();
    const { state } = manualShown(this.#state, facts);
    throw new HoldfastError('HF-MIRROR-011', { module: this.name, state });
  }

  stopNeeded(config: ModuleConfig): string | null {
    if (this.stopped) return null;
    if (this.#config.service.mode !== config.service.mode) return 'mode';
    const isSame = JSON.stringify(fixedOf(this.#config)) === JSON.stringify(fixedOf(config));
    return isSame ? null : '<rfs>';
  }

  setConfig(config: ModuleConfig): void {
    checkStopped(this, config);
    this.#config = config;
    this.supervisor.reconfigure();
    if (!this.stopped) this.#take({ kind: 'changed' });
  }

  maintain(on: boolean): void {
    this.#maintenance = on;
    this.#supervise();
  }

  why(): readonly Why[] {
    const { obstacles, peer, peerReason } = this.#engine;
    const names = { module: this.name, peer, peerReason };
    const waits = manualWaitsFor(this.#state, this.#facts(), names);
    return [...obstacles, ...waits, ...this.#state.why, ...this.supervisor.why()];
  }

  status(): ModuleStatus {
    const { service } = this.#config;
    const { ladder, loops, gate } = this.#state.recovery;
    const facts = this.#facts();
    const health = gate === 'untried' ? null : gate === 'up';
    return {
      name: this.name,
      mode: service.mode,
      ...manualShown(this.#state, facts),
      ...whyFields(this.why()),
      ...triesStatus(service, countingLoops(loops, service, facts.nowMs).length, ladder.setback),
      signature: this.#config.signature,
      resources: facts.isDistant ? {} : this.supervisor.resources(health),
      farm: null,
      // Other servers decide by this role, and the engine learns it only when it is opened.
      replica: this.stopped ? null : { ...this.#engine.status(), role: this.#state.role },
      pair: null,
    };
  }

  intake(): Intake {
    const takesClients =
      !this.#vip?.isMissing(this.#config) && manualTakesClients(this.#state, this.#facts());
    return { takesClients, leaseSlot: this.#vip?.leaseSlot ?? null };
  }

  abandon(): void {
    this.#take({ kind: 'abandon' });
    this.#followers.abandon();
    this.supervisor.abandon();
    this.#units.abandon();
    this.#engine.abandon();
    this.#vip?.abandon();
    this.#clients?.stop();
  }

  /** The operator moves the address, so the application can still end its connections itself, and none is reset. */
  async #followClients({ phase, role }: Pick<Effect<'address'>, 'phase' | 'role'>): Promise<void> {
    if (phase !== 'serving' || role !== 'prim') await this.#clients?.leave(false);
    else if (!this.isDistant) this.#clients?.serve(this.#config);
  }

  #order(order: ManualOrder): Promise<void> {
    return new Promise((resolve, reject) => {
      const id = ++this.#lastId;
      this.#callers.set(id, (refusal) => (refusal ? reject(this.#error(refusal)) : resolve()));
      this.#take({ kind: 'order', id, order });
    });
  }

  #facts(): ManualFacts {
    const { connected, peerConnected, ready, stalled, alone, failed, waits, values } = this.#engine;
    const { service, ready: gate } = this.supervisor.inForce;
    const { action: healthAction = 'noaction', startTimeoutMs: startMs = 0 } = gate ?? {};
    return {
      settings: { ...service, hasHealth: gate !== null, healthAction, startMs },
      nowMs: this.#ports.nowMs(),
      isDistant: this.isDistant,
      port: this.#ports.port(this.#config),
      epoch: Math.max(this.#epochs.epoch, engineFigures(values).epoch),
      connected,
      peerConnected,
      ready,
      stalled,
      alone,
      failed,
      waits,
    };
  }

  /** Handles an event. One that an effect causes waits until all effects of the step have begun. */
  #take(event: ManualEvent): void {
    this.#events.push(event);
    if (this.#stepping) return;
    this.#stepping = true;
    // A deadline that passes during these steps has not been seen by them.
    const beforeMs = this.#ports.nowMs();
    try {
      for (let next = this.#events.shift(); next !== undefined; next = this.#events.shift()) {
        const [state, effects] = manualStep(this.#state, next, this.#facts());
        this.#state = state;
        for (const effect of effects) this.#perform(effect);
      }
    } finally {
      this.#stepping = false;
    }
    this.#supervise();
    this.#ports.changed?.();
    clearTimeout(this.#timer);
    const atMs = manualDeadline(this.#state, beforeMs);
    if (atMs === null || this.#state.isAbandoned) return;
    this.#timer = setTimeout(() => this.#take({ kind: 'tick' }), timerMs(atMs - beforeMs + 1));
  }

  /** Returns the configuration without `<splitbrain>`, which must not overrule an operator. */
  #monitored(): ModuleConfig {
    const checks = this.#config.checks.filter(({ kind }) => kind !== 'splitbrain');
    return { ...this.#config, checks };
  }

  /** Lets the monitors follow the state. None runs on a distant copy, because they were written for another site. */
  #supervise(): void {
    const facts = this.#facts();
    const { busy, isAbandoned, phase, role, recovery } = this.#state;
    if (busy === 'former' || isAbandoned) return;
    const isUnmonitored = facts.isDistant || role === 'second';
    this.#units.watch(phase === 'serving' && isUnmonitored ? role : null);
    if (facts.isDistant) return;
    const isWaiting = phase === 'waiting' && role === 'prim';
    this.#ports.alert(...heldAlert(this.name, isWaiting ? recovery.hold : null));
    const on = phase === 'serving' && role === 'prim';
    if (on !== this.#isWatched) this.supervisor.perform({ kind: 'watch', on });
    this.#isWatched = on;
    this.supervisor.maintain(this.#maintenance || isExcused(this.#state, facts));
    this.supervisor.follow(checkedManual(this.#state, facts));
  }

  #perform(effect: ManualEffect): void {
    switch (effect.kind) {
      case 'save':
        return this.#save(effect.saved);
      case 'record':
        return this.#ports.record(effect.record, ...journalFields(effect));
      case 'warn': {
        const error = this.#error(effect.refusal);
        if (error instanceof HoldfastError) this.#ports.record('refusal', error.line(), {});
        return;
      }
      case 'follow': {
        const now = { ...effect.shown, action: effect.action, ...this.#term() };
        return this.#followers.follow(now, effect.role);
      }
      case 'answer':
        this.#callers.get(effect.id)?.(effect.refusal);
        this.#callers.delete(effect.id);
        return;
      case 'cancel':
      case 'repair':
        return this.supervisor.perform(effect);
      case 'run': {
        const variables = this.#followers.variables(this.#term());
        return this.supervisor.perform({ ...effect, variables });
      }
      case 'ask':
      case 'store':
      case 'alone':
        void this.#forOrder(effect)
          .catch((cause: unknown) => ({ kind: 'failed', id: effect.id, cause }) as const)
          .then((event) => this.#take(event));
        return;
      default:
        void this.#forPhase(effect).then((event) => this.#take(event));
    }
  }

  /** Performs an effect that an order waits for, and returns the event for its success. */
  async #forOrder(effect: Effect<'ask' | 'store' | 'alone'>): Promise<ManualEvent> {
    const { id } = effect;
    if (effect.kind !== 'ask') {
      if (effect.kind === 'store') await this.#epochs.raise(effect.epoch);
      else await this.#engine.tell('alone', effect.epoch);
      return { kind: 'done', id };
    }
    const config = this.#config;
    // This throws if the server has no part in the mirror.
    this.#ports.places(config, null);
    const others = (await this.#ports.askOthers(config)).map(({ replica, ...other }) => {
      const { role, port, epoch } = replica;
      return { ...other, isDistant: isDistant(config, other.id), role, port, epoch };
    });
    return { kind: 'answers', id, others };
  }

  /** Performs an effect that the phases wait for, and returns the event for its end. */
  async #forPhase(
    effect: Effect<'settle' | 'attach' | 'address' | 'open' | 'close'>,
  ): Promise<ManualEvent> {
    switch (effect.kind) {
      case 'settle':
        await this.supervisor.settle();
        return { kind: 'settled' };
      case 'attach':
        return { kind: 'attached', isThere: await this.#engine.attach(effect.role) };
      case 'address':
        await this.#followClients(effect);
        await this.#vip?.follow(this.#config, effect.phase, effect.role);
        return { kind: 'addressed' };
      case 'open':
        try {
          if (effect.role === 'prim') await this.#units.stop();
          await this.#engine.open(effect.role, effect.way);
          return { kind: 'opened', why: null };
        } catch (error) {
          return { kind: 'opened', why: reasonOfError(error) };
        }
      case 'close':
        return { kind: 'closed', why: await this.#engine.close() };
    }
  }

  #term(): { readonly incarnation: number; readonly epoch: number } {
    return { incarnation: 0, epoch: this.#epochs.epoch };
  }

  #save(saved: ManualSaved | null): void {
    keepForNext(this.name, this.#ports.alert, () => {
      if (saved === null) this.#runtime.remove();
      else this.#runtime.write({ ...saved, leaseSlot: this.#vip?.leaseSlot });
    });
  }

  #error(refusal: ManualRefusal): unknown {
    const module = this.name;
    switch (refusal.reason) {
      case 'onlyAutomatic':
        return new HoldfastError('HF-MIRROR-005', { module, ...refusal });
      case 'notServing':
        return new HoldfastError('HF-AGENT-005', { module, ...refusal });
      case 'impossible':
        return new HoldfastError('HF-MIRROR-006', { module, ...refusal });
      case 'roleTaken':
        return new HoldfastError('HF-MIRROR-007', { module, ...refusal });
      case 'needsAlone':
        return new HoldfastError('HF-MIRROR-008', { module, node: this.#engine.peer });
      case 'otherPort':
        return new HoldfastError('HF-MIRROR-014', { module, ...refusal });
      case 'notStarted':
        return new HoldfastError('HF-MIRROR-015', {
          module,
          role: refusal.role,
          reason: sentenceOf(refusal.why),
        });
      case 'needsForce':
        return this.#engine.lag.refusal();
      case 'failed':
        return refusal.cause;
    }
  }
}

function eventOf(event: AppEvent): ManualEvent {
  if (event.kind === 'order') return { ...event, kind: 'fault' };
  if (event.kind !== 'scriptDone') return event;
  return {
    ...event,
    kind: 'ran',
    why: event.ok ? null : scriptFailure(event.script, event.why, event.isRefusal),
  };
}

type Effect<Kind extends ManualEffect['kind']> = ManualEffect & { readonly kind: Kind };
