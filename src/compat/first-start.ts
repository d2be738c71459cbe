/** The former call of src/cli/first-start. */
import type { AgentClient } from '../client/client.ts';
import { runStage } from '../cluster/modules/deployment.ts';
import { type ClientSite, remainingOrders } from '../cluster/modules/first-start.ts';
import type { ModuleStatus } from '../contract/agent.ts';
import { HoldfastError } from '../errors.ts';

/** @deprecated Use POST /cluster/modules/MODULE/deploy, which also undoes a failed start. */
export async function bringIntoService(
  client: AgentClient,
  module: string,
  nodes: readonly string[],
  pair: readonly string[],
): Promise<{
  readonly hasOrdered: boolean;
  readonly sides: readonly { readonly node: string; readonly status: ModuleStatus }[];
}> {
  const site: ClientSite = { module, client, on: (node, work) => work(client.onNode(node)) };
  const progress = { nodes, changed: false };
  const status = (node: string) => client.onNode(node).module(module);
  const notReady = (node: string, reason: string) =>
    new HoldfastError('HF-SETUP-009', { module, node, reason });
  await runStage({ status, notReady }, remainingOrders(site, progress, pair));
  const sides = await Promise.all(
    nodes.map(async (node) => ({ node, status: await status(node) })),
  );
  return { hasOrdered: progress.changed, sides };
}
