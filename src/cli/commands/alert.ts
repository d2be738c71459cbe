/** alert: what is wrong and who has been told, tests of the channels, silences and secrets. */
import type { Command } from 'commander';
import { secretChars, silenceMaxMs } from '../../alerts/limits.ts';
import type { AgentClient } from '../../client/client.ts';
import { parseDuration } from '../../config/values.ts';
import { HoldfastError } from '../../errors.ts';
import type {
  AlertList,
  Attempt,
  ChannelTest,
  SettingChanged,
} from '../../contract/alert-delivery.ts';
import { alertListText, attemptsText, testsText } from '../alert-text.ts';
import { exitCodes } from '../exit.ts';
import { readText } from '../files.ts';
import { duration } from '../format.ts';
import {
  act,
  type CommonOptions,
  fromNodes,
  onNodes,
  printJson,
  type Run,
  tellAnswers,
  wholeNumber,
  withJson,
  withNodes,
} from '../run.ts';

/** A begin and an end, each within the longest time limit of a channel. */
const testMs = 150_000;

/** Adds `alert list|log|test|silence`, and `secret`, which can also be called as `alert secret`. */
export function alertCommands(program: Command, run: Run): void {
  const alert = program
    .command('alert')
    .description('see the alerts, and manage how people are told of them');
  listCommand(alert, run);
  logCommand(alert, run);
  testCommand(alert, run);
  silenceCommand(alert, run);
  secretCommand(alert, run, 'the same as `holdfast secret`');
  secretCommand(
    program,
    run,
    'store the password, URL or key of a channel, bucket or provider on all servers; it is read from standard input',
  );
}

const listOf = (client: AgentClient) => client.ask<AlertList>({ method: 'GET', path: '/alerts' });

function listCommand(alert: Command, run: Run): void {
  const command = withNodes(
    alert
      .command('list')
      .description('show the alerts with their keys and next steps, the channels and the silences'),
  );
  act(run, command, (options: CommonOptions) =>
    onNodes(run, options, listOf, (list) => alertListText(list, run.io.nowMs())),
  );
}

function logCommand(alert: Command, run: Run): void {
  const command = withNodes(
    alert
      .command('log')
      .description('show what was delivered and when, with the answers of the receivers'),
  ).option('-n, --lines <count>', 'how many attempts to show, up to 1000', '50');
  act(run, command, async (options: CommonOptions & { readonly lines: string }) => {
    const path = `/alerts/log?limit=${wholeNumber('alert log', options.lines, 1, 1000)}`;
    await onNodes(
      run,
      options,
      (client) => client.ask<readonly Attempt[]>({ method: 'GET', path }),
      attemptsText,
    );
  });
}

function testCommand(alert: Command, run: Run): void {
  const command = withNodes(
    alert
      .command('test')
      .description(
        'send a test and its end from every server, or from those of -H, and show what the receivers answer',
      ),
  ).argument('[channel]', 'the channel to test; by default, all of them');
  act(run, command, async (given: CommonOptions, channel) => {
    const options = { host: '*', ...given };
    const call = {
      method: 'POST',
      path: '/alerts/channels/test',
      json: { channel },
      timeoutMs: testMs,
    } as const;
    const answers = await fromNodes(run, options, (client) =>
      client.ask<readonly ChannelTest[]>(call),
    );
    tellAnswers(run, options, answers, testsText);
    const hasFailed = answers.some(({ result }) => result?.some(({ ok }) => !ok));
    if (hasFailed && run.exitCode === exitCodes.done) run.exitCode = exitCodes.failed;
  });
}

interface SilenceOptions extends CommonOptions {
  readonly for?: string;
  readonly reason?: string;
  readonly end?: boolean;
}

function silenceCommand(alert: Command, run: Run): void {
  const command = withJson(
    alert.command('silence').description('keep all servers from sending some alerts for a time'),
  )
    .argument(
      '<pattern>',
      'a server, a key, a key without its server, or a code; "*" stands for any text',
    )
    .option('--for <duration>', 'how long it lasts, such as 30m or 2h; 30d at most (default: 1h)')
    .option('--reason <text>', 'why, for `alert list`')
    .option('--end', 'end the silence with this pattern now');
  act(run, command, async (options: SilenceOptions, given = '') => {
    const pattern = given.trim();
    const forMs = options.end === true ? 0 : silenceMs(options.for ?? '1h');
    const json = { pattern, forMs, reason: options.reason ?? '' };
    const changed = await run.io
      .connect()
      .ask<SettingChanged>({ method: 'PUT', path: '/alerts/silence', json });
    const done = forMs === 0 ? 'is not silenced any more' : `is silenced for ${duration(forMs)}`;
    tellChanged(run, options, `${pattern} ${done}`, changed);
  });
}

/** Throws HF-CLI-005. */
function silenceMs(value: string): number {
  const parsed = parseDuration(value.trim().toLowerCase(), 's');
  if (parsed.ok && parsed.ms >= 1000 && parsed.ms <= silenceMaxMs) return parsed.ms;
  const expected = 'a duration from 1s to 30d, such as 30m or 2h';
  throw new HoldfastError('HF-CLI-005', { value, expected, command: 'alert silence' });
}

function secretCommand(parent: Command, run: Run, description: string): void {
  const command = withJson(parent.command('secret').description(description))
    .argument('<name>', 'the name that the attribute `secret` gives in the configuration')
    .option('--remove', 'remove the secret');
  act(run, command, async (options: CommonOptions & { readonly remove?: boolean }, name = '') => {
    const value = options.remove === true ? null : await readSecret(run, name);
    const call = { method: 'PUT', path: '/alerts/secret', json: { name, value } } as const;
    const changed = await run.io.connect().ask<SettingChanged>(call);
    tellChanged(
      run,
      options,
      `the secret ${name} has been ${value === null ? 'removed' : 'stored'}`,
      changed,
    );
  });
}

/** Throws HF-NOTIFY-007. */
async function readSecret({ io }: Run, name: string): Promise<string> {
  const text = io.canAsk ? await io.ask(`Secret ${name} (not shown): `, true) : await readText('-');
  return secretIn(text);
}

/** Returns a text as the value of a secret. Throws HF-NOTIFY-007. */
export function secretIn(text: string): string {
  const value = text.replace(/\r\n?/g, '\n').trim();
  if (value !== '' && value.length <= secretChars) return value;
  const problem = value === '' ? 'is empty' : `has ${value.length}`;
  throw new HoldfastError('HF-NOTIFY-007', { max: secretChars, problem });
}

function tellChanged(
  { io }: Run,
  options: CommonOptions,
  text: string,
  changed: SettingChanged,
): void {
  if (options.json === true) return printJson(io, changed);
  io.out(`${text}\n`);
  if (changed.doubt !== null) io.err(`warning: ${changed.doubt}\n`);
  if (changed.later.length === 0) return;
  io.out(
    `Not reached: ${changed.later.join(', ')}. A server is told when it returns, or has been updated.\n`,
  );
}
