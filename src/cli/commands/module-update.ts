/** module update: brings an installed module up to date with its template. */
import type { Command } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import { ManyErrors } from '../../cluster/modules/all-or-none.ts';
import type { FileUpdate, ModuleUpdate } from '../../contract/module-update.ts';
import { HoldfastError } from '../../errors.ts';
import { errorLines, exitCodeOf } from '../exit.ts';
import { act, chosenModule, fromNodes, onNodes, type Run, withModule } from '../run.ts';
import { isServing, onAllOrNone, type TogetherOptions } from '../together.ts';

interface UpdateOptions extends TogetherOptions {
  readonly dryRun?: boolean;
}

export function updateCommand(module: Command, run: Run): void {
  const command = withModule(
    module
      .command('update')
      .description('update a module from its template without a stop; your own changes stay'),
  )
    .option('--dry-run', 'only show what would change')
    .option('--force', 'with -H: update it even if some of the servers do not answer');
  act(run, command, async (given: UpdateOptions, argument) => {
    const named = given.module ?? argument;
    const options =
      given.host === '*' && named !== undefined
        ? { ...given, host: await serversOf(run, named) }
        : given;
    const preview = async (client: AgentClient): Promise<ModuleUpdate> =>
      client.updateModule(await chosenModule(client, 'module update', named), true);
    if (options.dryRun === true) {
      const judged = async (client: AgentClient): Promise<ModuleUpdate> => {
        const update = await preview(client);
        if (update.errors.length > 0) run.exitCode = exitCodeOf(new ManyErrors(update.errors));
        return update;
      };
      return onNodes(run, options, judged, updateText);
    }
    const check = async (client: AgentClient) => {
      const { module: name, errors, source } = await preview(client);
      if (errors.length > 0) throw new ManyErrors(errors);
      return { client, name, source };
    };
    const isPartial =
      given.host === undefined && (await run.io.connect().clusterStatus()).nodes.length > 1;
    return onAllOrNone(
      run,
      options,
      {
        module: named ?? 'the module',
        check,
        compare: refuseUnlike,
        canTry: ({ client, name }) => isServing(client, name),
        apply: ({ client, name }) => client.updateModule(name, false),
      },
      (update: ModuleUpdate) => {
        const next = `next: if other servers have the module, run \`holdfast module update ${update.module} -H '*'\`\n`;
        return updateText(update) + (isPartial && update.changed ? next : '');
      },
    );
  });
}

/** Throws HF-MODULE-055 unless all servers would update a module from the same files. */
function refuseUnlike(servers: ReadonlyMap<string, { name: string; source: string | undefined }>) {
  const [first, ...rest] = Array.from(servers, ([node, update]) => ({ node, ...update }));
  const other = rest.find(({ source }) => source !== first?.source);
  if (first === undefined || other === undefined) return;
  throw new HoldfastError('HF-MODULE-055', {
    name: first.name,
    one: first.node,
    other: other.node,
  });
}

/** Returns a value of `-H` that leaves out the servers that are known not to have the module. */
async function serversOf(run: Run, module: string): Promise<string> {
  const answers = await fromNodes(run, { host: '*' }, (client) => client.modules());
  const meant = answers.filter(({ result }) => result?.some(({ name }) => name === module) ?? true);
  // With the last comma, a single server is still a list.
  return meant.map(({ node }) => `${node},`).join('') || '*';
}

function updateText({ module, template, available, changed, files, errors }: ModuleUpdate): string {
  const state = changed
    ? 'was updated from'
    : available
      ? 'would be updated from'
      : 'is up to date with';
  const later = changed
    ? 'Nothing was restarted. What concerns the start of the application applies from its next start.\n'
    : '';
  return [
    `${module} ${state} the template ${template}\n`,
    ...files.map(fileLines),
    later,
    ...files.map(({ diff }) => (diff === '' ? '' : `\n${diff}`)),
    ...errors.map(errorLines),
  ].join('');
}

function fileLines({ path, action, notes }: FileUpdate): string {
  const why = action === 'kept' ? ', which you have changed' : '';
  return `  ${action.padEnd(8)}  ${path}${why}\n${notes.map((note) => `${' '.repeat(14)}${note}\n`).join('')}`;
}
