/** float and unfloat: addresses that one of several servers holds. */
import { type Command, InvalidArgumentError } from 'commander';
import { plainText } from '../../config/text.ts';
import { parseDuration } from '../../config/values.ts';
import type { FloatStatus } from '../../contract/float.ts';
import type { Protection } from '../../contract/protection.ts';
import { HoldfastError } from '../../errors.ts';
import type { Server, Step } from '../../float/deploy.ts';
import {
  type Float,
  type FloatAddress,
  floatAddress,
  floatFiles,
  freeName,
  partitionNote,
  userconfig,
} from '../../float/module.ts';
import { checkModuleName } from '../../module/name.ts';
import { warningLines } from '../exit.ts';
import { table } from '../format.ts';
import { risksText } from '../protection-text.ts';
import {
  act,
  arrivalOption,
  type CommonOptions,
  printJson,
  type Run,
  tellFailure,
  wholeNumber,
  withJson,
} from '../run.ts';
import { nodeNamed } from '../servers.ts';

interface FloatOptions extends CommonOptions {
  readonly arrival?: string;
  readonly unit?: readonly string[];
  readonly check?: readonly string[];
  readonly prefer?: readonly string[];
  readonly servers?: readonly string[];
  readonly preempt?: number | true;
  readonly interval?: number;
  readonly rise?: number;
  readonly fall?: number;
  readonly notify?: string;
  readonly dryRun?: boolean;
}

export function floatCommands(program: Command, run: Run): void {
  const count = (text: string): number => wholeNumber('float', text.trim(), 1, 10_000);
  const command = withJson(program.command('float'))
    .description(
      'keep addresses on one of several servers, without an arbiter; a full partition gives two holders',
    )
    .argument(
      '<addresses...>',
      'the addresses, which move together, each as ADDRESS[/PREFIX][@DEVICE]',
    )
    .option(...arrivalOption)
    .option(
      '--unit <units>',
      'systemd units that must be active on the holder; they are never started or stopped',
      listOption,
    )
    .option(
      '--check <command>',
      'a shell command that must succeed on the holder; may be repeated',
      (text, before?: readonly string[]) => [...(before ?? []), commandOption(text)],
    )
    .option('--interval <time>', 'the time between two checks (default: 1s)', timeOption)
    .option('--fall <count>', 'consecutive failures that make a server unfit (default: 1)', count)
    .option('--rise <count>', 'consecutive successes that make it fit again (default: 1)', count)
    .option(
      '--prefer <servers>',
      'the preferred holders, best first, separated by commas',
      listOption,
    )
    .option(
      '--preempt [delay]',
      'return to a preferred server once it has been fit for this long, such as 30s',
      timeOption,
    )
    .option(
      '--notify <command>',
      'a command that is run with MASTER, BACKUP, FAULT or STOP as its last argument',
      commandOption,
    )
    .option('--servers <servers>', 'the servers that take part (default: all)', listOption)
    .option('-m, --module <name>', 'the name of the module (default: float-ADDRESS)')
    .option('--dry-run', 'only check the servers, and print what would be done');
  act(run, command, (options: FloatOptions) => float(run, options, command.args));
  const undo = withJson(program.command('unfloat'))
    .description('remove a module with floating addresses from all servers; services keep running')
    .argument('<module>', 'the module, or one of its addresses');
  act(run, undo, (options: CommonOptions, given = '') => unfloat(run, options, given));
}

/** It needs the XML library, for which other commands must not wait. */
const loadDeploy = () => import('../../float/deploy.ts');

const wordsOf = (text: string): readonly string[] => plainText(text).match(/[^\s,;]+/g) ?? [];

function listOption(text: string, before: readonly string[] = []): readonly string[] {
  if (wordsOf(text).length === 0) throw new InvalidArgumentError('Write at least one name.');
  return [...before, ...wordsOf(text)];
}

function commandOption(text: string): string {
  if (text.trim() === '') throw new InvalidArgumentError('Write a command.');
  return text.trim();
}

