/** Keeps the observer at work for the modules that run. The events never pass through the agent. */
import { join } from 'node:path';
import type { ModuleConfig } from '../../config/model.ts';
import { messageOf } from '../../errors.ts';
import { moduleDirs } from '../../module/name.ts';
import { type Hook, Observer } from '../../native/observer.ts';
import { within } from '../../system/time-limit.ts';
import { readUnits } from '../../system/units.ts';
import { listedUnits } from '../../checkers/listed-units.ts';
import type { NodeContext } from '../node-parts.ts';

export type RecorderPorts = Pick<NodeContext, 'paths' | 'modules'>;

export interface RecorderState {
  /** Null if no observer is at work. */
  readonly hook: Hook | null;
  readonly failure: string | null;
}

const answerMs = 15_000;
const idle: RecorderState = { hook: null, failure: null };

export const isObserved = (config: ModuleConfig): boolean =>
  config.inspect?.observes === true && listedUnits(config).length > 0;

/** Returns patterns for the units, their workers, and what their sockets and timers start. */
async function patternsOf(config: ModuleConfig): Promise<string[]> {
  const properties = ['ConsistsOf', 'Triggers', 'Accept', 'Type'];
  const units = await readUnits(listedUnits(config), { properties });
  return units.flatMap(({ id, field, words }) => {
    const hasInstances = field('Accept') === 'yes' || field('Type') === 'oneshot';
    const instances = hasInstances ? [id.replace(/\.\w+$/, '@*.service')] : [];
    return [id, ...words('ConsistsOf', 'Triggers'), ...instances];
  });
}

export class Recorder {
  readonly #ports: RecorderPorts;
  readonly #lock: string;
  #observer: Observer | null = null;
  /** The logs for which the observer has confirmed that it is at work. */
  #confirmed = new Set<string>();
  readonly #patterns = new WeakMap<ModuleConfig, readonly string[]>();
  #followed: string | null = null;
  #last = Promise.resolve(idle);

  constructor(ports: RecorderPorts) {
    this.#ports = ports;
    this.#lock = join(ports.paths.run, 'observer.lock');
  }

  logOf(module: string): string {
    return join(moduleDirs(this.#ports.paths, module).state, 'accesses');
  }

  /** Call this when a module may have started, stopped, or got another configuration. */
  follow(): void {
    const wanted = this.#wanted().map(({ name, signature }) => name + signature);
    if (wanted.join() !== this.#followed) void this.update();
    this.#followed = wanted.join();
  }

  /** Brings the logs up to date, and asks systemd again about the units of `fresh`. Never rejects. */
  update(fresh?: ModuleConfig): Promise<RecorderState> {
    const failed = (error: unknown) => ({ hook: null, failure: messageOf(error) });
    this.#last = this.#last.then(() => this.#update(fresh)).catch(failed);
    return within(answerMs, this.#last, () => failed('holdfast-observer does not answer'));
  }

  /** This does not wait, because it is part of a takeover. */
  noteStart(module: string): void {
    const log = this.logOf(module);
    // After a failure, the log lacks the start, and the next inspection says so.
    if (this.#confirmed.has(log)) this.#observer?.noteStart(log).catch(() => undefined);
  }

  #wanted(): ModuleConfig[] {
    const running = [...this.#ports.modules()].filter(([, one]) => !one.stopped && !one.isDistant);
    return running.map(([, { config }]) => config).filter(isObserved);
  }

  async #update(fresh?: ModuleConfig): Promise<RecorderState> {
    const logs = new Map<string, readonly string[]>();
    for (const config of this.#wanted()) {
      const known = config === fresh ? undefined : this.#patterns.get(config);
      const patterns = known ?? (await patternsOf(config));
      this.#patterns.set(config, patterns);
      logs.set(this.logOf(config.name), patterns);
    }
    if (logs.size === 0 || this.#observer?.hasEnded) {
      Observer.dismiss(this.#lock);
      this.#observer?.leave();
      this.#observer = null;
      this.#confirmed.clear();
    }
    if (logs.size === 0) return idle;
    this.#observer ??= new Observer({ lock: this.#lock });
    const hook = await this.#observer.watch(logs);
    this.#confirmed = new Set(logs.keys());
    return { hook, failure: null };
  }
}
