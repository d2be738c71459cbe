/** cluster init, join, status, token and config: define which servers belong together. */
import { hostname } from 'node:os';
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { ClusterStatus } from '../../client/client.ts';
import type { LanAddress } from '../../cluster/membership/join.ts';
import { parseDuration } from '../../config/values.ts';
import { type ErrorRecord, HoldfastError } from '../../errors.ts';
import { needFittingNode } from '../../native/bound.ts';
import { agentRuns, isAgentRunning, isStartedByHand, startAgentUnit } from '../agent-unit.ts';
import { warningLines } from '../exit.ts';
import { readText } from '../files.ts';
import { duration, plural, table } from '../format.ts';
import { releasesText, withReleases } from '../release-text.ts';
import {
  act,
  type CommonOptions,
  oneAgent,
  onNodes,
  printJson,
  type Run,
  withJson,
  withNodes,
  withOneNode,
} from '../run.ts';
import { spelled } from '../servers.ts';
import { arbiterCommand } from './cluster-arbiter.ts';
import { backupCommand, restoreCommand } from './cluster-backup.ts';
import { keyCommands } from './cluster-keys.ts';
import { readdressCommand } from './cluster-readdress.ts';
import { removeCommand } from './cluster-remove.ts';
import { renameCommand } from './cluster-rename.ts';
import { readerCommands } from './reader.ts';

interface StartOptions extends CommonOptions {
  readonly start: boolean;
}

interface InitOptions extends StartOptions {
  readonly node: string;
  readonly name?: string;
  readonly lan: readonly LanAddress[];
}

interface JoinOptions extends StartOptions {
  readonly node: string;
  readonly on?: string;
  readonly token: string;
  readonly lan: readonly LanAddress[];
}

interface ConfigOptions extends CommonOptions {
  readonly force?: boolean;
}

interface TokenOptions extends CommonOptions {
  readonly ttl?: string;
  readonly replace?: string;
  readonly witness?: boolean;
}

/** Parses one `NAME=ADDR` of --lan and appends it to the previous ones. */
function lanOption(text: string, before: readonly LanAddress[]): readonly LanAddress[] {
  const parts = /^([^=]+)=(.+)$/.exec(text);
  const [, name, addr] = parts ?? [];
  if (name === undefined || addr === undefined) {
    throw new InvalidArgumentError('Write NAME=ADDR, for example --lan blue=10.0.0.1');
  }
  return [...before, { name, addr }];
}

function withLans(command: Command, text: string): Command {
  const node = new Option('--node <name>', 'the name of this server in the cluster');
  return command
    .addOption(node.default(hostname().replace(/\..*/, ''), 'the host name'))
    .addOption(new Option('--lan <name=addr>', text).argParser(lanOption).default([], 'none'))
    .option('--no-start', 'do not enable and start the agent (holdfast.service)');
}

/** Adds `cluster …`. */
export function clusterCommands(program: Command, run: Run): void {
  const cluster = program
    .command('cluster')
    .description('create a cluster, change it and show its state');
  initCommand(cluster, run);
  joinCommand(cluster, run);
  const status = cluster
    .command('status')
    .description('show the nodes and whether this server reaches them');
  act(run, withNodes(status), async (options: CommonOptions) => {
    await onNodes(
      run,
      options,
      async (client) => withReleases(client, await client.clusterStatus()),
      (found) => clusterText(found) + releasesText(found),
    );
  });
  tokenCommand(cluster, run);
  keyCommands(cluster, run);
  configCommand(cluster, run);
  arbiterCommand(cluster, run);
  removeCommand(cluster, run);
  renameCommand(cluster, run);
  readdressCommand(cluster, run);
  backupCommand(cluster, run);
  restoreCommand(cluster, run);
  readerCommands(cluster, run);
}

/** Loaded only when needed, because it takes as long to load as all other commands together. */
async function certificates() {
  return {
    ...(await import('../../cluster/membership/join.ts')),
    ...(await import('../../cluster/membership/repeated.ts')),
  };
}

const nextStep = 'next: start the agent here (`systemctl enable --now holdfast`)';

/**
 * Starts the agent, and then prints the result, even if that has failed: the cluster exists by then. After a warning
 * about an address, which may be mistyped, the agent is not started. A repeated command leaves a running agent alone.
 */
