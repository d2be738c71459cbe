/** Gives an installed module the orders that the console's wizard would offer, until it runs. */
import { hasNotStarted } from '../../agent/hosted-module.ts';
import type { AgentClient } from '../../client/client.ts';
import { parseClusterConfig, parseModuleConfig } from '../../config/index.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import type {
  ModuleConfiguration,
  NextOrder,
  NextStep,
  PrerequisitesAnswer,
} from '../../contract/answers/configuration.ts';
import type { Draft, Prepared, Prerequisite } from '../../contract/configuration.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { ManyErrors } from './all-or-none.ts';
import type { ArchiveDeployment } from './archive-deployment.ts';
import { type Stage, whyNotReady } from './deployment.ts';
import { type Reach, statusOn } from './reach.ts';
import { hasCode, type Site } from './undo.ts';

export interface ClientSite extends Site {
  /** The agent on the server where the order was given. */
  readonly client: AgentClient;
  readonly on: Reach<AgentClient>;
}

const installed = { template: null, xml: null };
/** The check waits for disks and scripts, whose own limits end before this. */
const checkMs = 120_000;
/** A health gate without an action would wait for ever for an application that never answers. */
const startingMs = 15 * 60_000;

/** Returns a function that tells whether a server is starting or copying. A copy has no limit. */
function activity(): (statuses: readonly ModuleStatus[]) => boolean {
  let sinceMs: number | undefined;
  return (statuses) => {
    const busy = statuses.filter(({ readiness }) => readiness === 'Transient');
    const isCopying = busy.some(({ state }) => state === 'SECOND' || state === 'WAIT');
    if (sinceMs === undefined || isCopying) sinceMs = performance.now();
    return busy.length > 0 && performance.now() - sinceMs < startingMs;
  };
}

/** Returns the stages of a module that must become ready. Throws HF-SETUP-007 and -009. */
export async function firstStart(
  site: ClientSite,
  deployment: ArchiveDeployment,
): Promise<readonly Stage[]> {
  const { client, module } = site;
  const { nodes, primary } = deployment;
  const statuses = await Promise.all(nodes.map((node) => deployment.status(node)));
  if (statuses.every((status) => status?.state === 'STOP'))
    deployment.notes.push(...(await needPrerequisites(client, module, nodes, installed)));
  if (statuses[0]?.mode !== 'mirror') return [remainingOrders(site, deployment, [])];
  const { pair, all } = await serversOf(site, nodes[0] ?? '');
  if (primary !== undefined && !pair.includes(primary))
    throw deployment.notReady(primary, `only ${pair.join(' or ')} can be its primary`);
  const rest = remainingOrders(site, deployment, pair, primary);
  const isNew = pair.every(
    (node) => deployment.isNew(node) || hasNeverRun(statuses[nodes.indexOf(node)]),
  );
  // A mirror that runs with another one must begin where that one is.
  const mayLead = isNew && primary === undefined && statuses[0].runsWith === undefined;
  const others = all.filter((node) => !deployment.isNew(node));
  return [
    ...(mayLead ? await primaryAlone(site, pair, others) : []),
    { ...rest, start: () => deployment.keepInstalled().then(() => rest.start()) },
  ];
}

/** The console installs a mirror in one step, and starts it in another. */
const hasNeverRun = (status: ModuleStatus | null | undefined): boolean =>
  status?.state === 'STOP' && status.pair?.promised === 0 && status.pair.copy === 'none';

/** Returns the two servers of a mirror that can be its primary, and all servers of the cluster. */
async function serversOf({ client, module }: ClientSite, node: string) {
  const path = `/modules/${module}/config`;
  const { xml } = await client.onNode(node).ask<ModuleConfiguration>({ method: 'GET', path });
  const { config: cluster, errors: wrong } = parseClusterConfig(await client.clusterXml());
  if (cluster === null) throw new ManyErrors(wrong.map((error) => error.toRecord()));
  const { config, errors } = parseModuleConfig(xml, { name: module, cluster, env: process.env });
  if (config === null) throw new ManyErrors(errors.map((error) => error.toRecord()));
  const pair = cluster.nodes.filter(({ id }) => config.servers.includes(id));
  return { pair: pair.map(({ name }) => name), all: cluster.nodes.map(({ name }) => name) };
}

