/** backup restore: replaces all data of a mirror with a backup. The agents do the work. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import { isWithin } from '../../system/within.ts';
import { modulePath } from '../../agent/upgrade/moves.ts';
import { zonedTime } from '../../backup/human-time.ts';
import { atOption, chooseBackup } from '../../backup/moment.ts';
import type { AgentClient } from '../../client/client.ts';
import { ManyErrors } from '../../cluster/modules/all-or-none.ts';
import { bytesText } from '../../config/values.ts';
import {
  isUnderWay,
  type RestorePlan,
  type RestoreStatus,
  restoreText,
} from '../../contract/backup-restore.ts';
import type { Backup } from '../../contract/backup.ts';
import { HoldfastError } from '../../errors.ts';
import type { Io } from '../io.ts';
import { act, type CommonOptions, printJson, type Run, withJson } from '../run.ts';

interface RestoreOptions extends CommonOptions {
  readonly at?: string;
  readonly yes?: boolean;
  readonly save: boolean;
}

interface Session {
  readonly io: Io;
  readonly client: AgentClient;
  readonly module: string;
  /** Prints a line for people, unless the output is JSON. */
  readonly say: (line: string) => void;
}

const lookMs = 250;
const progressMs = 5000;
/** How long it may take until the other server, or the next agent, resumes the restore. */
const resumeMs = 30_000;
const timeoutMs = 120_000;

export function restoreCommand(backup: Command, run: Run): void {
  const command = withJson(backup.command('restore'))
    .description('replace all data of a mirror with a backup; without --at, finish or follow that')
    .argument('<module>', 'the mirror')
    .option(...atOption)
    .option('-y, --yes', 'do not ask for a confirmation')
    .option('--no-save', 'do not back up the present data first, so that it is lost');
  act(run, command, async (options: RestoreOptions, module = '') => {
    const { io } = run;
    const say = (line: string): void => (options.json === true ? undefined : io.err(`${line}\n`));
    const session = { io, client: io.connect(), module, say };
    const begun = await begin(session, options);
    say(`This continues without the terminal. \`holdfast backup restore ${module}\` follows it.`);
    const status = await follow(session, begun);
    undoLines(status).forEach(say);
    if (status.error !== null) throw new ManyErrors([status.error]);
    if (options.json === true) printJson(io, status);
    else io.out(`${module} runs on ${status.node} with the data of ${status.backup.slice(0, 8)}\n`);
  });
}

function undoLines({ module, saved }: RestoreStatus): string[] {
  if (saved === null) return [];
  return [
    `To get the former data back: holdfast backup restore ${module} --at ${saved.slice(0, 8)}`,
  ];
}

/** Tells somebody who comes back too late to follow a restore how it has ended. */
function outcomeLines(status: RestoreStatus): string[] {
  const { backup, node, sinceWallMs, error } = status;
  const when = `on ${node} at ${zonedTime(sinceWallMs)}`;
  const end = error === null ? `succeeded ${when}.` : `failed ${when}: ${error.message}`;
  return [`The last restore, of backup ${backup.slice(0, 8)}, ${end}`, ...undoLines(status)];
}

const get = <T>({ client, module }: Session, path: string): Promise<T> =>
  client.ask<T>({ method: 'GET', path: `${modulePath(module)}/${path}`, timeoutMs });

