/**
 * A farm or light module on this node. It passes events to core/module, performs its effects
 * (scripts, gate, health check, farm), and stores what the next agent needs to take the module
 * over.
 */
import { alertId } from '../../messages/alert-ids.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { Snapshot } from '../../core/farm/types.ts';
import { checkedModule } from '../../core/module/check-state.ts';
import {
  initialModule,
  loopCount,
  moduleDeadline,
  moduleSetback,
  moduleReasons,
  shownState,
  stepModule,
  type ModuleEffect,
  type ModuleEvent,
  type ModuleState,
  type ModuleVerb,
} from '../../core/module/machine.ts';
import { isLasting } from '../../core/recovery/backoff.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { timerMs } from '../../system/timers.ts';
import { type AppEvent, Supervisor } from '../app/supervisor.ts';
import { atMost } from '../connections/reset.ts';
import type { ModuleStatus, Readiness } from '../../contract/agent.ts';
import { type Farm, type Orders, ordersOf } from '../farm/runner.ts';
import { FloatFarm } from '../float/runner.ts';
import { groupsOf } from '../farm/filter-rules.ts';
import { Handshakes } from '../farm/handshakes.ts';
import { linger, lingerMs } from '../farm/linger.ts';
import { checkStopped, heldAlert, type Hosted, triesStatus } from '../hosted-module.ts';
import type { LightAddresses } from '../light/addresses.ts';
import { type Intake, neededAddrsOf } from '../policy/offers.ts';
import type { ModulePorts } from './ports.ts';
import { movesClients, settingsOf, stopNeededFor } from './settings.ts';
import { StateWaiter } from '../state-waiter.ts';
import { ordersBeforeRestart } from '../state/restart-note.ts';
import type { RecordFile } from '../state/module-record.ts';
import {
  farmToAdopt,
  keepForNext,
  type ModuleRuntime,
  RuntimeFile,
  unsettled,
} from '../state/runtime.ts';
import type { Why } from '../../messages/reason.ts';
import { journalFields, whyFields } from '../../messages/wording.ts';

/**
 * A start command returns after this time at the latest, even if the application does not answer.
 */
const startAnswerMs = 60_000;
/** A farm whose network is missing is tried again after this time. */
const joinAgainMs = 1000;
/** A module that stops waits this long for its last connections to be reset. */
const resetMs = 2000;
/** It waits this long for its notify script. */
const notifyMs = 10_000;

type Untimed<E> = E extends ModuleEvent ? Omit<E, 'nowMs'> : never;

export class HostedModule implements Hosted {
  readonly name: string;
  readonly pair = null;
  readonly supervisor: Supervisor;
  readonly #record: RecordFile;
  readonly #ports: ModulePorts;
  readonly #runtime: RuntimeFile;
  readonly #queue: ModuleEvent[] = [];
  readonly #waiter: StateWaiter;
  #config: ModuleConfig;
  #state: ModuleState;
  /** The state that a previous agent left, until it is taken over. */
  #former: ModuleRuntime | null = null;
  #farm: Farm | null = null;
  /** Null unless this is a light module that is running. */
  #addresses: LightAddresses | null = null;
  #snapshot: Snapshot | null = null;
  /** Orders of operators, kept while the module is stopped for a restart. */
  #orders: Orders | null = null;
  #timer: NodeJS.Timeout | null = null;
  /**
   * True if this node owned buckets when the gate last changed. Clients may then be on their way.
   */
  #answered = false;
  /** True while an ordered stop is closing. After a failure, nothing waits for a balancer. */
  #givesNotice = false;
  /** Runs from giving up the last bucket to the end of `closing`. */
  readonly #handshakes = new Handshakes();
  #joining: NodeJS.Timeout | undefined = undefined;
  #busy = false;
  #abandoned = false;

