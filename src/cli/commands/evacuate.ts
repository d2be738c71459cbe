/** evacuate: frees a server for maintenance, and gives it its work back. */
import { type Command, Option } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import type { EvacuationPlan } from '../../contract/planned-work.ts';
import { HoldfastError } from '../../errors.ts';
import { moduleLine } from '../format.ts';
import { interruptionText } from '../rolling-text.ts';
import type { Io } from '../io.ts';
import { act, type CommonOptions, printJson, type Run, withJson } from '../run.ts';
import { nodeNamed } from '../servers.ts';

interface EvacuateOptions extends CommonOptions {
  readonly force?: boolean;
  readonly dryRun?: boolean;
  readonly undo?: boolean;
}

/** Drains and scripts have their own limits, which end long before this. */
export const order = { method: 'POST', timeoutMs: 24 * 3600_000 } as const;

export function evacuateCommand(program: Command, run: Run): void {
  const command = withJson(program.command('evacuate'))
    .description('move all work of a server to the others, and keep its modules stopped')
    .argument('[node]', 'the server (default: this one)')
    .option('-n, --dry-run', 'show the plan, and change nothing')
    .option('--force', 'accept the interruptions of services that the plan shows')
    .addOption(
      new Option('--undo', 'start what the evacuation has stopped').conflicts(['force', 'dryRun']),
    );
  act(run, command, async (options: EvacuateOptions, given) => {
    const client = run.io.connect();
    const cluster = await client.clusterStatus();
    const node = nodeNamed(cluster, given ?? cluster.node);
    try {
      await (options.undo === true ? undo : leave)(run.io, client.onNode(node), node, options);
    } catch (error) {
      const isOld = error instanceof HoldfastError && error.code === 'HF-API-003';
      throw isOld ? new HoldfastError('HF-DRILL-056', { node }) : error;
    }
  });
}

async function leave(
  io: Io,
  client: AgentClient,
  node: string,
  options: EvacuateOptions,
): Promise<void> {
  const { json = false, force = false, dryRun = false } = options;
  let plan = await client.ask<EvacuationPlan>({ method: 'GET', path: '/evacuate/preview' });
  const isEmpty = plan.steps.length === 0;
  if (!json && (dryRun || force || plan.risks.length === 0)) {
    const { steps, risks } = plan;
    const named = (verb: RegExp): string[] => steps.flatMap((step) => verb.exec(step)?.[1] ?? []);
    io.out(interruptionText(named(/^(\S+) moves to /), named(/^(\S+) is drained/)));
    const lines = [...risks.map((risk) => `risk: ${risk}`), ...steps];
    io.out(isEmpty ? `no module runs on ${node}\n` : `${lines.join('\n')}\n`);
  }
  if (!dryRun) plan = await client.ask({ ...order, path: '/evacuate', json: { force } });
  if (json) printJson(io, plan);
  else if (!dryRun && !isEmpty)
    io.out(`${node} is evacuated until you run \`holdfast evacuate --undo ${node}\`\n`);
}

export async function undo(
  io: Io,
  client: AgentClient,
  node: string,
  options: EvacuateOptions,
): Promise<void> {
  const names = await client.ask<string[]>({ ...order, path: '/evacuate/undo', json: {} });
  const modules = (await client.modules()).filter(({ name }) => names.includes(name));
  if (options.json === true) return printJson(io, { node, modules });
  io.out(names.length === 0 ? `${node} is not evacuated\n` : `${node} is back\n`);
  for (const module of modules) io.out(moduleLine(module, io.color));
}