/** A bare number is in seconds, as in keepalived. */
function timeOption(text: string): number {
  const [, number, unit] =
    /^(\d+(?:\.\d+)?)\s*(?:(ms|s|m|h|d)(?:in|ec)?)?$/.exec(text.trim().toLowerCase()) ?? [];
  const one = parseDuration(`1${unit ?? 's'}`, 'ms');
  if (number !== undefined && one.ok) return Math.round(Number(number) * one.ms);
  throw new InvalidArgumentError('Write a time such as 500ms, 30s or 2m.');
}

function refuse(value: string, expected: string): never {
  throw new HoldfastError('HF-CLI-005', { value, expected, command: 'float' });
}

function addressOf(word: string): FloatAddress | null {
  // The zone of a link-local address, as in fe80::1%eth0/64, names the device too.
  const plain = word.replace(/%([^/@]+)(\/\d+)?$/, '$2@$1');
  const [, text = '', device] = /^([^@]+)(?:@(.+))?$/.exec(plain) ?? [];
  return floatAddress(text, device);
}

function floatOf(
  options: FloatOptions,
  args: readonly string[],
  preferred: readonly string[],
): Float {
  const {
    unit = [],
    check = [],
    interval: intervalMs,
    rise,
    fall,
    preempt = null,
    notify,
  } = options;
  const expected = 'an IP address such as 10.0.0.100 or 10.0.0.100/24@eth1';
  const addresses = args.flatMap(wordsOf).map((word) => addressOf(word) ?? refuse(word, expected));
  if (addresses.length === 0) refuse(args.join(' '), expected);
  const tracks = [
    ...unit.map((target) => ({ name: target, kind: 'unit', target }) as const),
    ...check.map((target) => ({ name: 'check', kind: 'exec', target }) as const),
  ];
  const idle = (['interval', 'rise', 'fall'] as const).find((name) => options[name] !== undefined);
  if (idle !== undefined && tracks.length === 0)
    refuse(`--${idle}`, 'possible without --unit or --check');
  if (preempt !== null && preferred.length === 0) refuse('--preempt', 'possible without --prefer');
  return {
    // Another order must not count as a change, for which the module would be stopped.
    addresses: addresses.toSorted((a, b) => a.addr.localeCompare(b.addr, 'en', { numeric: true })),
    arrival: options.arrival,
    priorities: preferred.map((node, at) => [node, 100 + preferred.length - at]),
    preemptMs: preempt === true ? 0 : preempt,
    tracks: tracks.map((track) => ({ ...track, intervalMs, rise, fall })),
    notify: notify === undefined ? [] : [`${notify} "$1"`],
  };
}

function silent(
  nodes: readonly string[],
  servers: readonly Server[],
  module: string,
): readonly HoldfastError[] {
  return nodes
    .filter((node) => servers.every((server) => server.node !== node))
    .map((node) => new HoldfastError('HF-FLOAT-004', { node, module }));
}

