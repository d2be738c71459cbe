/**
 * Rehearses a takeover on a secondary (docs/decisions/a-rehearsal-runs-on-overlays.md). No takeover waits for anything
 * in this file: the engine ends its pause by itself, and kills the sandbox.
 */
import { freemem, networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { engineStatus } from '../../native/engine-status.ts';
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { DrillReport } from '../../contract/protection.ts';
import { type ErrorCode, HoldfastError } from '../../errors.ts';
import { scriptTimeoutMs } from '../../module/scripts.ts';
import { openSandbox, type Sandbox } from '../../native/sandbox.ts';
import type { Paths } from '../../system/paths.ts';
import { within } from '../../system/time-limit.ts';
import { packageRoot } from '../../system/version.ts';
import type { Hosted } from '../hosted-module.ts';
import { controlSocket, type EngineAccess, type EngineClient } from '../mirror/engine/process.ts';
import { engineFolder } from '../mirror/ports.ts';
import type { RehearsalOrder, RehearsalResult } from './rehearsal-steps.ts';

export interface RehearsalPorts {
  readonly paths: Paths;
  readonly node: string;
  readonly engine: Pick<EngineAccess, 'connect'>;
  readonly hosted: (module: string) => Pick<Hosted, 'config' | 'status'>;
}

/** The version of the control socket that added `pause`. */
const sinceVersion = 5;
/** The time for the pause to begin and the view to be made, in addition to the module's limit. */
const setupMs = 60_000;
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

function interrupted(pause: string): RehearsalResult {
  const reason = { code: interruptions[pause] ?? 'HF-DRILL-013', values: {} };
  return { outcome: 'interrupted', recoveryMs: null, reason, log: [] };
}

async function pauseOf(engine: EngineClient): Promise<string> {
  const status = await engine.request('status', []).catch(() => ({}));
  return engineStatus(status).pause ?? 'none';
}

/** Throws HF-DRILL-001 unless the module is fit. */
function orderFor({ paths, node }: RehearsalPorts, config: ModuleConfig): RehearsalOrder {
  const { name, drill, rfs, ready, user } = config;
  if (drill === undefined || rfs === null || user === null) {
    throw new HoldfastError('HF-DRILL-001', { module: name });
  }
  return {
    paths,
    module: { name, node, vars: { ...user.vars, HOLDFAST_DRILL: '1' } },
    drill,
    ready,
    scriptTimeoutMs: scriptTimeoutMs(user, false),
    dirs: rfs.directories.map(({ dir }) => dir),
  };
}

function sandboxFor(config: ModuleConfig, { paths, dirs, drill }: RehearsalOrder): Sandbox {
  const own = Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .flatMap(({ internal, address }) => (internal || address.startsWith('fe80:') ? [] : [address]));
  const { scratch } = drill;
  return openSandbox({
    command: [process.execPath, join(packageRoot, 'dist/programs/rehearsal.js')],
    dirs,
    state: engineFolder(paths, config.name),
    addresses: [...new Set([...virtualAddrsOf(config), ...own])],
    memoryBytes: Math.ceil(freemem() / 2),
    scratch: scratch === undefined ? null : join(scratch, `holdfast-rehearsal-${config.name}`),
  });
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
  if (answer === null || pause !== 'held') return interrupted(pause);
  sandbox.end();
  // The next rehearsal may follow at once.
  for (let leftMs = endMs; leftMs > 0 && (await pauseOf(engine)) === 'held'; leftMs -= lookMs) {
    await delay(lookMs);
  }
  return JSON.parse(answer) as RehearsalResult;
}

export class Rehearsals {
  readonly #ports: RehearsalPorts;
  /** The modules of whose last sandbox something is left. */
  readonly #running = new Set<string>();

  constructor(ports: RehearsalPorts) {
    this.#ports = ports;
  }

  /** Resolves with the report, whatever its outcome. Throws HF-DRILL-001 to -005 if no rehearsal can begin. */
  async run(module: string): Promise<DrillReport> {
    const { node } = this.#ports;
    const hosted = this.#ports.hosted(module);
    const order = orderFor(this.#ports, hosted.config);
    const { state, replica } = hosted.status();
    const where = { module, node };
    const { state: copy, controlHighest = 1 } = engineStatus(replica?.engine);
    if (state !== 'SECOND' || copy !== 'in_sync') {
      throw new HoldfastError('HF-DRILL-002', where);
    }
    if (controlHighest < sinceVersion) {
      throw new HoldfastError('HF-DRILL-003', where);
    }
    if (this.#running.has(module)) throw new HoldfastError('HF-DRILL-004', where);
    const beganWallMs = Date.now();
    const sandbox = sandboxFor(hosted.config, order);
    this.#running.add(module);
    const ended = sandbox.ended.finally(() => this.#running.delete(module));
    const [result] = await Promise.allSettled([this.#inSandbox(sandbox, order)]);
    sandbox.end();
    const reason = await within(endMs, ended, () => null);
    if (reason !== null) throw new HoldfastError('HF-DRILL-005', { module, reason });
    if (result.status === 'rejected') throw result.reason;
    return { ...where, kind: 'rehearsal', beganWallMs, endedWallMs: Date.now(), ...result.value };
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
