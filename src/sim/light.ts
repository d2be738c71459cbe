/**
 * One simulated server with light modules. Simulated time drives the real machines: core/module, core/checks, core/looks
 * and core/overload. The applications, the load of the server and the agent's event loop are models. Everything is drawn
 * from one seed, so that the same seed always produces the same run.
 */
import {
  type CheckedModule,
  type ChecksEffect,
  type ChecksEvent,
  type ChecksState,
  initialChecks,
  isDue,
  stepChecks,
} from '../core/checks/machine.ts';
import {
  delayOf,
  initialLooks,
  type LookEvent,
  type LooksState,
  stepLooks,
} from '../core/checks/polling.ts';
import { checkedModule } from '../core/module/check-state.ts';
import {
  initialModule,
  type ModuleEffect,
  type ModuleEvent,
  type ModuleState,
  moduleDeadline,
  stepModule,
} from '../core/module/machine.ts';
import {
  addProof,
  forgetMonitor,
  initialLoad,
  judgeLate,
  noteAnswer,
  noteFailure,
} from '../core/checks/overload.ts';
import { initialStarting, judgeStart, startAllowanceMs } from '../core/checks/startup.ts';
import { Agenda, Chance, Trace, Violation } from './kit.ts';
import { type AppPlan, SimApp } from './light-app.ts';
import { sentenceOf } from '../messages/wording.ts';

export interface MonitorPlan {
  readonly resource: string;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly failures: number;
  readonly delayMs: number;
}

export interface ModulePlan extends AppPlan {
  readonly name: string;
  readonly monitors: readonly MonitorPlan[];
}

export interface LightPlan {
  readonly modules: readonly ModulePlan[];
  /** How many processes want to run for each processor, compared with a usual day. */
  readonly load: (nowMs: number) => number;
  readonly faults: readonly {
    readonly atMs: number;
    readonly module: string;
    /**
     * spin: a hang that keeps all processors busy. stuck: one look of each monitor cannot be ended for an hour.
     * restart: an operator or systemd starts the application again.
     */
    readonly kind: 'hang' | 'spin' | 'crash' | 'stuck' | 'restart';
  }[];
  /** Periods in which the agent or the whole virtual machine is paused while the clock continues. */
  readonly pauses: readonly {
    readonly atMs: number;
    readonly forMs: number;
    readonly whole: boolean;
  }[];
  readonly untilMs: number;
}

/** The decisions that planted bugs replace. */
export interface LightRules {
  readonly judge: typeof judgeLate;
  readonly failures: (configured: number) => number;
  readonly delay: typeof delayOf;
  readonly start: typeof judgeStart;
  readonly step: typeof stepLooks;
}

export const lightRules: LightRules = {
  judge: judgeLate,
  failures: (configured) => configured,
  delay: delayOf,
  start: judgeStart,
  step: stepLooks,
};

export interface LightResult {
  readonly ok: boolean;
  readonly rule: string | null;
  readonly text: string;
  readonly looks: number;
  /** How long each broken application waited for its restart. */
  readonly healedMs: readonly number[];
  /** The most looks that the overload excused at one time. */
  readonly excusedMost: number;
  readonly hash: number;
  readonly trace: readonly string[];
}

type Happening =
  | { readonly kind: 'tick'; readonly monitor: SimMonitor; readonly life: number }
  | {
      readonly kind: 'ended';
      readonly monitor: SimMonitor;
      readonly look: number;
      readonly why: string | null;
    }
  | {
      readonly kind: 'judge';
      readonly monitor: SimMonitor;
      readonly life: number;
      readonly waitedMs: number;
    }
  | { readonly kind: 'script' | 'wake'; readonly module: SimModule }
  | { readonly kind: 'fault'; readonly fault: LightPlan['faults'][number] };

/** The result of one run of a plan. */
export function runLight(
  seed: number,
  plan: LightPlan,
  rules: LightRules = lightRules,
): LightResult {
  const world = new LightWorld(seed, plan, rules);
  let broken: Violation | null = null;
  try {
    world.run();
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    broken = error;
  }
  return {
    ok: broken === null,
    rule: broken?.rule ?? null,
    text: broken?.message ?? 'held',
    looks: world.looks,
    healedMs: world.modules.flatMap(({ app }) => app.healedMs),
    excusedMost: world.excusedMost,
    hash: world.trace.hash,
    trace: world.trace.last(),
  };
}

/** How long a tiny process waits for a processor; measured with 1 to 50 busy processes for each processor. */
const sliceMs = 3;
const witnessMs = 10;

