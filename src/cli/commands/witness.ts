/** witness join, run and list: use this machine as the arbiter of clusters to which it does not belong. */
import { execFileSync, spawn } from 'node:child_process';
import { accessSync, constants, existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { type Command, Option } from 'commander';
import { type KeptRecord, keptRecords } from '../../arbiter/witness-records.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import { builtFile } from '../../native/load.ts';
import { provideWitnessUnit } from '../agent-unit.ts';
import { act, type CommonOptions, printJson, type Run, withJson } from '../run.ts';

interface JoinOptions extends CommonOptions {
  readonly token: string;
  readonly name: string;
  readonly start: boolean;
  readonly state: string;
}

interface ListOptions extends CommonOptions {
  readonly state: string;
}

interface RunOptions extends CommonOptions {
  readonly state: string;
  readonly listen: string;
}

/** Adds `witness …`. */
export function witnessCommands(program: Command, run: Run): void {
  const witness = program
    .command('witness')
    .description(
      'run a witness on this machine, which lets mirrors decide which server is primary',
    );
  joinCommand(witness, run);
  runCommand(witness, run);
  listCommand(witness, run);
}

function stateOption(run: Run): Option {
  const text = 'the directory with the keys and records of the witness';
  return new Option('--state <directory>', text).default(
    run.io.paths.witness,
    '/var/lib/holdfast-witness',
  );
}

function joinCommand(witness: Command, run: Run): void {
  const own = hostname().replace(/\..*/, '');
  const command = withJson(
    witness.command('join').description('make this machine the witness of a cluster'),
  )
    .argument(
      '<address>',
      'the address of a server in the cluster, with :PORT unless it is the default',
    )
    .requiredOption('--token <token>', 'the token that `cluster token --witness` printed there')
    .addOption(new Option('--name <name>', 'the name of the witness').default(own, 'the host name'))
    .addOption(stateOption(run))
    .option('--no-start', 'do not enable and start the witness (holdfast-witness.service)');
  act(run, command, async ({ token, name, state, start, json }: JoinOptions, addr = '') => {
    const { witnessJoin } = await import('../../cluster/membership/witness-join.ts');
    if (start && state === run.io.paths.witness) await provideWitnessUnit(run.io.paths);
    await witnessJoin({ addr, token, name, state, start }, ({ clusterId, started, changed }) => {
      if (json === true) {
        printJson(run.io, { name, clusterId, state, started, changed });
        return;
      }
      const next = started
        ? 'the witness is running, and starts with the machine\nnext:'
        : 'next: start it here (`systemctl enable --now holdfast-witness`), then';
      run.io.out(
        `this machine is ${changed ? '' : 'already '}the witness ${name} of cluster ${clusterId}\n${next} ` +
          `run \`holdfast cluster arbiter witness name=${name} addr=ADDRESS\` on any server,\n` +
          'with the address at which the servers reach this machine. It adds this line to cluster.xml:\n\n' +
          `  <arbiter type="witness" name="${name}" addr="ADDRESS"/>\n`,
      );
    });
  });
}

function runCommand(witness: Command, run: Run): void {
  const command = witness
    .command('run')
    .description('run the witness in the foreground, until Ctrl-C')
    .addOption(stateOption(run))
    .option(
      '--listen <addr:port>',
      'the address and port to listen on; [::] includes IPv4',
      '[::]:9530',
    );
  act(run, command, async ({ state, listen }: RunOptions) => {
    checkRight(state);
    const stop = run.io.untilInterrupt();
    const child = spawn(builtFile('holdfast-witness'), ['--state', state, '--listen', listen], {
      stdio: 'inherit',
    });
    const end = () => child.kill('SIGTERM');
    stop.addEventListener('abort', end);
    process.once('SIGTERM', end);
    run.exitCode = await new Promise<number>((resolve, reject) => {
      child.once('error', ({ message }) =>
        reject(new HoldfastError('HF-ARBITER-001', { reason: message })),
      );
      child.once('exit', (code) => resolve(code ?? 1));
    });
  });
}

/**
 * Throws if this user may not write to the state folder. The witness itself would report neither
 * the folder nor who may write to it.
 */
function checkRight(state: string): void {
  // The witness creates the folder if it does not exist.
  const folder = existsSync(state) ? state : dirname(state);
  try {
    accessSync(folder, constants.R_OK | constants.W_OK | constants.X_OK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EACCES') throw error;
  }
}

function listCommand(witness: Command, run: Run): void {
  const command = withJson(
    witness
      .command('list')
      .description(
        'list the records of this witness (nodes are shown by their ids) and whom it admits',
      ),
  ).addOption(stateOption(run));
  act(run, command, async ({ state, json }: ListOptions) => {
    let kept: readonly KeptRecord[];
    try {
      kept = await keptRecords(state);
    } catch (cause) {
      const reason = messageOf(cause);
      throw new HoldfastError('HF-ARBITER-002', { folder: state, reason }, null, cause);
    }
    if (json === true) printJson(run.io, kept);
    else
      run.io.out(String(execFileSync(builtFile('holdfast-witness'), ['list', `--state=${state}`])));
  });
}
