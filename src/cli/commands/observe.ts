/** log, events, why, timing, version. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import { mirrorProfiles } from '../../core/mirror/timing.ts';
import type { RoleChange } from '../../core/history/role-change.ts';
import { HoldfastError } from '../../errors.ts';
import { type Explained, explainRefusal } from '../../messages/explain.ts';
import type { EventRecord, AutomaticStatus, TimingRow } from '../../contract/agent.ts';
import { version } from '../../system/version.ts';
import { newLines } from '../follow.ts';
import { moduleLine, table, timestamp } from '../format.ts';
import { pairRows } from '../pair-text.ts';
import {
  act,
  chosenModule,
  type CommonOptions,
  fromNodes,
  oneAgent,
  onNodes,
  printJson,
  type Run,
  tellFailure,
  wholeNumber,
  withJson,
  withModule,
} from '../run.ts';

interface LinesOptions extends CommonOptions {
  readonly lines: string;
  readonly follow?: boolean;
}

/** The agent has the same limits. */
const maxLines = 10_000;
const maxEvents = 1000;
/** The interval at which a followed log is read, and the number of lines that are compared. */
const followMs = 1000;
const followLines = 1000;

/** Adds the commands that only show something. */
export function observeCommands(program: Command, run: Run): void {
  logCommand(program, run);
  eventsCommand(program, run);
  const why = program
    .command('why')
    .description(
      'explain why a module, or each one, is in its state: refusals and conditions, newest first, and the last change of roles',
    );
  act(run, withModule(why), async (options: CommonOptions, argument) => {
    const given = options.module ?? argument;
    if (options.json === true || given !== undefined) {
      const explain = async (client: AgentClient) =>
        explanationOf(client, await chosenModule(client, 'why', given));
      await onNodes(run, options, explain, (one) => explanationText(one, run.io.color));
      return;
    }
    const text = (all: readonly Explanation[]): string =>
      all.map((one) => explanationText(one, run.io.color)).join('');
    await onNodes(run, options, explanationsOf, text);
  });
  timingCommand(program, run);
  versionCommand(program, run);
}

async function explanationOf(client: AgentClient, name: string) {
  const [{ state, readiness, pair, why, reasons }, texts, lastChange] = await Promise.all([
    client.module(name),
    client.why(name),
    lastChangeOf(client, name),
  ]);
  const explained = texts.map((text) => explainRefusal(text, name, reasons?.[why.indexOf(text)]));
  return { name, state, readiness, why: texts, explained, pair, lastChange };
}

type Explanation = Awaited<ReturnType<typeof explanationOf>>;

/** Explains every module of a server. Throws HF-CLI-002 if it has none. */
async function explanationsOf(client: AgentClient): Promise<readonly Explanation[]> {
  const modules = await client.modules();
  if (modules.length === 0) throw new HoldfastError('HF-CLI-002');
  return Promise.all(modules.map(({ name }) => explanationOf(client, name)));
}

function explanationText(module: Explanation, color: boolean): string {
  return (
    moduleLine({ ...module, why: [] }, color) +
    module.why.map((text, at) => reasonText(text, module.explained[at] ?? null)).join('') +
    (module.lastChange === null ? '' : `  last change: ${module.lastChange.text}\n`) +
    factsText(module.pair)
  );
}

/** An agent of an older version does not know the question, and its reasons are still worth printing. */
export function lastChangeOf(client: AgentClient, module: string): Promise<RoleChange | null> {
  const path = `/modules/${encodeURIComponent(module)}/last-change`;
  return client.ask<RoleChange | null>({ method: 'GET', path }).catch(() => null);
}

/** Formats one reason, with its code and a hint if they are known. */
function reasonText(text: string, explained: Explained | null): string {
  if (explained === null) return `  ${text}\n`;
  return `  ${text} [${explained.code}]\n    hint: ${explained.hint}\n`;
}

/** Lists the facts on which the mirror bases its decisions; printed below the reasons. */
function factsText(pair: AutomaticStatus | null): string {
  if (pair === null) return '';
  return pairRows(pair)
    .map(([name, text]) => `  (${name}: ${text})\n`)
    .join('');
}

interface TimingOptions extends CommonOptions {
  readonly profile?: string;
}

const profiles = Object.keys(mirrorProfiles) as readonly (keyof typeof mirrorProfiles)[];

function timingCommand(program: Command, run: Run): void {
  const command = withModule(
    program
      .command('timing')
      .description(
        'print the deadlines in force for the cluster and its mirrors, and what each one means',
      ),
    'only those of this module',
  ).option(
    '--profile <name>',
    `print the deadlines that a mirror would have with this profile: ${profiles.join(', ')}`,
  );
  act(run, command, async (options: TimingOptions, argument) => {
    const profile = profiles.find((name) => name === options.profile);
    if (options.profile !== undefined && profile === undefined) {
      const expected = `one of ${profiles.join(', ')}`;
      const values = { value: options.profile, expected, command: 'timing' };
      throw new HoldfastError('HF-CLI-005', values);
    }
    const query = { module: options.module ?? argument ?? null, profile: profile ?? null };
    await onNodes(run, options, (client) => client.timing(query), timingText);
  });
}

/** A mirror's deadline `ask` has nothing to do with `<lans ask>`. Only the JSON keeps that name. */
const labelOf = (name: string): string => (name === 'ask' ? 'wait at start' : name);

/**
 * Prints one table for each chain of deadlines; if there are several, each has its name above it.
 */
