/** Runs an order that should leave a module running, and fails if it does not run afterwards. */
import type { AgentClient } from '../client/client.ts';
import { HoldfastError } from '../errors.ts';
import type { ModuleStatus } from '../contract/agent.ts';
import { hasNotStarted } from '../agent/hosted-module.ts';
import { moduleLine } from './format.ts';
import { type CommonOptions, fromNodes, type Run, tellAnswers, tellFailure } from './run.ts';

/** The status is printed in either case, because it has the reasons. */
export async function startOnNodes(
  run: Run,
  options: CommonOptions,
  call: (client: AgentClient) => Promise<ModuleStatus>,
): Promise<void> {
  const answers = await fromNodes(run, options, call);
  tellAnswers(run, options, answers, (module) => moduleLine(module, run.io.color));
  for (const { node, result } of answers) {
    if (!result || !hasNotStarted(result)) continue;
    const values = { module: result.name, node: node === '' ? 'this server' : node };
    tellFailure(run, options, new HoldfastError('HF-CLI-037', values));
  }
}