async function startAndReport(
  run: Run,
  options: StartOptions,
  result: { readonly changed: boolean; readonly warnings: readonly ErrorRecord[] },
  text: (started: boolean) => string,
): Promise<void> {
  const wasRunning = !result.changed && (await isAgentRunning(run.io));
  let started = wasRunning;
  try {
    const isWanted = options.start && result.warnings.length === 0;
    started ||=
      isWanted && !(await isStartedByHand(run.io.paths)) && (await startAgentUnit(run.io));
  } finally {
    const changed = result.changed || started !== wasRunning;
    if (options.json === true) printJson(run.io, { ...result, changed, started });
    else {
      run.io.out(text(started));
      run.io.err(result.warnings.map(warningLines).join(''));
    }
  }
}

const alreadyThere = (node: string) => (started: boolean) =>
  `this server is already ${node} in this cluster\n${started ? 'the agent is running' : nextStep}\n`;

function initCommand(cluster: Command, run: Run): void {
  const command = withJson(
    cluster
      .command('init')
      .description(
        'create a cluster with this server, start its agent, and print the join command for the next one',
      ),
  ).option('--name <cluster>', 'a name for the cluster, shown in its certificates');
  withLans(
    command,
    'a network, and the address of this server on it; repeat the option for each network',
  );
  act(run, command, async (options: InitOptions) => {
    needFittingNode();
    const { clusterInit, missingAddresses, repeatedInit } = await certificates();
    const { node, name, lan: lans } = options;
    const named = name === undefined ? {} : { name };
    const order = { node, lans, paths: run.io.paths, ...named };
    const result = (await repeatedInit(order)) ?? (await clusterInit(order));
    const warnings = (await missingAddresses(lans)).map((one) => one.toRecord());
    const joinLine = 'joinLine' in result ? String(result.joinLine) : null;
    const text = (started: boolean): string =>
      `this server is ${node}, the first of a new cluster; its configuration is ${run.io.paths.clusterXml}\n` +
      `${started ? `${agentRuns}\nnext:` : `${nextStep}, then`} run this on the next server:\n\n  ${joinLine}\n\n` +
      'the token admits only one server; `holdfast cluster token` prints more join commands\n' +
      `for the web console: \`holdfast console invite NAME\` here${started ? '' : ', once the agent is running'}\n`;
    const report = { node, ...result, changed: joinLine !== null, warnings };
    await startAndReport(run, options, report, report.changed ? text : alreadyThere(node));
  });
}

function joinCommand(cluster: Command, run: Run): void {
  const command = withJson(
    cluster
      .command('join')
      .description('add this server to an existing cluster, and start its agent'),
  )
    .argument(
      '<address>',
      'the address of a server in the cluster, with :PORT unless it is the default',
    )
    .requiredOption(
      '--token <token>',
      'the token that `cluster init` or `cluster token` printed there',
    )
    .option(
      '--on <networks>',
      'the networks to put this server on, separated by commas (default: all)',
    );
  withLans(
    command,
    'the address of this server on a network, if it does not follow from the subnet',
  );
  act(run, command, async (options: JoinOptions, addr = '') => {
    needFittingNode();
    const { clusterJoin, missingAddresses, repeatedJoin } = await certificates();
    const { node, token, lan: lans } = options;
    const on = options.on?.split(',').map((name) => name.trim());
    const wanted = on === undefined ? {} : { on };
    const order = { addr, token, node, lans, paths: run.io.paths, ...wanted };
    const present = await repeatedJoin(order);
    const result = present ?? (await clusterJoin(order));
    const warnings = (await missingAddresses(lans)).map((one) => one.toRecord());
    const away =
      result.pending.length === 0
        ? ''
        : `${result.pending.join(', ')} did not answer, and will be informed later\n`;
    const text = (started: boolean): string =>
      `this server is ${node}, on ${result.lans.join(' and ')}; the cluster is ${result.nodes.join(', ')}\n${away}${started ? agentRuns : nextStep}\n`;
    const report = { ...result, changed: present === null, warnings };
    await startAndReport(run, options, report, report.changed ? text : alreadyThere(node));
  });
}

