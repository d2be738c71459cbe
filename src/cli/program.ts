/** Builds the tree of commands and runs a command line. */
import { Command } from 'commander';
import { HoldfastError, messageOf } from '../errors.ts';
import { version } from '../system/version.ts';
import { refuseBackupSlips } from './backup-slips.ts';
import { alertCommands } from './commands/alert.ts';
import { backupCommands } from './commands/backup.ts';
import { benchCommand } from './commands/bench.ts';
import { checkerCommand } from './commands/checker.ts';
import { clusterCommands } from './commands/cluster.ts';
import { configCommands } from './commands/config.ts';
import { consoleCommands } from './commands/console.ts';
import { controlCommands } from './commands/control.ts';
import { detectionCommand } from './commands/detection.ts';
import { drillCommand } from './commands/drill.ts';
import { evacuateCommand } from './commands/evacuate.ts';
import { offlineCommand } from './commands/offline.ts';
import { doctorCommand, doctorFailure } from './commands/doctor.ts';
import { routeCommand } from './commands/route.ts';
import { traceCommand } from './commands/trace.ts';
import { farmCommands } from './commands/farm.ts';
import { floatCommands } from './commands/float.ts';
import { importCommands } from './commands/import.ts';
import { mirrorCommands } from './commands/mirror.ts';
import { moduleCommands } from './commands/module.ts';
import { namesCommand } from './commands/names.ts';
import { observeCommands } from './commands/observe.ts';
import { pairCommands } from './commands/pair.ts';
import { syncCommands } from './commands/sync.ts';
import { protectCommands } from './commands/protect.ts';
import { quarantineCommands } from './commands/quarantine.ts';
import { filesCommand } from './commands/files.ts';
import { riskCommands } from './commands/risk.ts';
import { statusCommand } from './commands/status.ts';
import { upgradeCommands } from './commands/upgrade.ts';
import { watchCommands } from './commands/watch.ts';
import { witnessCommands } from './commands/witness.ts';
import { exitCodeOf, exitCodes, reportError } from './exit.ts';
import { arrangeHelp } from './help.ts';
import type { Io } from './io.ts';
import type { Run } from './run.ts';
import { copiedText } from './typography.ts';

const labSummary = 'run a whole cluster on this machine, to try and to test Holdfast';

/**
 * Builds the commands. Those of the lab are included only on request, because they load a lot of
 * code.
 */
export async function buildProgram(run: Run, withLab: boolean, asJson = false): Promise<Command> {
  const program = new Command('holdfast')
    .description(
      'High availability for Linux servers: farms that balance in the kernel, and mirrors that never lose an acknowledged write.',
    )
    .version(version, '-V, --version', 'print the version')
    .configureOutput({
      writeOut: (text) => run.io.out(text),
      // With --json, `main` reports errors of the command line as JSON.
      writeErr: (text) => (asJson ? undefined : run.io.err(text)),
      getOutHelpWidth: () => run.io.columns,
      getErrHelpWidth: () => run.io.columns,
    })
    .showSuggestionAfterError()
    .enablePositionalOptions()
    .exitOverride();
  controlCommands(program, run);
  statusCommand(program, run);
  riskCommands(program, run);
  filesCommand(program, run);
  doctorCommand(program, run);
  traceCommand(program, run);
  routeCommand(program, run);
  watchCommands(program, run);
  protectCommands(program, run);
  syncCommands(program, run);
  observeCommands(program, run);
  detectionCommand(program, run);
  configCommands(program, run);
  moduleCommands(program, run);
  farmCommands(program, run);
  floatCommands(program, run);
  importCommands(program, run);
  mirrorCommands(program, run);
  pairCommands(program, run);
  quarantineCommands(program, run);
  backupCommands(program, run);
  checkerCommand(program, run);
  clusterCommands(program, run);
  drillCommand(program, run);
  evacuateCommand(program, run);
  offlineCommand(program, run);
  upgradeCommands(program, run);
  witnessCommands(program, run);
  consoleCommands(program, run);
  alertCommands(program, run);
  benchCommand(program, run);
  namesCommand(program, run);
  if (withLab) await mountLab(program, run);
  else program.command('lab').description(labSummary);
  inheritSettings(program);
  arrangeHelp(program);
  return program;
}

async function mountLab(program: Command, run: Run): Promise<void> {
  try {
    const { labCommands } = await import('../lab/cli.ts');
    labCommands(program, run);
  } catch (cause) {
    throw new HoldfastError('HF-CLI-009', { part: 'lab', reason: messageOf(cause) }, null, cause);
  }
}

/** Makes subcommands use the same output, and return instead of ending the process. */
function inheritSettings(command: Command): void {
  for (const child of command.commands) {
    child.copyInheritedSettings(command);
    inheritSettings(child);
  }
}

/** Runs one command line (without `node` and the script) and returns the exit code. */
export async function main(args: readonly string[], io: Io): Promise<number> {
  const code = await runCommand(args, io);
  if (code !== exitCodes.done && !args.includes('--json')) io.err(copiedText(args));
  return code;
}

async function runCommand(args: readonly string[], io: Io): Promise<number> {
  const run: Run = { io, exitCode: exitCodes.done };
  const asJson = args.includes('--json');
  try {
    refuseBackupSlips(args, io.nowMs());
    const named = args[0] === 'help' ? args[1] : args[0];
    const program = await buildProgram(run, named === 'lab', asJson);
    await program.parseAsync([...args], { from: 'user' });
  } catch (error) {
    reportError(io, error, asJson);
    const code = exitCodeOf(error);
    return args[0] === 'doctor' && code !== exitCodes.done
      ? doctorFailure(io, error, asJson)
      : code;
  }
  return run.exitCode;
}
