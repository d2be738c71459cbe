/** backup extract, open and rehearse: they use a backup while the application goes on. */
import { once } from 'node:events';
import { constants } from 'node:os';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import type { Started } from '../../operations/backup/start.ts';
import { zonedTime } from '../../backup/human-time.ts';
import { atOption, chooseBackup } from '../../backup/moment.ts';
import { bytesText, duration } from '../../config/values.ts';
import type { Backup, BackupProgress, BackupProof } from '../../contract/backup.ts';
import { backupLimitMs, shortId } from '../../contract/backup.ts';
import { HoldfastError } from '../../errors.ts';
import { lookUpAccounts } from '../../system/accounts.ts';
import { start } from '../../system/spawn.ts';
import { within } from '../../system/time-limit.ts';
import { isInForeground, localBackups, progressLine, withProgress } from '../backups.ts';
import { errorLines, exitCodes, warningLines } from '../exit.ts';
import type { Io } from '../io.ts';
import { act, chosenModule, type CommonOptions, printJson, type Run, withJson } from '../run.ts';

interface ChoiceOptions extends CommonOptions {
  readonly at: string;
}

interface StartOptions extends ChoiceOptions {
  readonly user?: string;
  readonly scratch?: string;
}

const killed = 128 + constants.signals.SIGKILL;

/** Chooses the backup, and says which one it is. */
async function open(io: Io, module: string, { at, json }: ChoiceOptions) {
  const context = { module, nowMs: io.nowMs() };
  const { config, repository } = await localBackups(io, module);
  const { listBackups } = await import('../../backup/snapshots.ts');
  const needsId = ({ kind }: Backup): boolean => kind !== 'regular';
  const { backup, echo } = chooseBackup(await listBackups(repository), at, context, needsId);
  if (json !== true) io.err(`${echo}\n`);
  return { config, repository, backup };
}

/** Lets `work` clean up before a signal ends the program. Keys may be meant for a command. */
async function interruptible<T>(
  work: (signal: AbortSignal) => Promise<T>,
  hasCommand = (): boolean => false,
): Promise<T> {
  const abort = new AbortController();
  const names = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP'];
  const end = (cause: string): void => {
    if ((cause === 'SIGINT' || cause === 'SIGQUIT') && hasCommand() && isInForeground()) return;
    abort.abort(new HoldfastError('HF-BACKUP-317', { cause }));
  };
  for (const name of names) process.on(name, end);
  try {
    return await work(abort.signal);
  } finally {
    for (const name of names) process.off(name, end);
  }
}

function extractCommand(parent: Command, run: Run): void {
  const command = withJson(parent.command('extract'))
    .description('copy files from a backup into a directory')
    .argument('<module>', 'the mirror')
    .argument('[paths...]', 'full paths, or those below a replicated directory (default: all)')
    .requiredOption('--into <directory>', 'a new or empty directory')
    .option(...atOption, 'latest');
  act(run, command, async (options: ChoiceOptions & { readonly into: string }, module = '') => {
    const { io } = run;
    const { extractInto } = await import('../../backup/extract.ts');
    const from = await open(io, module, options);
    const into = resolve(options.into);
    const line = progressLine(io);
    const onProgress = (progress: BackupProgress) => options.json ?? line.show(progress);
    const { paths, bytes } = await interruptible((signal) =>
      extractInto(into, { ...from, signal, onProgress }, command.args.slice(1)),
    ).finally(line.end);
    if (options.json === true) return printJson(io, { backup: from.backup, into, paths, bytes });
    io.err(`Extracted ${bytesText(bytes)}.\n`);
    io.out(paths.map((path) => `${path}\n`).join(''));
  });
}

/** Returns the words that run a command as a user, who may exist only in the sandbox. */
async function becoming(user: string, enter: readonly string[]) {
  const [account] = await lookUpAccounts('user', [user], { enter, timeout: 0 });
  if (account === undefined) throw new HoldfastError('HF-BACKUP-316', { user });
  const { name, number: uid, gid, home } = account;
  return [
    ...['env', `HOME=${home}`, `USER=${name}`, `LOGNAME=${name}`],
    ...['setpriv', `--reuid=${uid}`, `--regid=${gid}`, '--init-groups', '--'],
  ];
}

