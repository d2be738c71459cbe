/** Changes one part of cluster.xml on all servers, without undoing what somebody else changes at the same time. */
import type { AgentClient, ClusterStatus } from '../client/client.ts';
import type { ClusterService } from '../cluster/membership/service.ts';
import type { Servers } from '../cluster/modules/cluster-modules.ts';
import { parseClusterConfig } from '../config/cluster.ts';
import type { ClusterConfig } from '../config/model.ts';
import { HoldfastError } from '../errors.ts';

export interface ClusterEditor {
  readonly agent: Servers['agent'];
  readonly cluster: ClusterService;
}

type Change = (xml: string) => string;
type Call = Parameters<AgentClient['ask']>[0];

/** Each server is asked before the change, and may have to read a register. */
const timeoutMs = 10 * 60_000;

/** Throws the first error of the text, if it has any. */
export function validCluster(xml: string): ClusterConfig {
  const { config, errors } = parseClusterConfig(xml);
  if (config === null) throw errors[0] ?? new Error('an invalid cluster.xml has no errors');
  return config;
}

/**
 * `call` asks another server for the same change, in case that one has the key of the cluster CA. Rejects with what
 * `holdfast cluster config` would say.
 */
export async function editCluster(
  { cluster }: ClusterEditor,
  change: Change,
  call: Call,
): Promise<ClusterStatus> {
  try {
    return await cluster.apply(change, 'cluster');
  } catch (error) {
    if (!(error instanceof HoldfastError && error.code === 'HF-CLUSTER-010')) throw error;
    const holder = await cluster.otherHolder();
    if (holder === null) throw new HoldfastError('HF-CLUSTER-056');
    return await editThere(holder, change, call);
  }
}

/** The server with the key has the newest file, and changes it without a gap in which others could. */
async function editThere(client: AgentClient, change: Change, call: Call): Promise<ClusterStatus> {
  try {
    return await client.ask({ ...call, timeoutMs });
  } catch (error) {
    // It has an older version.
    if (!(error instanceof HoldfastError && error.code === 'HF-API-003')) throw error;
    return await client.applyClusterXml(change(await client.clusterXml()), 'cluster');
  }
}
