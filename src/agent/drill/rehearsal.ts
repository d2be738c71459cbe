/**
 * Rehearses a takeover on a secondary (docs/decisions/a-rehearsal-runs-on-overlays.md). No takeover waits for anything
 * in this file: the engine ends its pause by itself, and kills the sandbox. Without replicated
 * directories, there is no engine, and the first change of phase ends it.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { ModuleConfig } from '../../config/model.ts';
import type { DrillReport } from '../../contract/protection.ts';
import { type ErrorCode, HoldfastError } from '../../errors.ts';
import { type Reason, reason } from '../../messages/reason.ts';
import { engineStatus } from '../../native/engine-status.ts';
import type { Sandbox } from '../../native/sandbox.ts';
import type { Paths } from '../../system/paths.ts';
import { within } from '../../system/time-limit.ts';
import type { Journal } from '../history/journal.ts';
import type { Hosted } from '../hosted-module.ts';
import { controlSocket, type EngineAccess, type EngineClient } from '../mirror/engine/process.ts';
import { orderFor, type RehearsalOptions, sandboxFor, setupMs, unitsOrderFor } from './orders.ts';
import type { RehearsalOrder, RehearsalResult } from './rehearsal-steps.ts';

export interface RehearsalPorts {
  readonly paths: Paths;
  readonly node: string;
  readonly engine: Pick<EngineAccess, 'connect'>;
  readonly hosted: (module: string) => Pick<Hosted, 'config' | 'status'>;
  readonly journal?: Pick<Journal, 'onEvent'>;
}

export type { RehearsalOptions };

/** The version of the control socket that added `pause`. */
const sinceVersion = 5;
const endMs = 10_000;
const lookMs = 20;

/** Why a rehearsal has no result, by the state of the engine's pause. */
const interruptions: Readonly<Record<string, ErrorCode>> = {
  none: 'HF-DRILL-009',
  takeover: 'HF-DRILL-009',
  journal: 'HF-DRILL-010',
  resync: 'HF-DRILL-011',
  failure: 'HF-DRILL-011',
};

const unfinished = (why: Reason): RehearsalResult => ({
  outcome: 'interrupted',
  recoveryMs: null,
  reason: why,
  log: [],
});

const interrupted = (pause: string): RehearsalResult =>
  unfinished({ code: interruptions[pause] ?? 'HF-DRILL-013', values: {} });

async function pauseOf(engine: EngineClient): Promise<string> {
  const status = await engine.request('status', []).catch(() => ({}));
  return engineStatus(status).pause ?? 'none';
}

async function whilePaused(
  engine: EngineClient,
  sandbox: Sandbox,
  order: RehearsalOrder,
): Promise<RehearsalResult> {
  await engine.request('pause', [
    ['pid', String(await sandbox.pid)],
    ['owner', String(process.pid)],
    ['backlog', String(order.drill.backlogBytes)],
    ['ms', String(order.drill.timeoutMs + setupMs)],
  ]);
  let pause: string;
  while ((pause = await pauseOf(engine)) === 'asked') await delay(lookMs);
  if (pause !== 'held') return interrupted(pause);
  const answer = await sandbox.run(JSON.stringify(order));
  // A result counts only if the files have not changed beneath the application.
  pause = await pauseOf(engine);
  if (pause !== 'held') return interrupted(pause);
  sandbox.end();
  // The next rehearsal may follow at once.
  for (let leftMs = endMs; leftMs > 0 && (await pauseOf(engine)) === 'held'; leftMs -= lookMs) {
    await delay(lookMs);
  }
  return answer === null ? interrupted('exit') : (JSON.parse(answer) as RehearsalResult);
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
    if (hasCopy && controlHighest < sinceVersion) throw new HoldfastError('HF-DRILL-003', where);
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
    const sandbox = sandboxFor(config, order);
    signal.addEventListener('abort', () => sandbox.end());
    this.#running.add(module);
    const ended = sandbox.ended.finally(() => this.#running.delete(module));
    const [result] = await Promise.allSettled([
      rfs === null ? this.#whileStandby(sandbox, order) : this.#inSandbox(sandbox, order),
    ]);
    sandbox.end();
    const fault = await within(endMs, ended, () => null);
    if (signal.aborted) return gaveWay;
    if (fault !== null) throw new HoldfastError('HF-DRILL-005', { module, reason: fault });
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  }

  async #whileStandby(sandbox: Sandbox, order: RehearsalOrder): Promise<RehearsalResult> {
    let cause = 'exit';
    const unsubscribe = this.#ports.journal?.onEvent(({ module, kind }) => {
      if (module !== order.module.name || kind !== 'transition') return;
      cause = 'takeover';
      sandbox.end();
    });
    const running = sandbox.pid.then(() => sandbox.run(JSON.stringify(order)));
    const answer = await within(order.drill.timeoutMs + setupMs, running, () => null).finally(
      unsubscribe,
    );
    return answer === null ? interrupted(cause) : (JSON.parse(answer) as RehearsalResult);
  }

  async #inSandbox(sandbox: Sandbox, order: RehearsalOrder): Promise<RehearsalResult> {
    const { name } = order.module;
    // A worker that is killed cannot end the sandbox, and the next one knows nothing of the pause.
    const options = { name, onClosed: () => sandbox.end() };
    const engine = await this.#ports.engine.connect(controlSocket(order.paths, name), options);
    const limitMs = order.drill.timeoutMs + setupMs;
    try {
      return await within(limitMs, whilePaused(engine, sandbox, order), () =>
        interrupted('timeout'),
      );
    } finally {
      engine.close();
    }
  }
}
