/** Puts servers back as they were before an archive was deployed. It never touches their data. */
import { createHash } from 'node:crypto';
import { leaveRunning } from '../../agent/watch/remove.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { packagedConfig } from '../../module/package.ts';
import type { Paths } from '../../system/paths.ts';
import { type Reach, statusOn, type Target } from './reach.ts';

/** How the change of one server is undone. */
export interface Change {
  readonly node: string;
  /** Digests of its userconfig.xml before and after. Any other is somebody else's later work. */
  readonly configs: readonly string[];
  readonly stop: boolean;
  readonly remove: boolean;
  /** The archive to install again, or null. */
  readonly former: Uint8Array | null;
  readonly start: boolean;
  /** True if the application ran before it had a module, and must keep running. */
  readonly isWatch: boolean;
}

export interface Site {
  readonly module: string;
  readonly on: Reach;
  /** The paths of this server, which only a module of `watch` needs. */
  readonly paths?: Paths | undefined;
}

export const digestOf = (data: string | Uint8Array): string =>
  createHash('sha256').update(data).digest('hex');

export const hasCode = (error: unknown, ...codes: readonly string[]): boolean =>
  error instanceof HoldfastError && codes.includes(error.code);

/** In this order, stopping the servers does not pass the service from one to the next. */
export function servingLast<T>(
  servers: readonly T[],
  statusOf: (server: T) => ModuleStatus | null | undefined,
): readonly T[] {
  const rank = (server: T): number => {
    const { state, float } = statusOf(server) ?? {};
    return Number(float?.role === 'holder' || state === 'PRIM' || state === 'ALONE');
  };
  return servers.toSorted((a, b) => rank(a) - rank(b));
}

export async function stopOn(server: Pick<Target, 'command'>, module: string): Promise<void> {
  await server.command(module, 'stop').catch((error: unknown) => {
    // A module that is missing, or whose configuration was refused, does not run.
    if (!hasCode(error, 'HF-AGENT-003', 'HF-AGENT-004')) throw error;
  });
}

/** Can be repeated. Returns the reason for each server that could not be put back. */
export async function undoChanges(
  { module, on, paths }: Site,
  changes: readonly Change[],
  tell: (exception: string) => void,
): Promise<ReadonlyMap<string, string>> {
  const left = new Map<string, string>();
  const onEach = async (
    some: readonly Change[],
    work: (server: Target, change: Change) => Promise<void>,
  ): Promise<void> => {
    for (const change of some.filter(({ node }) => !left.has(node))) {
      await on(change.node, (server) => work(server, change)).catch((cause: unknown) => {
        // Nothing can be done for a server that has left the cluster.
        if (!hasCode(cause, 'HF-API-007')) left.set(change.node, messageOf(cause));
      });
    }
  };
  const found = new Map<Change, ModuleStatus | null>();
  await onEach(changes, async (server, change) => {
    const status = await statusOn(server, module);
    const archive = status && (await packed(server, module));
    if (archive === null || change.configs.includes(digestOf(packagedConfig(module, archive))))
      found.set(change, status);
    else tell(`The module stays on ${change.node}, because somebody has changed it there.`);
  });
  const ours = [...found.keys()];
  const running = ours.filter((change) => change.stop && found.get(change) !== null);
  await onEach(
    servingLast(running, (change) => found.get(change)),
    async (server, { isWatch }) => {
      if (isWatch && paths !== undefined) await leaveRunning(paths, module, true);
      await stopOn(server, module);
    },
  );
  await onEach(ours, async (server, change) => {
    if (change.former !== null) await server.installModule(module, change.former, true);
    else if (change.remove && found.get(change) !== null) await server.uninstallModule(module);
  });
  await onEach(ours, async (server, { start }) => {
    if (start && (await statusOn(server, module))?.state === 'STOP')
      await server.command(module, 'start');
  });
  return left;
}

/** Returns the archive of a module, or null if it contains a link or is too large for one. */
export const packed = (server: Target, module: string): Promise<Uint8Array | null> =>
  server.packageModule(module).catch((error: unknown) => {
    if (error instanceof HoldfastError && error.code.startsWith('HF-MODULE-')) return null;
    throw error;
  });
