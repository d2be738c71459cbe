/**
 * The agent. holdfastd starts it, and passes it the socket (fd 3) and the shared memory (fd 4) of the heartbeat
 * thread. This file connects the parts of the agent. It exits with code 64 if a restart would not help.
 */
import './system/heap.ts';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { alertId } from './messages/alert-ids.ts';
import { checkEditedBucket, type Tester } from './arbiter/bucket-setup.ts';
import type { AgentClient } from './client/client.ts';
import { ClusterAge } from './cluster/membership/config-age.ts';
import {
  connectNode,
  isClusterAt,
  type NodeAddress,
  otherNodes,
} from './cluster/transport/dial.ts';
import { followHostName } from './cluster/membership/host-name.ts';
import { openPeers, type PeerLinks } from './cluster/transport/peer-links.ts';
import { PeopleService } from './cluster/users/service.ts';
import type { BackupParts } from './api/backup-ports.ts';
import type { ConsoleSocket } from './api/server.ts';
import { clusterKeys, keyFiles, loadKeys, type NodeKeys } from './cluster/certificates/pki.ts';
import { Authority } from './cluster/certificates/authority.ts';
import { completeKey } from './cluster/keys/files.ts';
import { Keyring } from './cluster/keys/keyring.ts';
import { KeyService } from './cluster/keys/service.ts';
import { followRename } from './cluster/membership/rename-files.ts';
import type { SyncParts } from './operations/sync/parts.ts';
import { type ServerOptions, ServerService } from './cluster/membership/server-commands.ts';
import { TokenStore } from './cluster/membership/join-token.ts';
import type { ClusterConfig } from './config/model.ts';
import { consoleOf } from './config/console.ts';
import { withAddresses } from './config/moved.ts';
import { HoldfastError, stackOf } from './errors.ts';
import { Alerts } from './agent/alerts/active-alerts.ts';
import { type LoadedCluster, loadCluster } from './agent/state/cluster-file.ts';
import { consoleAccount } from './system/accounts.ts';
import { Fabric, type FabricOptions } from './agent/network/fabric.ts';
import { auditSync, AuditTrail } from './agent/journal/audit-trail.ts';
import { Journal } from './agent/journal/journal.ts';
import { lightAddresses } from './agent/light/addresses.ts';
import { takeLock } from './agent/lock.ts';
import { createLogger, type Logger } from './system/logger.ts';
import { Observers } from './agent/observers.ts';
import { HostNode } from './agent/node.ts';
import { changeEntry } from './agent/alerts/records.ts';
import { openSettings } from './agent/alerts/notifier.ts';
import { AlertService } from './agent/alerts/service.ts';
import { NodeHistory } from './agent/history/history.ts';
import { PeerTable } from './agent/peers/peers.ts';
import { engineAccess } from './agent/mirror/engine/process.ts';
import { openPlannedWork } from './agent/planned/service.ts';
import { MacFile } from './agent/state/runtime.ts';
import { Replacement } from './agent/upgrade/agent-replacement.ts';
import { linkSafekit } from './module/environment.ts';
import { type Beat, openBeat } from './native/beat.ts';
import { openFilter } from './native/filter.ts';
import { openLink } from './native/link.ts';
import { loadProcessAddon } from './native/process.ts';
import { type Paths, paths as ownPaths } from './system/paths.ts';
import { within } from './system/time-limit.ts';
import { Tracer } from './trace/tracer.ts';
import { idOf } from './agent/configuration/active-cluster.ts';

/** With this exit code, holdfastd does not start the agent again. */
const exitFinal = 64;
/** With this one, it starts the next agent at once, and does not count that as a failure. */
const exitReplace = 75;

/**
 * Short in comparison with the lease of a mirror that runs alone. That lease ends when the agent
 * has been silent for its whole length, which is 150 ms in the profile `fast`.
 */
const lifeSignMs = 35;

type JournalName = 'journal' | 'audit' | 'audit-sync' | 'deliveries';

