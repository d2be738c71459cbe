/**
 * Runs the checks of one module: `<check>`, `<errd>` and the rules of `<failover>`. The state of the module
 * determines which of them run, and core/checks what follows from their results.
 */
import { replicatedPathsOf } from '../../config/conflicts.ts';
import { alertId } from '../../messages/alert-ids.ts';
import {
  type Checker,
  type CheckerDeps,
  checkResource,
  type CheckReport,
  startChecker,
} from '../../checkers/checker.ts';
import { systemLoad } from '../../checkers/load.ts';
import { Alive, type Timers } from '../../checkers/poll.ts';
import { procResource, startProc } from '../../checkers/procs.ts';
import { probeScript } from '../../checkers/probes.ts';
import { LastStart } from '../../checkers/last-start.ts';
import { hostSystemd, whyNoSystemd } from '../../checkers/systemctl.ts';
import type { MemberHealth } from '../farm/member-health.ts';
import type { ModuleConfig } from '../../config/model.ts';
import {
  type CheckedModule,
  type CheckMoment,
  type ChecksEffect,
  type ChecksEvent,
  type ChecksOrder,
  type ChecksState,
  checksDeadline,
  checksReasons,
  handicapsOf,
  initialChecks,
  isDue,
  mayAct,
  resourceTable,
  stepChecks,
} from '../../core/checks/machine.ts';
import type { ResourceState } from '../../core/checks/failover-rules.ts';
import { changedChecks, momentOf, rulesOf } from './check-rules.ts';
import { aliveAlert, sharedAddrs } from './health-gate.ts';
import { careOf, withListedUnits } from '../../checkers/listed-units.ts';
import type { StartGate } from './scripts.ts';
import type { ShutdownDelay } from './shutdown-delay.ts';
import type { Why } from '../../messages/reason.ts';

/** What the checks of a module need from their node. */
export interface CheckPorts extends Omit<CheckerDeps, 'report' | 'state' | 'module' | 'warn'> {
  /** Raises or clears an alert. */
  readonly alert: (id: string, on: boolean, message: string) => void;
  /** Asks for a reboot of this server; `by` is the cause. */
  readonly reboot: (module: ModuleConfig, by: Why) => void;
  /** Without it, no health gate fails open. */
  readonly members?: MemberHealth;
  readonly observation?:
    | { beforeScript(config: ModuleConfig, script: string): Promise<void> }
    | undefined;
  /** Resolves when the applications that run with a module have stopped. */
  readonly untilFollowersStop?: (module: string, signal: AbortSignal) => Promise<void>;
  readonly startGate?: StartGate | undefined;
  readonly openShutdownDelay?: (module: string) => ShutdownDelay;
}

/** What the results of the checks lead to. */
export interface CheckActs {
  readonly node: string;
  /** `canRepair`: the check has a repair script, which `recover` runs. */
  readonly order: (verb: ChecksOrder, by: Why, canRepair: boolean) => void;
  readonly hold: (why: Why | null) => void;
  readonly veto: (why: Why | null) => void;
  readonly record: (text: string, data: Readonly<Record<string, unknown>>) => void;
  /** Called after each event, with the result of `handicapsOf`. */
  readonly handicaps?: ((resources: readonly string[]) => void) | undefined;
  /** Keeps the names of untried checks for the next agent; null stands for all. */
  readonly untried?: {
    readonly read: () => readonly string[] | null;
    readonly write: (untried: readonly string[]) => void;
  };
}

type Untimed<E> = E extends ChecksEvent ? Omit<E, 'nowMs'> : never;

/** A script that is to repair a fault has failed if it takes longer. */
const scriptTimeoutMs = 60_000;
/** If a check has to wait longer for the end of its predecessor, that is said. */
const predecessorMs = 10_000;

interface Heard {
  readonly report: (report: CheckReport) => void;
  readonly unwarn: (resource: string) => void;
  readonly timers: Timers;
}

