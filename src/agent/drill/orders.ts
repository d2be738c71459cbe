/** Derives from a module's configuration the sandbox of a rehearsal, and what it must do. */
import { freemem } from 'node:os';
import { join } from 'node:path';
import { replicatedDirsOf, virtualAddrsOf } from '../../config/conflicts.ts';
import { leaderOf } from '../../config/dependencies.ts';
import type { ModuleConfig, ReadyConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import { type Reason, reason } from '../../messages/reason.ts';
import { scriptTimeoutMs } from '../../module/scripts.ts';
import { openSandbox, type Sandbox, type SandboxOptions } from '../../native/sandbox.ts';
import { ownInterfaces } from '../../system/own-interfaces.ts';
import type { Paths } from '../../system/paths.ts';
import { packageRoot } from '../../system/version.ts';
import { engineFolder } from '../mirror/ports.ts';
import type { UseOrder } from '../../machine/data-use.ts';
import type { RehearsalOrder } from './rehearsal-steps.ts';
import { drillOf, runsUnits } from './settings.ts';
import { surroundingsOf } from './surroundings.ts';
import type { UnitsOrder } from './unit-steps.ts';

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

/** The time for the view and the sandbox to be made, in addition to the module's limit. */
export const setupMs = 60_000;

/** Throws HF-DRILL-001 unless the module is fit. */
export function orderFor(
  { paths, node }: { readonly paths: Paths; readonly node: string },
  config: ModuleConfig,
): RehearsalOrder {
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
export async function unitsOrderFor(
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
    if (!['prim', 'both'].includes(one.when) || (one.action === 'noaction' && !one.swaps))
      return [];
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

export function sandboxFor(
  config: ModuleConfig,
  { paths, dirs, drill, units }: RehearsalOrder,
  more: Partial<SandboxOptions> = {},
): Sandbox {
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
    ...more,
  });
}
