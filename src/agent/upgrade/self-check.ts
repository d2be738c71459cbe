/** `agent.js --check MODULE…`: whether this agent could take over on this server. It changes nothing. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { parseClusterConfig } from '../../config/cluster.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { parseModuleConfig } from '../../config/module.ts';
import { HoldfastError } from '../../errors.ts';
import { moduleDirs } from '../../module/name.ts';
import { loadBound } from '../../native/bound.ts';
import { builtFile, loadAddon } from '../../native/load.ts';
import type { Paths } from '../../system/paths.ts';
import { MemoryFile, pairKind } from '../mirror/automatic/state.ts';
import { clusterInForce } from '../state/cluster-file.ts';
import { mirrorKind, MirrorRuntimeFile } from '../mirror/state.ts';
import { recordKind } from '../state/module-record.ts';
import { RuntimeFile } from '../state/runtime.ts';
import { DurableFile } from '../../system/store.ts';

/**
 * Throws the first reason why it could not. `modules` are those that have a valid configuration now; what is wrong
 * with the others already is no fault of the new version.
 */
export async function checkSelf(
  paths: Paths,
  node: string,
  modules: readonly string[],
): Promise<void> {
  checkNativeParts();
  const cluster = clusterInForce(paths);
  if (!cluster.nodes.some(({ name }) => name === node)) {
    throw new HoldfastError('HF-AGENT-012', { name: node });
  }
  for (const name of modules) {
    await checkStored(paths, node, name, cluster);
    checkRunning(paths, name);
  }
}

/** Throws HF-NATIVE-001 or HF-SETUP-004 if a compiled part is missing or cannot be loaded. */
export function checkNativeParts(): void {
  for (const addon of ['beat', 'filter', 'link', 'process']) loadAddon(addon);
  for (const bound of ['fs-ext', 'raw-socket'] as const) loadBound(bound);
  for (const engine of ['farm.bpf.o', 'holdfast-replica', 'holdfast-probe']) {
    if (existsSync(builtFile(engine))) continue;
    throw new HoldfastError('HF-NATIVE-001', { engine, reason: 'the file is missing' });
  }
}

async function checkStored(
  paths: Paths,
  node: string,
  name: string,
  present: ClusterConfig,
): Promise<void> {
  const { state } = moduleDirs(paths, name);
  await DurableFile.inspect(join(state, 'mirror.json'), mirrorKind);
  await DurableFile.inspect(join(state, 'pair.json'), pairKind);
  const record = await DurableFile.inspect(join(state, 'active.json'), recordKind);
  if (record === null || record.xml === null) return;
  const { xml } = record;
  const env = { ...process.env, HOLDFAST_NODE: node };
  const parse = (cluster: ClusterConfig) => parseModuleConfig(xml, { name, cluster, env });
  // A module may still run with the cluster.xml for which its configuration was accepted.
  const former = record.cluster === null ? null : parseClusterConfig(record.cluster).config;
  if (former !== null && parse(former).config !== null) return;
  const [error] = parse(present).errors;
  if (error !== undefined) throw error;
}

/** An agent that cannot read what its predecessor has left would restart the application. */
function checkRunning({ run }: Paths, name: string): void {
  const files = { state: RuntimeFile, mirror: MirrorRuntimeFile, pair: MemoryFile };
  for (const [ending, Reader] of Object.entries(files)) {
    const file = join(run, 'modules', `${name}.${ending}`);
    if (existsSync(file) && new Reader(run, name).read() === null && existsSync(file)) {
      throw new HoldfastError('HF-AGENT-064', { module: name, file });
    }
  }
}
