/**
 * One simulated server of a mirror: the kernel (virtual IP and lease), the heartbeat thread, the engine, the
 * scripts, and the agent with the real machine. Each process is a lane: its events wait while it is paused, and are
 * dropped when it dies. The kernel's lease expires even so, because it is compared with the clock whenever it is
 * read.
 */
import { MirrorDriver, type Untimed } from '../core/mirror/driver.ts';
import {
  blankDurable,
  type Durable,
  type MirrorConfig,
  type MirrorEffect,
  type MirrorEvent,
  mirrorInit,
  type MirrorState,
  type MirrorVerb,
} from '../core/mirror/machine.ts';
import { SimApp } from './mirror-application.ts';
import { blankCopy, type CopyDisk, losePower } from './mirror-copy.ts';
import { type Done, type EngineHost, SimEngine, type StreamMessage } from './mirror-engine.ts';
import { Alarm, Clock, Lane } from './mirror-lane.ts';
import { type Announced, type MirrorBeat, MirrorKeeper, silent } from './mirror-keeper.ts';
import type { MirrorWorld } from './mirror-world.ts';

export class MirrorNode {
  readonly id: number;
  readonly world: MirrorWorld;
  readonly config: MirrorConfig;
  readonly clock: Clock;
  up = false;
  /** The whole server stands still. */
  frozen = false;
  readonly agent = new Lane();
  readonly beats = new Lane();
  readonly engines = new Lane();
  keeper: MirrorKeeper | null = null;
  engine: SimEngine;
  #driver: MirrorDriver;
  /** False if the agent or the whole server was killed. */
  agentUp = false;
  #agentStoppedMs = 0;
  /** The state that the agent has left for its successor on the same boot. */
  #former: MirrorState | null = null;
  /** What the agent has written into the memory that it shares with the heartbeat thread. */
  #said = silent;
  #boots = 0;
  #newsMs = 0;
  /** Answers the order that the engine is carrying out. */
  #ordered: Done | null = null;
  #toldLease: boolean | null = null;
  /**
   * The address in the kernel: off = not configured, on = configured but shut, open = the filter lets it answer.
   */
  vip: 'off' | 'on' | 'open' = 'off';
  #leaseEndMs = 0;
  readonly app: SimApp;
  /** The state that was made durable on disk. */
  durable: Durable = blankDurable;
  copy: CopyDisk = blankCopy();
  /** Its disk was lost. Its copy does not count until it is whole again. */
  lostDisk = false;
  diskSlowMs = 0;
  persistFails = false;
  /** The power fails after this many more effects of its agent; 0 means that it does not. */
  pullAfter = 0;
  #watching = false;
  /** Whether the operator wants the module to run. */
  wanted = false;

  readonly name: string;
  /** This server has the identity of another one, and reaches only the arbiter. */
  readonly isCopy: boolean;

  constructor(world: MirrorWorld, id: number, isCopy = false) {
    this.world = world;
    this.id = id;
    this.isCopy = isCopy;
    this.name = isCopy ? `copy of n${id}` : `n${id}`;
    this.config = world.setting.config(id);
    this.clock = new Clock(world);
    this.#driver = this.#newDriver();
    this.app = new SimApp(world);
    this.engine = this.#newEngine();
  }

  get state(): MirrorState {
    return this.#driver.state;
  }

  get nowMs(): number {
    return this.clock.nowMs;
  }

  /** True if this server would answer a client of the virtual IP at this moment. */
  get answers(): boolean {
    return this.vip === 'open' && this.up && !this.frozen && this.#leaseEndMs > this.nowMs;
  }

  get engineAwake(): boolean {
    return this.up && this.engines.awake;
  }

  powerOn(): void {
    if (this.up) return;
    this.up = true;
    this.frozen = false;
    this.clock.run();
    for (const lane of [this.agent, this.beats, this.engines]) lane.begin();
    this.vip = 'off';
    this.#leaseEndMs = 0;
    this.app.power();
    this.#former = null;
    this.engine = this.#newEngine();
    this.startKeeper();
    this.startAgent();
  }

  powerOff(): void {
    if (!this.up) return;
    const { session } = this.engine;
    this.up = false;
    this.app.power();
    this.keeper = null;
    this.agentUp = false;
    this.#driver.end();
    for (const lane of [this.agent, this.beats, this.engines]) lane.end();
    losePower(this.copy, () => this.world.chance.unit());
    this.engine = this.#newEngine();
    if (session !== 0) this.world.streamEnded(this.id, session);
    this.world.checks.copyChanged(this);
  }

