/** Provides a lab in which each server runs either this version or the first one, commit 7f0991c. */
import assert from 'node:assert/strict';
import { rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { LabCluster } from '../../src/lab/cluster.ts';
import type { Host, HostProcess } from '../../src/lab/host.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { firstLine } from '../../src/lab/tool.ts';
import { witnessPort, witnessState } from '../../src/lab/witness.ts';
import { packageRoot } from '../../src/system/version.ts';
import { agentCommand, eventually, skip as needsRoot } from '../support/lab/support.ts';

const builder = (await import(
  pathToFileURL(join(packageRoot, 'tools/lib/released-versions.mjs')).href
)) as {
  firstVersion(): string | undefined;
  whyNoFirstVersion(): string | undefined;
};

export const skip = needsRoot || (builder.whyNoFirstVersion() ?? false);

export type Version = 'old' | 'new';

/** Returns the folder of a built checkout. */
export function folderOf(version: Version): string {
  const folder = version === 'new' ? packageRoot : builder.firstVersion();
  assert.ok(folder !== undefined);
  return folder;
}

/** Runs the `holdfast` command of a version on a host. Rejects if it fails. */
export async function holdfast(version: Version, host: Host, ...words: string[]): Promise<string> {
  const program = join(folderOf(version), 'dist/programs/holdfast.js');
  return (await host.exec([process.execPath, program, ...words], { timeoutMs: 90_000 })).stdout;
}

/** Makes a version the one that the host starts from now on, as an installation would. */
function install(version: Version, host: Host): string {
  const link = join(host.lab.dir, `${host.name}.installed`);
  rmSync(link, { force: true });
  symlinkSync(folderOf(version), link);
  return link;
}

/** Starts holdfastd and the agent of a version. */
export function start(version: Version, host: Host): Promise<HostProcess> {
  const folder = install(version, host);
  const agent = [process.execPath, join(folder, 'dist/programs/agent.js')];
  return host.startAgent({ argv: [join(folder, 'build/Release/holdfastd'), '--', ...agent] });
}

/** Has the running holdfastd replace its agent by that of a version. Everything else runs on. */
export async function replaceAgent(
  version: Version,
  cluster: LabCluster,
  host: Host,
): Promise<void> {
  const { startedWallMs } = await cluster.client(host).status();
  install(version, host);
  assert.equal(host.kill(agentCommand), 1);
  const look = async (): Promise<true | null> => {
    const status = await cluster
      .client(host)
      .status()
      .catch(() => null);
    return status !== null && status.startedWallMs !== startedWallMs ? true : null;
  };
  await eventually(`the ${version} agent to run on ${host.name}`, look, 120_000);
}

/** Creates a cluster of two servers, each with the commands and the agent of its own version. */
export async function formCluster(
  lab: Lab,
  [founder, founderVersion]: readonly [Host, Version],
  [joiner, joinerVersion]: readonly [Host, Version],
): Promise<LabCluster> {
  const identity = (host: Host) => ['--node', host.name, '--lan', `net1=${host.address()}`];
  const cluster = LabCluster.of(lab, [founder, joiner]);
  await holdfast(founderVersion, founder, 'cluster', 'init', ...identity(founder));
  // These tests are about versions, so a slow start of an agent on a busy machine must move nothing.
  const file = '/etc/holdfast/cluster.xml';
  const patient = '<lans agent_deadline="2m" slost_count="40">';
  founder.writeFile(file, founder.readFile(file).replace(/<lans[^>]*>/, patient));
  await start(founderVersion, founder);
  const { token } = await cluster.client(founder).issueToken();
  const words = ['cluster', 'join', founder.address(), '--token', token];
  await holdfast(joinerVersion, joiner, ...words, ...identity(joiner));
  await start(joinerVersion, joiner);
  await cluster.connected();
  return cluster;
}

/** Lets a host join as the witness with the command of a version, and names it in cluster.xml. */
export async function joinWitness(
  version: Version,
  cluster: LabCluster,
  host: Host,
): Promise<void> {
  const [server] = cluster.hosts;
  assert.ok(server !== undefined);
  const client = cluster.client(server);
  const { token } = await client.issueToken();
  const words = ['witness', 'join', server.address(), '--token', token, '--name', host.name];
  await holdfast(version, host, ...words, '--state', witnessState);
  const line = `<arbiter type="witness" name="${host.name}" addr="${host.address()}"/>`;
  const xml = (await client.clusterXml()).replace('</lans>', `</lans>\n  ${line}`);
  await client.applyClusterXml(xml, 'cluster');
  await eventually('every server to know the witness', async () => {
    const all = await Promise.all(cluster.hosts.map((each) => cluster.client(each).clusterXml()));
    return all.every((text) => text.includes('<arbiter')) ? true : null;
  });
}

/** Starts the witness of a version. Resolves once it listens. */
export async function runWitness(version: Version, host: Host): Promise<HostProcess> {
  const program = join(folderOf(version), 'build/Release/holdfast-witness');
  const listen = `${host.address()}:${witnessPort}`;
  const witness = await host.spawn([program, '--state', witnessState, '--listen', listen]);
  assert.notEqual(await firstLine(witness.child.stdout), '');
  return witness;
}
