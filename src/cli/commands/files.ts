/** files: shows what the application of a module uses, and what becomes of it at a takeover. */
import type { Command } from 'commander';
import { extents, treatmentOf, type UsedFiles } from '../../contract/observation.ts';
import { table } from '../format.ts';
import {
  act,
  chosenModule,
  type CommonOptions,
  oneAgent,
  printJson,
  type Run,
  withModuleOnOneNode,
} from '../run.ts';

export function filesCommand(program: Command, run: Run): void {
  const command = program
    .command('files')
    .description("show which of an application's files are replicated, kept equal or ignored");
  act(run, withModuleOnOneNode(command), async (options: CommonOptions, argument) => {
    const { io } = run;
    const client = oneAgent(run, options, 'files');
    const module = await chosenModule(client, 'files', options.module ?? argument);
    const path = `/modules/${encodeURIComponent(module)}/files`;
    const used: UsedFiles = await client.ask({ method: 'GET', path, timeoutMs: 120_000 });
    if (options.json === true) return printJson(io, used);
    const rows = used.files.map((one) => [treatmentOf(one), one.path, one.text]);
    io.out(table(['TREATMENT', 'PATH', 'WHY'], rows, io.color));
    io.out(`${used.node} ${extents[used.observation]}.\n`);
  });
}