/** One check, which runs or does not. */
class Running {
  readonly resource: string;
  readonly when: CheckMoment;
  readonly #start: (report: CheckerDeps['report']) => Checker;
  readonly #report: (report: CheckReport) => void;
  readonly #unwarn: () => void;
  readonly #timers: Timers;
  #wanted = false;
  #checker: Checker | null = null;
  #cancelLate = (): void => undefined;
  /** Starts and ends follow one another: a custom monitor must never run twice. */
  #turn: Promise<void>;

  /** @param before what must have ended before the check may start */
  constructor(
    what: { readonly resource: string; readonly when: CheckMoment },
    start: (report: CheckerDeps['report']) => Checker,
    { report, unwarn, timers }: Heard,
    before: Promise<void>,
  ) {
    this.resource = what.resource;
    this.when = what.when;
    this.#start = start;
    this.#report = report;
    this.#unwarn = () => unwarn(what.resource);
    this.#timers = timers;
    this.#turn = before;
  }

  /** Resolves when every start and end requested so far is complete. */
  get settled(): Promise<void> {
    return this.#turn;
  }

  want(on: boolean): void {
    if (on === this.#wanted) return;
    this.#wanted = on;
    this.#cancelLate();
    if (!on) {
      const ended = this.#checker?.stop();
      if (this.#checker !== null) this.#unwarn();
      this.#checker = null;
      this.#turn = this.#turn.then(() => ended).catch(() => undefined);
      return;
    }
    const reason = 'its last run hangs and cannot be ended';
    const { resource } = this;
    this.#cancelLate = this.#timers.after(predecessorMs, () =>
      this.#report({ resource, state: 'init', reason }),
    );
    this.#turn = this.#turn.then(() => {
      if (!this.#wanted || this.#checker !== null) return;
      this.#cancelLate();
      const checker = this.#start((report) => {
        if (this.#checker === checker) this.#report(report);
      });
      this.#checker = checker;
    });
  }

  set(state: 'up' | 'down', reason: string): boolean {
    return this.#checker?.set(state, reason) ?? false;
  }
}

/** Returns a configuration with all checks that run. Without systemd, SERVICES can only mean something else. */
function completed(config: ModuleConfig): ModuleConfig {
  return whyNoSystemd(hostSystemd) === null ? withListedUnits(config) : config;
}

export class ModuleChecks {
  readonly starts: LastStart;
  readonly #ports: CheckPorts;
  readonly #acts: CheckActs;
  readonly #scripts = new Set<AbortController>();
  readonly #queue: ChecksEvent[] = [];
  readonly #mountPoints = new Map<string, Set<string>>();
  #config: ModuleConfig;
  #running: readonly Running[] = [];
  /** Checks of earlier configurations that have not ended yet. */
  readonly #ending = new Set<Running>();
  #state: ChecksState = initialChecks([], []);
  /** The untried checks that were reported last. */
  #told = '';
  #timer: (() => void) | null = null;
  #busy = false;
  #ended = false;

  constructor(config: ModuleConfig, ports: CheckPorts, acts: CheckActs) {
    this.#ports = ports;
    this.#acts = acts;
    this.#config = completed(config);
    this.starts = new LastStart(ports.timers);
    const untried = acts.untried?.read();
    this.#make(untried === null ? 'all' : new Set(untried));
  }

  /** Passes the state of the module on: checks start and end with it. */
  follow(module: CheckedModule): void {
    this.starts.follow(module.role !== null);
    this.#take({ kind: 'module', module });
  }

