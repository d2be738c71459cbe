/** `module install --set` and `--start`: fills in a module, installs it on its servers and brings it into service. */
import type { AgentClient } from '../client/client.ts';
import { ManyErrors } from '../cluster/modules/all-or-none.ts';
import { preparedTemplate } from '../cluster/modules/forms.ts';
import { macroFields, modeOf } from '../config/form.ts';
import { type ClusterConfig, parseModuleConfig } from '../config/index.ts';
import { validCluster } from '../api/cluster-edit.ts';
import type { FilledForm, PrerequisitesAnswer } from '../contract/answers/configuration.ts';
import type { Draft, Prerequisite } from '../contract/configuration.ts';
import { HoldfastError } from '../errors.ts';
import { packagedConfig, withConfig } from '../module/package.ts';
import { assignments } from './assignments.ts';
import { warningLines } from './exit.ts';
import { bringIntoService } from './first-start.ts';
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

/** The check waits for disks and scripts, whose own limits end before this. */
const checkMs = 120_000;

/** Returns the module with the values of --set. Throws all errors that its configuration then has. */
export async function filledIn(
  client: AgentClient,
  source: Source,
  words: readonly string[],
): Promise<Source> {
  const { name, archive, template } = source;
  const packaged = packagedConfig(name, archive);
  const macros = macroFields(packaged).map((field) => field.name);
  const given = assignments('module install', words, macros);
  const xml = template === null ? packaged : preparedTemplate(await clusterOf(client), packaged);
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

/** Does what is still to be done until the module runs on its servers, so that a repetition continues after a failure. */
export async function setUp(run: Run, options: SetupOptions, source: Source): Promise<void> {
  const { name, archive, template } = source;
  const client = run.io.connect();
  const xml = packagedConfig(name, archive);
  const { host, pair } = placeOf(await clusterOf(client), name, xml);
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
  const having = servers.filter(({ present }) => present !== undefined).map(({ node }) => node);
  const isNewTemplate = template !== null && having.length === 0;
  const notes = isNewTemplate
    ? await needPrerequisites(client, name, nodes, { template, xml })
    : [];
  let changed = false;
  // A server with a different module of this name refuses before any other has got the new one.
  for (const node of new Set([...having, ...nodes])) {
    const status = await client.onNode(node).installModule(name, archive, options.replace === true);
    const isNew = !('changed' in status) || status.changed === true;
    changed ||= isNew;
    if (isNew && ['PRIM', 'ALONE', 'UP'].includes(status.state)) {
      notes.push(
        `The application on ${node} keeps its former settings until \`holdfast restart ${name} -H ${node}\`.`,
      );
    }
  }
  if (!isNewTemplate && servers.every(({ present }) => (present?.state ?? 'STOP') === 'STOP')) {
    notes.push(...(await needPrerequisites(client, name, nodes, { template: null, xml: null })));
  }
  const { hasOrdered, sides } = await bringIntoService(client, name, nodes, pair);
  changed ||= hasOrdered;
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

/** Returns the default for -H, and the two servers of a mirror that can be its primary. */
function placeOf(cluster: ClusterConfig, name: string, xml: string) {
  if (modeOf(xml) === 'light') return { host: {}, pair: [] };
  const { config, errors } = parseModuleConfig(xml, { name, cluster, env: process.env });
  if (config === null) throw new ManyErrors(errors.map((error) => error.toRecord()));
  const pair = cluster.nodes.filter(({ id }) => config.servers.includes(id));
  const all = [...pair, ...(config.rfs?.distant ?? [])].map((node) => node.name);
  return { host: { host: all.join(',') || '*' }, pair: pair.map((node) => node.name) };
}

/** Returns the advice of the servers. Throws HF-SETUP-007 for everything without which the module would not work. */
async function needPrerequisites(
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
