/** Carries out what core/recovery/reboot.ts decides about reboots of this server, and tells people why there was one. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { alertId } from '../../messages/alert-ids.ts';
import type { ModuleConfig } from '../../config/model.ts';
import {
  beginReboots,
  type Reboot,
  rebootBefore,
  rebootDeadline,
  type RebootEffect,
  type RebootEvent,
  type RebootRecord,
  type RebootState,
  stepReboots,
  stepsLeft,
} from '../../core/recovery/reboot.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { Paths } from '../../system/paths.ts';
import { timerMs } from '../../system/timers.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { Hosted } from '../hosted-module.ts';
import { leaveServer } from '../evacuation.ts';
import { openPower } from './system-reboot.ts';
import { Kept } from '../state/runtime.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';
import { asReason, causeOf, isReason, type Why, withCauses } from '../../messages/reason.ts';
import { sentenceOf } from '../../messages/wording.ts';

export interface RebootPorts {
  readonly paths: Paths;
  readonly nowMs: () => number;
  readonly alerts: Pick<Alerts, 'set' | 'clear'>;
  /** Resolves when the messages that are due have been delivered, or after this time. */
  readonly sendAlerts: (limitMs: number) => Promise<void>;
  readonly modules: () => Iterable<readonly [string, Hosted]>;
  /** Cancels starts that are still to come. */
  readonly cancelStarts: () => void;
  readonly record: (module: string | null, text: string) => void;
  /** Resolves when all events and messages so far have been written. */
  readonly told: () => Promise<unknown>;
}

const ms = z.number();
const recordSchema: z.ZodType<RebootRecord> = z.object({
  boot: z.string(),
  former: z.string(),
  isOpen: z.boolean(),
  ranMs: ms,
  atMs: ms,
  gaveUp: z.boolean(),
  reboots: z.array(
    z.object({
      boot: z.string(),
      ranMs: ms,
      wallMs: ms,
      module: z.string().nullable(),
      cause: z.string(),
      limits: z.object({
        max: z.int(),
        withinMs: ms,
        graceMs: ms,
        last: z.enum(['none', 'reset', 'panic']),
      }),
    }),
  ),
});

const kind: StoreKind<RebootRecord> = {
  kind: 'reboots',
  version: 1,
  parse: (content) => recordSchema.parse(content),
};

/** How often to check whether the configurations have changed. */
const lookMs = 1000;
/** How long the end of the agent may wait for the disk. */
const endMs = 2000;
/** How long a reboot waits for its own alert to be delivered. */
const sendMs = 5000;

type Untimed<E> = E extends RebootEvent ? Omit<E, 'nowMs'> : never;

export class Reboots {
  readonly #ports: RebootPorts;
  /** The same record in /run, for the next agent: it is written at once, even if the disk does not answer. */
  readonly #kept: Kept<RebootRecord>;
  readonly #file: DurableFile<RebootRecord>;
  #state: RebootState;
  /** What the previous agent or boot has left to do. */
  #left: readonly RebootEffect[];
  #written: Promise<unknown> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;

  private constructor(
    ports: RebootPorts,
    kept: Kept<RebootRecord>,
    file: DurableFile<RebootRecord>,
    [state, left]: ReturnType<typeof beginReboots>,
  ) {
    this.#ports = ports;
    this.#kept = kept;
    this.#file = file;
    this.#state = state;
    this.#left = left;
  }

  static async open(ports: RebootPorts): Promise<Reboots> {
    const { paths, nowMs } = ports;
    const { file, stored } = await DurableFile.open(join(paths.state, 'reboots.json'), kind);
    const kept = new Kept(join(paths.run, 'reboots'), recordSchema);
    const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
    const left = kept.read();
    const now = { boot, nowMs: nowMs(), wallMs: Date.now() };
    const reboots = new Reboots(ports, kept, file, beginReboots(stored.value, left, now));
    const before = left?.boot === boot ? null : reboots.#before;
    if (before !== null) ports.record(before.module, textOf(before));
    return reboots;
  }