export class LightWorld {
  readonly plan: LightPlan;
  readonly rules: LightRules;
  readonly chance: Chance;
  readonly trace = new Trace(60);
  readonly modules: readonly SimModule[];
  readonly #agenda = new Agenda<Happening>();
  nowMs = 0;
  looks = 0;
  excusedMost = 0;
  load = initialLoad;

  constructor(seed: number, plan: LightPlan, rules: LightRules) {
    this.plan = plan;
    this.rules = rules;
    this.chance = new Chance(seed);
    this.modules = plan.modules.map((one) => new SimModule(this, one));
    for (const fault of plan.faults) this.at(fault.atMs, { kind: 'fault', fault });
  }

  at(atMs: number, happening: Happening): void {
    this.#agenda.push(atMs, happening);
  }

  /** The load that the plan sets, plus that of spinning applications. */
  get pressure(): number {
    return (
      this.plan.load(this.nowMs) + this.modules.filter(({ app }) => app.isSpinning).length * 30
    );
  }

  get waitedMs(): number {
    const { chance, pressure } = this;
    const wait = (): number => Math.max(0, pressure - 1) * sliceMs * chance.between(0.8, 3);
    return Math.max(wait(), wait(), wait()) + chance.between(0, 6);
  }

  run(): void {
    for (const module of this.modules) module.take({ kind: 'command', verb: 'start', nowMs: 0 });
    for (let next = this.#agenda.pop(); next !== null; next = this.#agenda.pop()) {
      if (next.at > this.plan.untilMs) break;
      const pause = this.plan.pauses.find(
        ({ atMs, forMs }) => next.at >= atMs && next.at < atMs + forMs,
      );
      if (pause !== undefined && next.item.kind !== 'fault') {
        // After a pause, the event loop first runs the timers, and then reads what has arrived meanwhile. If the whole
        // machine was paused, the applications continue where they were.
        const isAnswer = next.item.kind === 'ended';
        const lostMs = pause.whole && isAnswer ? next.at - pause.atMs : 0;
        this.at(pause.atMs + pause.forMs + (isAnswer ? 1 : 0) + lostMs, next.item);
        continue;
      }
      this.nowMs = Math.max(this.nowMs, next.at);
      this.#happen(next.item);
      this.excusedMost = Math.max(this.excusedMost, this.load.excused.size);
      for (const { app } of this.modules) app.checkHealed(this.nowMs);
    }
  }

  #happen(item: Happening): void {
    const { nowMs } = this;
    switch (item.kind) {
      case 'tick':
        if (item.life === item.monitor.life) item.monitor.take({ kind: 'tick', nowMs });
        return;
      case 'ended':
        item.monitor.ended(item.look, item.why);
        return;
      case 'judge':
        if (item.life === item.monitor.life) item.monitor.judge(item.waitedMs);
        return;
      case 'wake':
        item.module.take({ kind: 'tick', nowMs: this.nowMs });
        return;
      case 'script':
        item.module.scriptDone();
        return;
      case 'fault': {
        const { fault } = item;
        const module = this.modules.find(({ plan }) => plan.name === fault.module);
        if (module === undefined) throw new Error(`no module ${fault.module}`);
        this.trace.add(nowMs, `${fault.module}: ${fault.kind}`);
        if (fault.kind === 'stuck') for (const one of module.monitors) one.isStuck = true;
        else if (fault.kind === 'restart') module.app.restart(nowMs);
        else module.app.fail(fault.kind, nowMs, module.healByMs(fault.kind));
      }
    }
  }
}

/** A module with its application and its monitors. */
class SimModule {
  readonly plan: ModulePlan;
  readonly app: SimApp;
  readonly monitors: readonly SimMonitor[];
  readonly #world: LightWorld;
  #state: ModuleState;
  #checks: ChecksState;
  #script: Extract<ModuleEffect, { kind: 'run' }> | null = null;