/** Opens the journal of events, that of orders, that of the changes of `sync`, or that of the attempts to deliver alerts. */
async function openJournal(
  what: JournalName,
  by: {
    readonly paths: Paths;
    readonly name: string;
    readonly beat: Beat;
    readonly reports: Reports;
  },
): Promise<Journal> {
  const { alerts, journals } = by.reports;
  const alert = alertId(what === 'audit-sync' ? 'audit' : what);
  const journal = await Journal.open({
    folder: join(by.paths.state, what),
    node: by.name,
    wallMs: () => Date.now(),
    bootMs: () => by.beat.nowMs(),
    onTrouble: (message) => alerts.set(alert, message !== null, 'critical', message ?? ''),
  });
  journals.push(journal);
  return journal;
}

/** Opens the packet filter and the connections to the network. */
function openFabric(
  cluster: ClusterConfig,
  ports: Pick<FabricOptions, 'me' | 'beat' | 'peers' | 'pinDir'>,
  keyring: Keyring,
): Fabric {
  const { sipKey, clusterId } = clusterKeys(keyring.keys.secret);
  const wanted = () => keyring.beatKeysFor(ports.beat.takesTwoKeys === true);
  let inUse = wanted();
  const [beatKey, otherBeatKey] = inUse;
  const fabric = new Fabric(cluster, {
    ...ports,
    link: openLink(),
    openFilter,
    clusterId,
    beatKey,
    otherBeatKey,
    hashKey: sipKey,
  });
  keyring.onChange(async () => {
    if (isDeepStrictEqual(inUse, wanted())) return;
    inUse = wanted();
    await fabric.setBeatKeys(...inUse);
  });
  return fabric;
}

interface Reports {
  readonly logger: Logger;
  readonly alerts: Alerts;
  /** Null until it is open. Alerts are also events of the journal. */
  journal: Journal | null;
  /** All journals that have been opened. */
  readonly journals: Journal[];
  readonly trail: AuditTrail;
}

/** Writes what is still in memory, before the agent ends. */
function flush({ journals, logger, trail }: Reports): Promise<unknown> {
  return Promise.allSettled([...journals, logger, trail].map((one) => one.flush()));
}

/** Opens the log and the list of alerts. */
function openReports(paths: Paths, beat: Beat): Reports {
  const logger = createLogger({
    level: 'info',
    file: join(paths.log, 'holdfast.log'),
    stream: process.stderr,
    journald: process.env['JOURNAL_STREAM'] !== undefined,
    wallMs: () => Date.now(),
    nowMs: () => beat.nowMs(),
    onTrouble: (message) => alerts.set(alertId('log'), message !== null, 'warning', message ?? ''),
  });
  const alerts: Alerts = new Alerts(
    () => Date.now(),
    ({ raised, alert }) => {
      reports.journal?.append(changeEntry({ raised, alert }));
      logger[raised ? 'warn' : 'info'](`alert ${raised ? 'raised' : 'ended'}: ${alert.message}`, {
        id: alert.id,
      });
    },
  );
  const reports: Reports = { logger, alerts, journal: null, journals: [], trail: new AuditTrail() };
  return reports;
}

/**
 * Resolves with the first signal that asks the agent to end. It may arrive while the agent is starting, when
 * applications already run and a watchdog is armed: these must be stopped in an orderly way, too.
 */
function stopSignal(): Promise<string> {
  return new Promise((resolve) => process.on('SIGTERM', resolve).on('SIGINT', resolve));
}

function failOnErrors(logger: Logger): void {
  process.on('uncaughtException', (error) => void fail(logger, error));
  process.on('unhandledRejection', (error) => void fail(logger, error));
}

/** Gives holdfastd the sign of life from now on, and ends with it. */
function liveWith(beat: Beat): void {
  // Without heartbeats, the leases expire and other servers take over, so this agent must not make
  // any more decisions.
  beat.onLost(() => process.exit(1));
  // The sign of life does not depend on anything else that the agent does.
  setInterval(() => beat.confirm(), lifeSignMs);
}

function openReplacement(paths: Paths, node: HostNode, reports: Reports, isEnding: () => boolean) {
  const { alerts, journal } = reports;
  return new Replacement({
    paths,
    alerts,
    isEnding,
    operations: node.table.operations,
    status: () => node.status(),
    record: (text) => journal?.append({ module: null, kind: 'transition', text, data: {} }),
    flush: () => flush(reports),
  });
}

