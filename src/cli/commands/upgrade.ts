/** upgrade: restarts one server after the other, so that they run the release that is installed. */
import type { Command } from 'commander';
import type { Run } from '../run.ts';

/** Adds `upgrade` and its subcommands. */
export function upgradeCommands(program: Command, _run: Run): Command {
  const upgrade = program
    .command('upgrade')
    .description('restart one server after the other, so that each runs the installed release');
  return upgrade;
}
