/** config and confcheck: apply the configuration of a module, and check configuration files. */
import type { Command } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import { ManyErrors } from '../../cluster/modules/all-or-none.ts';
import type { ErrorRecord } from '../../errors.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import type { FileReport } from '../confcheck.ts';
import { errorLines, exitCodes, warningLines } from '../exit.ts';
import { readText } from '../files.ts';
import { moduleLine, plural } from '../format.ts';
import {
  act,
  chosenModule,
  type CommonOptions,
  onNodes,
  printJson,
  type Run,
  withModule,
  withNodes,
} from '../run.ts';
import { onAllOrNone } from '../together.ts';

interface ConfigOptions extends CommonOptions {
  readonly file?: string;
  readonly force?: boolean;
}

interface ConfcheckOptions extends CommonOptions {
  readonly cluster?: string;
}

/** Adds `config` and `confcheck`. */
export function configCommands(program: Command, run: Run): void {
  const config = withModule(
    program
      .command('config')
      .description(
        'check the configuration of a module and apply it; an invalid one changes nothing',
      ),
  )
    .option('-f, --file <file>', 'a new userconfig.xml for the module, or "-" for standard input')
    .option('--force', 'with -H: apply it even if some of the servers do not answer');
  act(run, config, async (options: ConfigOptions, argument) => {
    const xml = options.file === undefined ? null : await readText(options.file);
    const steps = {
      module: options.module ?? argument ?? 'the module',
      check: (client: AgentClient) => check(client, options.module ?? argument, xml),
      apply,
    };
    await onAllOrNone(run, options, steps, ({ warnings, ...module }) => {
      return moduleLine(module, run.io.color) + warnings.map(warningLines).join('');
    });
  });
  confcheckCommand(program, run);
}

/** A configuration that the server would accept. */
interface Checked {
  readonly client: AgentClient;
  readonly name: string;
  readonly xml: string | null;
  readonly warnings: readonly ErrorRecord[];
}

type Applied = ModuleStatus & { readonly warnings: readonly ErrorRecord[] };

/** Throws all errors of the configuration; a refused `config` would name only the first one. */
async function check(
  client: AgentClient,
  given: string | undefined,
  xml: string | null,
): Promise<Checked> {
  const name = await chosenModule(client, 'config', given);
  const { errors, warnings } = await client.reviewConfig(name, xml);
  if (errors.length > 0) throw new ManyErrors(errors);
  return { client, name, xml, warnings };
}

async function apply({ client, name, xml, warnings }: Checked): Promise<Applied> {
  return { ...(await client.applyConfig(name, xml)), warnings };
}

function confcheckCommand(program: Command, run: Run): void {
  const command = withNodes(
    program
      .command('confcheck')
      .description(
        'check cluster.xml and userconfig.xml files without applying them; needs no agent',
      ),
  )
    .argument(
      '[files...]',
      'files, directories with conf/ and bin/, or names of installed modules (default: everything installed on this server)',
    )
    .option(
      '-m, --module <module>',
      'an installed module; for a file, the module name to check it for',
    )
    .option('--cluster <file>', 'the cluster.xml to check modules against');
  act(run, command, async (options: ConfcheckOptions) => {
    if (options.host !== undefined) {
      await checkOnNodes(run, options);
      return;
    }
    const { confcheck } = await import('../confcheck.ts');
    const reports = await confcheck({
      paths: run.io.paths,
      files: command.processedArgs[0] as string[],
      module: options.module ?? null,
      cluster: options.cluster ?? null,
    });
    if (reports.some((one) => !one.ok)) run.exitCode = exitCodes.badConfig;
    if (options.json === true) printJson(run.io, reports);
    else for (const one of reports) tell(run, one);
  });
}

/** With -H, the agent of each node checks the installed configuration of the module. */
async function checkOnNodes(run: Run, options: ConfcheckOptions): Promise<void> {
  await onNodes(
    run,
    options,
    async (client) => {
      const name = await chosenModule(client, 'confcheck', options.module);
      const { errors, warnings } = await client.reviewConfig(name, null);
      if (errors.length > 0) throw new ManyErrors(errors);
      return { module: name, ok: true, warnings };
    },
    ({ module, warnings }) => `${warnings.map(warningLines).join('')}${module}: ok\n`,
  );
}

function tell(run: Run, report: FileReport): void {
  const { io } = run;
  io.err(report.errors.map(errorLines).join(''));
  io.err(report.warnings.map(warningLines).join(''));
  const { file, errors, ok } = report;
  io.out(`${file}: ${ok ? 'ok' : plural(errors.length, 'error')}\n`);
}
