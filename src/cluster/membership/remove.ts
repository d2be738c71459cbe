/** Removes a server from the cluster, and lets that server forget the cluster. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { parseClusterConfig } from '../../config/cluster.ts';
import { withIdsOf } from '../../config/ids.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { withoutNode } from '../../config/renamed.ts';
import { HoldfastError } from '../../errors.ts';
import { removedAlert } from '../../agent/membership/admission.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import type { Removal } from '../../contract/answers/servers.ts';
import { onEach } from '../modules/cluster-modules.ts';
import { syncFolder } from '../../system/durable.ts';
import { keyFiles } from '../certificates/pki.ts';
import type { ServerPorts } from './ports.ts';

export interface RemoveOrder {
  readonly node: string;
  /** Remove the server even if it does not answer. */
  readonly force: boolean;
  readonly isTrial: boolean;
  /** False if the caller is on that server, and tells it to leave when it has the answer. */
  readonly tell: boolean;
}

/** The files in the state folder that belong to a cluster rather than to this server. Some contain its secrets. */
const clusterState = [
  'cluster.xml',
  'cluster.json',
  'console.json',
  'alert-settings.json',
  'bucket-trust.json',
  'accepted-risks.json',
];

/** Rejects with HF-CLUSTER-010, -050 to -054, or HF-API-007. A trial does not need the key of the cluster CA. */
export async function removeServer(ports: ServerPorts, order: RemoveOrder): Promise<Removal> {
  const { node } = order;
  const cluster = ports.cluster();
  const client = cluster.client(node);
  const found = await checkRemoval(ports, order);
  if (order.isTrial) return found;
  const { unchecked = [] } = await cluster.apply(
    (xml) => withoutNode(xml, node),
    'cluster',
    !found.answers,
  );
  // The witness must know it, too, when the command returns.
  await ports.keyService?.exchange.round();
  ports.record(`${node} was removed from the cluster`);
  const leave = { method: 'POST', path: '/cluster/leave', json: {}, timeoutMs: 60_000 } as const;
  const hasLeft =
    found.answers &&
    order.tell &&
    (await client.ask(leave).then(
      () => true,
      () => false,
    ));
  return { ...found, hasLeft, pending: unchecked };
}

async function checkRemoval(ports: ServerPorts, { node, force }: RemoveOrder): Promise<Removal> {
  const { agent } = ports;
  const cluster = ports.cluster();
  const { xml, config } = agent.cluster();
  refuseArbiter(config, node);
  const answers = await onEach({ agent, cluster }, null, (server) => server.modules());
  const own = answers.find((one) => one.node === node)?.result;
  const others = answers.filter((one) => one.node !== node).flatMap(({ result }) => result ?? []);
  const { losses, unchecked } = await cluster.check(remaining(xml, config, node), 'cluster');
  const isMirror = (module: string) =>
    others.some((one) => one.name === module && one.mode === 'mirror');
  const running = (own ?? []).filter(isRunning);
  const mirror =
    others.find((one) => partnersOf(one).includes(node))?.name ??
    losses.find(({ module }) => isMirror(module))?.module ??
    running.find(({ mode }) => mode === 'mirror')?.name;
  if (mirror !== undefined) throw new HoldfastError('HF-CLUSTER-050', { node, module: mirror });
  const [loss] = losses;
  if (loss !== undefined) {
    const values = { node, module: loss.module, on: loss.node, reason: loss.error.message };
    throw new HoldfastError('HF-CLUSTER-052', values);
  }
  const isServed = (module: string) =>
    others.some((one) => one.name === module && takesClients(one));
  const only = running.find(({ name }) => !isServed(name));
  if (only !== undefined) throw new HoldfastError('HF-CLUSTER-053', { node, module: only.name });
  if (own === undefined && !force) throw new HoldfastError('HF-CLUSTER-054', { node });
  const farms = running.filter(({ farm }) => farm !== null).map(({ name }) => name);
  return { node, answers: own !== undefined, farms, hasLeft: false, pending: unchecked };
}

