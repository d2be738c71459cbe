/**
 * status: shows the node, its modules, its peers and the alerts, either once or again after each
 * event.
 */
import type { Command } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import type { ModuleStatus, NodeStatus } from '../../contract/agent.ts';
import type { RoleChange } from '../../core/history/role-change.ts';
import { noChannelText } from '../alert-text.ts';
import { exitCodeOf, quietExitCodeOf, stateCodes } from '../exit.ts';
import {
  act,
  chosenModule,
  type CommonOptions,
  fromNodes,
  oneAgent,
  type Run,
  tellAnswers,
  withModule,
} from '../run.ts';
import { moduleText, nodeText } from '../status-text.ts';
import { watch } from '../watch.ts';
import { lastChangeOf } from './observe.ts';

interface StatusOptions extends CommonOptions {
  readonly watch?: boolean;
  readonly quiet?: boolean;
  readonly detail?: boolean;
}

/** Adds `status`. */
export function statusCommand(program: Command, run: Run): void {
  const command = withModule(
    program
      .command('status')
      .description('show this server, its modules, the other servers and the alerts'),
    'show the verdict on this module, what to do, and where it runs',
  )
    .option(
      '-d, --detail',
      'add the evidence and the internals, such as epochs, leases and all figures of the replication',
    )
    .option('-w, --watch', 'update the output whenever something happens, until Ctrl-C')
    .option('-q, --quiet', 'print nothing; the exit code is the state of the module');
  act(
    run,
    command,
    async (given: StatusOptions, argument) => {
      const module = given.module ?? argument;
      const options = module === undefined ? given : { ...given, module };
      if (options.quiet === true) await quietStatus(run, options);
      else if (options.watch === true) await watchStatus(run, options);
      else await showStatus(run, options);
    },
    (error, options) => (options.quiet === true ? quietExitCodeOf(error) : exitCodeOf(error)),
  );
}

async function showStatus(run: Run, options: StatusOptions): Promise<void> {
  const answers = await fromNodes(run, options, (client) => read(client, options));
  tellAnswers(run, options, answers, (value) => textOf(value, run, options));
  // All servers have the same channels, so this is said once.
  const isUnheard = answers.some(
    ({ result }) => result && 'modules' in result && result.alertChannels?.length === 0,
  );
  if (isUnheard && options.json !== true) run.io.out(`\n${noChannelText}`);
}

/** Only the text of a module has its last change and the incidents. */
type Shown =
  | NodeStatus
  | (ModuleStatus & Pick<NodeStatus, 'incidents'> & { readonly lastChange?: RoleChange | null });

async function read(client: AgentClient, { module, json }: StatusOptions): Promise<Shown> {
  if (module === undefined) return client.status();
  if (json === true) return client.module(module);
  const [status, lastChange, { incidents }] = await Promise.all([
    client.module(module),
    lastChangeOf(client, module),
    client.status(),
  ]);
  return { ...status, lastChange, incidents: incidents ?? [] };
}

function textOf(value: Shown, run: Run, options: StatusOptions): string {
  const { color } = run.io;
  const detail = options.detail === true;
  if (!('modules' in value))
    return moduleText(value, color, detail, value.lastChange, value.incidents);
  const node = nodeText(value, run.io.nowMs(), color);
  if (!detail) return node;
  return [node, ...value.modules.map((module) => moduleText(module, color, true))].join('\n');
}

async function quietStatus(run: Run, options: StatusOptions): Promise<void> {
  const client = oneAgent(run, options, 'status -q');
  const name = await chosenModule(client, 'status -q', options.module);
  run.exitCode = stateCodes[(await client.module(name)).state];
}

async function watchStatus(run: Run, options: StatusOptions): Promise<void> {
  const { io } = run;
  const client = oneAgent(run, options, 'status --watch');
  const screen = async (): Promise<string> => {
    const value = await read(client, options);
    return options.json === true ? `${JSON.stringify(value)}\n` : textOf(value, run, options);
  };
  await watch(io, client, options.module ?? null, screen, options.json === true);
}