/** Returns the exit code of the command. */
async function runBeside({ enter, ended }: Started, words: readonly string[], user?: string) {
  const [program = '', ...args] = [
    ...enter,
    ...(user === undefined ? [] : await becoming(user, enter)),
    ...words,
  ];
  const child = start(program, args, { stdio: 'inherit' });
  const [code] = (await once(child, 'exit')) as [number | null];
  // A sandbox kills its processes shortly before its end is known.
  const waitMs = code === killed ? 2000 : 0;
  const isLost = code !== 0 && (await within(waitMs, ended, () => 'lives')) !== 'lives';
  if (code === null || isLost) throw new HoldfastError('HF-BACKUP-315');
  return code;
}

function openCommand(command: Command, run: Run): void {
  command
    .argument('<module>', 'the mirror')
    .argument('<command...>', 'the program and its arguments, after --; only its output is kept')
    .option(...atOption, 'latest')
    .option('-u, --user <user>', 'run the command as this user instead of root')
    .option('--scratch <directory>', 'extract the backup there instead of in /var/lib/holdfast');
  const action = async (options: StartOptions, module = ''): Promise<void> => {
    const { io } = run;
    const { withStartedBackup } = await import('../../operations/backup/start.ts');
    const from = await open(io, module, options);
    const line = progressLine(io);
    let hasCommand = false;
    const work = (started: Started): Promise<number> => {
      line.end();
      const { error, recoveryMs, log } = started;
      if (error !== null && recoveryMs === null) {
        io.err(log.map((text) => `  ${text}\n`).join(''));
        throw error;
      }
      // An application that has answered may yield its data, although a rehearsal would not pass.
      if (error !== null) io.err(warningLines(error.toRecord()));
      io.err(`${module} runs in a sandbox. All files that are written there will be discarded.\n`);
      hasCommand = true;
      return runBeside(started, command.args.slice(1), options.user);
    };
    const order = { ...from, paths: io.paths, scratch: options.scratch, runsProbe: false };
    run.exitCode = await interruptible(
      (signal) => withStartedBackup({ ...order, signal, onProgress: line.show }, work),
      () => hasCommand,
    ).finally(line.end);
  };
  // The usual codes could be mistaken for those of the command.
  act(run, command, action, () => exitCodes.noView);
}

function proofText({ backupId: id, backupWallMs, node, outcome, recoveryMs, error }: BackupProof) {
  const what = `rehearsal of backup ${shortId({ id })} of ${zonedTime(backupWallMs)} on ${node}`;
  if (error !== null) return `${what}: ${outcome}\n${errorLines(error)}`;
  return `${what}: ${outcome}, recovery took ${duration(recoveryMs ?? 0)}\n`;
}

function rehearseCommand(parent: Command, run: Run): void {
  const command = withJson(parent.command('rehearse'))
    .description('prove the latest backup: start the application on it, on the secondary')
    .argument('[module]', 'the module; optional if the server has only one')
    .option('-m, --module <module>', 'the same as the argument');
  act(run, command, async ({ json = false, module: option }: CommonOptions, given) => {
    const { io } = run;
    const client = io.connect();
    const module = await chosenModule(client, 'backup rehearse', given ?? option);
    const path = `/modules/${encodeURIComponent(module)}/backups/rehearse`;
    const call = { method: 'POST', path, json: {}, timeoutMs: backupLimitMs } as const;
    const running = client.ask<BackupProof>(call);
    const proof = await (json ? running : withProgress(io, module, 'rehearsal', running));
    if (json) printJson(io, proof);
    else io.out(proofText(proof));
    if (proof.outcome !== 'passed') run.exitCode = exitCodes.failed;
  });
}

export function backupRecoverCommands(backup: Command, run: Run): void {
  extractCommand(backup, run);
  for (const [name, text] of [
    ['open', 'start the application on a backup in a sandbox, and run a command there'],
    ['start', 'the same as `holdfast backup open`'],
  ] as const)
    openCommand(backup.command(name).description(text), run);
  rehearseCommand(backup, run);
}