async function float({ io }: Run, options: FloatOptions, args: readonly string[]): Promise<void> {
  if (options.module !== undefined) checkModuleName(options.module);
  const { apply, moduleWith, ownMark, plan, settled, survey } = await loadDeploy();
  const agent = io.connect();
  const cluster = await agent.clusterStatus();
  const spelled = (names: readonly string[]) => [
    ...new Set(names.map((name) => nodeNamed(cluster, name))),
  ];
  const preferred = spelled(options.prefer ?? []);
  const nodes = spelled([...preferred, ...cluster.nodes.map(({ node }) => node)]);
  const wanted = spelled(options.servers ?? nodes);
  for (const node of preferred) if (!wanted.includes(node)) refuse(node, 'among the --servers');
  const settings = floatOf(options, args, preferred);
  if (wanted.length < 2) throw new HoldfastError('HF-FLOAT-001', { node: wanted.join() });
  const files = floatFiles(settings, `${ownMark}, which replaces this file when it is run again.`);
  const addresses = settings.addresses.map(({ addr }) => addr);

  const answering = await survey(agent, nodes, wanted);
  const taken = new Set(answering.flatMap(({ modules }) => modules.map(({ name }) => name)));
  const module =
    options.module ??
    (await moduleWith(answering, addresses)) ??
    freeName(`float-${addresses[0]}`, taken);
  const steps = await plan(answering, wanted, module, files);
  const isDry = options.dryRun === true;
  if (!isDry) await apply(module, steps, agent);

  const members = steps.filter(({ next }) => next !== null);
  const states = isDry ? [] : await settled(members, module);
  const servers = steps
    .filter(({ former, next }) => (former ?? next) !== null)
    .map((step) => ({
      node: step.node,
      action: step.action,
      float: states[members.indexOf(step)] ?? null,
    }));
  const holder = servers.find((one) => one.float?.role === 'holder')?.node ?? null;
  const unheld = holder === null && !isDry ? [new HoldfastError('HF-FLOAT-005', { module })] : [];
  const warnings = [
    ...steps.flatMap((step) => step.warnings),
    ...[...silent(nodes, answering, module), ...unheld].map((one) => one.toRecord()),
  ];
  const changed = steps.some(({ action }) => action !== 'none');
  const protection = await members
    .find(({ node }) => node === holder)
    ?.client.ask<Protection>({
      method: 'POST',
      path: `/modules/${module}/inspect`,
      json: {},
      timeoutMs: 180_000,
    })
    .catch(() => undefined);
  const xml = files[userconfig];
  if (options.json === true) {
    printJson(io, {
      changed,
      module,
      addresses,
      holder,
      servers,
      warnings,
      notes: [partitionNote],
      xml,
      protection: protection ?? null,
    });
    return;
  }
  io.err(warnings.map(warningLines).join(''));
  const rows = servers.map((one) => [
    one.node,
    actions[one.action],
    ...(isDry ? [] : [roleText(one.float)]),
  ]);
  const outcome = isDry
    ? 'this was a dry run'
    : `${holder ?? 'no server'} holds ${addresses.join(', ')}`;
  const end =
    changed && !isDry ? `\`holdfast unfloat ${module}\` removes it` : 'nothing was changed';
  if (isDry) io.out(`${xml}\n`);
  io.out(table(isDry ? ['SERVER', 'PLAN'] : ['SERVER', 'CHANGE', 'ROLE'], rows, false));
  io.out(`\nmodule ${module}: ${outcome}; ${end}\n${partitionNote}\n`);
  io.out(risksText(module, protection, io.color));
}

const actions: Readonly<Record<Step['action'], string>> = {
  none: 'none',
  install: 'install and start',
  update: 'update',
  restart: 'stop, update and start',
  start: 'start',
  remove: 'stop and remove',
};

function roleText(status: FloatStatus | null): string {
  if (status === null) return '';
  const failed = status.tracks.filter(({ state }) => state === 'down');
  return [status.role, ...failed.map(({ name, why }) => `${name}: ${why}`)].join('; ');
}

async function unfloat(run: Run, options: CommonOptions, given: string): Promise<void> {
  const { moduleWith, removeEverywhere, survey } = await loadDeploy();
  const agent = run.io.connect();
  const nodes = (await agent.clusterStatus()).nodes.map(({ node }) => node);
  const answering = await survey(agent, nodes, []);
  const address = addressOf(given.trim());
  const module = (address && (await moduleWith(answering, [address.addr]))) ?? given.trim();
  const servers = await removeEverywhere(answering, module);
  const changed = servers.length > 0;
  if (options.json === true) printJson(run.io, { changed, module, servers });
  else if (changed)
    run.io.out(`${module} is removed from ${servers.join(', ')}; no service was stopped\n`);
  else run.io.out(`no server has a floating address ${module}; nothing was changed\n`);
  for (const error of silent(nodes, answering, module)) tellFailure(run, options, error);
}
