/** start, stop, restart, stopstart, forcestop. */
import type { Command } from 'commander';
import type { AgentClient } from '../../client/client.ts';
import type { ModuleStatus, ModuleVerb } from '../../contract/agent.ts';
import { moduleLine } from '../format.ts';
import {
  act,
  chosenModule,
  type CommonOptions,
  isSeveral,
  onNodes,
  type Run,
  withModule,
} from '../run.ts';
import { startOnNodes } from '../started.ts';

const verbs: readonly (readonly [ModuleVerb, string])[] = [
  [
    'start',
    'start a module, and wait until its scripts have ended; the command fails if the application does not start',
  ],
  ['stop', 'stop a module: close its virtual IP, then stop the application'],
  ['restart', 'restart the application; the module stays in its state'],
  ['stopstart', 'stop a module, then start it again'],
  ['forcestop', 'stop a module at once, running its stop scripts with `force` only'],
];

/** Adds the commands that start and stop modules. */
export function controlCommands(program: Command, run: Run): void {
  for (const [verb, summary] of verbs) {
    const command = withModule(program.command(verb).description(summary));
    act(run, command, async (options: CommonOptions, argument) => {
      const order = async (client: AgentClient) =>
        client.command(await chosenModule(client, verb, options.module ?? argument), verb);
      if (verb === 'stop' || verb === 'forcestop') {
        const isOrdered = verb === 'stop' && isSeveral(options);
        const stop = isOrdered ? secondaryLast(options.module ?? argument) : order;
        await onNodes(run, options, stop, (module) => moduleLine(module, run.io.color));
      } else await startOnNodes(run, options, order);
    });
  }
}

/**
 * Returns a stop for several servers at once, in which the secondary of a manual mirror waits for the others. Without
 * that secondary, the last writes of the application would hang until it is killed.
 */
function secondaryLast(given: string | undefined): (client: AgentClient) => Promise<ModuleStatus> {
  const firstRound: Promise<unknown>[] = [];
  const stopUnlessNeeded = async (client: AgentClient) => {
    const name = await chosenModule(client, 'stop', given);
    const { state, pair } = await client.module(name);
    const isNeeded = state === 'SECOND' && pair === null;
    return { name, stopped: isNeeded ? null : await client.command(name, 'stop') };
  };
  return async (client) => {
    const own = stopUnlessNeeded(client);
    firstRound.push(own);
    const { name, stopped } = await own;
    if (stopped !== null) return stopped;
    await Promise.allSettled(firstRound);
    return client.command(name, 'stop');
  };
}