function timingText(rows: readonly TimingRow[]): string {
  const head = ['DEADLINE', 'MS', 'MEANING'];
  const cells = (of: string) =>
    rows
      .filter((row) => row.of === of)
      .map(({ name, ms, meaning }) => [labelOf(name), String(ms), meaning]);
  const chains = [...new Set(rows.map(({ of }) => of))];
  const [only] = chains;
  if (only !== undefined && chains.length === 1) return table(head, cells(only), false);
  return chains.map((of) => `${of}\n${table(head, cells(of), false, '  ')}`).join('\n');
}

function lines(texts: readonly string[]): string {
  return texts.map((text) => `${text}\n`).join('');
}

function logCommand(program: Command, run: Run): void {
  const command = withModule(
    program
      .command('log')
      .description(
        'print the output of the scripts of a module; without a module, the log of the agent',
      ),
    'the module',
  )
    .option('-n, --lines <count>', 'how many of the last lines to print', '100')
    .option('-f, --follow', 'keep printing new lines until Ctrl-C');
  act(run, command, async (options: LinesOptions, argument) => {
    const count = wholeNumber('log', options.lines, 1, maxLines);
    const module = options.module ?? argument ?? null;
    if (options.follow === true) await followLog(run, options, module, count);
    else await onNodes(run, options, (client) => client.log(module, count), lines);
  });
}

async function followLog(
  run: Run,
  options: LinesOptions,
  module: string | null,
  count: number,
): Promise<void> {
  const client = oneAgent(run, options, 'log -f');
  const { io } = run;
  const signal = io.untilInterrupt();
  let seen = await client.log(module, Math.max(count, followLines));
  const print = (texts: readonly string[]): void =>
    io.out(
      options.json === true ? lines(texts.map((line) => JSON.stringify({ line }))) : lines(texts),
    );
  print(seen.slice(-count));
  while (!signal.aborted) {
    await delay(followMs, undefined, { signal }).catch(() => undefined);
    if (signal.aborted) return;
    const now = await client.log(module, followLines);
    print(newLines(seen, now));
    seen = now;
  }
}

/** Returns who gave the order that a record reports, or an empty string. */
function orderedBy({ kind, data: { by, from } }: EventRecord): string {
  const isOrder = kind === 'command' || kind === 'config';
  if (!isOrder || typeof by !== 'string') return '';
  return typeof from === 'string' ? ` (by ${by} from ${from})` : ` (by ${by})`;
}

function eventLine(event: EventRecord): string {
  const about = event.module === null ? event.node : `${event.node}/${event.module}`;
  return `${timestamp(event.wallMs)}  ${about}  ${event.kind}  ${event.text}${orderedBy(event)}\n`;
}

function eventsCommand(program: Command, run: Run): void {
  const command = withModule(
    program
      .command('events')
      .description(
        'print the event journal: transitions, refusals, alerts and commands; events of several nodes are sorted by time',
      ),
    'only those of this module',
  )
    .option('-n, --lines <count>', 'how many of the newest events to print', '50')
    .option('-f, --follow', 'keep printing new events until Ctrl-C');
  act(run, command, async (options: LinesOptions, argument) => {
    const limit = wholeNumber('events', options.lines, 1, maxEvents);
    const module = options.module ?? argument ?? null;
    const read = (client: AgentClient) => client.events({ limit, module });
    if (options.follow !== true) {
      await mergedEvents(run, options, read, limit);
      return;
    }
    const client = oneAgent(run, options, 'events -f');
    const signal = run.io.untilInterrupt();
    const print = (event: EventRecord): void =>
      run.io.out(options.json === true ? `${JSON.stringify(event)}\n` : eventLine(event));
    const past = await read(client);
    past.forEach(print);
    // If no event of this module is known yet, skips the rest of the journal, which may be long:
    // only new events are wanted.
    const after = past.at(-1)?.seq ?? (await client.events({ limit: 1 })).at(-1)?.seq ?? 0;
    for await (const event of client.followEvents({ after, module, signal })) {
      print(event);
    }
  });
}

/**
 * Prints the newest events of the chosen nodes in order of time. A node that does not answer is
 * reported on stderr, and the events of the others are still printed.
 */
async function mergedEvents(
  run: Run,
  options: LinesOptions,
  read: (client: AgentClient) => Promise<readonly EventRecord[]>,
  limit: number,
): Promise<void> {
  const { io } = run;
  const answers = await fromNodes(run, options, read);
  const lists = answers.flatMap(({ result }) => (result === undefined ? [] : [result]));
  for (const { failure } of answers) if (failure !== null) tellFailure(run, options, failure.cause);
  const events = merge(lists).slice(-limit);
  if (options.json === true) printJson(io, events);
  else io.out(events.map(eventLine).join(''));
}

/**
 * Sorts events by wall time, but keeps those of one node in their order even if its clock was set
 * back.
 */
function merge(lists: readonly (readonly EventRecord[])[]): readonly EventRecord[] {
  const stamped = lists.flatMap((events) => {
    let at = 0;
    return events.map((event) => {
      at = Math.max(at, event.wallMs);
      return { event, at };
    });
  });
  return stamped.toSorted((a, b) => a.at - b.at).map(({ event }) => event);
}

function versionCommand(program: Command, run: Run): void {
  const command = program.command('version').description('print the version of this program');
  act(run, withJson(command), async (options: CommonOptions) => {
    if (options.json === true) printJson(run.io, { version, node: process.versions.node });
    else run.io.out(`holdfast ${version}, Node ${process.versions.node}\n`);
  });
}