/** Reads who this server is, its secrets and its cluster.xml. */
async function loadServer(paths: Paths, beat: Beat, { alerts, logger }: Reports) {
  await completeKey(paths);
  await followRename(paths);
  // Without a new name, the server keeps working under the former one.
  const formerName = await followHostName(paths).catch(() => null);
  const settings = await openSettings({ paths, alerts });
  const secretOf = (secret: string): string | null => settings.secret(secret);
  const { loaded, age } = await loadAged(paths, beat, secretOf);
  const keyring = new Keyring(paths, loaded.config);
  const name = keyring.keys.node;
  linkSafekit(paths);
  const me = idOf(loaded.config, name);
  if (formerName !== null) logger.info(`this server is called ${name} instead of ${formerName}`);
  return { settings, secretOf, loaded, age, keyring, me };
}

async function main(): Promise<void> {
  const stopping = stopSignal();
  const paths = ownPaths();
  const beat = openBeat();
  loadProcessAddon();
  const reports = openReports(paths, beat);
  const { logger, alerts, trail } = reports;
  failOnErrors(logger);

  takeLock(paths.state);
  const { settings, secretOf, loaded, age, keyring, me } = await loadServer(paths, beat, reports);
  const [cluster, keys, name] = [loaded.config, keyring.keys, keyring.keys.node];
  liveWith(beat);

  const open = (what: JournalName) => openJournal(what, { paths, name, beat, reports });
  const journal = await open('journal');
  reports.journal = journal;
  const peerTable = new PeerTable(cluster, me, alerts, new MacFile(paths.run));
  const fabric = openFabric(cluster, { me, beat, peers: peerTable, pinDir: paths.bpf }, keyring);
  const authority = new Authority(paths);
  const signature = (): string => node.cluster().config.signature;
  const channel = await openChannel(cluster, keys, authority, signature);
  const { clusterId } = clusterKeys(keys.secret);
  const forAlerts = { paths, me, clusterId, alerts, journal, logger, settings };
  const sender = new AlertService(forAlerts, channel);
  const node: HostNode = new HostNode({
    paths,
    name,
    me,
    cluster: loaded,
    beat,
    openAddresses: lightAddresses({ paths, fabric, beat, alerts, node: name }),
    fabric,
    peerTable,
    channel,
    alerts,
    explainAlerts: (status) => sender.explain(status),
    sendAlerts: (limitMs) => sender.drain(limitMs),
    journal,
    logger,
    secret: keys.secret,
    secretOf,
    keyFiles: keyFiles(paths),
    engine: engineAccess,
    moreMetrics: (page, status) => observers.write(page, status),
    onCluster: (config, takesPart) => {
      channel.setPeers(otherNodes(config, name, takesPart));
      keyService.exchange.wake(takesPart);
    },
    addressChange: {
      isTaken: (addr) => isClusterAt(addr, keys),
      apply: (moved) =>
        service.apply(withAddresses(node.cluster().xml, moved), 'node', false, service.nextMs),
    },
    // An agent that was shut down by a command must not be started again.
    onShutdown: (again) => void end('shutdown', again ? 1 : exitFinal),
    remote: (other) => remoteAgent(otherNodes(node.cluster().config, name), other, keys),
  });
  const forServers = { agent: node, paths, keyring, age, authority, beat, channel };
  const { servers, keyService } = openServers(forServers, journal, reports);
  const service = servers.cluster;
  const clusterNow = (): ClusterConfig => node.cluster().config;
  const devices = () => fabric.devices();
  const past = new NodeHistory({ paths, agent: node, devices, bootMs: () => beat.nowMs() });
  const observers = new Observers({ paths, keys, alerts, beat, fabric, node, past, service });
  let ending = false;
  const replacement = openReplacement(paths, node, reports, () => ending);
  const starting = node.load().then(async () => {
    // Only the API, the console and the alerts need these files, and the modules must not wait for them.
    const [audit, deliveries] = await Promise.all([open('audit'), open('deliveries')]);
    const secretUsers = () => node.secretUsers();
    const alertDesk = await sender.open({ agent: node, deliveries, secretUsers });
    const people = await PeopleService.open({ paths, keys, cluster: clusterNow, channel, alerts });
    // The HTTP server takes as long to load as everything else together, and the farm must not wait
    // for it.
    const { startApi } = await import('./api/server.ts');
    const planned = openPlannedWork({ paths, node, beat, service, alertDesk, journal });
    const setUp = await openSetUp({
      ...{ agent: node, cluster: service, paths, journal, link: fabric.link },
      ...{ drills: planned.drills, clusterId, alerts, secretOf, alertDesk, channel },
      auditChange: auditSync.bind(null, await open('audit-sync'), trail),
    });
    const api = await startApi(node, {
      keys,
      cluster: service,
      operations: node.table.operations,
      ...{ servers, keyService, people, past, audit, trail, alerts, alertDesk },
      ...planned,
      ...{ replacement, ...setUp, tracer: new Tracer(node, fabric, paths.bpf) },
      ...{ serverPaths: paths, socketPath: paths.agentSocket },
      console: consoleSocket(paths, clusterNow, alerts),
    });
    setUp.deployer.settleSoon(0);
    return { api, audit, people };
  });
  // This may apply another cluster.xml and therefore end this agent, and `end` needs everything
  // that is still starting.
  channel.onSignature((...shown) => void starting.then(() => servers.onSignature(...shown)));
  const { api, audit, people } = await starting;
  logger.info('agent started', { node: name, id: me, pid: process.pid });
  replacement.start();
  beat.ready();
  people.run(logger, alerts, clusterNow, node);
  void past.start();
  void observers.start();

  async function end(why: string, status: number): Promise<void> {
    if (ending) return;
    ending = true;
    logger.info('agent ends', { why });
    await node.stopAll();
    await sender.close();
    await flush(reports);
    await Promise.allSettled([api, channel, journal, audit, logger].map((one) => one.close()));
    process.exit(status);
  }
  await end(await stopping, 0);
}