  constructor(world: LightWorld, plan: ModulePlan) {
    this.plan = plan;
    this.#world = world;
    this.app = new SimApp(plan, plan.name, world.chance);
    this.monitors = plan.monitors.map((one) => new SimMonitor(world, this, one));
    this.#state = initialModule({
      maxloop: 3,
      loopIntervalMs: 0,
      mayReboot: false,
      hasHealth: false,
      healthAction: 'noaction',
      startMs: 0,
      closeTimeoutMs: 0,
    });
    this.#checks = initialChecks(
      plan.monitors.map(({ resource }) => ({
        label: resource,
        when: { is: 'state', resource, state: 'down' },
        action: 'restart',
        forMs: 0,
      })),
      plan.monitors.map(({ resource }) => ({ resource, when: 'both' })),
    );
  }

  /** The latest time at which a hang that begins at present may still last. */
  healByMs(kind: 'hang' | 'spin' | 'crash'): number {
    const { nowMs, plan } = this.#world;
    const isBusy = kind === 'spin' || plan.load(nowMs) > 2;
    const pausedMs = plan.pauses.reduce((sum, { forMs }) => sum + forMs, 0);
    const times = this.plan.monitors.map(({ intervalMs, timeoutMs, failures, delayMs }) => {
      const patience = !isBusy || kind === 'crash' ? 1 : 120;
      const looksMs = failures * (1.1 * intervalMs + 2 * timeoutMs);
      // It may not have answered since its start.
      const startMs = Math.max(this.app.startedMs + (delayMs || startAllowanceMs) - nowMs, 0);
      return startMs + delayMs + looksMs + patience * timeoutMs;
    });
    return nowMs + Math.min(...times) + pausedMs + 5000;
  }

  take(event: ModuleEvent): void {
    const [state, effects] = stepModule(this.#state, event);
    const dueMs = state.phase === 'waiting' ? moduleDeadline(state) : null;
    if (dueMs !== null) this.#world.at(dueMs, { kind: 'wake', module: this });
    this.#state = state;
    for (const effect of effects) this.#perform(effect);
    this.#tell({ kind: 'module', module: checkedModule(this.#state), nowMs: this.#world.nowMs });
  }

  report(resource: string, state: 'init' | 'up' | 'down', reason: string): void {
    this.#world.trace.add(
      this.#world.nowMs,
      `${this.plan.name}: ${resource} is ${state}: ${reason}`,
    );
    this.#tell({ kind: 'report', resource, state, reason, nowMs: this.#world.nowMs });
  }

  scriptDone(): void {
    const { nowMs } = this.#world;
    if (this.#script?.script === 'start_both') this.app.start(nowMs);
    if (this.#script?.script === 'stop_both') this.app.stop();
    this.take({ kind: 'scriptDone', ok: true, why: '', nowMs });
  }

  #tell(event: ChecksEvent): void {
    const [state, effects] = stepChecks(this.#checks, event);
    this.#checks = state;
    for (const one of this.monitors) one.want(state.module);
    for (const effect of effects) this.#obey(effect);
  }

  #obey(effect: ChecksEffect): void {
    if (effect.kind !== 'order' || effect.verb === 'swap') return;
    const { nowMs, trace } = this.#world;
    trace.add(nowMs, `${this.plan.name}: ${effect.verb}, ${sentenceOf(effect.by)}`);
    if (this.app.isWell)
      throw new Violation('false restart', `${this.plan.name}: ${sentenceOf(effect.by)}`);
    this.take({ kind: 'order', verb: effect.verb, by: effect.by, nowMs });
  }

  #perform(effect: ModuleEffect): void {
    const { nowMs, chance } = this.#world;
    if (effect.kind === 'run') {
      this.#script = effect;
      this.#world.at(nowMs + chance.between(10, 1000), { kind: 'script', module: this });
    } else if (effect.kind === 'gate' && !effect.open && this.#state.phase === 'closing') {
      this.take({ kind: 'closed', nowMs });
    }
  }
}

/** One monitor, which does what src/checkers/poll.ts does for a real one. */
class SimMonitor {
  readonly plan: MonitorPlan;
  /** The next look will not end when it is told to. */
  isStuck = false;
  /** Counts starts and stops, so that events of an earlier life can be recognised. */
  life = 0;
  readonly #world: LightWorld;
  readonly #module: SimModule;
  readonly #name: string;
  #looks: LooksState | null = null;
  #starting = initialStarting;
  /** Number of the look that is under way; null if there is none. */
  #look: number | null = null;
  #lookLife = 0;
  #count = 0;
  #mayEnd = true;

  constructor(world: LightWorld, module: SimModule, plan: MonitorPlan) {
    this.#world = world;
    this.#module = module;
    this.plan = plan;
    this.#name = `${module.plan.name} ${plan.resource}`;
  }