/** A new mirror must work on its first primary before the other server gets a copy. */
async function primaryAlone(
  site: ClientSite,
  pair: readonly string[],
  others: readonly string[],
): Promise<readonly Stage[]> {
  const { module, on } = site;
  const node = await choosePrimary(site, pair).catch((error: unknown) => {
    // The next stage reports this, once the servers are waiting for the operator's choice.
    if (!hasCode(error, 'HF-SETUP-008')) throw error;
  });
  if (node === undefined) return [];
  const isOnlyOne = async (): Promise<boolean> => {
    const answers = await Promise.allSettled(
      others.map((other) => on(other, (server) => statusOn(server, module))),
    );
    return answers.every((one) => one.status === 'fulfilled' && one.value === null);
  };
  const start = () =>
    on(node, async (server) => {
      await server.prerequisites(module, installed, true);
      // Without an arbiter, a primary would wait for the other server unless it may serve alone.
      const isManual = (await server.module(module)).pair === null;
      const lead = (force: boolean) =>
        server.prim(module, isManual, force).catch(async (error: unknown): Promise<unknown> => {
          const status = await server.module(module);
          if (!force && hasNamesake(status, node) && (await isOnlyOne())) return lead(true);
          if (status.failure === undefined && !hasCode(error, 'HF-MIRROR-015')) throw error;
          const reason = status.failure?.why ?? messageOf(error);
          throw new HoldfastError('HF-SETUP-009', { module, node, reason });
        });
      await lead(false);
    });
  const isStarting = activity();
  return [{ nodes: [node], start, advance: async (statuses) => isStarting(statuses) }];
}

/** Returns whether a new mirror waits because the arbiter remembers an earlier one of its name. */
export function hasNamesake(status: ModuleStatus | null, node: string): boolean {
  const { record = null, phase, copy } = status?.pair ?? {};
  return record !== null && phase === 'waiting' && (copy === 'none' || record.primary !== node);
}

/** Gives each order that is still needed. `pair` names the two servers of a mirror. */
export function remainingOrders(
  site: ClientSite,
  progress: Pick<ArchiveDeployment, 'nodes' | 'changed'>,
  pair: readonly string[],
  primary?: string,
): Stage {
  const { module, on } = site;
  const { nodes } = progress;
  const isStarting = activity();
  const given = new Set<string>();
  const giveNext = async (): Promise<boolean> => {
    const orders = (await nextOrders(site, pair, primary)).filter(
      ({ node, path }) => nodes.includes(node) && !given.has(path),
    );
    for (const { node, path, verb } of orders) {
      given.add(path);
      await give(node, verb);
    }
    if (primary !== undefined && orders.some(({ verb }) => verb === 'prim'))
      for (const node of pair.filter((one) => one !== primary)) await on(node, giveWay);
    return orders.length > 0;
  };
  // Files that have never been a copy go to the quarantine only if a person has chosen the others.
  const giveWay = async (server: AgentClient): Promise<void> => {
    const { pair: own, state } = await server.module(module);
    const { hasFiles } = await server.prerequisites(module, installed, false);
    if (hasFiles && state === 'WAIT' && own?.copy === 'none')
      await server.second(module, 'fullsync');
  };
  const follow = (server: AgentClient, node: string) =>
    server.second(module).catch(async (error: unknown) => {
      if ((primary ?? node) === node) throw error;
      if ((await server.module(module)).reasons?.[0]?.code !== 'HF-MIRROR-031') throw error;
      return server.second(module, 'fullsync');
    });
  const give = (node: string, verb: NextOrder['verb']) =>
    on(node, async (server) => {
      progress.changed = true;
      // This creates the directories that are missing.
      await server.prerequisites(module, installed, true);
      const status = await {
        start: () => server.command(module, 'start'),
        prim: () => server.prim(module, false),
        second: () => follow(server, node),
      }
        [verb]()
        .catch((error: unknown) => {
          // The failure of a script does not name its server.
          if (!hasCode(error, 'HF-MIRROR-168')) throw error;
          throw new HoldfastError('HF-SETUP-009', { module, node, reason: messageOf(error) });
        });
      if (hasNotStarted(status))
        throw new HoldfastError('HF-SETUP-009', { module, node, reason: whyNotReady(status) });
    });
  return {
    nodes,
    async start() {
      for (const node of nodes) {
        const status = await on(node, (server) => server.module(module));
        // The new files may be the remedy for a module that is waiting after an earlier failure.
        if (status.state !== 'STOP' && status.readiness !== 'Ready' && status.failure !== undefined)
          await give(node, 'start');
      }
      await giveNext();
    },
    advance: async (statuses) => (await giveNext()) || isStarting(statuses),
  };
}

