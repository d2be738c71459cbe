/** How a deployment talks to its servers. */
import type { AgentClient } from '../../client/client.ts';
import type { Agent, ModuleStatus } from '../../contract/agent.ts';
import { HoldfastError } from '../../errors.ts';

/** A server on which a module is deployed. It is asked only what older versions understand too. */
export type Target = Pick<
  AgentClient,
  'modules' | 'command' | 'prerequisites' | 'installModule' | 'packageModule' | 'uninstallModule'
> &
  Partial<Pick<AgentClient, 'processes'>>;

/** Does some work on a server. */
export type Reach<Server = Target> = <T>(
  node: string,
  work: (server: Server) => Promise<T>,
) => Promise<T>;

export const statusOn = async (
  server: Pick<Target, 'modules'>,
  module: string,
): Promise<ModuleStatus | null> =>
  (await server.modules()).find(({ name }) => name === module) ?? null;

const silentSeconds = 10;

/** Rejects with HF-API-011 if a server falls silent: one without power closes no connection. */
export async function unlessSilent<T>(
  agent: Pick<Agent, 'status'>,
  node: string,
  answer: Promise<T>,
): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const lost = new Promise<never>((_, reject) => {
    let seconds = 0;
    timer = setInterval(() => {
      const peer = agent.status().peers.find((one) => one.node === node);
      seconds = peer?.reach === 'silent' ? seconds + 1 : 0;
      if (seconds >= silentSeconds)
        reject(new HoldfastError('HF-API-011', { where: node, ms: seconds * 1000 }));
    }, 1000);
  });
  return Promise.race([answer, lost]).finally(() => clearInterval(timer));
}
