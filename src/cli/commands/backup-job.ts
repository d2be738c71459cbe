/** backup set, off, now, list and password: the backups that restic makes on the secondary. */
import type { Command } from 'commander';
import { zonedTime } from '../../backup/human-time.ts';
import { bytesText, duration } from '../../config/values.ts';
import type { Backup, BackupOrder, BackupSetup, BackupStatus } from '../../contract/backup.ts';
import { backupLimitMs, shortId } from '../../contract/backup.ts';
import { localBackups, withProgress } from '../backups.ts';
import { readText } from '../files.ts';
import { table } from '../format.ts';
import type { Io } from '../io.ts';
import { act, chosenModule, type CommonOptions, printJson, type Run, withJson } from '../run.ts';

interface SetOptions extends CommonOptions, Pick<BackupOrder, 'every' | 'keep' | 'rehearse'> {
  readonly passwordFile?: string;
  readonly credentialsFile?: string;
  readonly adopt?: boolean;
}

/** The agent's own limits for the repository end before this. */
const timeoutMs = 15 * 60_000;

const pathOf = (module: string): string => `/modules/${encodeURIComponent(module)}`;
const sizeText = ({ bytes }: Backup): string => (bytes === null ? '' : bytesText(bytes));
const contentOf = async (file?: string) => (file === undefined ? undefined : readText(file));

async function passwordOf(io: Io, module: string): Promise<string> {
  return (await localBackups(io, module)).repository.env['RESTIC_PASSWORD'] ?? '';
}

function settingsText(module: string, { repository, everyMs, keep, latest }: BackupStatus): string {
  const when = everyMs === null ? 'on request' : `every ${duration(everyMs)}`;
  const first =
    everyMs === null
      ? `\`holdfast backup now ${module}\` makes the first backup.`
      : 'The first backup begins now, or as soon as the secondary is in sync.';
  const next = latest === null ? first : `The latest backup is from ${zonedTime(latest.wallMs)}.`;
  return `${module} is backed up to ${repository} ${when}, keeping ${keep}.\n${next}\n`;
}

/** The password is shown only on a terminal, so that it does not end up in a log. */
async function passwordText(io: Io, module: string, isKnown: boolean): Promise<string> {
  const password = io.tty && !isKnown ? await passwordOf(io, module).catch(() => null) : null;
  return [
    '',
    ...(password === null ? [] : [`The password of the repository is ${password}`]),
    'Keep the password somewhere else too: if both servers are lost, nothing else opens the backups.',
    `\`holdfast backup password ${module}\` shows it.\n`,
  ].join('\n');
}

function setCommand(backup: Command, run: Run): void {
  const command = withJson(backup.command('set'))
    .description('set the repository, the interval and what to keep; what you omit stays as it is')
    .argument('<module>', 'the mirror')
    .argument(
      '[repository]',
      'a path that both servers have mounted, sftp:HOST:/PATH, s3:…, rest:…',
    )
    .option('--every <interval>', 'the time between backups, or "off" (at first: 1h)')
    .option(
      '--keep <rules>',
      'an age, counts, both, or "all" (at first: "2d daily=14 weekly=8 monthly=12")',
      (rules: string, earlier?: string) => `${earlier ?? ''} ${rules}`.trim(),
    )
    .option(
      '--rehearse <interval>',
      'how often the latest backup is started, or "off" (at first: 1d)',
    )
    .option(
      '--password-file <file>',
      'the password; without it, a new repository gets a random one',
    )
    .option('--credentials-file <file>', 'lines such as AWS_ACCESS_KEY_ID=…; "-" is standard input')
    .option('--adopt', 'accept the backups of a cluster that this one replaces');
  act(run, command, async (options: SetOptions, module = '', repository) => {
    const { io } = run;
    const { every, keep, rehearse, adopt } = options;
    const password = await contentOf(options.passwordFile);
    const credentials = await contentOf(options.credentialsFile);
    const json = { repository, every, keep, rehearse, adopt, password, credentials };
    const path = `${pathOf(module)}/backups/settings`;
    const setup = await io.connect().ask<BackupSetup>({ method: 'PUT', path, json, timeoutMs });
    if (options.json === true) return printJson(io, setup);
    if (setup.status !== null) io.out(settingsText(module, setup.status));
    if (setup.isNewRepository && keep === undefined && setup.status?.keep === 'all')
      io.out('No backup expires until you give --keep.\n');
    if (setup.isNewRepository) io.out(await passwordText(io, module, password !== undefined));
  });
}

