/** `holdfast names`, a hidden command from which the completion of bash gets its names. */
import { Argument, type Command } from 'commander';
import { exchange } from '../../client/client.ts';
import type { NodeStatus } from '../../contract/agent.ts';
import type { Run } from '../run.ts';

/** Somebody waits at the keyboard, so an agent that takes longer counts as absent. */
const patienceMs = 500;

/** Adds the command. It prints one name on each line, and nothing at all if the agent is away. */
export function namesCommand(program: Command, run: Run): void {
  program
    .command('names', { hidden: true })
    .addArgument(new Argument('<kind>').choices(['modules', 'nodes']))
    .action(async (kind: string) => {
      const status = await askStatus(run.io.paths.agentSocket).catch(() => null);
      if (status === null) return;
      const names =
        kind === 'modules'
          ? status.modules.map(({ name }) => name)
          : [...new Set([status, ...status.peers].map(({ node }) => node))];
      run.io.out(names.map((name) => `${name}\n`).join(''));
    });
}

async function askStatus(socketPath: string): Promise<NodeStatus> {
  const call = { method: 'GET', path: '/api/v1/status', timeoutMs: patienceMs } as const;
  return JSON.parse((await exchange({ socketPath }, call)).toString()) as NodeStatus;
}