  freeze(on: boolean, stopsClock = false): void {
    if (!this.up || this.frozen === on) return;
    this.frozen = on;
    const lanes = [this.agent, this.beats, this.engines];
    if (on) {
      if (stopsClock) this.clock.stop();
      this.#agentStoppedMs = this.agentAliveMs;
      for (const lane of lanes) lane.pause();
      return;
    }
    this.clock.run();
    // The threads of a server that wakes up run in any order.
    for (let first = this.world.chance.below(3); lanes.length > 0; first = 0) {
      this.#resume(lanes.splice(first, 1)[0]);
    }
  }

  pause(lane: Lane, on: boolean): void {
    if (!this.up) return;
    if (on) {
      if (lane === this.agent) this.#agentStoppedMs = this.agentAliveMs;
      lane.pause();
    } else this.#resume(lane);
  }

  #resume(lane: Lane | undefined): void {
    if (lane === this.beats) this.keeper?.noteLateness(this.nowMs);
    lane?.resume();
    if (lane === this.beats) this.#wakeKeeper();
  }

  /** When the agent last gave a sign of life. */
  get agentAliveMs(): number {
    return this.agentUp && this.agent.awake ? this.nowMs : this.#agentStoppedMs;
  }

  // The keeper.

  startKeeper(): void {
    if (!this.up || this.keeper !== null) return;
    this.#boots++;
    const hasEnded = (): boolean => this.world.hasEnded(1 - this.id);
    this.keeper = new MirrorKeeper(
      this.id,
      this.#boots,
      this.nowMs,
      this.world.setting.timing,
      (beat) => this.isCopy || this.world.sendBeat(beat),
      (news) => this.#later(() => this.take({ kind: 'peer', ...news, ended: hasEnded() })),
    );
    this.#toldLease = null;
    this.#wakeKeeper();
  }

  /** Kills holdfastd and its agent. The lease in the kernel continues until it expires. */
  killKeeper(): void {
    if (this.keeper === null) return;
    this.killAgent();
    this.keeper = null;
    this.beats.end();
    this.beats.begin();
    if (this.frozen) this.beats.pause();
  }

  #wakeKeeper(): void {
    const { keeper } = this;
    if (keeper === null || !this.beats.awake) return;
    const next = keeper.tick(this.nowMs, this.agentAliveMs);
    this.#syncLease();
    const { life } = this.beats;
    const ms = Math.max(0.01, this.clock.until(next));
    this.world.after(ms, () => {
      if (this.keeper === keeper && this.beats.life === life && keeper.nextWakeMs === next) {
        this.#wakeKeeper();
      }
    });
  }

  receiveBeat(beat: MirrorBeat): void {
    const arrivedMs = this.nowMs;
    this.beats.run(() => {
      this.keeper?.receive(beat, arrivedMs, this.nowMs);
      this.#syncLease();
    });
  }

  #syncLease(): void {
    const { keeper } = this;
    // A new heartbeat thread does not touch the kernel's lease until it is told more.
    if (keeper === null || keeper.announced === silent) return;
    this.#leaseEndMs = keeper.leaseEndMs;
    const held = keeper.announced.lease === 'off' ? null : this.#leaseEndMs > this.nowMs;
    if (held === this.#toldLease) return;
    this.#toldLease = held;
    if (held !== null) this.#later(() => this.take({ kind: 'lease', held }));
  }

  /** Delivers news to the agent a moment later, in order. */
  #later(act: () => void): void {
    const { life } = this.agent;
    const { nowMs, chance } = this.world;
    this.#newsMs = Math.max(this.#newsMs, nowMs + chance.between(0.05, 1));
    this.world.at(this.#newsMs, () => {
      if (this.agent.life === life) act();
    });
  }

  // The engine.

  #newEngine(): SimEngine {
    const { world, engines } = this;
    const { life } = engines;
    const host: EngineHost = {
      node: this.id,
      rules: world.setting.rules,
      chance: () => world.chance.unit(),
      after: (ms, act) =>
        world.after(ms, () => {
          if (engines.life === life) engines.run(act);
        }),
      send: (message) => world.sendStream(this.id, message),
      hungUp: (session) => world.streamEnded(this.id, session),
      news: (news) => {
        if (news.kind === 'copy' && news.copy === 'inSync') this.lostDisk = false;
        this.#later(() => this.take(news));
      },
      acknowledged: (lsn, entry) => world.checks.acknowledged(this, lsn, entry),
      changed: () => world.checks.copyChanged(this),
      diskMs: () => 0.1 + world.chance.unit() * 2 + this.diskSlowMs * world.chance.unit(),
    };
    return new SimEngine(host, this.copy);
  }

  engineRuns(act: () => void): void {
    if (this.up) this.engines.run(act);
  }

  receiveStream(message: StreamMessage): void {
    this.engineRuns(() => this.engine.receive(message));
  }

  /** Ends all processes of the engine at once, and with them the directories. */
  loseEngine(): void {
    if (!this.up || this.engine.role === 'none') return;
    const { session } = this.engine;
    this.engines.end();
    this.engines.begin();
    if (this.frozen) this.engines.pause();
    this.engine = this.#newEngine();
    if (session !== 0) this.world.streamEnded(this.id, session);
    this.app.runs = false;
    this.#ordered?.('the engine is gone');
    this.#later(() => this.take({ kind: 'engineGone', why: 'killed' }));
  }

  /** Ends everything that was wrong with this server, and replaces a broken disk. */
  mend(): void {
    this.diskSlowMs = 0;
    this.pullAfter = 0;
    this.persistFails = this.app.scriptFails = false;
    this.freeze(false);
    for (const lane of [this.agent, this.beats, this.engines]) {
      while (!lane.awake) this.#resume(lane);
    }
    if (this.copy.state === 'failed') {
      this.powerOff();
      this.copy = blankCopy();
      this.lostDisk = true;
    }
    this.powerOn();
    this.startKeeper();
    this.startAgent();
    this.app.healthy = true;
    this.tellHealth(20);
    this.take({ kind: 'veto', why: null });
    this.take({ kind: 'hold', why: null });
  }

  // The agent.

  startAgent(): void {
    if (!this.up || this.keeper === null || this.agentUp) return;
    this.agentUp = true;
    this.agent.begin();
    if (this.frozen) this.agent.pause();
    this.#driver = this.#newDriver();
    this.#said = this.keeper.announced;
    this.#driver.assume(this.#said.consent);
    const former = this.#former;
    if (former !== null) {
      const lapsed = this.#leaseEndMs <= this.nowMs;
      this.take({ kind: 'adopt', state: former, lapsed });
      // Nobody was told what happened to the engine in the meantime.
      const isGone = this.engine.role === 'none' && former.engine.role !== 'none';
      if (isGone && this.config.hasData && former.engine.pending === null) {
        this.take({ kind: 'engineGone', why: 'killed' });
      }
      this.engineRuns(() => this.engine.tellAll());
    } else {
      const { durable } = this;
      const { state: copy } = this.copy;
      this.take({ kind: 'boot', durable, copy });
    }
    this.#toldLease = null;
    this.beats.run(() => {
      this.keeper?.resync();
      this.#syncLease();
    });
    if (former === null && this.wanted) this.order('start');
  }

  killAgent(): void {
    if (!this.agentUp) return;
    this.#agentStoppedMs = this.agentAliveMs;
    this.agentUp = false;
    this.agent.end();
    this.#driver.end();
  }

  order(verb: MirrorVerb, auto: string | null = null): void {
    this.take({ kind: 'order', verb, auto });
  }

  /** Gives the machine an event, now or when the agent runs again. */
  take(event: Untimed): void {
    if (!this.up || !this.agentUp) return;
    this.agent.run(() => this.#driver.take(event));
  }

  #newDriver(): MirrorDriver {
    const state = mirrorInit(this.config, this.world.newRun());
    const tick = new Alarm(this.world, () => this.take({ kind: 'tick' }));
    return new MirrorDriver(
      state,
      {
        nowMs: () => this.nowMs,
        stepped: (next, event) => this.#stepped(next, event),
        perform: (effect) => this.#perform(effect),
        consent: (on) => this.#consent(on),
        wake: (atMs) => tick.set(atMs === null ? null : this.clock.until(atMs)),
        rested: () => {},
      },
      this.world.setting.rules,
    );
  }

  #stepped(next: MirrorState, { kind }: MirrorEvent): void {
    const was = this.state.phase;
    this.#former = next;
    this.world.steps++;
    this.world.mix(this.id * 16 + kind.length);
    if (was !== next.phase) this.world.record(this.name, `${kind}: ${was} -> ${next.phase}`);
  }

  #perform(effect: MirrorEffect): boolean {
    if (this.pullAfter > 0 && --this.pullAfter === 0) {
      this.powerOff();
      return false;
    }
    const { life } = this.agent;
    const done = (why: string | null): void => {
      this.agent.run(() => {
        if (this.agent.life === life) this.#driver.performed(why);
      });
    };
    if (effect.kind === 'persist') this.#persist(effect.durable, done);
    else if (effect.kind === 'announce') this.#say(effect, () => done(null));
    else {
      this.#act(effect, life);
      return true;
    }
    return false;
  }

  #persist(durable: Durable, done: (why: string | null) => void): void {
    const { chance } = this.world;
    const { life } = this.agent;
    const ms = 0.2 + chance.unit() * 3 + this.diskSlowMs * chance.unit();
    this.world.after(ms, () => {
      if (this.agent.life !== life) return;
      // The kernel writes this whether the agent is running or not.
      if (!this.persistFails) this.durable = durable;
      const { record, agreed } = this.durable;
      if (record?.primary === this.id && record.incarnation === agreed) this.world.agreed(record);
      done(this.persistFails ? 'the disk is full' : null);
    });
  }

  /** The next heartbeat carries it. */
  #consent(consent: boolean): void {
    this.#said = { ...this.#said, consent };
    this.keeper?.consent(consent);
  }

  /** The heartbeat thread acts on what was written last, as soon as it runs. */
  #say(said: Announced, done: () => void): void {
    this.#said = said;
    this.beats.run(() => {
      this.keeper?.announce(this.#said, this.nowMs);
      this.#syncLease();
      done();
    });
  }

  #act(effect: MirrorEffect, life: number): void {
    const { world } = this;
    const answer = (event: Untimed): void => {
      if (this.agent.life === life) this.take(event);
    };
    switch (effect.kind) {
      case 'arbiterRead':
      case 'arbiterSwap': {
        const { id } = effect;
        const request =
          effect.kind === 'arbiterRead'
            ? ({ kind: 'read' } as const)
            : ({ kind: 'swap', from: effect.from, to: effect.to } as const);
        world.ask(this.id, request, (what) => answer({ kind: 'arbiter', id, answer: what }));
        return;
      }
      case 'send':
        return this.isCopy ? undefined : world.sendMessage(this.id, effect.message);
      case 'engine': {
        const { id, order } = effect;
        world.record(this.name, `engine ${Object.values(order).join(' ')}`);
        const done = (why: string | null): void => {
          if (this.#ordered !== done) return;
          this.#ordered = null;
          world.connectSoon();
          const outcome = { ok: why === null, why: why ?? '', isUnopened: why !== null };
          this.#later(() => answer({ kind: 'engineDone', id, ...outcome }));
        };
        this.#ordered = done;
        if (!this.config.hasData) done(null);
        else if (order.what === 'prim' && this.app.mountFails()) done('it cannot mount');
        else this.engineRuns(() => this.engine.order(order, done));
        return;
      }
      case 'vip':
        if (effect.vip !== 'probe') world.record(this.name, `address ${effect.vip}`);
        if (effect.vip === 'open' || effect.vip === 'off') this.vip = effect.vip;
        else if (effect.vip !== 'probe') this.vip = 'on';
        return;
      case 'run':
        return this.app.script(effect.script, (end) => answer({ kind: 'scriptDone', ...end }));
      case 'watch':
        this.#watching = effect.on;
        if (effect.on) this.tellHealth(20);
        return;
      case 'record':
        world.record(this.name, effect.message);
        return;
      default:
    }
  }

  tellHealth(withinMs: number): void {
    const { life } = this.agent;
    this.world.after(this.world.chance.between(1, withinMs), () => {
      if (!this.#watching || this.agent.life !== life) return;
      const up = this.app.healthy && this.app.defect !== 'mute';
      this.take({ kind: 'health', up, why: up ? '' : 'no answer' });
    });
  }
}