  want(module: CheckedModule): void {
    const on = isDue('both', module);
    if (on === (this.#looks !== null)) return;
    this.life++;
    const world = this.#world;
    if (!on) {
      this.#looks = null;
      this.#abort();
      world.load = forgetMonitor(world.load, this.#name);
      return;
    }
    const { intervalMs, timeoutMs } = this.plan;
    this.#starting = initialStarting;
    const failures = world.rules.failures(this.plan.failures);
    const settings = { intervalMs, timeoutMs, failures, eagerMs: null, onTimeout: 'fail' } as const;
    const delayMs = world.rules.delay({ when: 'both', delayMs: this.plan.delayMs });
    const chance = world.chance.unit();
    const nowMs = world.nowMs + delayMs;
    this.#looks = initialLooks(settings, { nowMs, chance, promptly: false });
    world.load = addProof(world.load, this.#name);
    this.#arm();
  }

  take(event: LookEvent): void {
    if (this.#looks === null) return;
    const before = this.#looks;
    const [next, effects] = this.#world.rules.step(before, event);
    this.#looks = next;
    if (next.dueMs !== before.dueMs || next.phase !== before.phase) this.#arm();
    const { nowMs, trace, waitedMs } = this.#world;
    for (const effect of effects) {
      if (effect.kind === 'look') this.#begin();
      else if (effect.kind === 'abort') this.#abort();
      else if (effect.kind === 'answered') {
        const { load } = this.#world;
        const answer = { monitor: this.#name, atMs: nowMs, tookMs: effect.tookMs };
        this.#world.load = effect.isWell ? noteAnswer(load, answer) : noteFailure(load, this.#name);
      } else if (effect.kind === 'judge') {
        const { life } = this;
        this.#world.at(nowMs + witnessMs + waitedMs, {
          kind: 'judge',
          monitor: this,
          life,
          waitedMs,
        });
      } else if (effect.kind === 'state') {
        trace.mix(nowMs, effect.state.length);
        this.#module.report(this.plan.resource, effect.state, effect.reason);
      }
    }
  }

  judge(waitedMs: number): void {
    if (this.#looks?.phase !== 'judging') return;
    const { nowMs, rules, load } = this.#world;
    const { begunMs } = this.#looks;
    if (this.#isStarting()) return this.take({ kind: 'judged', nowMs, verdict: 'excused' });
    const look = { monitor: this.#name, begunMs, timeoutMs: this.plan.timeoutMs, waitedMs, nowMs };
    const [next, verdict] = rules.judge(load, look);
    this.#world.load = next;
    this.take({ kind: 'judged', nowMs, verdict });
  }

  ended(look: number, why: string | null): void {
    if (look !== this.#look) return;
    this.#look = null;
    // The look belongs to an earlier life of this monitor.
    if (this.#lookLife !== this.life) return;
    const { nowMs, chance } = this.#world;
    if (why === null) this.#starting = { ...this.#starting, wellMs: this.#looks?.begunMs ?? 0 };
    const unsure = why !== null && this.#isStarting() ? why : null;
    this.take({ kind: 'ended', nowMs, chance: chance.unit(), why, unsure });
  }

  #isStarting(): boolean {
    const { nowMs, rules } = this.#world;
    const delayMs = rules.delay({ when: 'both', delayMs: this.plan.delayMs });
    const start = { atMs: this.#module.app.startedMs, isRepeated: false };
    const [next, isPart] = rules.start(this.#starting, start, { nowMs, delayMs });
    this.#starting = next;
    return isPart;
  }

  #arm(): void {
    const dueMs = this.#looks?.dueMs ?? null;
    if (dueMs === null) return;
    // Timers are late, and the later the busier the server is.
    const lateMs = this.#world.chance.between(0, this.#world.pressure * 2);
    this.#world.at(dueMs + lateMs, { kind: 'tick', monitor: this, life: this.life });
  }

  #begin(): void {
    const world = this.#world;
    // A former life may have left a look that cannot be ended.
    if (this.#look !== null && this.#mayEnd) {
      throw new Violation('two looks', `${this.#name} looks twice at the same time`);
    }
    world.looks++;
    this.#look = ++this.#count;
    this.#lookLife = this.life;
    this.#mayEnd = !this.isStuck;
    const answer = this.isStuck ? null : this.#module.app.answer(world.nowMs, world.pressure);
    if (this.isStuck) world.at(world.nowMs + 3_600_000, this.#end('stuck'));
    else if (answer !== null) world.at(world.nowMs + answer.afterMs, this.#end(answer.why));
    this.isStuck = false;
  }

  #abort(): void {
    if (this.#look !== null && this.#mayEnd)
      this.#world.at(this.#world.nowMs + 1, this.#end('aborted'));
  }

  #end(why: string | null): Happening {
    return { kind: 'ended', monitor: this, look: this.#look ?? 0, why };
  }
}
