/**
 * What all commands share: their options, the choice of the agent (this node or the nodes of -H)
 * and of the module, and output as text or JSON.
 */
import { existsSync } from 'node:fs';
import { type Command, Option } from 'commander';
import type { AgentClient } from '../client/client.ts';
import type { NodeAnswer } from '../cluster/modules/all-or-none.ts';
import { HoldfastError } from '../errors.ts';
import { nodeMismatch } from '../native/bound.ts';
import { errorLines, exitCodeOf, jsonOf, recordsOf, reportError } from './exit.ts';
import type { Io } from './io.ts';
import { lackOfRight } from './rights.ts';

/** One run of `holdfast`: its environment and the exit code that it will return. */
export interface Run {
  readonly io: Io;
  exitCode: number;
}

export interface CommonOptions {
  readonly json?: boolean;
  /** The value of `-H`: one node, several separated by commas, or `*`. */
  readonly host?: string;
  readonly module?: string;
}

/** Adds `--json`. */
export function withJson(command: Command): Command {
  return command.option('--json', 'print the result as JSON');
}

/** Adds `--json` and `-H`. */
export function withNodes(command: Command): Command {
  return withJson(command).option(
    '-H, --host <nodes>',
    'run the command on this node instead; separate several nodes with commas, or use "*" for all',
  );
}

/** Adds `--json` and `-H` to a command that always calls `oneAgent`. */
export function withOneNode(command: Command): Command {
  return withJson(command).option('-H, --host <node>', 'run the command on this node instead');
}

/** Adds the argument and the option that name a module, together with `--json` and `-H`. */
export function withModule(command: Command, text?: string): Command {
  return namingModule(withNodes(command), text);
}

/** The same as `withModule`, for a command that always calls `oneAgent`. */
export function withModuleOnOneNode(command: Command): Command {
  return namingModule(withOneNode(command));
}

function namingModule(
  command: Command,
  text = 'the module; optional if the server has only one',
): Command {
  return command
    .argument('[module]', text)
    .option('-m, --module <module>', 'the same as the argument');
}

export function printJson(io: Io, value: unknown): void {
  io.out(`${JSON.stringify(value, null, 2)}\n`);
}

/** Returns the given module, or the only one of the node. Throws HF-CLI-001, -002. */
export async function chosenModule(
  client: AgentClient,
  command: string,
  given: string | undefined,
): Promise<string> {
  if (given !== undefined) return given;
  const modules = await client.modules();
  const [only] = modules;
  if (only === undefined) throw new HoldfastError('HF-CLI-002');
  if (modules.length === 1) return only.name;
  const names = modules.map((module) => module.name).join(', ');
  throw new HoldfastError('HF-CLI-001', { modules: names, command });
}

/**
 * Returns the nodes that -H names: null for this node, a string for a single other node, or else a
 * list.
 */
async function namedNodes(
  client: AgentClient,
  host: string | undefined,
): Promise<readonly string[] | string | null> {
  if (host === undefined) return null;
  if (host === '*') return (await client.clusterStatus()).nodes.map((node) => node.node);
  const names = host
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
  return host.includes(',') && names.length > 0 ? names : (names[0] ?? '');
}

/** Returns a client for the agent of this node, or of the one node that -H names. */
export function oneAgent(run: Run, options: CommonOptions, command: string): AgentClient {
  const client = run.io.connect();
  if (options.host === undefined) return client;
  if (options.host === '*' || options.host.includes(',')) {
    throw new HoldfastError('HF-CLI-008', { command });
  }
  return client.onNode(options.host);
}

/**
 * Runs `call` on this node or on the nodes of -H, all at the same time, and prints the results: as
 * text with `show`, or with --json as the value itself. For several nodes, the JSON is a list of
 * {node, result} or {node, error}. If a node fails, the results of the others are still printed,
 * and the exit code is that of the first failure.
 */
export async function onNodes<T>(
  run: Run,
  options: CommonOptions,
  call: (client: AgentClient) => Promise<T>,
  show: (value: T) => string,
): Promise<void> {
  tellAnswers(run, options, await fromNodes(run, options, call), show);
}

