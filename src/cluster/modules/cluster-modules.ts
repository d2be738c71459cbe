/** Installs, configures and checks modules on several servers at once, for people who have only a browser. */
import { hasArbiter } from '../../config/index.ts';
import { modeOf } from '../../config/form.ts';
import { type ErrorRecord, HoldfastError } from '../../errors.ts';
import type { Draft, Prepared, Prerequisite, SharedFact } from '../../contract/configuration.ts';
import type { Agent, ModuleStatus } from '../../contract/agent.ts';
import { packageFolder } from '../../module/package.ts';
import { readTemplate } from '../../module/templates.ts';
import type { PrerequisitesAnswer, TogetherAnswer } from '../../contract/answers/configuration.ts';
import type { AgentClient } from '../../client/client.ts';
import type { ClusterService } from '../membership/service.ts';
import { preparedTemplate } from './forms.ts';
import { judge, ManyErrors, type NodeAnswer, recordsOf } from './all-or-none.ts';
import { orderFor } from './archive-deployment.ts';
import { statusOn } from './reach.ts';
import { withoutDeployer } from './start-modes.ts';

/** What is asked of a server, be it this one or another. */
export type Server = Pick<
  AgentClient,
  | 'modules'
  | 'why'
  | 'reviewConfig'
  | 'prerequisites'
  | 'installModule'
  | 'uninstallModule'
  | 'applyConfig'
>;

export interface Servers {
  readonly agent: Agent;
  readonly cluster: Pick<ClusterService, 'client'>;
}

export interface InstallOrder extends Draft {
  readonly template: string;
  /** The servers; null means all. */
  readonly nodes: readonly string[] | null;
}

export interface ConfigOrder {
  readonly xml: string;
  readonly nodes: readonly string[] | null;
  /** Continue without the servers that do not answer. */
  readonly force: boolean;
}

/**
 * Installs a ready-made module with its configuration. Nothing is installed anywhere if one of the servers refuses it,
 * does not answer, or fails.
 */
export async function installTogether(
  servers: Servers,
  module: string,
  { template, xml, nodes }: InstallOrder,
  deployer = withoutDeployer(servers.agent, servers.cluster),
): Promise<TogetherAnswer> {
  const files = await readTemplate(template);
  const text = xml ?? preparedTemplate(servers.agent.cluster().config, files.xml);
  const archive = await packageFolder(module, files.folder, text);
  const checked = await onEach(servers, nodes, async (server) => {
    if ((await server.modules()).some(({ name }) => name === module)) {
      throw new HoldfastError('HF-MODULE-003', { name: module });
    }
    return { server, warnings: await accepted(server, module, text, true) };
  });
  const { refusing, silent } = judge(checked);
  if (refusing.length + silent.length > 0) return refused(checked);
  const order = orderFor(
    archive,
    checked.map(({ node }) => node),
    'none',
  );
  const { errors, failedOn } = await deployer.deploy(module, order);
  const isDone = errors.length === 0;
  const answers = checked.map(async ({ node, result }) => ({
    node,
    errors: node === (failedOn ?? node) ? errors : [],
    warnings: result?.warnings ?? [],
    status: isDone ? await statusOn(serverOf(servers, node), module) : null,
  }));
  return { applied: isDone, servers: await Promise.all(answers) };
}

/** Applies a configuration on all servers that have the module, or on none if one of them refuses it. */
export async function configureTogether(
  servers: Servers,
  module: string,
  { xml, nodes, force }: ConfigOrder,
): Promise<TogetherAnswer> {
  const asked = await onEach(servers, nodes, async (server) => {
    return { server, warnings: await accepted(server, module, xml, false) };
  });
  // Unless it was named, a server without the module is not meant.
  const checked = asked.filter(({ failure }) => nodes !== null || !lacksModule(failure?.cause));
  if (checked.length === 0) {
    throw new HoldfastError('HF-AGENT-003', { module, node: servers.agent.node });
  }
  const { refusing, isDivided } = judge(checked);
  const isWilling = checked.some(({ failure }) => failure === null);
  if (!isWilling || refusing.length > 0 || (isDivided && !force)) return refused(checked);
  return applied(checked, (server) => server.applyConfig(module, xml));
}

/** Returns what is missing for a module that is to be installed, or that is installed if `template` is null. */
export async function checkTogether(
  servers: Servers,
  module: string,
  { template, xml, nodes }: Draft & Pick<InstallOrder, 'nodes'>,
): Promise<PrerequisitesAnswer> {
  const { config } = servers.agent.cluster();
  const files = template === null ? null : await readTemplate(template);
  const text = xml ?? (files === null ? null : preparedTemplate(config, files.xml));
  const checked = await onEach(servers, nodes, async (server) => ({
    review: await server.reviewConfig(module, text, template !== null),
    needs: await prepared(server, module, { template, xml: text }),
  }));
  const list = checked.map(({ node, result, failure }) => ({
    node,
    errors: failure === null ? (result?.review.errors ?? []) : recordsOf(failure.cause),
    warnings: result?.review.warnings ?? [],
    prerequisites: result?.needs.prerequisites ?? [],
  }));
  const own = text ?? (await servers.agent.storedConfig(module)).xml;
  const facts = checked.map(({ node, result }) => ({ node, shared: result?.needs.shared ?? [] }));
  const cluster = [
    ...(modeOf(own) === 'mirror' && !hasArbiter(config) ? [noArbiter] : []),
    ...differences(facts),
  ];
  const isMissing = ({ state }: Prerequisite): boolean => state === 'missing';
  const isReady =
    !cluster.some(isMissing) &&
    list.every(
      ({ errors, prerequisites }) => errors.length === 0 && !prerequisites.some(isMissing),
    );
  return { isReady, cluster, servers: list };
}

