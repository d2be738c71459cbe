/**
 * Makes a machine without a cluster the server of which a backup was made. What the remaining servers know comes before
 * the backup: their cluster.xml applies, and if one of them has the key of the cluster CA, this machine does not get it.
 * The backup has nothing about the data or the roles of mirrors, so the machine counts as a server without a copy.
 */
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseClusterConfig } from '../../config/cluster.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import { StoppedByOrder } from '../../agent/installed/stopped-modules.ts';
import { installPackage, listModules } from '../../module/package.ts';
import type { Paths } from '../../system/paths.ts';
import type { AgentClient, ClusterStatus } from '../../client/client.ts';
import { ClusterAge } from '../membership/config-age.ts';
import { apiPort, connectNode, type NodeAddress, otherNodes, peerPort } from '../transport/dial.ts';
import { makePrivateFolder, writeDurable } from '../../system/durable.ts';
import { missingAddresses } from '../membership/join.ts';
import { keyFiles } from '../certificates/pki.ts';
import { swapReports } from '../keys/exchange.ts';
import { readKeyState, writeKeyState } from '../keys/files.ts';
import { merged } from '../keys/state.ts';
import { type Backup, stateFiles } from './format.ts';
import { replicatedBy } from './backup.ts';
import { firstCaller } from './later-members.ts';
import { isSilence } from '../membership/ports.ts';
import { recordOf } from '../membership/rename-files.ts';

export interface RestoreOptions {
  readonly paths: Paths;
  /** Continue although servers do not answer. */
  readonly force: boolean;
  /** The port of the API on all nodes. */
  readonly port?: number;
  /** Where and how long to wait for calls of servers that the backup does not know. */
  readonly calls?: { readonly port: number; readonly limitMs: number };
  readonly restoreProtected?: (paths: Paths, node: string, saved: string) => Promise<void>;
}

/** An agent calls a lost server several times within this. */
const callMs = 5000;

export interface RestoreResult {
  readonly node: string;
  /** The server whose cluster.xml was taken, or null if it is that of the backup. */
  readonly clusterFrom: string | null;
  /** The server that has the key of the cluster CA now, or null if none is known to. */
  readonly authority: string | null;
  readonly silent: readonly string[];
  readonly modules: readonly string[];
  /** The modules that are mirrors, and whose data no server that answers has. */
  readonly withoutData: readonly string[];
  /** Modules that this machine already had, and that were left as they are. */
  readonly kept: readonly string[];
  /** Modules that another server has in another form, or that the backup lacks. */
  readonly differing: readonly string[];
}

interface Survivor {
  readonly client: AgentClient;
  readonly status: ClusterStatus;
}

/** Rejects with HF-CLUSTER-074, -076 or -077 before anything changes. It can be repeated: cluster.xml is written last. */
export async function restoreServer(
  backup: Backup,
  options: RestoreOptions,
): Promise<RestoreResult> {
  refuseOtherKeys(backup, options.paths);
  const { node } = backup.keys;
  const port = options.port ?? apiPort;
  let { config, clusterXml: xml, setMs } = backup;
  let survivors = await ask(backup, otherNodes(config, node), port);
  if (survivors.length === 0) {
    // With a cluster.xml that lacks them, this server would tell the others that they have been removed.
    const { port: calls = peerPort, limitMs = callMs } = options.calls ?? {};
    survivors = await ask(backup, await firstCaller(backup.keys, calls, limitMs), port);
  }
  const [newest] = survivors.toSorted((a, b) => (b.status.setMs ?? 0) - (a.status.setMs ?? 0));
  const isTaken = newest !== undefined && (newest.status.setMs ?? 0) >= setMs;
  if (isTaken) {
    xml = await newest.client.clusterXml();
    const parsed = parseClusterConfig(xml);
    if (parsed.config === null)
      throw parsed.errors[0] ?? new Error('a cluster.xml without errors is none');
    config = parsed.config;
    setMs = newest.status.setMs ?? 0;
    // Servers may have joined or moved since the backup.
    survivors = await ask(backup, otherNodes(config, node), port);
  }
  await checkPlace(backup, config, survivors, port);
  const silent = otherNodes(config, node)
    .map(({ name }) => name)
    .filter((name) => !survivors.some(({ status }) => status.node === name));
  if (silent.length > 0 && !options.force) {
    throw new HoldfastError('HF-CLUSTER-074', { nodes: silent.join(', ') });
  }
  const holder = survivors.find(({ status }) => status.nodes.some(({ admits }) => admits));
  const differing = await differingModules(backup, survivors);
  const withoutData = await mirrorsWithoutData(backup, survivors);
  const { paths } = options;
  writeFiles(backup, paths, holder === undefined);
  await learnKeys(paths, config, survivors);
  const kept = await writeModules(backup, paths);
  // A server that still runs a module knows it better than the backup, and `sync` brings it from there.
  const theirs = (await Promise.all(survivors.map(({ client }) => client.modules()))).flat();
  for (const { name } of backup.modules) {
    const saved = backup.entries.get(`protect/${name}.json`)?.data;
    if (saved && theirs.every((one) => one.name !== name || one.state === 'STOP'))
      await options.restoreProtected?.(paths, node, Buffer.from(saved).toString());
  }
  writeDurable(paths.formerClusterXml, xml, 0o644);
  // With its true age, this file never replaces a newer one on a server that returns.
  await (await ClusterAge.open(paths)).set(config, setMs);
  writeDurable(paths.clusterXml, xml, 0o644);
  return {
    ...{
      node,
      silent,
      kept,
      differing,
      withoutData,
      modules: backup.modules.map(({ name }) => name),
    },
    clusterFrom: isTaken ? newest.status.node : null,
    authority: holder?.status.node ?? (backup.caKey === null ? null : node),
  };
}