async function begin(session: Session, options: RestoreOptions): Promise<RestoreStatus> {
  const { io, client, module, say } = session;
  const { save } = options;
  const known = await get<RestoreStatus[]>(session, 'restore');
  const running = known.find(isUnderWay);
  if (options.at === undefined && running !== undefined) return running;
  if (options.at === undefined && known[0] !== undefined) outcomeLines(known[0]).forEach(say);
  const plan = await get<RestorePlan>(session, 'restore/preview');
  const ended = known.find(({ isPartial, phase }) => isPartial || phase === 'done');
  const unfinished = ended?.isPartial === true && !plan.isServing ? ended : undefined;
  const at = options.at ?? unfinished?.backup;
  if (at === undefined) throw new HoldfastError('HF-BACKUP-412', { module });
  const { backup, echo } = chooseBackup(
    await get<Backup[]>(session, 'backups'),
    at,
    { module, nowMs: io.nowMs() },
    ({ kind }) => kind === 'beforeRestore',
  );
  say(echo);
  if (running?.backup === backup.id) return running;
  const proof = (await client.module(module)).backup?.lastProof;
  if (proof?.backupId === backup.id && proof.outcome === 'failed')
    say('This backup has FAILED its rehearsal, so it may already contain the damage.');
  consequences(module, plan, backup).forEach(say);
  if (unfinished !== undefined) say('The present data is half-restored, and is not saved.');
  else if (save) say('The present data is saved first, so that you can undo this.');
  else say('The present data is NOT saved, so you cannot undo this.');
  if (options.yes !== true) {
    if (!io.canAsk || options.json === true) throw new HoldfastError('HF-BACKUP-402', { module });
    const answer = await io.ask(`To continue, type ${module}: `);
    if (answer.trim() !== module) throw new HoldfastError('HF-CLI-023', { module });
  }
  const path = `${modulePath(module)}/restore`;
  return client.ask({ method: 'POST', path, json: { backup: backup.id, save }, timeoutMs });
}

/** Throws HF-BACKUP-405 if there would be none. */
function consequences(module: string, plan: RestorePlan, backup: Backup): readonly string[] {
  const contained = backup.dirs.map(({ dir }) => dir);
  const replaced = contained.filter((dir) => isWithin(dir, plan.directories));
  const kept = plan.directories.filter((dir) => !contained.includes(dir));
  if (replaced.length === 0) {
    const values = { module, backup: backup.id.slice(0, 8), dirs: kept.join(', ') };
    throw new HoldfastError('HF-BACKUP-405', values);
  }
  const stopped = [module, ...plan.followers].join(', ');
  return [
    `This replaces the content of ${replaced.join(', ')} on all servers.`,
    ...kept.map((dir) =>
      replaced.some((one) => isWithin(one, [dir]))
        ? `The rest of ${dir} stays as it is.`
        : `${dir} is not in this backup, and stays as it is.`,
    ),
    ...contained
      .filter((dir) => !replaced.includes(dir))
      .map((dir) => `${dir} is no longer replicated, and is not restored.`),
    ...(plan.isServing ? [`It stops ${stopped} on ${plan.node} until it is complete.`] : []),
    ...plan.starts.map((node) => `It starts ${module} on ${node}, where it is stopped.`),
  ];
}

/** Follows a restore to its end, on whichever server it continues. */
async function follow(session: Session, begun: RestoreStatus): Promise<RestoreStatus> {
  const { io, module, say } = session;
  const lost = new HoldfastError('HF-BACKUP-411', { module }).toRecord();
  let last = begun;
  let shown = { step: '', atMs: 0 };
  for (let seenMs = io.nowMs(); io.nowMs() < seenMs + resumeMs; await delay(lookMs)) {
    const all = await get<RestoreStatus[]>(session, 'restore').catch(() => null);
    const own = all?.filter(({ id, error }) => id === begun.id && error?.code !== lost.code) ?? [];
    const status = own.find(isUnderWay) ?? own.find(({ error }) => error === null) ?? own[0];
    if (status === undefined) continue;
    if (!isUnderWay(status)) return status;
    [last, seenMs] = [status, io.nowMs()];
    const { node, doneBytes, totalBytes } = status;
    // The order may still be on its way to the primary.
    const step = `${status.phase === 'stopping' ? module : node}: ${restoreText(status)}`;
    if (step === shown.step && (totalBytes === null || seenMs < shown.atMs + progressMs)) continue;
    say(
      totalBytes === null ? step : `${step}, ${bytesText(doneBytes)} of ${bytesText(totalBytes)}`,
    );
    shown = { step, atMs: seenMs };
  }
  return { ...last, error: lost };
}