function tokenCommand(cluster: Command, run: Run): void {
  const command = withOneNode(
    cluster
      .command('token')
      .description('print a join command for another server, or for a witness'),
  )
    .option('--ttl <duration>', 'how long the token is valid, such as 10m or 2h')
    .option('--replace <node>', 'let the joining server replace this node')
    .addOption(new Option('--witness', 'admit only a witness, and no server').conflicts('replace'));
  act(run, command, async (options: TokenOptions) => {
    const ttlMs = options.ttl === undefined ? {} : { ttlMs: durationOption(options.ttl) };
    const client = oneAgent(run, options, 'cluster token');
    const { replace } = options;
    const replaces =
      replace === undefined ? null : (spelled(await client.clusterStatus(), replace) ?? replace);
    const purpose = options.witness === true ? { witness: true } : { replaces };
    const issued = await client.issueToken({ ...ttlMs, ...purpose });
    const witnessLine = issued.joinLine.replace('holdfast cluster join', 'holdfast-witness join');
    const isForWitness = options.replace === undefined;
    if (options.json === true) {
      printJson(run.io, isForWitness ? { ...issued, witnessLine } : issued);
      return;
    }
    const whom = options.witness === true ? 'witness' : 'server';
    run.io.out(`${issued.joinLine}\n(valid for one ${whom} and ${duration(issued.expiresInMs)})\n`);
    if (isForWitness && whom === 'server') {
      // Scripts take the token from standard output, where it must therefore appear only once.
      const advice =
        'for a witness, prefer `holdfast cluster token --witness`; this one also works:';
      run.io.err(`\n${advice}\n${witnessLine}\n`);
    }
  });
}

function durationOption(text: string): number {
  const parsed = parseDuration(text, 's');
  if (parsed.ok) return parsed.ms;
  const expected = 'a duration such as 90s, 10m or 2h';
  throw new HoldfastError('HF-CLI-005', { value: text, expected, command: 'cluster token' });
}

function configCommand(cluster: Command, run: Run): void {
  const command = withOneNode(
    cluster
      .command('config')
      .description('print the cluster.xml in force, or apply a new one on all nodes'),
  )
    .argument('[file]', 'the new cluster.xml, or "-" for standard input')
    .option(
      '--force',
      'apply it even if it leaves modules without a valid configuration; they keep their previous one',
    );
  act(run, command, async (options: ConfigOptions, file) => {
    const client = oneAgent(run, options, 'cluster config');
    if (file === undefined) {
      const xml = await client.clusterXml();
      if (options.json === true) printJson(run.io, { xml });
      else run.io.out(xml);
      return;
    }
    const force = options.force === true;
    const status = await client.applyClusterXml(await readText(file), 'cluster', force);
    if (options.json === true) {
      printJson(run.io, status);
      return;
    }
    run.io.out(clusterText(status));
    const unchecked = status.unchecked ?? [];
    if (unchecked.length === 0) return;
    run.io.out(
      `\n${unchecked.join(', ')} did not answer; the new file is sent there later, and the modules there were not checked\n`,
    );
  });
}

const reachTexts = {
  silent: 'silent',
  heard: 'heard, does not hear us',
  both: 'ok',
  self: 'this node',
} as const;

function clusterText(status: ClusterStatus): string {
  const rows = status.nodes.map((node) => {
    const self = node.reach === 'self';
    const config = node.sameConfig === null ? 'unknown' : node.sameConfig ? 'same' : 'DIFFERS';
    return [
      node.node,
      String(node.id),
      node.addrs.map(({ lan, addr }) => `${lan}=${addr}`).join(' '),
      reachTexts[node.reach],
      self ? '' : node.connected ? 'open' : 'closed',
      self ? '' : config,
      node.admits ? 'yes' : '',
    ];
  });
  const head = ['NODE', 'ID', 'ADDRESSES', 'HEARTBEATS', 'CHANNEL', 'CONFIGURATION', 'ADMITS'];
  return (
    `${plural(status.nodes.length, 'node')}, configuration ${status.signature.slice(0, 8)}, ` +
    `CA ${status.caFingerprint.slice(0, 16)}\n\n${table(head, rows, false)}`
  );
}