const refusal = ({ keys }: Backup, reason: string): HoldfastError =>
  new HoldfastError('HF-CLUSTER-076', { node: keys.node, reason });

/** The secret files in the folder of the keys. The key of the CA has another name while it is not in use. */
const secretFiles = ['ca.key', 'ca.key.leaving', 'ca.key.former', 'node.key', 'cluster.secret'];

/** Throws HF-CLUSTER-077 if this machine has a key that the backup lacks. Those of an interrupted restore are its own. */
function refuseOtherKeys({ entries }: Backup, { pki }: Paths): void {
  const others = secretFiles.filter((name) => {
    const path = join(pki, name);
    if (!existsSync(path)) return false;
    const saved = entries.get(`etc/pki/${name.replace(/\.(leaving|former)$/, '')}`)?.data;
    if (saved === undefined) return true;
    // What follows the first secret may have come from the other servers.
    const end = name === 'cluster.secret' ? 64 : undefined;
    return !readFileSync(path).subarray(0, end).equals(saved.subarray(0, end));
  });
  if (others.length > 0)
    throw new HoldfastError('HF-CLUSTER-077', { folder: pki, files: others.join(', ') });
}

/** Returns the servers that answer. Rejects if one of them does not know the server of the backup. */
async function ask(
  backup: Backup,
  nodes: readonly NodeAddress[],
  port: number,
): Promise<Survivor[]> {
  const answers = nodes.map(async (node): Promise<Survivor[]> => {
    const client = connectNode(node, backup.keys, port);
    try {
      return [{ client, status: await client.clusterStatus() }];
    } catch (error) {
      if (isSilence(error)) return [];
      if (!(error instanceof HoldfastError && error.code === 'HF-API-002')) throw error;
      throw refusal(
        backup,
        `${node.name} says that it has been removed or renamed since the backup, or has another key by now`,
      );
    }
  });
  return (await Promise.all(answers)).flat();
}

/** Rejects with HF-CLUSTER-076 if the server is still running, or this machine is not in its place. */
async function checkPlace(
  backup: Backup,
  config: ClusterConfig,
  survivors: readonly Survivor[],
  port: number,
): Promise<void> {
  const { node } = backup.keys;
  const idIn = ({ nodes }: ClusterConfig) => nodes.find(({ name }) => name === node)?.id;
  const id = idIn(config);
  if (id === undefined || id !== idIn(backup.config)) {
    throw refusal(backup, 'it has been removed or renamed since the backup');
  }
  const hearing = survivors.find(({ status }) =>
    status.nodes.some((one) => one.id === id && (one.reach !== 'silent' || one.connected)),
  );
  if (hearing !== undefined)
    throw refusal(backup, `it is still running, and ${hearing.status.node} hears it`);
  const own = config.lans.flatMap(({ name, nodes }) =>
    nodes.filter((at) => at.node === id).map((at) => ({ name, addr: at.laddr })),
  );
  const addrs = own.map(({ addr }) => addr);
  if ((await missingAddresses(own)).length === own.length) {
    throw refusal(backup, `it has none of the addresses ${addrs.join(', ')}`);
  }
  const itself = connectNode({ id, name: node, addrs }, backup.keys, port);
  if ((await itself.clusterStatus().catch(() => null)) !== null) {
    throw refusal(backup, 'it is still running, and its agent answers');
  }
}

