/** The stages in which each kind of archive is started. */
import { setTimeout as delay } from 'node:timers/promises';
import { leaveRunning } from '../../agent/watch/remove.ts';
import type { Agent, ModuleStatus } from '../../contract/agent.ts';
import type { Deployed, DeployOrder, StartMode } from '../../contract/deployment.ts';
import { paths } from '../../system/paths.ts';
import { ArchiveDeployment, type ArchivePorts } from './archive-deployment.ts';
import { hasFailed, type Stage } from './deployment.ts';
import { type ClientSite, firstStart } from './first-start.ts';
import { statusOn, type Target } from './reach.ts';
import type { Site } from './undo.ts';

type Stages = (site: Site, deployment: ArchiveDeployment) => Promise<readonly Stage[]>;

/** How long the first results of checks are awaited, and how long servers may take to agree. */
const settleMs = 15_000;

/** Returns what it has seen last, even if that is not what it has waited for. */
export async function poll<T>(look: () => Promise<T>, isDone: (seen: T) => boolean): Promise<T> {
  for (const end = performance.now() + settleMs; ; await delay(100)) {
    const seen = await look();
    if (isDone(seen) || performance.now() > end) return seen;
  }
}

/** Starts one server, and waits for the first results of its checks. */
function checkedStart(
  { module, on }: Site,
  deployment: ArchiveDeployment,
  node: string,
): Promise<void> {
  const isChecked = (status: ModuleStatus | null): boolean => {
    if (status === null || hasFailed(status)) return true;
    const states =
      status.float?.tracks.map(({ state }) => state) ?? Object.values(status.resources);
    return !states.includes('init');
  };
  return on(node, async (server) => {
    if ((await statusOn(server, module))?.state !== 'STOP') return;
    deployment.changed = true;
    await server.command(module, 'start');
    await poll(() => statusOn(server, module), isChecked);
  });
}

const modes: Readonly<Record<Exclude<StartMode, 'ready'>, Stages>> = {
  none: (_site, deployment) => deployment.prepare().then(() => []),
  // The servers take turns, so that a slow check does not cost a preferred one the address.
  float: async (site, deployment) =>
    deployment.nodes.map((node) => ({
      nodes: [node],
      start: () => checkedStart(site, deployment, node),
      isReady: (status) => !hasFailed(status),
    })),
  watch: async (site, deployment) => {
    // A failed start runs the stop script, which must not end the service that was there before.
    const leave = async (isOn: boolean) =>
      site.paths && leaveRunning(site.paths, site.module, isOn);
    return deployment.nodes.map((node) => ({
      nodes: [node],
      start: () => leave(true).then(() => checkedStart(site, deployment, node)),
      confirm: () => leave(false),
    }));
  },
};

/** Carries out an order in this process. */
export function runOrder(
  site: ClientSite,
  order: DeployOrder,
  save?: ArchivePorts['save'],
): Promise<Deployed> {
  const mode = order.start === 'ready' ? firstStart : modes[order.start];
  const stages = (deployment: ArchiveDeployment) => mode(site, deployment);
  return new ArchiveDeployment({ ...site, stages, save }, order).run();
}

/** Stands in for the `Deployer` in a program that has none. A crash is then not undone. */
export function withoutDeployer(agent: Agent, cluster?: { client(node: string): Target }) {
  const own: Target = {
    modules: async () => agent.status().modules,
    command: (...what) => agent.command(...what),
    prerequisites: (...what) => agent.prerequisites(...what),
    installModule: (...what) => agent.installModule(...what),
    packageModule: (module) => agent.packageModule(module),
    uninstallModule: (module) => agent.uninstallModule(module),
  };
  const on: Site['on'] = (node, work) =>
    work(cluster && node !== agent.node ? cluster.client(node) : own);
  return {
    deploy(module: string, order: DeployOrder & { start: keyof typeof modes }): Promise<Deployed> {
      const site = { module, on, paths: paths() };
      const stages = (deployment: ArchiveDeployment) => modes[order.start](site, deployment);
      return new ArchiveDeployment({ ...site, stages }, order).run();
    },
  };
}
