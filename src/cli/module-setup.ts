/** `module install --set` and `--start`: fills in a module, installs it on its servers and brings it into service. */
import type { AgentClient } from '../client/client.ts';
import { ManyErrors } from '../cluster/modules/all-or-none.ts';
import { orderFor } from '../cluster/modules/archive-deployment.ts';
import { requestDeployment, throwErrors } from '../cluster/modules/deploy-request.ts';
import { needPrerequisites } from '../cluster/modules/first-start.ts';
import { preparedTemplate } from '../cluster/modules/forms.ts';
import { withArrival } from '../config/arrival-option.ts';
import { macroFields, modeOf } from '../config/form.ts';
import { type ClusterConfig, parseModuleConfig } from '../config/index.ts';
import { validCluster } from '../api/cluster-edit.ts';
import type { FilledForm } from '../contract/answers/configuration.ts';
import { HoldfastError } from '../errors.ts';
import { packagedConfig, withConfig } from '../module/package.ts';
import { assignments } from './assignments.ts';
import { warningLines } from './exit.ts';
import { moduleLine } from './format.ts';
import { type CommonOptions, fromNodes, printJson, type Run } from './run.ts';

export interface Source {
  readonly name: string;
  readonly archive: Uint8Array;
  /** The ready-made module in the archive, or null for any other. */
  readonly template: string | null;
}

interface SetupOptions extends CommonOptions {
  readonly replace?: boolean;
}

/** Returns the module with the values of --set. Throws all errors that its configuration then has. */
export async function filledIn(
  client: AgentClient,
  source: Source,
  words: readonly string[],
  arrival?: string,
): Promise<Source> {
  const { name, archive, template } = source;
  const packaged = packagedConfig(name, archive);
  const macros = macroFields(packaged).map((field) => field.name);
  const given = assignments('module install', words, macros);
  const base = template === null ? packaged : preparedTemplate(await clusterOf(client), packaged);
  const xml = withArrival(base, arrival);
  const path = `/modules/${encodeURIComponent(name)}/config/form`;
  const fill = (values: object) =>
    client.ask<FilledForm>({ method: 'POST', path, json: { xml, values } });
  let filled = await fill(given);
  // The best network for the replication depends on the virtual IP.
  const network = filled.form.find((field) => field.kind === 'network' && !(field.name in given));
  if (template !== null && modeOf(xml) === 'mirror' && network !== undefined) {
    filled = await fill({ ...given, [network.name]: network.suggestions[0] ?? network.value });
  }
  const errors = filled.form.flatMap(({ name: macro, value, help, errors: own }) =>
    value === '' && own.length > 0
      ? [new HoldfastError('HF-SETUP-006', { module: name, macro, help }).toRecord()]
      : own,
  );
  errors.push(...filled.errors);
  if (errors.length > 0) throw new ManyErrors(errors);
  if (filled.xml === packaged) return source;
  return { ...source, archive: await withConfig(name, archive, filled.xml) };
}

/** Does what is still to be done until the module runs on its servers. A failure is undone. */
export async function setUp(run: Run, options: SetupOptions, source: Source): Promise<void> {
  const { name, archive, template } = source;
  const client = run.io.connect();
  const xml = packagedConfig(name, archive);
  const host = placeOf(await clusterOf(client), name, xml);
  const answers = await fromNodes(run, { ...host, ...options }, async (server) => {
    const { node, modules } = await server.status();
    const { errors, warnings } = await server.reviewConfig(name, xml, true);
    if (errors.length > 0) throw new ManyErrors(errors);
    return { node, warnings, present: modules.find((module) => module.name === name) };
  });
  const servers = answers.map(({ result, failure }) => {
    if (result === undefined) throw failure?.cause;
    return result;
  });
  const nodes = servers.map(({ node }) => node);
  // Unlike any other module, a ready-made one can be checked before it is installed.
  const isNewTemplate = template !== null && servers.every(({ present }) => present === undefined);
  const advice = isNewTemplate
    ? await needPrerequisites(client, name, nodes, { template, xml })
    : [];
  const order = orderFor(archive, nodes, 'ready', options.replace);
  const { changed, errors, notes: later } = await requestDeployment(client, name, order);
  throwErrors(errors);
  const notes = [...new Set([...advice, ...later])];
  const sides = await Promise.all(
    nodes.map(async (node) => ({ node, status: await client.onNode(node).module(name) })),
  );
  const warnings = servers[0]?.warnings ?? [];
  if (options.json === true)
    printJson(run.io, { module: name, changed, servers: sides, warnings, notes });
  else {
    run.io.err(warnings.map(warningLines).join(''));
    for (const { node, status } of sides)
      run.io.out(`${node}: ${moduleLine(status, run.io.color)}`);
    for (const note of notes) run.io.out(`note: ${note}\n`);
    if (!changed) run.io.out('nothing was changed\n');
  }
}

const clusterOf = async (client: AgentClient): Promise<ClusterConfig> =>
  validCluster(await client.clusterXml());

/** Returns the default for -H. */
function placeOf(cluster: ClusterConfig, name: string, xml: string) {
  if (modeOf(xml) === 'light') return {};
  const { config, errors } = parseModuleConfig(xml, { name, cluster, env: process.env });
  if (config === null) throw new ManyErrors(errors.map((error) => error.toRecord()));
  const pair = cluster.nodes.filter(({ id }) => config.servers.includes(id));
  const all = [...pair, ...(config.rfs?.distant ?? [])].map((node) => node.name);
  return { host: all.join(',') || '*' };
}
