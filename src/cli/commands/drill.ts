/** drill: proves that a module would survive the failure of a server. */
import { type Command, Option } from 'commander';
import { ManyErrors } from '../../cluster/modules/all-or-none.ts';
import type { Preview } from '../../contract/answers/operation.ts';
import type { ExplainedDrill } from '../../contract/planned-work.ts';
import { HoldfastError } from '../../errors.ts';
import { exitCodes } from '../exit.ts';
import { duration, timestamp } from '../format.ts';
import type { Io } from '../io.ts';
import { act, chosenModule, type CommonOptions, printJson, type Run, withJson } from '../run.ts';

interface DrillOptions extends CommonOptions {
  readonly live?: boolean;
  readonly yes?: boolean;
  readonly reports?: boolean;
}

/** Each drill has its own limits, which end long before this. */
const timeoutMs = 24 * 3600_000;

export function drillCommand(program: Command, run: Run): void {
  const command = withJson(program.command('drill'))
    .description('rehearse a takeover on the secondary, without clients noticing')
    .argument('[module]', 'the module; optional if the server has only one')
    .option('-m, --module <module>', 'the same as the argument')
    .option('--live', 'really swap a mirror and return, or drain each server of a farm in turn')
    .option('-y, --yes', 'do not ask before a live drill')
    .addOption(
      new Option('--reports', 'show the reports of earlier drills instead').conflicts('live'),
    );
  act(run, command, async (options: DrillOptions, given) => {
    const { io } = run;
    const { json = false, live = false } = options;
    const client = io.connect();
    const module = await chosenModule(client, 'drill', given ?? options.module);
    const base = `/modules/${encodeURIComponent(module)}`;
    if (options.reports === true) {
      const all = await client.ask<ExplainedDrill[]>({ method: 'GET', path: `${base}/drills` });
      if (json) return printJson(io, all);
      return io.out(
        all.toReversed().map(reportText).join('\n') || `${module} has had no drill yet\n`,
      );
    }
    if (live)
      await confirm(
        io,
        await client.ask({ method: 'GET', path: `${base}/drill/preview` }),
        options,
      );
    const note = `The drill is running, and continues without this terminal. \`holdfast drill --reports ${module}\` will have its result.\n`;
    const timer = json ? undefined : setTimeout(() => io.err(note), 2000);
    const report = await client
      .ask<ExplainedDrill>({ method: 'POST', path: `${base}/drill`, json: { live }, timeoutMs })
      .finally(() => clearTimeout(timer));
    if (json) printJson(io, report);
    else io.out(reportText(report));
    if (report.outcome !== 'passed') run.exitCode = exitCodes.failed;
  });
}

async function confirm(
  io: Io,
  { consequence, refusal }: Preview,
  options: DrillOptions,
): Promise<void> {
  if (refusal !== null) throw new ManyErrors([refusal]);
  if (options.json !== true) io.err(`${consequence}\n`);
  if (options.yes === true) return;
  if (!io.canAsk || options.json === true) throw new HoldfastError('HF-DRILL-055');
  const answer = await io.ask('Continue? Type yes: ');
  if (answer.trim().toLowerCase() !== 'yes') throw new HoldfastError('HF-CLI-012');
}

/** Whole seconds would turn 1.9 s into 1 s. */
const recoveryText = (ms: number): string =>
  ms >= 1000 && ms < 60_000 ? `${(ms / 1000).toFixed(1)} s` : duration(ms);

function reportText(report: ExplainedDrill): string {
  const { module, kind, node, outcome, recoveryMs, reason, text, remedy } = report;
  const what = kind === 'live' ? `live drill of ${module}` : `rehearsal of ${module} on ${node}`;
  const took =
    outcome === 'passed' && recoveryMs !== null
      ? `, recovery took ${recoveryText(recoveryMs)}`
      : '';
  const result = reason?.code === 'HF-DRILL-014' ? 'not possible' : outcome;
  return [
    `${timestamp(report.beganWallMs).slice(0, -4)}  ${what}: ${result}${took}\n`,
    ...report.log.map((line) => `  ${line}\n`),
    reason === null ? '' : `  [${reason.code}] ${text}\n`,
    remedy && `  hint: ${remedy}\n`,
  ].join('');
}
