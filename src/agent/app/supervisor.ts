/**
 * Looks after the application of one module, whatever its mode: it runs the scripts, the health gate and the monitors.
 * It reports what they find to the state machine of the module, which decides what follows.
 */
import type { ModuleConfig } from '../../config/model.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import type { CheckedModule, ChecksEffect } from '../../core/checks/machine.ts';
import { HoldfastError } from '../../errors.ts';
import { type CheckActs, type CheckPorts, ModuleChecks } from './checks.ts';
import { type Gate, type HealthNews, patientGate, ReadyWatch, watchReady } from './health-gate.ts';
import {
  ModuleScripts,
  type ScriptNews,
  type ScriptPorts,
  type ScriptRun,
  type StartObstacle,
} from './scripts.ts';
import type { ShutdownDelay } from './shutdown-delay.ts';
import type { Why } from '../../messages/reason.ts';

export interface MonitorPorts {
  readonly checks: CheckPorts;
  readonly untried: NonNullable<CheckActs['untried']>;
  /** Tests replace the health gate. */
  readonly watch?: Gate;
}

export type AppEvent =
  | ScriptNews
  | ({ readonly kind: 'health' } & HealthNews)
  | Extract<ChecksEffect, { kind: 'order' | 'hold' | 'veto' }>;

export type AppEffect =
  | ({ readonly kind: 'run' } & ScriptRun)
  | { readonly kind: 'cancel' }
  | { readonly kind: 'watch'; readonly on: boolean }
  | { readonly kind: 'repair' | 'reboot'; readonly by: Why };

type MountVolumes = (cancelled: AbortSignal) => Promise<StartObstacle | null>;

export class Supervisor {
  readonly #config: () => ModuleConfig;
  readonly #scripts: ModuleScripts;
  readonly #gate: ReadyWatch;
  readonly #checks: ModuleChecks;
  readonly #members: CheckPorts['members'];
  readonly #observation: CheckPorts['observation'];
  readonly #beforeStop: (signal: AbortSignal) => Promise<void>;
  readonly #startGate: CheckPorts['startGate'];
  readonly #mountVolumes: MountVolumes | undefined;
  readonly #shutdownDelay: ShutdownDelay | undefined;
  #leaving = new AbortController();

  constructor(
    config: () => ModuleConfig,
    ports: ScriptPorts,
    { checks, untried, watch }: MonitorPorts,
    tell: (event: AppEvent) => void,
    handicaps?: CheckActs['handicaps'],
    mountVolumes?: MountVolumes,
  ) {
    this.#mountVolumes = mountVolumes;
    this.#config = config;
    this.#members = checks.members;
    this.#observation = checks.observation;
    this.#startGate = checks.startGate;
    this.#shutdownDelay = checks.openShutdownDelay?.(config().name);
    this.#beforeStop = async (signal) => checks.untilFollowersStop?.(config().name, signal);
    this.#scripts = new ModuleScripts(config, ports, tell);
    this.#checks = new ModuleChecks(config(), checks, {
      node: ports.node,
      order: (verb, by, canRepair) => tell({ kind: 'order', verb, by, canRepair }),
      hold: (why) => tell({ kind: 'hold', why }),
      veto: (why) => tell({ kind: 'veto', why }),
      record: (text, data) => ports.record('check', text, data),
      untried,
      handicaps,
    });
    watch ??= (ready, module, report) => watchReady(ready, module, ports.node, checks, report);
    const gate = patientGate(watch, () => this.#checks.starts);
    this.#gate = new ReadyWatch(gate, (news) => tell({ kind: 'health', ...news }));
  }

  /** The configuration by which the state machine decides. During maintenance, `<ready>` has no action. */
  get inForce(): ModuleConfig {
    return this.#gate.inForce(this.#config());
  }

  /** Resolves when the script that a previous agent may have left has ended. No other one runs until then. */
  settle(): Promise<void> {
    return this.#scripts.settle();
  }

  /** @see ReadyWatch.isOverdue */
  get isOverdue(): boolean {
    return this.#gate.isOverdue;
  }

  /** @see ReadyWatch.assumeSilent */
  assumeSilent(): void {
    this.#gate.assumeSilent();
  }

  perform(effect: AppEffect): void {
    switch (effect.kind) {
      case 'run': {
        const isOrderlyStop = effect.script === 'stop_prim' && !effect.force;
        const observe = async () => this.#observation?.beforeScript(this.#config(), effect.script);
        if (effect.script === 'start_prim') return this.#startPrim(effect, observe);
        return this.#scripts.run(effect, async (signal) => {
          await (isOrderlyStop ? this.#beforeStop(signal) : observe());
          this.#shutdownDelay?.lift();
        });
      }
      case 'cancel':
        return this.#scripts.cancel();
      case 'watch':
        return this.#gate.watch(effect.on ? this.#config() : null);
      case 'repair':
      case 'reboot':
        return this.#checks.recover(effect);
    }
  }

  #startPrim(run: ScriptRun, observe: () => Promise<void>): void {
    this.#leaving = new AbortController();
    const leaving = this.#leaving.signal;
    this.#scripts.run(run, async (cancelled) => {
      const obstacle =
        (await this.#mountVolumes?.(cancelled)) ??
        (await this.#startGate?.pass(this.#config(), { cancelled, leaving }));
      return obstacle ?? observe();
    });
  }

  /** Takes the state of the module, with which monitors start and end. */
  follow(module: CheckedModule): void {
    if (module.leaving) this.#leaving.abort();
    if (module.role === 'prim') this.#shutdownDelay?.impose(this.#config());
    this.#checks.follow(module);
  }

  /** Call this when the configuration has changed. */
  reconfigure(): void {
    this.#checks.reconfigure(this.#config());
    this.#gate.reconfigure(this.#config());
  }

  /** During maintenance, nothing leads to an action. What was found in that time does not count afterwards. */
  maintain(on: boolean): void {
    this.#checks.maintain(on);
    this.#gate.maintain(on);
  }

  /** Takes the result of a custom monitor. Throws HF-MIRROR-041 if no such monitor runs. */
  setResource(resource: string, state: 'up' | 'down', reason: string): void {
    if (this.#checks.set(resource, state, reason)) return;
    throw new HoldfastError('HF-MIRROR-041', { module: this.#config().name, resource });
  }

  /** `health` is the last result of the gate. The state machine keeps it, because it outlives an agent. */
  resources(health: boolean | null): ModuleStatus['resources'] {
    const { ready, service } = this.#config();
    // A success says nothing once the application has stopped, as on a former primary.
    const gate = health === false ? 'down' : health === true && this.#gate.isOn ? 'up' : 'init';
    return { ...(ready && { [`${service.mode}.ready`]: gate }), ...this.#checks.resources() };
  }

  /** Returns the part of the status that says why the gate is open although its check fails. */
  failsOpen(): Pick<ModuleStatus, 'failsOpen'> {
    const why = this.#members?.gates.get(this.#config().name)?.failsOpen ?? null;
    return why === null ? {} : { failsOpen: why };
  }

  why(): readonly Why[] {
    return [...(this.#startGate?.why(this.#config().name) ?? []), ...this.#checks.why()];
  }

  /** Ends the monitoring, and leaves the application and a running script to the next agent. */
  abandon(): void {
    this.#gate.watch(null);
    this.#checks.abandon();
  }
}
