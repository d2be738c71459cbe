/** upgrade: restarts one server after the other, so that they run the release that is installed. */
import type { Command } from 'commander';
import { parseDuration } from '../../config/values.ts';
import { HoldfastError } from '../../errors.ts';
import { Roll } from '../rolling.ts';
import { act, type CommonOptions, printJson, type Run, withJson } from '../run.ts';
import { upgradeAgentCommand } from './upgrade-agent.ts';

interface UpgradeOptions extends CommonOptions {
  readonly force?: boolean;
  readonly always?: boolean;
  readonly dryRun?: boolean;
  readonly timeout: string;
}

/** Adds `upgrade` and its subcommands. */
export function upgradeCommands(program: Command, run: Run): Command {
  const upgrade = program
    .command('upgrade')
    .description('restart one server after the other, so that each runs the installed release');
  withJson(upgrade)
    .option(
      '-H, --host <nodes>',
      'restart these nodes instead of this one; separate several with commas, or use "*" for all',
    )
    .option('-n, --dry-run', 'show the plan, and change nothing')
    .option('--force', 'accept the interruptions of services that the plan shows')
    .option('--always', 'also restart servers that are up to date, as after an update of libraries')
    .option('--timeout <duration>', 'how long a server may take to come back', '10m');
  // Otherwise, `upgrade --dry-run agent` would replace the agent, and `upgrade -H db2 agent` the wrong one.
  upgrade.hook('preSubcommand', (_upgrade, child) => {
    const given = upgrade.options.find(
      (option) =>
        option.long !== '--json' && upgrade.getOptionValueSource(option.attributeName()) === 'cli',
    );
    if (given === undefined) return;
    const reason = `\`upgrade ${child.name()}\` has no option ${given.long}`;
    throw new HoldfastError('HF-CLI-018', { reason });
  });
  act(run, upgrade, async (options: UpgradeOptions) => {
    const roll = new Roll(run.io, {
      host: options.host,
      force: options.force === true,
      always: options.always === true,
      isDryRun: options.dryRun === true,
      timeoutMs: timeoutOf(options.timeout),
      say: (text) => (options.json === true ? undefined : run.io.out(text)),
    });
    try {
      await roll.run();
    } finally {
      if (options.json === true) printJson(run.io, { servers: roll.servers });
    }
  });
  upgradeAgentCommand(upgrade, run);
  return upgrade;
}

/** Throws HF-CLI-005. */
function timeoutOf(value: string): number {
  const parsed = parseDuration(value.trim().toLowerCase(), 's');
  if (parsed.ok && parsed.ms >= 1000) return parsed.ms;
  const expected = 'a duration of 1s or more, such as 90s or 30m';
  throw new HoldfastError('HF-CLI-005', { value, expected, command: 'upgrade' });
}