async function differingModules(backup: Backup, survivors: readonly Survivor[]): Promise<string[]> {
  const found = new Set<string>();
  for (const { client } of survivors) {
    for (const { name } of await client.modules()) {
      const own = backup.entries.get(`modules/${name}.safe`)?.data;
      const theirs = await client.packageModule(name).catch(() => null);
      if (own === undefined || theirs === null || Buffer.compare(own, theirs) !== 0)
        found.add(name);
    }
  }
  return [...found];
}

async function mirrorsWithoutData(
  backup: Backup,
  survivors: readonly Survivor[],
): Promise<string[]> {
  const theirs = (await Promise.all(survivors.map(({ client }) => client.modules()))).flat();
  // A manual mirror does not report its copy in this way, so it may have one.
  const mayHaveData = (name: string): boolean =>
    theirs.some((one) => one.name === name && one.pair?.copy !== 'none');
  return backup.modules
    .filter((module) => replicatedBy(module, backup.clusterXml, backup.keys.node).length > 0)
    .map(({ name }) => name)
    .filter((name) => !mayHaveData(name));
}

function writeFiles({ entries }: Backup, paths: Paths, withCaKey: boolean): void {
  mkdirSync(paths.etc, { recursive: true });
  // Applications of modules run as other users, and have their files below this folder.
  mkdirSync(paths.state, { recursive: true, mode: 0o711 });
  rmSync(paths.pki, { recursive: true, force: true });
  makePrivateFolder(paths.pki);
  for (const { name, mode, data } of entries.values()) {
    if (!name.startsWith('etc/')) continue;
    const path = join(paths.etc, name.slice('etc/'.length));
    if (path === paths.clusterXml || (path === keyFiles(paths).caKey && !withCaKey)) continue;
    mkdirSync(dirname(path), { recursive: true });
    writeDurable(path, data, path.startsWith(`${paths.pki}/`) ? 0o600 : mode & 0o777);
  }
  for (const name of stateFiles) {
    const data = entries.get(`state/${name}`)?.data;
    if (data !== undefined) writeDurable(join(paths.state, name), data);
  }
}

/** Members may have been replaced since the backup, and this server would refuse their keys. */
async function learnKeys(
  paths: Paths,
  { nodes }: ClusterConfig,
  survivors: readonly Survivor[],
): Promise<void> {
  let { state } = readKeyState(paths);
  for (const { client } of survivors) {
    try {
      const report = await swapReports(client, { state, signature: '', takesTwoKeys: true });
      state = merged(state, report.state, false);
    } catch (error) {
      const isOlder = error instanceof HoldfastError && error.code === 'HF-API-003';
      if (!isOlder) throw error;
    }
  }
  await writeKeyState(paths, { state, ids: nodes.map(({ id }) => id) });
}

/** Installs the modules, and returns those that were there already. None starts before an operator orders it. */
async function writeModules(backup: Backup, paths: Paths): Promise<string[]> {
  const installed = await listModules(paths);
  const stopped = new StoppedByOrder({ paths });
  if (!existsSync(paths.run)) mkdirSync(paths.run, { recursive: true });
  for (const { name, number, xml } of backup.modules) {
    const archive = backup.entries.get(`modules/${name}.safe`)?.data ?? new Uint8Array();
    if (!installed.includes(name)) await installPackage(paths, name, archive, false);
    const record = await recordOf(paths, name);
    const known = record.value.xml === null ? { number, xml, cluster: backup.clusterXml } : {};
    await record.change({ ...known, wanted: false });
    record.close();
    stopped.set(name, true);
  }
  return backup.modules.map(({ name }) => name).filter((name) => installed.includes(name));
}