/** Loads what installs, protects and backs up modules. No takeover needs it. */
async function openSetUp(parts: Omit<SyncParts, 'local' | 'deployer'> & BackupParts) {
  const { Deployer } = await import('./cluster/modules/deployer.ts');
  const { Protector } = await import('./protect/protector.ts');
  const { LocalServer } = await import('./protect/local-server.ts');
  const { SyncService } = await import('./operations/sync/service.ts');
  const { Backups } = await import('./operations/backup/service.ts');
  const { backupPorts } = await import('./api/backup-ports.ts');
  const { openRestores } = await import('./operations/backup/restores.ts');
  const deployer = new Deployer(parts);
  const shared = {
    ...parts,
    deployer,
    operations: parts.agent.table.operations,
    local: new LocalServer(parts.agent, parts.paths, parts.auditChange),
  };
  const sync = new SyncService(shared);
  sync.start();
  const backups = new Backups(backupPorts(shared));
  backups.start();
  const restores = openRestores(parts, backups, (node) => parts.cluster.client(node));
  return { deployer, sync, backups, restores, protector: new Protector({ ...shared, sync }) };
}

/** Finds out whether this agent could take over from the running one, and changes nothing. */
async function check(modules: readonly string[]): Promise<void> {
  const paths = ownPaths();
  const { checkSelf } = await import('./agent/upgrade/self-check.ts');
  await checkSelf(paths, loadKeys(paths).node, modules);
  await import('./api/server.ts');
}

/** Opens the port for calls between agents. */
function openChannel(
  cluster: ClusterConfig,
  keys: NodeKeys,
  authority: Authority,
  signature: () => string,
) {
  return openPeers({
    keys,
    // The peers are contacted once this server takes part in the cluster.
    peers: otherNodes(cluster, keys.node, false),
    get admits() {
      return authority.ca !== null;
    },
    signature,
  });
}