/** Prints the answers of `fromNodes` in the same way as `onNodes`. */
export function tellAnswers<T>(
  run: Run,
  options: CommonOptions,
  answers: readonly NodeAnswer<T>[],
  show: (value: T) => string,
): void {
  const { io } = run;
  const [only] = answers;
  if (only !== undefined && !isSeveral(options)) {
    if (options.json === true) printJson(io, only.result);
    else io.out(show(only.result as T));
    return;
  }
  for (const { failure } of answers) {
    if (failure !== null && run.exitCode === 0) run.exitCode = exitCodeOf(failure.cause);
  }
  if (options.json === true) {
    const list = answers.map(({ node, result, failure }) =>
      failure === null ? { node, result } : { node, ...jsonOf(failure.cause) },
    );
    printJson(io, list);
    return;
  }
  for (const { node, result, failure } of answers) {
    const text =
      failure === null ? show(result as T) : recordsOf(failure.cause).map(errorLines).join('');
    const lines = text.trimEnd().split('\n');
    io.out(`${node}:\n${lines.map((line) => (line === '' ? '' : `  ${line}`)).join('\n')}\n`);
  }
}

/** Returns whether -H names more than one node. */
export const isSeveral = ({ host }: CommonOptions): boolean =>
  host === '*' || host?.includes(',') === true;

/**
 * Runs `call` on this node or on the nodes of -H, all at the same time. If there is only one node,
 * its failure is thrown.
 */
export async function fromNodes<T>(
  run: Run,
  options: CommonOptions,
  call: (client: AgentClient) => Promise<T>,
): Promise<readonly NodeAnswer<T>[]> {
  const client = run.io.connect();
  const nodes = await namedNodes(client, options.host);
  if (nodes === null || typeof nodes === 'string') {
    const result = await call(nodes === null ? client : client.onNode(nodes));
    return [{ node: nodes ?? '', result, failure: null }];
  }
  return Promise.all(
    nodes.map(async (node) => {
      try {
        return { node, result: await call(client.onNode(node)), failure: null };
      } catch (cause) {
        return { node, result: undefined, failure: { cause } };
      }
    }),
  );
}

/** Reports the failure of one of several nodes. The exit code is that of the first failure. */
export function tellFailure(run: Run, options: CommonOptions, cause: unknown): void {
  reportError(run.io, cause, options.json === true);
  if (run.exitCode === 0) run.exitCode = exitCodeOf(cause);
}

/**
 * Makes `handler` the action of the command. An error is reported on stderr and determines the exit
 * code. `codeOf` is for a command that has its own exit codes.
 */
export function act<O extends CommonOptions>(
  run: Run,
  command: Command,
  handler: (options: O, ...args: readonly (string | undefined)[]) => Promise<void>,
  codeOf: (error: unknown, options: O) => number = exitCodeOf,
): Command {
  return command.action(async () => {
    const options = command.opts<O>();
    try {
      await handler(options, ...(command.processedArgs as (string | undefined)[]));
    } catch (cause) {
      const error = explained(run.io, cause);
      reportError(run.io, error, options.json === true);
      run.exitCode = codeOf(cause instanceof HoldfastError ? cause : error, options);
    }
  });
}

/**
 * Replaces an error by its actual cause if this user lacks permissions, or if this server has never
 * been set up.
 */
function explained(io: Io, error: unknown): unknown {
  const refusal = lackOfRight(error, io.paths);
  if (refusal !== null) return refusal;
  const isAway = error instanceof HoldfastError && error.code === 'HF-API-010';
  // With this Node.js, the agent could not have started.
  const mismatch = isAway && error.message.includes(io.paths.agentSocket) ? nodeMismatch() : null;
  if (mismatch !== null) return mismatch;
  const file = io.paths.clusterXml;
  return isAway && !existsSync(file) ? new HoldfastError('HF-CLUSTER-002', { file }) : error;
}

/** Parses a whole number between `low` and `high`. Throws HF-CLI-005. */
export function wholeNumber(command: string, value: string, low: number, high: number): number {
  const number = /^\d{1,9}$/.test(value) ? Number(value) : Number.NaN;
  if (number >= low && number <= high) return number;
  throw new HoldfastError('HF-CLI-005', {
    value,
    expected: `a whole number from ${low} to ${high}`,
    command,
  });
}

/** The option of all commands that set up a virtual IP. */
export const arrivalOption = [
  '--arrival <way>',
  'how clients arrive: arp (default), balancer[:PORT], route, aws:REGION, hetzner or provider',
] as const;

export const timingOption = (): Option =>
  new Option('--timing <profile>', 'how quickly a mirror takes over').choices([
    'default',
    'fast',
    'vm',
    'wan',
  ]);