  /** Call this when the modules are known. If the previous agent was rebooting the server, that continues. */
  start(): void {
    this.#perform(this.#left);
    this.#left = [];
    this.#look();
    setInterval(() => this.#look(), lookMs).unref();
  }

  /** The server is about to reboot, so nothing should be started. */
  get isUnderWay(): boolean {
    return this.#state.phase !== 'idle';
  }

  /** Holdfast ended the previous boot: modules that were running start again, whatever their `boot` says. */
  get hasRebooted(): boolean {
    return this.#before !== null;
  }

  get #before(): Reboot | null {
    return rebootBefore(this.#state.record, this.#ports.nowMs());
  }

  /** Reboots the server for a module that has stopped, unless there were too many reboots already. */
  want({ name: module, service }: ModuleConfig, by: Why): void {
    const power = openPower();
    // The name of the rule says nothing that the check does not say.
    const isOfCheck = withCauses(by).some((one) => isReason(one, 'ruleResource'));
    const cause = sentenceOf(isOfCheck ? causeOf(asReason(by)) : by);
    if (typeof power === 'string') return this.#refuse(module, cause, power);
    this.#take({ kind: 'want', module, cause, wallMs: Date.now(), limits: service.reboot });
  }

  /** An operator has given an order for a module, so that its reboots no longer count. */
  order(module: string): void {
    this.#ports.alerts.clear(alertId('reboot', { module }));
    this.#ports.alerts.clear(alertId('rebootFailed'));
    this.#take({ kind: 'order', module });
    this.#tell();
  }

  /** Says why the server was restarted, for as long as that counts. */
  why(): readonly string[] {
    const before = this.#before;
    return before === null ? [] : [textOf(before)];
  }

  /** The agent ends in an orderly way. What is left of a reboot is left to another process. */
  async end(): Promise<void> {
    const { phase } = this.#state;
    const power = openPower();
    const isOrdered = phase !== 'idle' && phase !== 'recording' && phase !== 'leaving';
    if (isOrdered && typeof power !== 'string') {
      power.leave(stepsLeft(this.#state, this.#ports.nowMs()));
    }
    clearTimeout(this.#timer);
    this.#take({ kind: 'end' });
    const late = new Promise((resolve) => setTimeout(resolve, endMs).unref());
    await Promise.race([this.#written, late]);
  }

  #look(): void {
    const armed = [...this.#ports.modules()].some(
      ([, { config }]) => config.service.automaticReboot,
    );
    this.#take({ kind: 'armed', on: armed });
    this.#tell();
  }

  #tell(): void {
    const [text] = this.why();
    this.#ports.alerts.set(alertId('rebooted'), text !== undefined, 'warning', text ?? '');
  }

  #take(event: Untimed<RebootEvent>): void {
    const nowMs = this.#ports.nowMs();
    const [state, effects] = stepReboots(this.#state, { ...event, nowMs } as RebootEvent);
    this.#state = state;
    this.#perform(effects);
  }

  #perform(effects: readonly RebootEffect[]): void {
    for (const effect of effects) {
      switch (effect.kind) {
        case 'write':
          this.#write(effect.record);
          break;
        case 'tell': {
          const { module, cause } = effect.reboot;
          const text = `this server reboots: ${cause}`;
          this.#ports.alerts.set(alertId('rebooting'), true, 'critical', text);
          this.#ports.record(module, text);
          break;
        }
        case 'leave':
          this.#leave(effect.byMs);
          break;
        case 'reboot': {
          this.#ports.record(null, `rebooting this server: ${effect.way}`);
          this.#reboot(effect.way);
          break;
        }
        case 'refuse':
          this.#ports.alerts.clear(alertId('rebooting'));
          this.#refuse(effect.module, effect.cause, effect.why);
          break;
        case 'failed': {
          const error = new HoldfastError('HF-AGENT-051', { cause: effect.reboot.cause });
          this.#ports.alerts.clear(alertId('rebooting'));
          this.#ports.alerts.set(alertId('rebootFailed'), true, 'critical', textOfError(error));
          break;
        }
      }
    }
    this.#arm();
  }

  #write(record: RebootRecord): void {
    try {
      this.#kept.write(record);
    } catch {
      // The next agent then begins with the record on disk.
    }
    const writing = this.#file.write(record);
    this.#written = writing;
    void writing.then(({ ok }) => ok && this.#take({ kind: 'stored', record }));
    void Promise.all([writing, this.#ports.told()]).then(([{ ok }]) =>
      this.#take({ kind: 'written', record, ok }),
    );
  }

  #leave(byMs: number): void {
    const { modules, nowMs, cancelStarts, sendAlerts } = this.#ports;
    cancelStarts();
    const all = [...modules()].map(([, hosted]) => hosted);
    const sent = sendAlerts(Math.min(sendMs, byMs - nowMs()));
    void Promise.all([leaveServer(all, nowMs(), byMs), sent]).then(() =>
      this.#take({ kind: 'left' }),
    );
  }

  #reboot(way: Extract<RebootEffect, { kind: 'reboot' }>['way']): void {
    const power = openPower();
    try {
      if (typeof power !== 'string') power.reboot(way);
    } catch (error) {
      this.#ports.record(null, `${way}: ${messageOf(error)}`);
    }
  }

  #refuse(module: string, cause: string, why: string): void {
    const error = new HoldfastError('HF-AGENT-050', { module, why, cause });
    this.#ports.alerts.set(alertId('reboot', { module }), true, 'critical', textOfError(error));
    this.#ports.record(module, error.line());
  }

  #arm(): void {
    clearTimeout(this.#timer);
    const at = rebootDeadline(this.#state);
    if (at === null) return;
    const waitMs = timerMs(at - this.#ports.nowMs());
    this.#timer = setTimeout(() => this.#take({ kind: 'tick' }), waitMs);
  }
}

const textOfError = (error: HoldfastError): string => `${error.line()}. ${error.hint}`;

function textOf({ wallMs, cause }: Reboot): string {
  const at = new Date(wallMs);
  const [hours, minutes] = [at.getHours(), at.getMinutes()].map((one) => `${one}`.padStart(2, '0'));
  return `restarted by Holdfast at ${hours}:${minutes}: ${cause}`;
}
