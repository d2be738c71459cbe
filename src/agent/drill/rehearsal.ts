/**
 * Rehearses a takeover on a secondary (docs/decisions/a-rehearsal-runs-on-overlays.md). No takeover
 * waits for anything in this file: the engine ends the view by itself, and the sandbox with it.
 * Without replicated directories, there is no engine, and the first change of phase ends it.
 */
import type { ModuleConfig } from '../../config/model.ts';
import { volumesOf } from '../../config/volumes.ts';
import type { DrillReport } from '../../contract/protection.ts';
import { type ErrorCode, HoldfastError, messageOf } from '../../errors.ts';
import { type Reason, reason } from '../../messages/reason.ts';
import { engineStatus } from '../../native/engine-status.ts';
import type { Sandbox } from '../../native/sandbox.ts';
import { viewsSinceVersion } from '../../native/view.ts';
import type { Paths } from '../../system/paths.ts';
import { within } from '../../system/time-limit.ts';
import type { Journal } from '../journal/journal.ts';
import type { Hosted } from '../hosted-module.ts';
import { controlSocket, type EngineAccess } from '../mirror/engine/process.ts';
import { orderFor, type RehearsalOptions, sandboxFor, setupMs, unitsOrderFor } from './orders.ts';
import type { RehearsalOrder, RehearsalResult } from './rehearsal-steps.ts';

export interface RehearsalPorts {
  readonly paths: Paths;
  readonly node: string;
  /** @deprecated A view reaches the engine by itself. */
  readonly engine: Pick<EngineAccess, 'connect'>;
  readonly hosted: (module: string) => Pick<Hosted, 'config' | 'status'>;
  readonly journal?: Pick<Journal, 'onEvent'>;
}

export type { RehearsalOptions };

const endMs = 10_000;

/** Why a rehearsal has no result, by the error of its view. A later one may have more luck. */
const interruptions: Partial<Record<ErrorCode, ErrorCode>> = {
  'HF-BACKUP-101': 'HF-DRILL-009',
  'HF-BACKUP-103': 'HF-DRILL-021',
  'HF-BACKUP-104': 'HF-DRILL-013',
  'HF-BACKUP-106': 'HF-DRILL-009',
  'HF-BACKUP-107': 'HF-DRILL-011',
  'HF-BACKUP-108': 'HF-DRILL-010',
  'HF-BACKUP-109': 'HF-DRILL-010',
  'HF-BACKUP-401': 'HF-DRILL-021',
};

const unfinished = (why: Reason): RehearsalResult => ({
  outcome: 'interrupted',
  recoveryMs: null,
  reason: why,
  log: [],
});

/**
 * Waits until nothing is left of a sandbox. Returns why its answer does not count, or null. Throws
 * HF-DRILL-005 if it could not be made.
 */
async function whyVoid(module: string, sandbox: Sandbox): Promise<Reason | null> {
  let fault = await sandbox.ended;
  try {
    await sandbox.view?.ended;
  } catch (error) {
    fault = messageOf(error);
    const code = error instanceof HoldfastError && interruptions[error.code as ErrorCode];
    if (code) return { code, values: { reason: fault } };
  }
  if (fault !== null) throw new HoldfastError('HF-DRILL-005', { module, reason: fault });
  return null;
}

export class Rehearsals {
  readonly #ports: RehearsalPorts;
  /** The modules of whose last sandbox something is left. */
  readonly #running = new Set<string>();

  constructor(ports: RehearsalPorts) {
    this.#ports = ports;
  }

  /** Resolves with the report, whatever its outcome. Throws HF-DRILL-001 to -005 if no rehearsal can begin. */
  async run(module: string, options: RehearsalOptions = {}): Promise<DrillReport> {
    const { config } = this.#ports.hosted(module);
    const order = orderFor(this.#ports, config);
    const beganWallMs = Date.now();
    const units = await unitsOrderFor(config, options);
    this.#checkStandby(module);
    const result =
      units !== null && 'code' in units
        ? unfinished(units)
        : await this.#confine(config, { ...order, ...(units && { units }) }, options.signal);
    const { node } = this.#ports;
    return { module, node, kind: 'rehearsal', beganWallMs, endedWallMs: Date.now(), ...result };
  }

  #checkStandby(module: string): void {
    const hosted = this.#ports.hosted(module);
    const { state, replica } = hosted.status();
    const where = { module, node: this.#ports.node };
    const { state: copy, controlHighest = 1 } = engineStatus(replica?.engine);
    const hasCopy = hosted.config.rfs !== null;
    if (state !== 'SECOND' || (hasCopy && copy !== 'in_sync'))
      throw new HoldfastError('HF-DRILL-002', where);
    if (hasCopy && controlHighest < viewsSinceVersion)
      throw new HoldfastError('HF-DRILL-003', where);
    if (this.#running.has(module)) throw new HoldfastError('HF-DRILL-004', where);
  }

  async #confine(
    config: ModuleConfig,
    order: RehearsalOrder,
    signal = new AbortController().signal,
  ): Promise<RehearsalResult> {
    const { name: module, rfs } = config;
    const gaveWay = unfinished(reason('HF-DRILL-018'));
    if (signal.aborted) return gaveWay;
    const control = controlSocket(order.paths, module);
    const view = { module, control, volumes: volumesOf(config), withLocalFiles: true };
    const sandbox = sandboxFor(config, order, rfs === null ? {} : { view });
    signal.addEventListener('abort', () => sandbox.end());
    this.#running.add(module);
    void sandbox.ended.then(() => this.#running.delete(module));
    const result = await this.#whileStandby(sandbox, order).finally(() => sandbox.end());
    const why = await within(endMs, whyVoid(module, sandbox), () => null);
    if (signal.aborted) return gaveWay;
    return why === null ? result : unfinished(why);
  }

  async #whileStandby(sandbox: Sandbox, order: RehearsalOrder): Promise<RehearsalResult> {
    let cause = 'exit';
    const unsubscribe = this.#ports.journal?.onEvent(({ module, kind }) => {
      if (module !== order.module.name || kind !== 'transition' || sandbox.view) return;
      cause = 'takeover';
      sandbox.end();
    });
    const running = sandbox.pid.then(() => sandbox.run(JSON.stringify(order)));
    const answer = await within(order.drill.timeoutMs + setupMs, running, () => null).finally(
      unsubscribe,
    );
    if (answer !== null) return JSON.parse(answer) as RehearsalResult;
    return unfinished(reason(cause === 'exit' ? 'HF-DRILL-013' : 'HF-DRILL-009'));
  }
}
