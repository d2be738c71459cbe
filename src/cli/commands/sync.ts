/** sync: shows how the other servers of a module differ, and makes them equal. The agent does the work. */
import type { Command } from 'commander';
import type { Synced, SyncedServer, SyncOrder } from '../../contract/sync.ts';
import type { Io } from '../io.ts';
import { risksText } from '../protection-text.ts';
import { act, chosenModule, type CommonOptions, printJson, type Run, withJson } from '../run.ts';
import { collect, collectPath } from './protect.ts';

/** A first copy may take days. */
const timeoutMs = 14 * 86_400_000;

export function syncCommands(program: Command, run: Run): void {
  const command = withJson(
    program
      .command('sync')
      .description("make a module's standby equal to its primary, or prepare a new server for it"),
  )
    .argument('[module]', 'the module (default: the only one)')
    .option('-m, --module <name>', 'the module, as an option')
    .option('--dry-run', 'only show the differences')
    .option('--install', 'install the packages and locales that are missing')
    .option('--overwrite', 'also replace files that were edited on the standby')
    .option(
      '--include <path>',
      "keep this equal too, such as an access setting or the target of a user's link; can be repeated",
      collectPath,
    )
    .option(
      '--copy <path>',
      "copy this although it contains a server's name or address; can be repeated",
      collectPath,
    )
    .option(
      '--adapt <path>',
      "copy this with the standby's name and addresses; can be repeated",
      collectPath,
    )
    .option('--from <server>', 'the member of a farm whose files count (default: this one)')
    .option('--to <servers>', 'change only these, which may be new members of a farm', collect)
    .option('--force', 'do not rehearse first, and start a new server although differences remain');
  act(run, command, async ({ json, module: option, ...order }: CommonOptions & SyncOrder, name) => {
    const { io } = run;
    const client = io.connect();
    const module = await chosenModule(client, 'sync', option ?? name);
    const path = `/modules/${encodeURIComponent(module)}/sync`;
    const send = (body: SyncOrder) =>
      client.ask<Synced>({ method: 'POST', path, json: body, timeoutMs });
    const result = json ? await send(order) : await converse(io, order, send);
    if (json) printJson(io, result);
    if (result.servers.some(({ remaining }) => remaining.length > 0)) run.exitCode = 1;
  });
}

const indented = (lines: readonly string[]): string => lines.map((line) => `  ${line}\n`).join('');
const textsOf = ({ approved = [], changes }: SyncedServer): string[] => [
  ...approved.map((path) => `keep ${path} equal from now on`),
  ...changes.map(({ text }) => text),
];
const remarksOf = ({ notes, remaining }: SyncedServer): string[] => [
  ...notes,
  ...remaining.flatMap(({ code, message, hint }) => [message, `  ${code}: ${hint}`]),
];

async function converse(io: Io, order: SyncOrder, send: (order: SyncOrder) => Promise<Synced>) {
  const plan = await send({ ...order, dryRun: true });
  const { module, source } = plan;
  if (plan.servers.length === 0) io.out(`only ${source} has ${module}; --to names a new member\n`);
  for (const one of plan.servers) {
    const isEqual = one.changes.length + one.remaining.length === 0;
    io.out(`${module}: ${one.node} ${isEqual ? 'is equal to' : 'differs from'} ${source}\n`);
    io.out(indented([...textsOf(one), ...(order.dryRun ? remarksOf(one) : [])]));
  }
  if (order.dryRun) {
    io.out('nothing was changed\n');
    return plan;
  }
  const result = await send({
    ...(io.canAsk ? await withAnswers(io, order, plan) : order),
    from: source,
  });
  for (const one of result.servers) {
    const planned = plan.servers.filter(({ node }) => node === one.node);
    const shown = planned.flatMap(textsOf);
    const kept = one.keptIn === null ? '' : `, and keeps its former files in ${one.keptIn}`;
    io.out(indented(textsOf(one).filter((text) => !shown.includes(text))));
    const hasFollowed =
      planned.some(({ changes }) => changes.length > 0) && one.remaining.length === 0;
    if (one.changes.length > 0) io.out(`${one.node} has been changed${kept}\n`);
    else
      io.out(
        hasFollowed
          ? `${one.node} has caught up by itself\n`
          : `nothing was changed on ${one.node}\n`,
      );
    io.out(indented(remarksOf(one)));
  }
  io.out(risksText(module, result.protection ?? undefined, io.color));
  return result;
}

/** Asks what becomes of each file that names a server. */
async function withAnswers(io: Io, order: SyncOrder, { servers }: Synced): Promise<SyncOrder> {
  const [copy, adapt] = [[...(order.copy ?? [])], [...(order.adapt ?? [])]];
  const open = new Map(
    servers.flatMap(({ remaining }) => remaining).map((one) => [one.subject, one]),
  );
  for (const { code, subject, message } of open.values()) {
    const isAdaptable = code === 'HF-RISK-114';
    if (!isAdaptable && code !== 'HF-RISK-117') continue;
    const choices = `${isAdaptable ? '[a]dapt it to that server, ' : ''}[c]opy it as it is, or [L]eave it`;
    const answer = (await io.ask(`${message}\n${choices}? `)).trim();
    if (/^c(?:opy)?$/i.test(answer)) copy.push(subject);
    if (/^a(?:dapt)?$/i.test(answer) && isAdaptable) adapt.push(subject);
  }
  return { ...order, copy, adapt };
}
