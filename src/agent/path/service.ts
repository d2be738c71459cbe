/**
 * Decides when the virtual IPs of this server are probed. The probes only observe: no state machine
 * knows of them, so a fault of theirs can move nothing.
 */
import { allClientAddrsOf } from '../../config/arrival.ts';
import { probeOf } from '../../config/probe.ts';
import type { EventRecord } from '../../contract/agent.ts';
import type { PathEvidence } from '../../core/path/types.ts';
import type { Evidence } from '../../core/protection/types.ts';
import { stackOf } from '../../errors.ts';
import { eventOf } from '../../messages/legacy.ts';
import { unordered } from '../journal/order-context.ts';
import type { NodeContext } from '../node-parts.ts';
import { ModuleWatch, type ModuleWatchPorts } from './module-watch.ts';
import { type NetworkPorts, ProbeNetwork } from './network.ts';

export type PathPorts = NetworkPorts &
  Omit<ModuleWatchPorts, 'network'> &
  Pick<NodeContext, 'journal' | 'logger'>;

const tickMs = 1000;
/** The first probe after a move waits this long, so that it does not compete with the takeover. */
const soonMs = 150;

export class PathProbes {
  readonly #ports: PathPorts;
  readonly #network: ProbeNetwork;
  readonly #watches = new Map<string, ModuleWatch>();
  /** The modules that are probed out of turn. */
  readonly #urgent = new Set<string>();
  #lastBug = '';

  /** Create it before any server connects, because it needs their greetings. */
  constructor(ports: PathPorts) {
    this.#ports = ports;
    this.#network = new ProbeNetwork(ports);
  }

  /** Call this when the modules have been loaded. */
  start(): void {
    const { modules, journal } = this.#ports;
    for (const [name] of modules()) {
      if (this.#renew(name, true) !== null) this.#urgent.add(name);
    }
    const soon = setTimeout(() => {
      for (const name of this.#urgent) void this.probe(name);
      this.#urgent.clear();
    }, soonMs).unref();
    journal.onEvent((event) => this.#onEvent(event) && soon.refresh());
    let ticks = 0;
    setInterval(() => void this.#guarded(() => this.#tick(++ticks)), tickMs).unref();
  }

  /** Returns whether a module is probed, or undefined if it has no virtual IP that could be. */
  modeOf(module: string): Evidence['probes'] {
    const config = this.#ports.module(module)?.config;
    if (!config || config.service.mode === 'light' || allClientAddrsOf(config).length === 0)
      return undefined;
    return probeOf(config).enabled ? 'on' : 'off';
  }

  evidence(module: string): readonly PathEvidence[] {
    return this.#watch(module)?.evidence() ?? [];
  }

  moveDoubts(module: string): ModuleWatch['moveDoubts'] | undefined {
    return this.#watch(module)?.moveDoubts;
  }

  /** Resolves when the addresses of a module have been probed on this server. Never rejects. */
  probe(module: string): Promise<void> {
    return this.#guarded(() => this.#watch(module)?.probe());
  }

  /** Modules with the same interval are probed together, which wakes the servers less often. */
  #tick(ticks: number): void {
    for (const name of this.#watches.keys()) {
      const watch = this.#watch(name);
      if (watch === null) continue;
      const isPending = watch.publish().some(({ state }) => state === 'pending');
      const isDue = ticks % Math.round(probeOf(watch.config).intervalMs / tickMs) === 0;
      if (isDue || isPending) void this.probe(name);
    }
  }

  /** Returns whether the event calls for a probe. */
  #onEvent(record: EventRecord): boolean {
    const { module, kind } = record;
    if (module === null) return false;
    const fact = eventOf(record);
    const hasMoved =
      fact?.event === 'opened' ||
      fact?.event === 'tookOver' ||
      (fact?.event === 'phase' && fact.from !== fact.to);
    if (!hasMoved && !['view', 'config', 'transition'].includes(kind)) return false;
    if (hasMoved) this.#watches.get(module)?.moved();
    if (kind === 'config') this.#renew(module);
    this.#network.forgetListeners();
    this.#urgent.add(module);
    return true;
  }

  #watch(name: string): ModuleWatch | null {
    const known = this.#watches.get(name);
    const signature = this.#ports.module(name)?.config.signature;
    return known !== undefined && known.config.signature === signature ? known : this.#renew(name);
  }

  /** Begins afresh with the configuration in force. */
  #renew(name: string, isAdopted = false): ModuleWatch | null {
    const former = this.#watches.get(name);
    const config = this.modeOf(name) === 'on' ? this.#ports.module(name)?.config : undefined;
    const watch =
      config && new ModuleWatch(config, isAdopted, { ...this.#ports, network: this.#network });
    if (watch === undefined) this.#watches.delete(name);
    else this.#watches.set(name, watch);
    former?.close(watch ?? null);
    return watch ?? null;
  }

  /** The services depend on the agent, so an error here must not end it. The evidence grows old instead. */
  async #guarded(work: () => unknown): Promise<void> {
    try {
      await unordered(work);
    } catch (error) {
      const bug = stackOf(error);
      if (bug !== this.#lastBug) this.#ports.logger.warn(`a path probe could not be sent: ${bug}`);
      this.#lastBug = bug;
    }
  }
}
