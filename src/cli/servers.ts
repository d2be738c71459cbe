/** Finds servers for the commands that change the cluster from any of them. */
import type { AgentClient, ClusterStatus } from '../client/client.ts';
import { HoldfastError } from '../errors.ts';

/** Returns the name of a server as cluster.xml spells it, or null if there is none like it. */
export function spelled({ nodes }: ClusterStatus, typed: string): string | null {
  const name = typed.trim();
  const names = nodes.map(({ node }) => node);
  if (names.includes(name)) return name;
  return names.find((one) => one.toLowerCase() === name.toLowerCase()) ?? null;
}

/** Like `spelled`, but throws HF-API-007. */
export function nodeNamed(status: ClusterStatus, typed: string): string {
  const name = spelled(status, typed);
  if (name === null) throw new HoldfastError('HF-API-007', { node: typed });
  return name;
}

/** The servers that answer. */
export interface Answering {
  readonly nodes: readonly string[];
  /** The one among them that has the key of the cluster CA, or null. */
  readonly holder: string | null;
}

export async function answering(client: AgentClient): Promise<Answering> {
  const { nodes } = await client.clusterStatus();
  const asked = await Promise.allSettled(
    nodes.map(({ node }) => client.onNode(node).clusterStatus()),
  );
  const statuses = asked.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
  const holder = statuses.find((status) => status.nodes.some(({ admits }) => admits));
  return { nodes: statuses.map(({ node }) => node), holder: holder?.node ?? null };
}

/** Returns a client for the server that has the key of the cluster CA. Rejects with HF-CLUSTER-056. */
export async function authorityOf(client: AgentClient): Promise<AgentClient> {
  const { holder } = await answering(client);
  if (holder === null) throw new HoldfastError('HF-CLUSTER-056');
  return client.onNode(holder);
}

/** Orders may wait for scripts, whose own limits end long before this. */
const orderMs = 30 * 60_000;

/** Sends an order below /cluster. Rejects with HF-CLUSTER-055 if the server does not know it. */
export async function clusterOrder<T>(client: AgentClient, path: string, json: object): Promise<T> {
  try {
    return await client.ask<T>({
      method: 'POST',
      path: `/cluster/${path}`,
      json,
      timeoutMs: orderMs,
    });
  } catch (error) {
    if (!(error instanceof HoldfastError && error.code === 'HF-API-003')) throw error;
    const { node } = await client.clusterStatus();
    throw new HoldfastError('HF-CLUSTER-055', { node }, null, error);
  }
}
