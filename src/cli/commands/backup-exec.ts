/** backup exec: runs the user's own backup program on a view of a mirror. */
import type { ChildProcess } from 'node:child_process';
import type { Command } from 'commander';
import { controlSocket } from '../../agent/mirror/engine/process.ts';
import { zonedTime } from '../../backup/human-time.ts';
import type { AgentClient } from '../../client/client.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import { HoldfastError } from '../../errors.ts';
import { startInView } from '../../native/view.ts';
import { isInForeground } from '../backups.ts';
import { exitCodes, warningLines } from '../exit.ts';
import type { Io } from '../io.ts';
import { act, type CommonOptions, type Run } from '../run.ts';

interface ExecOptions extends CommonOptions {
  readonly ifStandby?: boolean;
}

export function backupExecCommand(backup: Command, run: Run): void {
  const command = backup
    .command('exec')
    .description(
      'run your own backup program on the standby, which shows it one moment of the data',
    )
    .argument('<module>', 'the mirror')
    .argument('<command...>', 'the program and its arguments, after --')
    .option('--if-standby', 'do nothing if another server is the standby; for a job on both');
  const exec = async ({ ifStandby = false }: ExecOptions, module = ''): Promise<void> => {
    if (process.getuid?.() !== 0) throw new HoldfastError('HF-CLI-017', { what: 'mount a view' });
    const client = run.io.connect();
    const status = await client.module(module);
    const isDistant = (status.replica?.behind ?? null) !== null;
    if (status.replica?.role === 'second' && !(ifStandby && isDistant)) {
      run.exitCode = await runOnView(run.io, status, command.args.slice(1), isDistant);
      return;
    }
    const node = await otherStandby(client, status);
    if (!ifStandby) throw new HoldfastError('HF-BACKUP-110', { module, node });
  };
  // For tar and borg, 1 is only a warning, which many scripts accept.
  act(run, command, exec, () => exitCodes.noView);
}

/** A distant copy is a secondary too, but it may be behind. */
const isStandby = ({ state, readiness, replica }: ModuleStatus): boolean =>
  state === 'SECOND' && readiness === 'Ready' && replica?.behind === null;

/** Returns the name of the standby. Throws HF-BACKUP-101 or -111. */
async function otherStandby(client: AgentClient, own: ModuleStatus): Promise<string> {
  const { name: module, mode, readiness, state, replica } = own;
  const isRunning = readiness === 'Ready' && state !== 'STOP';
  if (mode !== 'mirror' || (isRunning && replica === null))
    throw new HoldfastError('HF-BACKUP-111', { module });
  const { nodes } = await client.clusterStatus();
  const none = new HoldfastError('HF-BACKUP-101', { module });
  const answers = nodes.map(async ({ node }) => {
    if (isStandby(await client.onNode(node).module(module))) return node;
    throw none;
  });
  return Promise.any(answers).catch(() => Promise.reject(none));
}

/** Returns the exit code of the command. Throws unless it has had a whole view. */
async function runOnView(
  io: Io,
  { name: module, replica }: ModuleStatus,
  command: readonly string[],
  isDistant: boolean,
): Promise<number> {
  const control = controlSocket(io.paths, module);
  const source = { module, control, volumes: replica?.volumes ?? [] };
  const view = startInView(source, command, { stdio: ['inherit', 'inherit', 'inherit'] });
  forwardSignals(view.child);
  const { wallMs, isConnected, dirs } = await view.began;
  // cron would mail this line after every backup.
  if (io.canAsk) io.err(`The command sees ${dirs.join(', ')} as of ${zonedTime(wallMs)}.\n`);
  if (isDistant || !isConnected)
    io.err(warningLines(new HoldfastError('HF-BACKUP-112', { module }).toRecord()));
  return (await view.ended).exitCode;
}

/** Lets the command decide what a signal means, for as long as it runs. */
function forwardSignals(child: ChildProcess): void {
  for (const signal of ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const) {
    // The terminal has sent these to the command too, and borg gives up at a second Ctrl-C.
    const isKey = signal === 'SIGINT' || signal === 'SIGQUIT';
    const forward = (): void => {
      if (!isKey || !isInForeground()) child.kill(signal);
    };
    process.on(signal, forward);
    child.once('close', () => process.off(signal, forward));
  }
}
