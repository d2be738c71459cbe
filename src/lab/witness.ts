/** Runs a witness on a host of the lab, with the commands of docs/operate/arbiter.md. */
import { HoldfastError } from '../errors.ts';
import { builtFile } from '../native/load.ts';
import type { LabCluster } from './cluster.ts';
import type { Host, HostProcess } from './host.ts';
import { firstLine, textOf } from './tool.ts';

/**
 * A path in a folder that is separate on each host, so that two witnesses do not share their state.
 */
export const witnessState = '/var/lib/holdfast/witness';
export const witnessPort = 9530;

/**
 * Starts a witness that has already joined. Resolves once it listens. Throws HF-LAB-010 with the
 * reason if it does not.
 */
export async function startWitness(host: Host): Promise<HostProcess> {
  const listen = `${host.address()}:${witnessPort}`;
  const argv = [builtFile('holdfast-witness'), '--state', witnessState, '--listen', listen];
  const process = await host.spawn(argv);
  const errors = textOf(process.child.stderr);
  if ((await firstLine(process.child.stdout)) !== '') return process;
  throw new HoldfastError('HF-LAB-010', {
    command: argv.join(' '),
    host: host.name,
    code: await process.ended,
    output: errors(),
  });
}

/**
 * Makes a host the witness of a cluster: lets it join, starts the witness and adds it to
 * cluster.xml.
 */
export async function addWitness(cluster: LabCluster, host: Host): Promise<HostProcess> {
  const [server] = cluster.hosts;
  if (server === undefined) throw new Error('a cluster without servers has no witness');
  const client = cluster.client(server);
  const { token } = await client.issueToken();
  const words = ['join', server.address(), '--token', token, '--name', host.name, '--no-start'];
  await host.exec([builtFile('holdfast-witness'), ...words, '--state', witnessState]);
  const witness = await startWitness(host);
  const line = `<arbiter type="witness" name="${host.name}" addr="${host.address()}"/>`;
  const xml = await client.clusterXml();
  await client.applyClusterXml(xml.replace('</lans>', `</lans>\n  ${line}`));
  return witness;
}
