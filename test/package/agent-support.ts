/** Provides a web farm with clients on Debian servers, and releases whose agent is broken. */
import assert from 'node:assert/strict';
import { connectAgent } from '../../src/client/client.ts';
import type { NodeStatus } from '../../src/contract/agent.ts';
import { LoadGenerator } from '../../src/lab/clients.ts';
import { assertUnharmed, eventually, everybody } from '../support/lab/support.ts';
import { type DebianServer, installModule } from './servers.ts';

export const base = '/usr/lib/holdfast';

const clientOf = (server: DebianServer) => connectAgent({ socketPath: server.agentSocket });

export const statusOf = (server: DebianServer): Promise<NodeStatus> => clientOf(server).status();

/** Returns the message of the alert about an agent that does not come up, or an empty string. */
export async function updateAlert(server: DebianServer): Promise<string> {
  return (await statusOf(server)).alerts.find(({ id }) => id === 'agent.update')?.message ?? '';
}

/** Waits until the agent of this release has marked it as one that works. */
export async function worked(server: DebianServer, release: string): Promise<void> {
  await server.sh(`until grep -qsxF ${release} ${base}/worked/release; do sleep 0.1; done`);
}

/** Waits until the farm has all these servers as members, and serves on each. */
export async function serving(servers: readonly DebianServer[]): Promise<void> {
  const serves = async (server: DebianServer): Promise<boolean> => {
    const { modules = [] } = (await statusOf(server).catch(() => null)) ?? {};
    const web = modules.find(({ name }) => name === 'web');
    return web?.readiness === 'Ready' && web.farm?.members.length === servers.length;
  };
  const look = async () => ((await Promise.all(servers.map(serves))).every(Boolean) ? true : null);
  await eventually('the farm to serve', look, 90_000);
}

/** Starts a farm with timeouts that a busy test machine can keep, and clients that keep their connections. */
export async function farmWithClients(servers: readonly DebianServer[]): Promise<LoadGenerator> {
  const [first] = servers;
  assert.ok(first !== undefined);
  const client = clientOf(first);
  const slow = '<lans pulse="500" slost_count="10" lease="4000" agent_deadline="30s">';
  const xml = (await client.clusterXml()).replace(/<lans\b[^>]*>/, slow);
  await client.applyClusterXml(xml, 'cluster');
  const vip = first.lab.vip(1);
  await installModule(first, 'nginx_farm', 'web', { VIP: vip });
  await first.holdfast('start', 'web', '-H', '*');
  await serving(servers);
  const [space] = first.lab.clients;
  assert.ok(space !== undefined);
  const load = await LoadGenerator.start(space, { kind: 'keep', server: vip, port: 80, count: 10 });
  await everybody(load);
  await load.mark('update');
  return load;
}

/** Checks that every client is still served over the connection that it had. */
export async function assertServed(load: LoadGenerator): Promise<void> {
  await everybody(load);
  assertUnharmed(await load.stats());
}

/** Returns a program that passes the check before a replacement, and then does this. */
export const afterCheck = (code: string): string =>
  `if (process.argv[2] !== '--check') { ${code} }`;

/** Turns the unpacked package into another release, whose agent.js is this program. The real one is real.js. */
export async function breakInstalled(
  server: DebianServer,
  id: string,
  program: string,
): Promise<void> {
  // The files are hard links to those of the running release, so they must not be written in place.
  await server.sh(`cd ${base}/installed; rm release; echo ${id} >release
    cd dist/programs; [ -e real.js ] || cp agent.js real.js; rm agent.js`);
  server.writeFile(`${base}/installed/dist/programs/agent.js`, `${program}\n`);
}
