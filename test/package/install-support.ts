/** What the tests of installing and removing ask a server. */
import { connectAgent } from '../../src/client/client.ts';
import type { NodeStatus } from '../../src/contract/agent.ts';
import { eventually } from '../support/lab/support.ts';
import type { DebianServer } from './servers.ts';

/** Waits until the agent of a server answers with a status that fulfils a condition. */
export async function untilStatus(
  server: DebianServer,
  what: string,
  isDone: (status: NodeStatus) => boolean,
): Promise<void> {
  let last: unknown = null;
  const look = async (): Promise<true | null> => {
    try {
      const status = await connectAgent({ socketPath: server.agentSocket }).status();
      last = status;
      return isDone(status) || null;
    } catch (error) {
      last = String(error);
      return null;
    }
  };
  await eventually(`${what} on ${server.name}`, look, 120_000).catch(async (cause: unknown) => {
    const { said } = await server.attempt(
      'journalctl -u holdfast -n 30; holdfast events | tail -30',
    );
    throw new Error(`${String(cause)}\n${JSON.stringify(last)}\n${said}`, { cause });
  });
}

/** Waits until the only module of a server is ready in a state. */
export const untilReady = (server: DebianServer, state: string): Promise<void> =>
  untilStatus(
    server,
    state,
    ({ modules: [one] }) => one?.state === state && one.readiness === 'Ready',
  );

/** Returns the state of a package as dpkg names it, such as `half-configured`. */
export const packageState = (server: DebianServer): Promise<string> =>
  server.sh("dpkg-query -W -f '${db:Status-Status}' holdfast 2>/dev/null || printf not-installed");

/** Changes cluster.xml on all servers. */
export async function editCluster(
  server: DebianServer,
  edit: (xml: string) => string,
): Promise<void> {
  server.writeFile('/tmp/cluster.xml', edit(await server.holdfast('cluster', 'config')));
  await server.holdfast('cluster', 'config', '/tmp/cluster.xml');
}