  /** Takes another configuration. If it changes anything for the checks, all of them start again. */
  reconfigure(written: ModuleConfig): void {
    const config = completed(written);
    const concerns = ({ checks, errd, failover, user }: ModuleConfig): string =>
      JSON.stringify([checks, errd, failover, user?.vars]);
    const isSame = concerns(config) === concerns(this.#config);
    const changed = changedChecks(this.#config, config);
    this.#config = config;
    if (isSame) return;
    const { module, maintenance, untried } = this.#state;
    // Whoever starts an application sees what follows. A mistake must not end one that runs.
    const added = module.role === null ? [] : changed;
    const left = [...untried].filter((one) => !changed.includes(one));
    this.#cancelScripts();
    for (const one of this.#running) one.want(false);
    this.#make(new Set([...left, ...added]));
    this.#take({ kind: 'maintenance', on: maintenance });
    this.#take({ kind: 'module', module });
  }

  /** While maintenance is on, the checks lead to no action. At its end, they all start again. */
  maintain(on: boolean): void {
    if (on === this.#state.maintenance) return;
    if (!on) {
      this.#maybeStarted();
      // The administrator may have removed a file system on purpose.
      this.#mountPoints.clear();
      for (const one of this.#running) one.want(false);
    }
    this.#take({ kind: 'maintenance', on });
  }

  /** Carries out a step of the ladder that does not concern the module itself; see ModuleEffect. */
  recover({ kind, by }: { readonly kind: 'repair' | 'reboot'; readonly by: Why }): void {
    if (kind === 'repair') this.#take({ kind, by });
    else this.#ports.reboot(this.#config, by);
  }

  /** Takes the result of a custom monitor. Returns false if no such monitor runs. */
  set(resource: string, state: 'up' | 'down', reason: string): boolean {
    return this.#running.find((one) => one.resource === resource)?.set(state, reason) ?? false;
  }

  resources(): Readonly<Record<string, ResourceState>> {
    return Object.fromEntries(resourceTable(this.#state));
  }

  why(): readonly Why[] {
    const { load = systemLoad } = this.#ports;
    return [...checksReasons(this.#state), ...(load?.why(this.#config.name) ?? [])];
  }

  /** Ends all checks. The next agent starts them again. */
  abandon(): void {
    this.#ended = true;
    this.#cancelScripts();
    this.#timer?.();
    for (const one of this.#running) one.want(false);
  }

  #make(untried: ReadonlySet<string> | 'all'): void {
    const { checks, errd } = this.#config;
    const deps = (report: CheckerDeps['report']): CheckerDeps => ({
      ...this.#ports,
      starts: this.starts,
      care: (resource) => careOf(this.#config, resource, mayAct(this.#state, resource)),
      isRunning: () => this.#state.module.role === 'prim',
      sharedAddrs: sharedAddrs(this.#config),
      replicatedDirs: replicatedPathsOf(this.#config),
      mountPoints: this.#mountPoints,
      module: this.#module,
      state: () => this.#state.module.shown,
      report,
      warn: (resource, text) => this.#warn(resource, text),
      alive: (resource, reason) => {
        if (!this.#ended) this.#ports.alert(...aliveAlert(this.#config.name, resource, reason));
      },
    });
    const heard = {
      report: (report: CheckReport): void => this.#take({ kind: 'report', ...report }),
      unwarn: (resource: string): void => this.#warn(resource, null),
      timers: this.#ports.timers,
    };
    for (const one of this.#running) {
      this.#ending.add(one);
      void one.settled.then(() => this.#ending.delete(one));
    }
    // A check must not run beside its predecessor. One that hangs does not concern the others.
    const before = async (resource: string): Promise<void> => {
      const same = [...this.#ending].filter((one) => one.resource === resource);
      await Promise.all(same.map((one) => one.settled));
    };
    this.#running = [
      ...checks.map((check) => {
        const what = { resource: checkResource(check), when: momentOf(check, this.#config) };
        return new Running(
          what,
          (report) => startChecker(check, deps(report)),
          heard,
          before(what.resource),
        );
      }),
      ...(errd?.procs ?? []).map((proc) => {
        const what = { resource: procResource(proc), when: proc.when };
        const pollMs = errd?.pollMs ?? 0;
        return new Running(
          what,
          (report) => startProc(proc, pollMs, deps(report)),
          heard,
          before(what.resource),
        );
      }),
    ];
    this.#state = initialChecks(rulesOf(this.#config), this.#running, untried);
  }

  get #module(): CheckerDeps['module'] {
    const { name, user } = this.#config;
    return { name, node: this.#acts.node, vars: user?.vars ?? {} };
  }

  #warn(resource: string, text: string | null): void {
    if (this.#ended) return;
    const { name } = this.#config;
    const [monitor = '', ...ident] = resource.split('.');
    const id = alertId('monitor', { module: name, monitor, name: ident.join('.') });
    this.#ports.alert(id, text !== null, `${name}: ${resource}: ${text ?? ''}`);
  }

  /** An effect may change the module, which comes back as an event and is handled after this one. */
  #take(event: Untimed<ChecksEvent>): void {
    if (this.#ended) return;
    this.#queue.push({ ...event, nowMs: this.#ports.timers.nowMs() } as ChecksEvent);
    if (this.#busy) return;
    this.#busy = true;
    try {
      for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) {
        const [state, effects] = stepChecks(this.#state, next);
        this.#state = state;
        for (const one of this.#running) one.want(isDue(one.when, state.module));
        for (const effect of effects) this.#perform(effect);
      }
    } finally {
      this.#busy = false;
    }
    this.#tellUntried();
    this.#arm();
    this.#acts.handicaps?.(handicapsOf(this.#state));
  }

  /** Says which checks lead to no action, because they have not succeeded since they were configured. */
  #tellUntried(): void {
    const { checks, untried } = this.#state;
    const down = checks.filter((one) => one.state === 'down' && untried.has(one.resource));
    const names = [...untried].toSorted();
    const text = JSON.stringify([names, down]);
    if (text === this.#told) return;
    this.#told = text;
    if (JSON.stringify(this.#acts.untried?.read()) !== JSON.stringify(names)) {
      this.#acts.untried?.write(names);
    }
    const { name } = this.#config;
    const found = down.map(({ resource, reason }) => `${resource} (${reason})`).join(', ');
    this.#ports.alert(
      alertId('untried', { module: name }),
      down.length > 0,
      `${name}: no action follows from ${found}, which has not succeeded since it was configured; check userconfig.xml`,
    );
  }

  #perform(effect: ChecksEffect): void {
    switch (effect.kind) {
      case 'order':
        return this.#acts.order(effect.verb, effect.by, effect.canRepair);
      case 'hold':
        return this.#acts.hold(effect.why);
      case 'veto':
        return this.#acts.veto(effect.why);
      case 'script':
        return void this.#runScript(effect.rule, effect.file);
      case 'cancelScripts':
        return this.#cancelScripts();
      case 'again':
        this.#maybeStarted();
        for (const one of this.#running.filter((it) => effect.resources.includes(it.resource))) {
          one.want(false);
          one.want(true);
        }
        return;
      case 'record':
        return this.#acts.record(effect.text, effect.data);
    }
  }

  /** An operator or a repair script may have started the application. Only a unit tells whether that is so. */
  #maybeStarted(): void {
    if (!this.#config.checks.some(({ kind }) => kind === 'unit')) this.starts.begun();
  }

  #cancelScripts(): void {
    for (const one of this.#scripts) one.abort();
    this.#scripts.clear();
  }

  async #runScript(rule: number, file: string): Promise<void> {
    const running = new AbortController();
    this.#scripts.add(running);
    const label = this.#state.rules[rule]?.label ?? '';
    const cancel = this.#ports.timers.after(scriptTimeoutMs, () => running.abort());
    const { paths } = this.#ports;
    const target = { paths, module: this.#module, file, state: this.#state.module.shown };
    const why = await probeScript(target, running.signal).catch((error: unknown) =>
      error instanceof Alive ? null : String(error),
    );
    cancel();
    // If it was cancelled, its module has stopped or has another configuration by now.
    const isStale = !this.#scripts.delete(running) || this.#ended;
    this.#acts.record(`${label}: bin/${file} ${why === null ? 'done' : `failed: ${why}`}`, {});
    if (!isStale) this.#take({ kind: 'scriptDone', rule, why });
  }

  #arm(): void {
    this.#timer?.();
    this.#timer = null;
    const { timers } = this.#ports;
    const at = checksDeadline(this.#state);
    if (at === null) return;
    const waitMs = Math.max(0, at - timers.nowMs()) + 1;
    this.#timer = timers.after(waitMs, () => this.#take({ kind: 'tick' }));
  }
}
