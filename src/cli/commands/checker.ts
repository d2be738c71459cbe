/** maintenance and checker: begin and end a time in which a module's checks lead to no action. */
import type { Command } from 'commander';
import { parseDuration } from '../../config/values.ts';
import { maintenanceMaxMs, maintenancePresetMs } from '../../core/checks/maintenance.ts';
import { HoldfastError } from '../../errors.ts';
import type { MaintenanceOrder } from '../../contract/agent.ts';
import { moduleLine } from '../format.ts';
import { act, chosenModule, type CommonOptions, onNodes, type Run, withNodes } from '../run.ts';

interface CheckerOptions extends CommonOptions {
  readonly for?: string;
  readonly reason?: string;
}

/** The two commands, each with the word that begins a maintenance. */
const spellings = [
  {
    name: 'maintenance',
    begin: 'on',
    text: 'begin or end a maintenance, in which a module’s checks lead to no action; it also ends by itself',
  },
  {
    name: 'checker',
    begin: 'off',
    text: 'SafeKit’s name for `holdfast maintenance`: `checker off` begins a maintenance, and `checker on` ends it',
  },
] as const;
type Spelling = (typeof spellings)[number];

/** Adds `maintenance on|off` and its inverse, `checker off|on`. */
export function checkerCommand(program: Command, run: Run): void {
  for (const spelling of spellings) switchCommand(program, run, spelling);
}

function switchCommand(program: Command, run: Run, spelling: Spelling): void {
  const command = withNodes(program.command(spelling.name).description(spelling.text))
    .argument('<switch>', 'on or off')
    .argument('[module]', 'the module; optional if the server has only one')
    .option('-m, --module <module>', 'the same as the argument')
    .option(
      '--for <duration>',
      'how long maintenance lasts, such as 30m or 2h; 7d at most (default: 1h)',
    )
    .option('--reason <text>', 'why, for `status`, `why` and the alert');
  act(run, command, async (options: CheckerOptions, word, argument) => {
    const order = orderOf(spelling, word ?? '', options);
    await onNodes(
      run,
      options,
      async (client) =>
        client.maintain(
          await chosenModule(client, `${spelling.name} ${word}`, options.module ?? argument),
          order,
        ),
      (module) => moduleLine(module, run.io.color),
    );
  });
}

/** Throws HF-CLI-005. */
function orderOf(
  { name, begin }: Spelling,
  word: string,
  options: CheckerOptions,
): MaintenanceOrder | null {
  const refuse = (value: string, expected: string): never => {
    throw new HoldfastError('HF-CLI-005', { value, expected, command: name });
  };
  if (word !== 'on' && word !== 'off') refuse(word, 'on or off');
  if (word !== begin) {
    if (options.for !== undefined) refuse(options.for, `\`${begin}\` together with --for`);
    return null;
  }
  const { reason = '' } = options;
  if (reason.length > 256) refuse(`${reason.slice(0, 20)}…`, 'a reason of at most 256 characters');
  if (options.for === undefined) return { forMs: maintenancePresetMs, reason };
  const parsed = parseDuration(options.for.trim().toLowerCase(), 's');
  if (parsed.ok && parsed.ms >= 1000 && parsed.ms <= maintenanceMaxMs) {
    return { forMs: parsed.ms, reason };
  }
  return refuse(options.for, 'a duration from 1s to 7d, such as 30m or 2h');
}
