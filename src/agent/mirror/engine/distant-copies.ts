/**
 * Reports the distant copies of a primary, according to its engine. Nothing waits for the copies, or for this
 * report.
 */
import { engineStatus } from '../../../native/engine-status.ts';
import { alertId } from '../../../messages/alert-ids.ts';
import type { ModuleConfig } from '../../../config/model.ts';
import { HoldfastError } from '../../../errors.ts';
import type { DistantStatus } from '../../../contract/agent.ts';
import { eventText, reasonText } from './events.ts';
import type { MirrorPorts } from '../ports.ts';
import type { EngineAnswer } from './process.ts';

/**
 * A copy that is disconnected for less than this causes no alert, because it may be reconnecting or
 * just starting.
 */
const graceMs = 10_000;

export class DistantCopies {
  readonly #ports: MirrorPorts;
  readonly #config: () => ModuleConfig;
  /** The reason that each copy's current alert gives for refusing it, by the number of the copy. */
  readonly #told = new Map<number, string>();
  readonly #lostSinceMs = new Map<number, number>();

  constructor(config: () => ModuleConfig, ports: MirrorPorts) {
    this.#config = config;
    this.#ports = ports;
  }

  /** Returns what the engine reports about each copy, in the order of the configuration. */
  status(values: EngineAnswer): readonly DistantStatus[] {
    return this.#ports.distantNames(this.#config()).map((node, index) => {
      const copy = engineStatus(values).distant[index] ?? {};
      const run = copy.resync ?? 0;
      const state = stateOf(copy.peer ?? '');
      return {
        node,
        state,
        reason: state === 'refused' ? this.#whyRefused(node, copy.reason ?? '').said : '',
        inSync: copy.insync === true,
        isKnown: copy.dirtyEverything !== true,
        lagBytes: copy.lagBytes ?? 0,
        lagMs: copy.lagMs ?? 0,
        resync:
          run === 0
            ? null
            : {
                kind: copy.resyncKind ?? '',
                leftBytes: copy.resyncLeft ?? 0,
                bytesPerS: copy.resyncRate ?? 0,
              },
        sentBytes: copy.sent ?? 0,
        diverted: copy.diverted ?? 0,
      };
    });
  }

  /** Handles an event of the engine. Returns false if the event does not concern a distant copy. */
  take(name: string, values: EngineAnswer): boolean {
    const number = values['distant'];
    if (number === undefined) return false;
    const node = this.#ports.distantNames(this.#config())[Number(number)] ?? `number ${number}`;
    const { state, reason = '' } = values;
    const said =
      name === 'peer' && state === 'refused'
        ? `refused: ${this.#whyRefused(node, reason).said}`
        : eventText(name, values);
    this.#ports.record('peer', `replication: distant copy ${node} ${said}`, values);
    return true;
  }

  /**
   * Returns why a copy is refused, according to the engine, and what an operator must do about it,
   * if anything.
   */
  #whyRefused(node: string, reason: string): { readonly said: string; readonly hint: string } {
    const codes = {
      fork: 'HF-MIRROR-027',
      epoch: 'HF-MIRROR-028',
      older: 'HF-MIRROR-063',
    } as const;
    const code = codes[reason as keyof typeof codes];
    if (code === undefined) return { said: reasonText(reason), hint: '' };
    const error = new HoldfastError(code, {
      module: this.#config().name,
      node,
      self: this.#ports.node,
    });
    return { said: error.line(), hint: `. ${error.hint}` };
  }

  /** Raises or clears the alerts that an operator needs while the application is running. */
  checkAlerts(values: EngineAnswer, serving: boolean): void {
    for (const [index, { node, state }] of this.status(values).entries()) {
      // While the engine does not answer, nothing is known about its copies.
      if (state === 'none' && serving) continue;
      this.#checkLost(index, node, serving && state === 'lost');
      const reason =
        state === 'refused' ? (engineStatus(values).distant[index]?.reason ?? '') : null;
      // An alert gives a single reason, so a different reason needs a new alert.
      if (this.#told.get(index) !== reason) this.#alert(node, 'distantRefused', false, '');
      if (reason === null) {
        this.#told.delete(index);
        continue;
      }
      this.#told.set(index, reason);
      const { said, hint } = this.#whyRefused(node, reason);
      // In these cases, the clients may be working with old data.
      const isCritical = reason === 'older' || reason === 'epoch';
      this.#alert(node, 'distantRefused', true, `is refused: ${said}${hint}`, isCritical);
    }
  }

  #checkLost(index: number, node: string, isLost: boolean): void {
    const nowMs = this.#ports.nowMs();
    const sinceMs = this.#lostSinceMs.get(index) ?? nowMs;
    if (isLost) this.#lostSinceMs.set(index, sinceMs);
    else this.#lostSinceMs.delete(index);
    const isLong = isLost && nowMs - sinceMs >= graceMs;
    this.#alert(node, 'distantLost', isLong, 'is not connected, and lacks more and more changes');
  }

  /** Clears what was reported about the copies, because a role begins or ends. */
  forget(): void {
    this.#told.clear();
    this.#lostSinceMs.clear();
    for (const node of this.#ports.distantNames(this.#config())) {
      for (const what of ['distantLost', 'distantRefused'] as const)
        this.#alert(node, what, false, '');
    }
  }

  #alert(
    node: string,
    what: 'distantLost' | 'distantRefused',
    on: boolean,
    message: string,
    isCritical = false,
  ): void {
    const { name } = this.#config();
    const id = alertId(what, { module: name, node });
    const severity = isCritical ? 'critical' : 'warning';
    this.#ports.alert(id, on, severity, `${name}: distant copy ${node} ${message}`);
  }
}

function stateOf(peer: string): DistantStatus['state'] {
  if (peer === '') return 'none';
  return peer === 'connected' || peer === 'refused' ? peer : 'lost';
}
