/**
 * Removes servers from the cluster. If such a server kept running its modules, it would answer clients alongside
 * the others. Its modules are therefore stopped first, while it can still hand over its clients.
 */
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import type { AgentClient } from '../../client/client.ts';
import { type NodeAddress, otherNodes } from '../transport/dial.ts';

/** Returns the nodes of `former` that `next` does not contain. */
export function removedNodes(
  former: ClusterConfig,
  next: ClusterConfig,
  me: string,
): NodeAddress[] {
  const stay = new Set(next.nodes.map(({ name }) => name));
  return otherNodes(former, me).filter(({ name }) => !stay.has(name));
}

/** A node that is being removed, and its running modules. */
export interface Leaving {
  readonly client: AgentClient;
  readonly modules: readonly string[];
}

/**
 * Finds out what is running on nodes that are to be removed. Rejects with HF-CLUSTER-023 if one of
 * them does not answer. With `force`, such a node is skipped; it learns of its removal from the
 * first other node that it reaches.
 */
export async function findLeaving(
  nodes: readonly NodeAddress[],
  connect: (node: NodeAddress) => AgentClient,
  force: boolean,
): Promise<readonly Leaving[]> {
  const found = await Promise.all(
    nodes.map(async (node): Promise<Leaving | string> => {
      const client = connect(node);
      const status = await client.status().catch(() => null);
      if (status === null) return node.name;
      const running = status.modules.filter(({ state }) => state !== 'STOP');
      return { client, modules: running.map(({ name }) => name) };
    }),
  );
  const silent = found.filter((one) => typeof one === 'string');
  if (silent.length > 0 && !force) {
    throw new HoldfastError('HF-CLUSTER-023', { nodes: silent.join(', ') });
  }
  return found.filter((one) => typeof one !== 'string');
}

/** Stops the modules of these nodes. Rejects with the first failure, unless `force` is set. */
export async function stopLeaving(leaving: readonly Leaving[], force: boolean): Promise<void> {
  const stops = leaving.flatMap(({ client, modules }) =>
    modules.map((module) => client.command(module, 'stop')),
  );
  const failed = (await Promise.allSettled(stops)).find(({ status }) => status === 'rejected');
  if (failed?.status === 'rejected' && !force) throw failed.reason;
}
