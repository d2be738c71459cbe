/** `holdfast lab …`: uses a lab from the shell. */
import type { Command } from 'commander';
import { needFittingNode } from '../native/bound.ts';
import { faultCommands } from './cli-faults.ts';
import { countOf, type LabChoice, onLab, openLab, write } from './cli-options.ts';
import { LabCluster } from './cluster.ts';
import type { Fault } from './faults.ts';
import { defaultName, Lab, type LabSummary } from './lab.ts';
import { keptLabs } from './state.ts';

/** Receives the exit code of `lab exec`. */
export interface ExitCode {
  exitCode: number;
}

/** Adds `lab …`. */
export function labCommands(program: Command, run: ExitCode): void {
  const lab = program
    .command('lab')
    .description('run a whole cluster on this machine, to try and to test Holdfast');
  upCommand(lab);
  downCommand(lab);
  listCommand(lab);
  execCommand(lab, run);
  powerCommands(lab);
  faultCommands(lab);
  onLab(
    lab.command('clear').description('end one fault, or all of them; powered-off hosts stay off'),
  )
    .argument('[id]', 'the number of the fault in `lab list`')
    .action(async (id: string | undefined, options: LabChoice) => {
      await openLab(options).heal(id === undefined ? undefined : countOf(id, 1, 1_000_000));
    });
}

interface UpOptions {
  readonly name: string;
  readonly hosts: string;
  readonly lans: string;
  readonly clients: string;
  readonly bare?: boolean;
}

function upCommand(lab: Command): void {
  lab
    .command('up')
    .description('start a lab with a cluster of all its servers; it stays until `lab down`')
    .option('--name <name>', 'the name of the lab', defaultName)
    .option('--hosts <number>', 'servers: s1, s2, …', '3')
    .option('--lans <number>', 'networks, 1 or 2', '1')
    .option('--clients <number>', 'client namespaces of 1000 addresses', '1')
    .option('--bare', 'start only the hosts, without a cluster and agents')
    .action(async (options: UpOptions, command: Command) => {
      needFittingNode();
      const made = await Lab.up({
        name: options.name,
        hosts: countOf(options.hosts, 1, 64),
        lans: countOf(options.lans, 1, 2),
        clients: countOf(options.clients, 0, 9),
        persist: true,
      });
      try {
        if (options.bare !== true) await LabCluster.start(made);
      } catch (error) {
        await made.down();
        throw error;
      }
      write(command, describe(made.summary()));
    });
}

function downCommand(lab: Command): void {
  lab
    .command('down')
    .description('stop a lab and everything in it, and remove what crashed labs left behind')
    .argument('[name]', 'the lab; optional if `lab up` has started only one')
    .action(async (name: string | undefined, _: unknown, command: Command) => {
      const swept = await Lab.sweep((left) => write(command, `${left}: left over, removed\n`));
      if (name !== undefined) {
        if (!swept.includes(name)) await Lab.named(name).down();
        return;
      }
      // If a crashed lab has just been removed, it was the one that the user meant, not some other
      // lab that is up.
      const kept = keptLabs().filter((each) => swept.length === 0 || each.name === defaultName);
      if (swept.length === 0 || kept.length > 0) await Lab.open(undefined, kept).down();
    });
}

function listCommand(lab: Command): void {
  lab
    .command('list')
    .description('list the labs that are up, with their faults')
    .option('--json', 'print JSON')
    .action((options: { readonly json?: boolean }, command: Command) => {
      const labs = Lab.list();
      if (options.json === true) write(command, `${JSON.stringify(labs, null, 2)}\n`);
      else write(command, labs.map(describe).join('') || 'no lab is up\n');
    });
}

function describe(summary: LabSummary): string {
  const hosts = summary.hosts.map(({ name, on }) => (on ? name : `${name} (off)`));
  const faults = summary.faults.map((fault) => `  fault ${fault.id}: ${sayFault(fault)}\n`);
  return (
    `${summary.name}: ${hosts.join(', ')}; ${summary.clients.join(', ') || 'no clients'}; ` +
    `${summary.lans} network${summary.lans === 1 ? '' : 's'}; files in ${summary.dir}\n` +
    faults.join('')
  );
}

function sayFault(fault: Fault): string {
  switch (fault.kind) {
    case 'cut':
      return `nothing from ${fault.from} reaches ${fault.to} on network ${fault.lan}`;
    case 'loss':
      return `${fault.host} loses ${fault.percent} % (${fault.direction}) on network ${fault.lan}`;
    case 'relay':
      return (
        `frames of ${fault.host} (${fault.direction}) on network ${fault.lan}: ` +
        `${fault.delayMs} ms +- ${fault.jitterMs} ms later, ${fault.duplicatePercent} % twice`
      );
    case 'unplug':
      return `${fault.host} has no cable on network ${fault.lan}`;
    case 'pause':
      return `${fault.processes.length} processes of ${fault.host} are stopped`;
    case 'slow':
      return `${fault.host} has ${fault.processes.length} busy processes`;
    default:
      return fault satisfies never;
  }
}

function execCommand(lab: Command, run: ExitCode): void {
  onLab(lab.command('exec').description('run a command on a host: lab exec s1 -- holdfast status'))
    .argument('<host>', 'a server or a client namespace')
    .argument('<command...>', 'the command, after `--`')
    .action(async (host: string, argv: string[], options: LabChoice) => {
      const child = await openLab(options).host(host).spawn(argv, { stdio: 'inherit' });
      run.exitCode = await child.ended;
    });
}

function powerCommands(lab: Command): void {
  onLab(lab.command('power').description('cut the power of a host'))
    .argument('<host>', 'the host')
    .action((host: string, options: LabChoice) => openLab(options).power(host));
  onLab(
    lab.command('boot').description('switch a host on again, with its disk, and start its agent'),
  )
    .argument('<host>', 'the host')
    .action(async (name: string, options: LabChoice) => {
      const host = openLab(options).host(name);
      await host.boot();
      await host.ensureAgent();
    });
}

/** @deprecated Import from ./cli-options.ts. */
export { countOf, onLab, openLab, write } from './cli-options.ts';
