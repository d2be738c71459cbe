/** Runs the tracks of a module, and keeps their states for the next agent. */
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import { alertId } from '../../messages/alert-ids.ts';
import type { TrackConfig } from '../../config/float-model.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { TrackStatus } from '../../contract/float.ts';
import { stepTrack, type Track, untried } from '../../core/farm/tracks.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { type Group, signalGroup } from '../../module/process.ts';
import type { ScriptPorts } from '../app/scripts.ts';
import type { Links } from '../network/interfaces.ts';
import { keepForNext, Kept } from '../state/runtime.ts';
import { endOf, failureOf, startProgram } from './programs.ts';

export interface TrackPorts extends ScriptPorts {
  readonly links: Pick<Links, 'devices' | 'subscribe'>;
  readonly alert: Parameters<typeof keepForNext>[1];
}

const keptSchema = z.array(
  z.object({ name: z.string(), state: z.enum(['init', 'up', 'down']), why: z.string() }),
);

/** The command is not an argument, or `pgrep -f` would find its own shell. */
const evaluate = 'eval "$HOLDFAST_TRACK"';
const shellOf = {
  unit: 'exec systemctl is-active --quiet -- "$HOLDFAST_TRACK"',
  root: evaluate,
  user: `exec setpriv --reuid="$1" --regid="$(id -g -- "$1")" --init-groups /bin/sh -c '${evaluate}'`,
};

export const trackError = (module: string, { name, why }: Pick<TrackStatus, 'name' | 'why'>) =>
  new HoldfastError('HF-FLOATING-010', { module, name, reason: why });

export class Tracks {
  readonly #config: ModuleConfig;
  readonly #ports: TrackPorts;
  readonly #changed: () => void;
  readonly #all: readonly TrackConfig[];
  readonly #kept: Kept<z.infer<typeof keptSchema>>;
  readonly #states = new Map<string, Track>();
  readonly #running = new Map<string, Group>();
  #isOver = false;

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
      this.#states.set(name, { state, why, against: 0 });
    }
    for (const { name } of [...former, ...this.#all]) this.#alert(name);
    this.#keep();
    for (const track of this.#all) void this.#watch(track);
  }

  status(): readonly TrackStatus[] {
    return this.#all.map(({ name, weight }) => {
      const { state, why } = this.#of(name);
      return { name, state, weight, why };
    });
  }

  abandon(): void {
    this.#isOver = true;
    for (const { pid } of this.#running.values()) if (pid !== null) signalGroup(pid, 'SIGKILL');
  }

  /** Ends the alerts of a module that has stopped. */
  forget(): void {
    this.#states.clear();
    for (const { name } of this.#all) this.#alert(name);
    keepForNext(this.#config.name, this.#ports.alert, () => this.#kept.remove());
  }

  #of(name: string): Track {
    return this.#states.get(name) ?? untried;
  }

  async #watch(track: TrackConfig): Promise<void> {
    while (!this.#isOver) {
      const next = delay(track.intervalMs, null, { ref: false });
      try {
        this.#take(track, await this.#look(track));
      } catch (error) {
        if (this.#of(track.name).state === 'init') this.#take(track, messageOf(error));
      }
      await next;
    }
  }

  /** Resolves with null or the reason of a failure. Rejects if it cannot tell, which leaves the state as it is. */
  async #look({ name, kind, target, user, timeoutMs }: TrackConfig): Promise<string | null> {
    if (kind === 'interface') {
      const isUp = this.#ports.links.devices().some((one) => one.up && one.name === target);
      return isUp ? null : `${target} has no link`;
    }
    // A command that cannot be killed is not started a second time.
    let group = this.#running.get(name);
    if (group === undefined) {
      const script = shellOf[kind === 'unit' ? kind : user === null ? 'root' : 'user'];
      const words = ['/bin/sh', '-c', script, 'sh', user ?? ''] as const;
      group = startProgram(this.#config, this.#ports, words, { env: { HOLDFAST_TRACK: target } });
      this.#running.set(name, group);
      void group.ended.then(() => this.#running.delete(name));
    }
    const end = await endOf(group, timeoutMs);
    if (end?.error) throw new Error(end.error);
    if (kind === 'exec' || end?.exit === 0) return failureOf(end);
    if (end?.exit === 3 || end?.exit === 4) return `${target} is not active`;
    throw new Error(`systemd does not tell the state of ${target}`);
  }

  #take(track: TrackConfig, failure: string | null): void {
    if (this.#isOver) return;
    const { name } = track;
    const before = this.#of(name);
    const now = stepTrack(before, failure, track);
    this.#states.set(name, now);
    if (now.state === before.state) return;
    this.#keep();
    const text = `the track ${name} is ${now.state}${failure === null ? '' : `: ${failure}`}`;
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
