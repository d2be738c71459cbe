/** Finds the quarantine of a mirror on this server, for the command and for the agent. */
import { readFile } from 'node:fs/promises';
import { engineStatus } from '../../../native/engine-status.ts';
import { HoldfastError, messageOf } from '../../../errors.ts';
import { moduleDirs } from '../../../module/name.ts';
import type { Paths } from '../../../system/paths.ts';
import type { ModuleStatus } from '../../../contract/agent.ts';
import { type RealDirectory, realDirectory } from './quarantine.ts';

/**
 * Returns the real paths of a mirror's directories. `command` is named in the refusal. Rejects with HF-MIRROR-004 if the
 * module is not a mirror, and with -025 if the directories cannot be accessed.
 */
export async function quarantineDirectories(
  paths: Paths,
  { name, mode, replica }: ModuleStatus,
  command: string,
): Promise<readonly RealDirectory[]> {
  if (mode !== 'mirror') throw new HoldfastError('HF-MIRROR-004', { module: name, verb: command });
  const directories = replica?.directories ?? (await configured(paths, name));
  const engine = engineStatus(replica?.engine);
  const worker = replica === null ? null : (engine.worker ?? 0);
  const fds = engine.rootFds ?? [];
  return Promise.all(directories.map((path, i) => realDirectory(name, path, worker, fds[i])));
}

/**
 * Throws HF-MIRROR-023 unless files can be restored to this destination. Only the primary accepts them in the replicated
 * directories, which are the destination if `to` is null.
 */
export function checkPlace({ name, state }: ModuleStatus, to: string | null): void {
  const isPrimary = state === 'PRIM' || state === 'ALONE';
  if (!isPrimary && to === null) throw new HoldfastError('HF-MIRROR-023', { module: name, state });
}

/** Returns the directories of a stopped mirror from its installed configuration. */
async function configured(paths: Paths, module: string): Promise<readonly string[]> {
  const { parseClusterConfig, parseModuleConfig } = await import('../../../config/index.ts');
  const { clusterXml } = paths;
  const { userconfig } = moduleDirs(paths, module);
  try {
    const { config: cluster } = parseClusterConfig(await readFile(clusterXml, 'utf8'), {
      file: clusterXml,
    });
    const xml = await readFile(userconfig, 'utf8');
    const parsed = cluster === null ? null : parseModuleConfig(xml, { name: module, cluster });
    const rfs = parsed?.config?.rfs;
    if (rfs) return rfs.directories.map(({ dir }) => dir);
  } catch (cause) {
    throw new HoldfastError('HF-MIRROR-025', { module, reason: messageOf(cause) }, null, cause);
  }
  throw new HoldfastError('HF-MIRROR-025', { module, reason: `${userconfig} has errors` });
}