/** Opens what changes the members of the cluster and their keys. */
function openServers(
  parts: Pick<ServerOptions, 'agent' | 'paths' | 'age' | 'authority'> & {
    readonly keyring: Keyring;
    readonly beat: Beat;
    readonly channel: PeerLinks;
  },
  journal: Journal,
  reports: Reports,
) {
  const shared = { ...parts, keys: parts.keyring.keys, ...serverEvents(journal, reports) };
  const keyService = new KeyService({
    ...shared,
    takesTwoKeys: parts.beat.takesTwoKeys === true,
    isConnected: (id) => parts.channel.connected(id),
    onTrouble: (trouble) => tellTrouble(reports.alerts, 'clusterKeys', trouble),
  });
  const servers = new ServerService({
    ...shared,
    keyService,
    tokens: new TokenStore(keyFiles(parts.paths).tokens, parts.agent.node),
    onConflict: (conflict) => tellTrouble(reports.alerts, 'clusterConflict', conflict),
  });
  return { servers, keyService };
}

/** Reports changes of the servers, and ends this agent for those that need a new one. The modules keep running. */
function serverEvents(journal: Journal, reports: Reports) {
  const record = (text: string): void => {
    journal.append({ module: null, kind: 'config', text, data: {} });
    reports.logger.info(text);
  };
  const restart = async (why: string): Promise<void> => {
    record(`${why}, so the agent is replaced`);
    await flush(reports);
    process.exit(exitReplace);
  };
  return { record, restart };
}

/** Describes the socket of the console's process, without which the agent also works. */
function consoleSocket(paths: Paths, cluster: () => ClusterConfig, alerts: Alerts): ConsoleSocket {
  return {
    path: paths.consoleSocket,
    user: consoleAccount(),
    maxRole: () => consoleOf(cluster()).maxRole,
    onTrouble: (error) =>
      alerts.set(alertId('consolePart', { part: 'socket' }), true, 'warning', error.line()),
  };
}

/** Loads cluster.xml and the time since which it has been in force. */
async function loadAged(
  paths: Paths,
  beat: Beat,
  secretOf: Tester['secretOf'],
): Promise<{ loaded: LoadedCluster; age: ClusterAge }> {
  const age = await ClusterAge.open(paths);
  const loaded = await loadCluster(paths, age.ids, async (former, edited) => {
    const { node, secret } = loadKeys(paths);
    const tester = { node, clusterId: clusterKeys(secret).clusterId, secretOf };
    // The modules of the previous agent must not lose their leases while a store is slow.
    const life = setInterval(() => beat.confirm(), lifeSignMs);
    await checkEditedBucket(former, edited, tester).finally(() => clearInterval(life));
  });
  await age.begin(loaded.config);
  return { loaded, age };
}

/**
 * Returns a client for the agent of another server. Throws HF-AGENT-009 if the server is unknown.
 */
function remoteAgent(nodes: readonly NodeAddress[], name: string, keys: NodeKeys): AgentClient {
  const found = nodes.find((entry) => entry.name === name);
  if (found === undefined) throw new HoldfastError('HF-AGENT-009', { node: name });
  return connectNode(found, keys);
}

/** Raises an alert if the servers cannot agree on cluster.xml or on their keys. Null ends the alert. */
function tellTrouble(
  alerts: Alerts,
  kind: 'clusterConflict' | 'clusterKeys',
  trouble: HoldfastError | null,
): void {
  const text = trouble === null ? '' : `${trouble.line()}. ${trouble.hint}`;
  alerts.set(alertId(kind), trouble !== null, 'critical', text);
}

/**
 * Ends the agent after an unexpected error: starting a new one is safer than continuing in an
 * unknown state.
 */
async function fail(logger: Logger, error: unknown): Promise<void> {
  const text = stackOf(error);
  logger.error(`agent failed: ${text}`);
  await within(500, logger.flush(), () => null);
  process.exit(1);
}

const [mode, ...operands] = process.argv.slice(2);
(mode === '--check' ? check(operands) : main()).catch((error: unknown) => {
  const isFinal = error instanceof HoldfastError && error.exit === exitFinal;
  const text =
    error instanceof HoldfastError ? `${error.line()}\nhint: ${error.hint}` : stackOf(error);
  process.stderr.write(`${text}\n`);
  process.exit(isFinal ? exitFinal : 1);
});