/** Throws HF-CLUSTER-051 if the arbiter needs the server. */
function refuseArbiter({ arbiter, nodes }: ClusterConfig, node: string): void {
  const id = nodes.find(({ name }) => name === node)?.id;
  if (arbiter?.type === 'fence' || (arbiter?.type === 'static' && arbiter.node === id)) {
    throw new HoldfastError('HF-CLUSTER-051', { node, type: arbiter.type });
  }
}

/** Returns the cluster.xml without a server. The others keep their ids, although their positions change. */
function remaining(xml: string, former: ClusterConfig, node: string): string {
  const text = withoutNode(xml, node);
  const { config } = parseClusterConfig(text);
  return config === null ? text : withIdsOf(text, config, former, []);
}

/** Returns the other servers of a mirror. Without this one, its configuration might be valid and mean another. */
function partnersOf({ pair, replica }: ModuleStatus): readonly (string | undefined)[] {
  return [pair?.peer.node, replica?.peer, ...(replica?.distant ?? []).map(({ node }) => node)];
}

const isRunning = ({ state }: ModuleStatus): boolean => state !== 'STOP';
const takesClients = ({ farm }: ModuleStatus): boolean => farm?.serving === true && !farm.draining;

/**
 * Rejects if a mirror needs this server, or if the key of the cluster CA could be lost with it. A server that
 * `removeServer` has taken out passes, so the versions that send no `force` can still tell it to leave.
 */
async function checkLeaving(ports: ServerPorts): Promise<void> {
  const { agent, authority } = ports;
  const { node } = agent;
  const { config } = agent.cluster();
  if (config.nodes.length === 1) throw new HoldfastError('HF-CLUSTER-057', { node });
  const { admits, heir } = authority.status();
  if (admits) throw new HoldfastError('HF-CLUSTER-059', { node });
  const { alerts, modules } = agent.status();
  if (alerts.some(({ id }) => id === removedAlert)) return;
  const answers = await onEach({ agent, cluster: ports.cluster() }, null, (one) => one.modules());
  // Only a server with the key can have removed this one, so an unfinished handover has arrived.
  const isRemoved = answers.some(
    ({ failure }) => failure?.cause instanceof HoldfastError && failure.cause.code === 'HF-API-002',
  );
  if (heir !== null && !isRemoved) throw new HoldfastError('HF-CLUSTER-059', { node });
  if (!isRemoved) refuseArbiter(config, node);
  const others = answers.filter((one) => one.node !== node).flatMap(({ result }) => result ?? []);
  const mirror =
    modules.find((one) => one.mode === 'mirror' && isRunning(one)) ??
    others.find((one) => partnersOf(one).includes(node));
  if (mirror !== undefined)
    throw new HoldfastError('HF-CLUSTER-050', { node, module: mirror.name });
}

/**
 * Stops the modules, removes the keys and cluster.xml, and ends the agent. The modules stay installed, and their data
 * and state are not touched. Without `force`, rejects with HF-CLUSTER-050, -051, -057 or -059.
 */
export async function leaveCluster(ports: ServerPorts, force: boolean): Promise<void> {
  if (!force) await checkLeaving(ports);
  const { agent, paths, record } = ports;
  const running = agent.status().modules.filter(isRunning);
  await Promise.all(running.map(({ name }) => agent.command(name, 'stop')));
  record('this server leaves the cluster');
  // Without cluster.xml, the server can join again, and must not bring the key of another CA with it.
  rmSync(keyFiles(paths).caKey, { force: true });
  rmSync(paths.clusterXml, { force: true });
  rmSync(paths.pki, { recursive: true, force: true });
  for (const name of clusterState) {
    for (const suffix of ['', '.previous', '.damaged']) {
      rmSync(join(paths.state, `${name}${suffix}`), { force: true });
    }
  }
  syncFolder(paths.etc);
  // The caller receives its answer first.
  setTimeout(() => void agent.shutdown(), 100);
}