function passwordCommand(backup: Command, run: Run): void {
  const command = withJson(backup.command('password'))
    .description('print the password of the repository')
    .argument('[module]', 'the module, or a former repository; optional with only one module')
    .option('-m, --module <module>', 'the same as the argument');
  act(run, command, async ({ json, module }: CommonOptions, given = module) => {
    const { io } = run;
    const { storedPassword } = await import('../../agent/state/backup-repository.ts');
    const password =
      given !== undefined && /[/:]/.test(given)
        ? await storedPassword(io.paths, given)
        : await passwordOf(io, await chosenModule(io.connect(), 'backup password', given));
    if (json === true) printJson(io, { password });
    else io.out(`${password}\n`);
  });
}

function listText(io: Io, module: string, all: readonly Backup[]): string {
  if (all.length === 0) return `${module} has no backup yet\n`;
  const rows = all.toReversed().map((one) => {
    const note = one.kind === 'beforeRestore' ? 'replaced by a restore' : '';
    const age = duration(Math.max(1000, io.nowMs() - one.wallMs));
    return [shortId(one), zonedTime(one.wallMs), age, one.node, sizeText(one), note];
  });
  return table(['ID', 'TIME', 'AGE', 'SERVER', 'SIZE', ''], rows, io.color);
}

export function backupJobCommands(backup: Command, run: Run): void {
  const { io } = run;
  type Action = (module: string, isJson: boolean) => Promise<[result: unknown, text: string]>;
  const add = (name: string, description: string, action: Action): void => {
    const command = withJson(backup.command(name))
      .description(description)
      .argument('[module]', 'the module; optional if the server has only one')
      .option('-m, --module <module>', 'the same as the argument');
    act(run, command, async ({ json = false, module: option }: CommonOptions, given) => {
      const module = await chosenModule(io.connect(), `backup ${name}`, given ?? option);
      const [result, text] = await action(module, json);
      if (json) printJson(io, result);
      else io.out(text);
    });
  };
  setCommand(backup, run);
  add('now', 'make a backup, and wait for it', async (module, isJson) => {
    const path = `${pathOf(module)}/backup`;
    const call = { method: 'POST', path, json: {}, timeoutMs: backupLimitMs } as const;
    const making = io.connect().ask<Backup>(call);
    const made = await (isJson ? making : withProgress(io, module, 'backup', making));
    const about = `${zonedTime(made.wallMs)}, ${sizeText(made)}, made on ${made.node}`;
    return [made, `backup ${shortId(made)} of ${module}: ${about}\n`];
  });
  add('list', 'list the backups in the repository', async (module) => {
    const path = `${pathOf(module)}/backups`;
    const all = await io.connect().ask<Backup[]>({ method: 'GET', path, timeoutMs });
    return [all, listText(io, module, all)];
  });
  passwordCommand(backup, run);
  add('off', 'make no more backups; the repository and its password stay', async (module) => {
    const path = `${pathOf(module)}/backups/settings`;
    const setup = await io.connect().ask<BackupSetup>({ method: 'DELETE', path, timeoutMs });
    const rest = setup.changed ? ' any more; `holdfast backup set` opens its repository again' : '';
    return [setup, `${module} is not backed up${rest}\n`];
  });
}