/** What a mirror without an arbiter means. */
const noArbiter = {
  state: 'advice',
  text: 'The cluster has no arbiter, so no server takes over by itself: if the primary fails, the application is away until you order the other server to serve.',
  command: '',
  topic: 'arbiter',
} as const;

/** Returns the facts that should be the same on all servers and are not. */
function differences(
  servers: readonly { readonly node: string; readonly shared: readonly SharedFact[] }[],
): readonly Prerequisite[] {
  const names = new Set(servers.flatMap(({ shared }) => shared.map(({ name }) => name)));
  return [...names].flatMap((name): readonly Prerequisite[] => {
    const told = servers.flatMap(({ node, shared }) =>
      shared
        .filter((fact) => fact.name === name)
        .map(({ value, state }) => ({ node, value, state })),
    );
    if (new Set(told.map(({ value }) => value)).size < 2) return [];
    const values = told.map(({ node, value }) => `${value} on ${node}`).join(', ');
    const state = told.some((fact) => fact.state === 'missing') ? 'missing' : 'advice';
    return [{ state, text: `The servers differ: ${name} is ${values}.`, command: '' }];
  });
}

/** Returns the warnings about a configuration that the server would accept. Throws all errors of another. */
async function accepted(
  server: Server,
  module: string,
  xml: string,
  isDraft: boolean,
): Promise<readonly ErrorRecord[]> {
  const { errors, warnings } = await server.reviewConfig(module, xml, isDraft);
  if (errors.length > 0) throw new ManyErrors(errors);
  return warnings;
}

/** Servers of older versions do not know the question. */
async function prepared(server: Server, module: string, draft: Draft): Promise<Prepared> {
  try {
    return await server.prerequisites(module, draft, false);
  } catch (error) {
    if (!(error instanceof HoldfastError && error.code === 'HF-API-003')) throw error;
    return { prerequisites: [], shared: [], hasFiles: false };
  }
}

/** Returns the given server, or this one itself. Throws HF-API-007. */
export function serverOf({ agent, cluster }: Servers, node: string): Server {
  if (node !== agent.node) return cluster.client(node);
  return {
    modules: () => Promise.resolve(agent.status().modules),
    why: (module) => Promise.resolve(agent.why(module)),
    reviewConfig: (...what) => agent.reviewConfig(...what),
    prerequisites: (...what) => agent.prerequisites(...what),
    installModule: (...what) => agent.installModule(...what),
    uninstallModule: (module) => agent.uninstallModule(module),
    applyConfig: (...what) => agent.applyConfig(...what),
  };
}

/** Asks several servers at the same time. Throws HF-API-007 if one of them is not in the cluster. */
export async function onEach<T>(
  servers: Servers,
  nodes: readonly string[] | null,
  ask: (server: Server, node: string) => Promise<T>,
): Promise<readonly NodeAnswer<T>[]> {
  const names = nodes ?? servers.agent.cluster().config.nodes.map(({ name }) => name);
  const chosen = [...new Set(names)].map((node) => ({ node, server: serverOf(servers, node) }));
  return Promise.all(
    chosen.map(async ({ node, server }): Promise<NodeAnswer<T>> => {
      try {
        return { node, result: await ask(server, node), failure: null };
      } catch (cause) {
        return { node, result: undefined, failure: { cause } };
      }
    }),
  );
}

interface Accepted {
  readonly server: Server;
  readonly warnings: readonly ErrorRecord[];
}

function refused(checked: readonly NodeAnswer<Accepted>[]): TogetherAnswer {
  const servers = checked.map(({ node, result, failure }) => ({
    node,
    errors: failure === null ? [] : recordsOf(failure.cause),
    warnings: result?.warnings ?? [],
    status: null,
  }));
  return { applied: false, servers };
}

/** Carries out an order on the servers that have accepted it. */
async function applied(
  checked: readonly NodeAnswer<Accepted>[],
  order: (server: Server) => Promise<ModuleStatus>,
): Promise<TogetherAnswer> {
  const servers = await Promise.all(
    checked.map(async ({ node, result, failure }) => {
      const { server = null, warnings = [] } = result ?? {};
      try {
        if (server === null) throw failure?.cause;
        return { node, errors: [], warnings, status: await order(server) };
      } catch (cause) {
        return { node, errors: recordsOf(cause), warnings, status: null };
      }
    }),
  );
  // A server that was left out on purpose does not make the order fail.
  const isDone = ({ node, status }: (typeof servers)[number]): boolean =>
    status !== null || checked.some((one) => one.node === node && one.failure !== null);
  return { applied: servers.every(isDone), servers };
}

const lacksModule = (cause: unknown): boolean =>
  cause instanceof HoldfastError && cause.code === 'HF-AGENT-003';
