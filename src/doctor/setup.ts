/** Reads how this server is set up. It needs no agent, and changes no file. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { clusterInForce } from '../agent/state/cluster-file.ts';
import { recordKind } from '../agent/state/module-record.ts';
import { loadKeys, type NodeKeys } from '../cluster/certificates/pki.ts';
import { parseClusterConfig } from '../config/cluster.ts';
import type { ClusterConfig, ModuleConfig } from '../config/model.ts';
import { parseModuleConfig } from '../config/module.ts';
import { moduleDirs } from '../module/name.ts';
import { listModules } from '../module/package.ts';
import type { Paths } from '../system/paths.ts';
import { DurableFile } from '../system/store.ts';

export interface Membership {
  readonly cluster: ClusterConfig;
  readonly keys: NodeKeys;
}

export interface Setup {
  /** Null before there is a cluster, and if its files cannot be used. */
  readonly member: Membership | null;
  /** Why they cannot be used, or null. */
  readonly damage: unknown;
}

export interface InstalledModule {
  readonly name: string;
  /** The configuration in force, or null. */
  readonly xml: string | null;
  readonly config: ModuleConfig | null;
}

export function readSetup(paths: Paths): Setup {
  if (![paths.clusterXml, paths.formerClusterXml].some(existsSync))
    return { member: null, damage: null };
  try {
    return { member: { cluster: clusterInForce(paths), keys: loadKeys(paths) }, damage: null };
  } catch (damage) {
    return { member: null, damage };
  }
}

export async function readModules(
  paths: Paths,
  member: Membership | null,
): Promise<readonly InstalledModule[]> {
  const read = async (name: string): Promise<InstalledModule> => {
    const file = join(moduleDirs(paths, name).state, 'active.json');
    const record = await DurableFile.inspect(file, recordKind).catch(() => null);
    const xml = record?.xml ?? null;
    if (xml === null || member === null) return { name, xml, config: null };
    const env = { ...process.env, HOLDFAST_NODE: member.keys.node };
    const parse = (cluster: ClusterConfig | null) =>
      cluster && parseModuleConfig(xml, { name, cluster, env }).config;
    // A module may still run with the cluster.xml for which its configuration was accepted.
    return {
      name,
      xml,
      config: parse(member.cluster) ?? parse(parseClusterConfig(record?.cluster ?? '').config),
    };
  };
  return Promise.all((await listModules(paths)).map(read));
}
