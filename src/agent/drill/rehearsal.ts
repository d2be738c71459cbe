/**
 * Rehearses a takeover on a secondary (docs/decisions/a-rehearsal-runs-on-overlays.md). No takeover waits for anything
 * in this file: the engine ends its pause by itself, and kills the sandbox. Without replicated
 * directories, there is no engine, and the first change of phase ends it.
 */
import { freemem } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { engineStatus } from '../../native/engine-status.ts';
import { virtualAddrsOf } from '../../config/conflicts.ts';
import { replicatedDirsOf } from '../../config/conflicts.ts';
import { leaderOf } from '../../config/dependencies.ts';
import type { ModuleConfig, ReadyConfig } from '../../config/model.ts';
import type { DrillReport } from '../../contract/protection.ts';
import { type ErrorCode, HoldfastError } from '../../errors.ts';
import { type Reason, reason } from '../../messages/reason.ts';
import { scriptTimeoutMs } from '../../module/scripts.ts';
import { openSandbox, type Sandbox } from '../../native/sandbox.ts';
import type { Paths } from '../../system/paths.ts';
import { within } from '../../system/time-limit.ts';
import { packageRoot } from '../../system/version.ts';
import type { Journal } from '../history/journal.ts';
import type { Hosted } from '../hosted-module.ts';
import { controlSocket, type EngineAccess, type EngineClient } from '../mirror/engine/process.ts';
import { engineFolder } from '../mirror/ports.ts';
import type { UseOrder } from './data-use.ts';
import type { RehearsalOrder, RehearsalResult } from './rehearsal-steps.ts';
import { drillOf, runsUnits } from './settings.ts';
import { surroundingsOf } from './surroundings.ts';
import type { UnitsOrder } from './unit-steps.ts';
import { ownInterfaces } from '../../system/own-interfaces.ts';

export interface RehearsalPorts {
  readonly paths: Paths;
  readonly node: string;
  readonly engine: Pick<EngineAccess, 'connect'>;
  readonly hosted: (module: string) => Pick<Hosted, 'config' | 'status'>;
  readonly journal?: Pick<Journal, 'onEvent'>;
}

export interface RehearsalOptions {
  /** Without it, no systemd is booted. */
  readonly use?: UseOrder;
  /** The folder of a staged change, which is applied to the view first. */
  readonly candidate?: string;
  /** A rehearsal of this module has passed before. */
  readonly hasPassed?: boolean;
  /** Why a failed start is known to be caused by the sandbox. */
  readonly obstacle?: string | null;
  readonly signal?: AbortSignal | undefined;
}

type Request = Omit<ReadyConfig, 'addr' | 'port' | 'path' | 'startTimeoutMs'> & { path?: string };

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

/** Throws HF-DRILL-001 unless the module is fit. */
function orderFor({ paths, node }: RehearsalPorts, config: ModuleConfig): RehearsalOrder {
  const { name, ready, user } = config;
  const drill = drillOf(config);
  if (drill === undefined || user === null) {
    throw new HoldfastError('HF-DRILL-001', { module: name });
  }
  return {
    paths,
    module: { name, node, vars: { ...user.vars, HOLDFAST_DRILL: '1' } },
    drill,
    ready,
    scriptTimeoutMs: scriptTimeoutMs(user, false),
    dirs: replicatedDirsOf(config),
  };
}

const memoryOf = ({ drill }: ModuleConfig): number =>
  drill?.memoryBytes ?? Math.ceil(freemem() / 2);

/** Returns what the sandbox must know about the units, or why they cannot be rehearsed. */
async function unitsOrderFor(
  config: ModuleConfig,
  options: RehearsalOptions,
): Promise<UnitsOrder | Reason | null> {
  const { use, candidate = null, hasPassed = false, obstacle = null } = options;
  if (use === undefined) return null;
  if (config.user?.vars['SERVICES'] === '' && config.rfs === null)
    return reason('HF-DRILL-014', { reason: 'it starts no unit, and the kernel does its work' });
  if (!runsUnits(config)) return null;
  const around = await surroundingsOf(use.units, virtualAddrsOf(config));
  if (around.obstacle !== null) return reason('HF-DRILL-014', { reason: around.obstacle });
  if (config.drill?.proof === true && use.dirs.length > 0 && use.reference === null)
    return reason('HF-DRILL-017');
  const leader = leaderOf(config);
  const doubt = around.doubt ?? (leader && `it needs the module ${leader}`) ?? obstacle;
  // The sandbox has no way to other machines, so it runs only the requests to this one.
  const own = ['localhost', '127.0.0.1', '::1', ...virtualAddrsOf(config)];
  const requests = config.checks.flatMap((one): Request[] => {
    if (!['prim', 'both'].includes(one.when) || one.action === 'noaction') return [];
    if (one.kind === 'script')
      return one.exec.startsWith('presets/') ? [{ ...one, path: one.exec }] : [];
    const isRequest = one.kind === 'tcp' || one.kind === 'http' || one.kind === 'greeting';
    return isRequest && own.includes(one.addr) ? [one] : [];
  });
  return {
    ...{
      use,
      candidate,
      hasPassed: hasPassed && obstacle === null,
      around: { ...around, doubt },
      memoryBytes: memoryOf(config),
    },
    requests: requests.map((one) => ({ addr: '', port: 0, path: '', startTimeoutMs: 0, ...one })),
  };
}

function sandboxFor(config: ModuleConfig, { paths, dirs, drill, units }: RehearsalOrder): Sandbox {
  const own = Object.values(ownInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .flatMap(({ internal, address }) => (internal || address.startsWith('fe80:') ? [] : [address]));
  const { scratch } = drill;
  return openSandbox({
    command: [process.execPath, join(packageRoot, 'dist/programs/rehearsal.js')],
    dirs,
    state: engineFolder(paths, config.name),
    addresses: [...new Set([...virtualAddrsOf(config), ...own])],
    memoryBytes: memoryOf(config),
    ...(units && { systemd: { limitMs: drill.timeoutMs + 2 * setupMs } }),
    scratch:
      scratch === undefined || dirs.length === 0
        ? null
        : join(scratch, `holdfast-rehearsal-${config.name}`),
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