async function nextOrders(
  site: ClientSite,
  pair: readonly string[],
  primary: string | undefined,
): Promise<readonly NextOrder[]> {
  const path = `/cluster/modules/${encodeURIComponent(site.module)}/next`;
  const { step, choices } = await site.client.ask<NextStep>({ method: 'GET', path });
  if (step !== 'choose') return choices[0]?.orders ?? [];
  if (choices.filter(({ node }) => pair.includes(node)).length < 2) return [];
  const first = primary ?? (await choosePrimary(site, pair));
  return choices.find(({ node }) => node === first)?.orders ?? [];
}

/** If neither server has files, the one where the order was given is preferred. */
async function choosePrimary(
  { client, module, on }: ClientSite,
  pair: readonly string[],
): Promise<string | undefined> {
  const copies = await Promise.all(
    pair.map(async (node) => ({
      node,
      ...(await on(node, (server) => server.prerequisites(module, installed, false))),
    })),
  );
  const first = firstPrimary(module, copies) ?? (await client.clusterStatus()).node;
  return pair.includes(first) ? first : pair[0];
}

/**
 * Returns the server that must begin, or null if either may. Its files replace those of the other one, so this throws
 * unless that one is known to have none.
 */
export function firstPrimary(
  module: string,
  copies: readonly (Prepared & { readonly node: string })[],
): string | null {
  for (const { node, prerequisites } of copies) {
    // A directory that cannot be read, or whose disk is not mounted, only seems empty.
    const reason = prerequisites.find(({ state }) => state === 'missing')?.text;
    if (reason !== undefined) throw new HoldfastError('HF-SETUP-009', { module, node, reason });
  }
  const full = copies.filter(({ hasFiles }) => hasFiles).map(({ node }) => node);
  if (full.length > 1)
    throw new HoldfastError('HF-SETUP-008', { module, nodes: full.join(' and ') });
  return full[0] ?? null;
}

/** Returns the advice of the servers. Throws HF-SETUP-007 for everything without which the module would not work. */
export async function needPrerequisites(
  client: AgentClient,
  module: string,
  nodes: readonly string[],
  draft: Draft,
): Promise<string[]> {
  const { cluster, servers } = await client.ask<PrerequisitesAnswer>({
    method: 'POST',
    path: `/cluster/modules/${encodeURIComponent(module)}/check`,
    json: { ...draft, nodes },
    timeoutMs: checkMs,
  });
  const missing = (node: string, all: readonly Prerequisite[]) =>
    all
      .filter(({ state }) => state === 'missing')
      .map(({ text, command }) => {
        const remedy = command === '' ? 'Remove the cause' : `Run \`${command}\` there`;
        return new HoldfastError('HF-SETUP-007', { module, node, text, remedy }).toRecord();
      });
  const errors = [
    ...servers.flatMap((one) => [...one.errors, ...missing(one.node, one.prerequisites)]),
    ...missing(nodes.join(' and '), cluster),
  ];
  if (errors.length > 0) throw new ManyErrors(errors);
  const all = [...servers.flatMap((one) => one.prerequisites), ...cluster];
  return [...new Set(all.filter(({ state }) => state === 'advice').map(({ text }) => text))];
}