  constructor(config: ModuleConfig, ports: ModulePorts, record: RecordFile) {
    this.#record = record;
    this.name = config.name;
    this.#config = config;
    this.#ports = ports;
    this.#waiter = new StateWaiter(ports.nowMs);
    this.#runtime = new RuntimeFile(ports.paths.run, config.name);
    this.#state = initialModule(settingsOf(config));
    const untried = {
      read: () => record.value.untried,
      write: (names: readonly string[]) => void record.change({ untried: names }),
    };
    const tell = (event: AppEvent): void => this.#onApp(event);
    this.supervisor = new Supervisor(() => this.#config, ports, { ...ports, untried }, tell);
  }

  get config(): ModuleConfig {
    return this.#config;
  }

  get farm(): Farm | null {
    return this.#farm;
  }

  get stopped(): boolean {
    return this.#state.phase === 'stopped';
  }

  /**
   * Finds what a previous agent left during this boot, and where it has connections.
   * @returns false if nothing was left; otherwise `adopt` must follow
   */
  async findFormer(): Promise<boolean> {
    this.#former = this.#runtime.read();
    if (this.#former === null) return false;
    this.#snapshot = farmToAdopt(this.#former, this.#ports.beatBoot());
    if (this.#snapshot !== null) {
      this.#farm = this.#tryFarm();
      this.#farm?.prepare();
      await this.#farm?.scanSockets();
    }
    return true;
  }

  /** Takes over what was found, without waiting for anything. */
  adopt(): void {
    if (this.#former === null) return;
    const { phase, after, loops, ladder, orders, hold } = this.#former;
    this.#former = null;
    this.#orders = orders;
    void this.supervisor.settle();
    this.#dispatch({ kind: 'adopt', phase, after, loops, ladder, hold });
  }

  /**
   * Carries out a command. Resolves when the module has reached the requested state, or cannot
   * reach it. If the application does not answer, a start resolves after a minute, and the status
   * shows why.
   */
  async command(verb: ModuleVerb): Promise<void> {
    const refused = this.#refusal(verb);
    if (refused !== null) {
      this.#dispatch({ kind: 'command', verb });
      throw refused;
    }
    this.#dispatch({ kind: 'command', verb });
    const up = verb === 'start' || verb === 'restart' || verb === 'stopstart';
    const byMs = this.#ports.nowMs() + startAnswerMs;
    // The current phase may look like the result of the command (a restart begins in `serving`), so
    // this checks only after the core has handled the command.
    await this.#waiter.until(() => this.#settled(up, byMs), byMs);
  }

  stopNeeded(config: ModuleConfig): string | null {
    return this.stopped ? null : stopNeededFor(this.#config, config);
  }

  /**
   * Applies another configuration. Throws HF-AGENT-006 if the module is running and must be stopped
   * for it.
   */
  setConfig(config: ModuleConfig): void {
    checkStopped(this, config);
    // With other rules, this server's buckets would contain clients that the other servers answer.
    if (movesClients(this.#config, config)) this.#snapshot = unsettled(this.#snapshot);
    this.#config = config;
    this.supervisor.reconfigure();
    this.#dispatch({ kind: 'settings', settings: settingsOf(this.supervisor.inForce) });
    if (this.#farm !== null) this.#replaceFarm(this.#farm);
  }

  /** @see Hosted.maintain */
  maintain(on: boolean): void {
    this.supervisor.maintain(on);
    this.#dispatch({ kind: 'settings', settings: settingsOf(this.supervisor.inForce) });
  }

  why(): readonly Why[] {
    const moved = this.#addresses?.status().map(({ why }) => why) ?? [];
    const closed = [...moved.filter((why) => why !== ''), ...(this.#farm?.why() ?? [])];
    return [...moduleReasons(this.#state), ...closed, ...this.supervisor.why()];
  }

  status(): ModuleStatus {
    const { state, readiness } = shownState(this.#state.phase);
    const { service } = this.#config;
    const { mode } = service;
    const nowMs = this.#ports.nowMs();
    return {
      name: this.name,
      mode,
      state,
      readiness,
      ...whyFields(this.why()),
      ...triesStatus(service, loopCount(this.#state, nowMs), moduleSetback(this.#state, nowMs)),
      signature: this.#config.signature,
      resources: this.supervisor.resources(this.#state.health),
      ...this.supervisor.failsOpen(),
      farm: this.#farm?.status() ?? null,
      ...(this.#addresses === null ? {} : { cards: this.#addresses.status() }),
      ...this.#floatStatus(readiness),
      replica: null,
      pair: null,
    };
  }

  intake(): Intake {
    const isServing = this.#state.phase === 'serving';
    if (this.#config.service.mode === 'light') {
      const isPlaced = neededAddrsOf(this.#config).every((addr) => this.#addresses?.has(addr));
      return { takesClients: isServing && isPlaced, leaseSlot: null };
    }
    const farm = this.#farm;
    const mayHold =
      !this.#config.float && (farm?.status().serving === true || this.#state.phase === 'closing');
    return {
      takesClients: isServing && farm?.takesClients === true,
      keepsRoutes: mayHold && farm?.needsOwnRoutes === true,
      leaseSlot: groupsOf(this.#config).length > 0 ? this.#ports.leaseSlot : null,
    };
  }

  #floatStatus(readiness: Readiness): Partial<Pick<ModuleStatus, 'readiness' | 'float'>> {
    if (this.#config.float === undefined) return {};
    const farm = this.#farm instanceof FloatFarm ? this.#farm : null;
    return {
      readiness: readiness === 'Ready' ? (farm?.readiness ?? 'NotReady') : readiness,
      float: farm?.floatStatus() ?? { holder: null, role: 'unfit', priority: 0, tracks: [] },
    };
  }

  /** Leaves the application and the kernel as they are, so that the next agent can take over. */
  abandon(): void {
    this.#abandoned = true;
    this.#waiter.end();
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#handshakes.cancel();
    clearTimeout(this.#joining);
    this.supervisor.abandon();
    this.#farm?.abandon();
    this.#addresses?.abandon();
  }

  #refusal(verb: ModuleVerb): HoldfastError | null {
    const { phase } = this.#state;
    const isDown =
      phase === 'closing' || phase === 'stopping' || phase === 'forcing' || phase === 'poststop';
    const isUp = phase === 'serving' || phase === 'opening';
    const impossible = (verb === 'start' && isDown) || (verb === 'restart' && !isUp);
    if (!impossible) return null;
    const { state, readiness } = shownState(phase);
    return new HoldfastError('HF-AGENT-005', {
      module: this.name,
      state: `${state} (${readiness})`,
      verb,
    });
  }

  #settled(up: boolean, byMs: number): boolean {
    const { phase, pending, hold, ladder } = this.#state;
    if (pending !== null) return false;
    if (!up) return phase === 'stopped';
    const isLate = this.#waiter.isLate(byMs);
    if (phase === 'serving' && this.#floatStatus('Ready').readiness === 'Transient') return isLate;
    const isHeld = phase === 'waiting' && (hold !== null || isLasting(ladder.setback));
    const isDone = phase === 'serving' || phase === 'stopped' || isHeld;
    return isDone || (isLate && (phase === 'opening' || phase === 'waiting'));
  }

  #onApp(event: AppEvent): void {
    if (event.kind === 'order') {
      // There is no other server to which the application could move: swapObstacle says so.
      if (event.verb !== 'swap') this.#dispatch({ ...event, verb: event.verb });
      return;
    }
    if (event.kind !== 'scriptDone') return this.#dispatch(event);
    // The agent may end, or the module be removed, as soon as it has stopped.
    const told = this.#state.phase === 'poststop' ? this.#ports.notified?.() : undefined;
    if (told) return void atMost(notifyMs, told).then(() => this.#dispatch(event));
    const { phase, after } = this.#state;
    // A restart keeps the virtual IPs, and a script that failed or was cancelled has not finished its clients.
    if (phase === 'stopping' && after !== 'restart' && event.ok && this.#farm?.isHolding()) {
      const sent = linger(this.#farm, this.#ports.nowMs);
      return void atMost(lingerMs, sent).then(() => this.#dispatch(event));
    }
    // The virtual IPs go after the forced stop script. Clients that are still connected then would wait forever.
    const isLast = phase === 'forcing' && after !== 'restart' && !this.#abandoned;
    const addresses = this.#farm ?? this.#addresses;
    if (!isLast || addresses === null) return this.#dispatch(event);
    void atMost(resetMs, addresses.resetClients()).then(() => this.#dispatch(event));
  }

  #dispatch(event: Untimed<ModuleEvent>): void {
    if (this.#abandoned) return;
    this.#queue.push({ ...event, nowMs: this.#ports.nowMs() } as ModuleEvent);
    if (this.#busy) return;
    this.#busy = true;
    try {
      for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
        const before = this.#state;
        const [state, effects] = stepModule(before, next);
        this.#state = state;
        if (state.phase !== 'closing') this.#handshakes.cancel();
        if (before.phase !== 'closing')
          this.#givesNotice = next.kind === 'command' && next.verb !== 'forcestop';
        // Save before the effects, so that the next agent knows the intended phase if this one
        // dies.
        if (
          state.phase !== before.phase ||
          state.loops !== before.loops ||
          state.ladder !== before.ladder
        )
          this.#save();
        for (const effect of effects) this.#perform(effect);
      }
    } finally {
      this.#busy = false;
    }
    this.#arm();
    if (this.#former === null) this.supervisor.follow(checkedModule(this.#state));
    const { phase, hold } = this.#state;
    this.#ports.alert(...heldAlert(this.name, phase === 'waiting' ? hold : null));
    this.#waiter.changed();
    this.#ports.changed();
  }

  #perform(effect: ModuleEffect): void {
    switch (effect.kind) {
      case 'farm':
        if (this.#config.service.mode === 'light') this.#placeAddresses(effect.on);
        else if (effect.on) this.#joinFarm();
        else this.#leaveFarm();
        return;
      case 'gate':
        this.#answered = (this.#farm?.owned() ?? 0) > 0;
        this.#farm?.dispatch({
          kind: 'ready',
          on: effect.open,
          planned: this.#state.phase === 'closing',
        });
        if (!effect.open) this.#checkClosed();
        return;
      case 'record':
        this.#ports.record(effect.record, ...journalFields(effect));
        return;
      default:
        this.supervisor.perform(effect);
    }
  }

  /** The addresses of a light module are on this server from before the start of the application to its end. */
  #placeAddresses(on: boolean): void {
    const { openAddresses, leaseSlot, record } = this.#ports;
    this.#addresses ??= openAddresses(this.#config, leaseSlot, (text, data) =>
      record('transition', text, data),
    );
    if (on) return this.#addresses.start();
    this.#addresses.stop();
    this.#addresses = null;
  }

  #joinFarm(): void {
    if (this.#farm?.running === true) return;
    const adopt = this.#snapshot;
    this.#farm ??= this.#tryFarm();
    if (this.#farm === null) return;
    // If a previous agent had the gate open, it stays open. Closing it would turn clients away for
    // nothing.
    const ready = this.#state.phase === 'serving';
    this.#farm.dispatch({ kind: 'start', ready, adopt, epochMax: adopt?.epochMax ?? 0 });
    if (adopt === null) {
      this.#orders ??=
        this.#record.value.evacuated?.orders ??
        ordersBeforeRestart(this.#ports.paths.run, this.name);
    }
    if (this.#orders !== null) this.#farm.obey(this.#orders);
    this.#orders = null;
    this.#ports.replayPeers(this.#farm);
  }

  /**
   * Returns null if this server has no address on the farm's network, and then keeps trying. After
   * a power failure, a switch starts later than the servers.
   */
  #tryFarm(): Farm | null {
    const id = alertId('network', { module: this.name });
    try {
      const farm = this.#newFarm();
      this.#ports.alert(id, false, 'warning', '');
      return farm;
    } catch (error) {
      this.#ports.alert(id, true, 'warning', messageOf(error));
      // The heartbeats do not announce this farm while it waits.
      this.#snapshot = unsettled(this.#snapshot);
      clearTimeout(this.#joining);
      this.#joining = setTimeout(() => this.#former === null && this.#joinFarm(), joinAgainMs);
      return null;
    }
  }

  #newFarm(): Farm {
    return this.#ports.openFarm(this.#config, {
      persist: (snapshot) => {
        this.#snapshot = snapshot;
        this.#save();
      },
      changed: () => {
        this.#checkClosed();
        if (this.#config.float && !this.#busy) this.#waiter.changed();
        this.#ports.changed();
      },
    });
  }

  /**
   * Replaces the farm after a change of the configuration or the cluster. The new one takes over
   * the same buckets, as in a new agent.
   */
  #replaceFarm(old: Farm): void {
    // This comes first because it may fail; the old farm then continues.
    const farm = this.#newFarm();
    old.abandon();
    this.#farm = farm;
    // Held connections are counted again within a second. Until then, no bucket is given up.
    void farm.scanSockets();
    farm.dispatch({
      kind: 'start',
      ready: this.#state.phase === 'serving',
      adopt: this.#snapshot,
      epochMax: this.#snapshot?.epochMax ?? 0,
    });
    this.#ports.replayPeers(farm);
  }

  forgetDrain(): void {
    if (this.#orders?.draining !== true) return;
    this.#orders = { ...this.#orders, draining: false };
    this.#save();
  }

  #leaveFarm(): void {
    clearTimeout(this.#joining);
    if (this.#snapshot !== null) this.#orders = ordersOf(this.#snapshot);
    this.#snapshot = null;
    this.#ports.alert(alertId('network', { module: this.name }), false, 'warning', '');
    const farm = this.#farm;
    if (farm === null) return;
    farm.dispatch({ kind: 'stop' });
    this.#farm = null;
    this.#snapshot = null;
    this.#ports.silence();
    this.#ports.closeFarm(farm);
  }

  /** Ends `closing` once this node owns no buckets and no clients are on their way. */
  #checkClosed(): void {
    const farm = this.#farm;
    if (this.#state.phase !== 'closing' || (farm !== null && farm.owned() > 0)) return;
    const done = () => this.#dispatch({ kind: 'closed' });
    const noticeMs = this.#givesNotice ? (farm?.noticeLeftMs() ?? 0) : 0;
    if (farm === null || !(this.#answered || farm.isHolding() || noticeMs > 0)) done();
    else this.#handshakes.finish(farm, this.#answered, done, noticeMs);
  }

  #save(): void {
    const { phase, after, loops, ladder, hold } = this.#state;
    if (phase === 'stopped') this.#orders = null;
    keepForNext(this.name, this.#ports.alert, () => {
      if (phase === 'stopped') this.#runtime.remove();
      else {
        const { leaseSlot } = this.#ports;
        const farm = {
          farm: this.#snapshot,
          orders: this.#orders,
          beatBoot: this.#ports.beatBoot(),
        };
        this.#runtime.write({ phase, after, loops, ladder, hold, leaseSlot, ...farm });
      }
    });
  }

  #arm(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const at = moduleDeadline(this.#state);
    if (at === null) return;
    this.#timer = setTimeout(
      () => this.#dispatch({ kind: 'tick' }),
      timerMs(at - this.#ports.nowMs()),
    );
  }
}
