/** Runs the tracks of a module, and keeps their states for the next agent. */
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import { type LoadMonitor, type Poll, startPolling, systemTimers } from '../../checkers/poll.ts';
import { alertId } from '../../messages/alert-ids.ts';
import type { TrackConfig } from '../../config/float-model.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { TrackStatus } from '../../contract/float.ts';
import { type Track, untried } from '../../core/farm/tracks.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { type Group, signalGroup } from '../../module/process.ts';
import { insecureExit } from '../../module/script-security.ts';
import { within } from '../../system/time-limit.ts';
import type { ScriptPorts } from '../app/scripts.ts';
import type { Links } from '../../machine/interfaces.ts';
import { keepForNext, Kept } from '../state/runtime.ts';
import { failureOf, lateMs, startTrack } from './programs.ts';

export interface TrackPorts extends ScriptPorts {
  readonly links: Pick<Links, 'devices' | 'subscribe'>;
  readonly alert: Parameters<typeof keepForNext>[1];
}

const keptSchema = z.array(
  z.object({ name: z.string(), state: z.enum(['init', 'up', 'down']), why: z.string() }),
);

const dyingMs = 500;

/** Overload is no excuse for a track, but an end that has not been reported yet is awaited. */
const lastChance: LoadMonitor = { answered() {}, late: () => delay(lateMs, 'failed'), stop() {} };

type TrackState = Pick<Track, 'state' | 'why'>;

export const trackError = (module: string, { name, why }: Pick<TrackStatus, 'name' | 'why'>) =>
  new HoldfastError('HF-FLOATING-010', { module, name, reason: why });

export class Tracks {
  readonly #config: ModuleConfig;
  readonly #ports: TrackPorts;
  readonly #changed: () => void;
  readonly #all: readonly TrackConfig[];
  readonly #kept: Kept<z.infer<typeof keptSchema>>;
  readonly #states = new Map<string, TrackState>();
  readonly #running = new Map<string, Group>();
  #polls: readonly Poll[] = [];

  constructor(config: ModuleConfig, ports: TrackPorts, changed: () => void) {
    this.#config = config;
    this.#ports = ports;
    this.#changed = changed;
    this.#all = config.float?.tracks ?? [];
    this.#kept = new Kept(join(ports.paths.run, 'modules', `${config.name}.tracks`), keptSchema);
  }

  /** With `resumes`, the former states apply and a new track begins as up, so that nothing moves without a failure. */
  start(resumes: boolean): void {
    const former = this.#kept.read() ?? [];
    for (const { name } of resumes ? this.#all : []) {
      const { state = 'up', why = '' } = former.find((one) => one.name === name) ?? {};
      this.#states.set(name, { state, why });
    }
    for (const { name } of [...former, ...this.#all]) this.#alert(name);
    this.#keep();
    this.#polls = this.#all.map((track) => this.#watch(track));
  }

  status(): readonly TrackStatus[] {
    return this.#all.map(({ name, weight }) => {
      const { state, why } = this.#of(name);
      return { name, state, weight, why };
    });
  }

  abandon(): void {
    for (const poll of this.#polls) void poll.stop();
  }

  /** Ends the alerts of a module that has stopped. */
  forget(): void {
    this.#states.clear();
    for (const { name } of this.#all) this.#alert(name);
    keepForNext(this.#config.name, this.#ports.alert, () => this.#kept.remove());
  }

  #of(name: string): TrackState {
    return this.#states.get(name) ?? untried;
  }

  #watch(track: TrackConfig): Poll {
    const { name, kind, intervalMs, timeoutMs, rise, fall } = track;
    const { state } = this.#of(name);
    // A check that cannot tell leaves the state as it is, but the election waits for a first one.
    const isUntried = (): boolean => this.#of(name).state === 'init';
    return startPolling({
      intervalMs,
      timeoutMs,
      failures: fall,
      successes: rise,
      // The first result decides by itself.
      initial: { state, failed: isUntried() ? fall - 1 : 0 },
      promptly: true,
      onTimeout: kind === 'unit' ? 'nothing' : 'fail',
      load: lastChance,
      timers: systemTimers,
      probe: (signal) =>
        this.#look(track, signal).catch((error: unknown) =>
          isUntried() ? messageOf(error) : undefined,
        ),
      onState: (now, why) => this.#take(name, { state: now, why: now === 'up' ? '' : why }),
      onWarn: (why) => {
        if (why !== null && isUntried()) this.#take(name, { state: 'down', why });
      },
    });
  }

  /** Resolves with null or the reason of a failure. Rejects if it cannot tell. */
  async #look(track: TrackConfig, signal: AbortSignal): Promise<string | null> {
    const { name, kind, target } = track;
    if (kind === 'interface') {
      const isUp = this.#ports.links.devices().some((one) => one.up && one.name === target);
      return isUp ? null : `${target} has no link`;
    }
    // A command that cannot be killed is not started a second time.
    let group = this.#running.get(name);
    if (group === undefined) {
      group = startTrack(this.#config, this.#ports, track);
      this.#running.set(name, group);
      void group.ended.then(() => this.#running.delete(name));
    }
    const { pid } = group;
    const kill = (): void => void (pid !== null && signalGroup(pid, 'SIGKILL'));
    signal.addEventListener('abort', kill);
    const end = await Promise.race([group.ended, once(signal, 'abort').then(() => null)]);
    signal.removeEventListener('abort', kill);
    // Otherwise, the next check would find the dying command, and count it a second time.
    if (end === null) await within(dyingMs, group.ended, () => null);
    if (end?.error) throw new Error(end.error);
    if (end?.exit === insecureExit && this.#config.float?.scriptSecurity)
      return 'it is not run, because users other than root can change its program';
    if (kind === 'exec' || end?.exit === 0) return failureOf(end);
    if (end?.exit === 3 || end?.exit === 4) return `${target} is not active`;
    throw new Error(`systemd does not tell the state of ${target}`);
  }

  #take(name: string, now: TrackState): void {
    if (now.state === this.#of(name).state) return;
    this.#states.set(name, now);
    this.#keep();
    const text = `the track ${name} is ${now.state}${now.why && `: ${now.why}`}`;
    this.#ports.record('check', text, { track: name, state: now.state });
    this.#changed();
    this.#alert(name);
  }

  #keep(): void {
    keepForNext(this.#config.name, this.#ports.alert, () => this.#kept.write([...this.status()]));
  }

  #alert(name: string): void {
    const { state, why } = this.#of(name);
    const module = this.#config.name;
    const id = alertId('track', { module, name });
    this.#ports.alert(id, state === 'down', 'warning', trackError(module, { name, why }).message);
  }
}
