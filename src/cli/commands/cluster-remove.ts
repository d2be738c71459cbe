/** cluster remove: takes a server out of the cluster without disturbing the clients. */
import type { Command } from 'commander';
import { isAlert } from '../../messages/alert-ids.ts';
import type { AuthorityStatus, Removal } from '../../contract/answers/servers.ts';
import type { AgentClient } from '../../client/client.ts';
import { HoldfastError } from '../../errors.ts';
import { act, type CommonOptions, printJson, type Run, withJson } from '../run.ts';
import { answering, clusterOrder, nodeNamed } from '../servers.ts';

interface RemoveOptions extends CommonOptions {
  readonly force?: boolean;
}

type Tell = (line: string) => void;

export function removeCommand(cluster: Command, run: Run): void {
  const command = withJson(
    cluster
      .command('remove')
      .description(
        'move the clients away from a server, and take it out of the cluster; its data stays',
      ),
  )
    .argument('<node>', 'the server')
    .option('--force', 'remove it even if it does not answer, or is the only server');
  act(run, command, async (options: RemoveOptions, typed = '') => {
    const tell: Tell = (line) => {
      if (options.json !== true) run.io.out(`${line}\n`);
    };
    const removal = await remove(run.io.connect(), typed, options.force === true, tell);
    if (options.json === true) printJson(run.io, removal);
    const { node, hasLeft, pending } = removal;
    tell(`${node} is removed from the cluster`);
    if (pending.length > 0)
      tell(`${pending.join(', ')} did not answer, and will be informed later`);
    tell(
      hasLeft
        ? `its agent has ended, its modules and their data are still there, and it can join a cluster again`
        : `it still has its keys; if it runs again, it serves nothing once it reaches another server, and \`holdfast cluster remove ${node}\` there lets it join again`,
    );
  });
}

async function remove(
  client: AgentClient,
  typed: string,
  force: boolean,
  tell: Tell,
): Promise<Removal> {
  const status = await client.clusterStatus();
  const node = nodeNamed(status, typed);
  const isSelf = node === status.node;
  const leave = async (removal: Removal, isForced = false): Promise<Removal> => {
    await orderToLeave(client, isForced);
    return { ...removal, hasLeft: true };
  };
  if (isSelf) {
    const isOut = (await client.status()).alerts.some(({ id }) => isAlert(id, 'clusterRemoved'));
    const isOnly = status.nodes.length === 1;
    if (isOnly && !force) throw new HoldfastError('HF-CLUSTER-057', { node });
    if (isOut || isOnly)
      return leave({ node, answers: true, farms: [], hasLeft: false, pending: [] }, force);
  }
  const { nodes, holder } = await answering(client);
  // If a handover of the key was interrupted, nobody uses it, and it must go to the same server.
  const begun = holder === null && nodes.includes(node) ? await heirOf(client.onNode(node)) : null;
  const mustMove = holder === node || begun !== null;
  const staying = nodes.filter((name) => name !== node);
  const writer = mustMove
    ? (begun ?? staying.find((name) => name === status.node) ?? staying[0])
    : holder;
  if (writer === null) throw new HoldfastError('HF-CLUSTER-056');
  if (writer === undefined) {
    const others = status.nodes.map((one) => one.node).filter((name) => name !== node);
    throw new HoldfastError('HF-CLUSTER-058', { node, nodes: others.join(', ') });
  }
  const order = (isTrial: boolean): Promise<Removal> =>
    clusterOrder(client.onNode(writer), 'remove', { node, force, isTrial, tell: !isSelf });
  const { farms } = await order(true);
  if (mustMove) {
    await clusterOrder(client.onNode(node), 'authority/move', { node: writer });
    tell(`${writer} has the key of the cluster CA now; run \`holdfast cluster backup\` there`);
  }
  await Promise.all(
    farms.map(async (farm) => {
      tell(`${farm}: waiting for the connections on ${node} to end, for drain_timeout at most`);
      const { drain } = await client.drain(farm, node, true);
      if ((drain?.left ?? 0) > 0) tell(`${farm}: connections are left on ${node}, and are cut`);
    }),
  );
  const removal = await order(false);
  return isSelf ? leave(removal) : removal;
}

async function orderToLeave(client: AgentClient, force: boolean): Promise<void> {
  try {
    await clusterOrder(client, 'leave', force ? { force } : {});
  } catch (error) {
    // Agents of older versions do not support this field, and leave without it.
    if (!(force && error instanceof HoldfastError && error.code === 'HF-API-001')) throw error;
    await clusterOrder(client, 'leave', {});
  }
}

async function heirOf(client: AgentClient): Promise<string | null> {
  const asked = client.ask<AuthorityStatus>({ method: 'GET', path: '/cluster/authority' });
  return (await asked.catch(() => null))?.heir ?? null;
}
