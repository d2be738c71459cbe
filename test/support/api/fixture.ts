/**
 * Provides nodes on loopback addresses with real keys and real TLS, and an agent that exists only
 * in memory.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type AgentClient, connectAgent } from '../../../src/client/client.ts';
import { ClusterAge } from '../../../src/cluster/membership/config-age.ts';
import type { ClusterService } from '../../../src/cluster/membership/service.ts';
import { clusterInit, clusterJoin } from '../../../src/cluster/membership/join.ts';
import { keyFiles, loadKeys, type NodeKeys } from '../../../src/cluster/certificates/pki.ts';
import { completeKey } from '../../../src/cluster/keys/files.ts';
import { Keyring } from '../../../src/cluster/keys/keyring.ts';
import { KeyService } from '../../../src/cluster/keys/service.ts';
import { PeopleService } from '../../../src/cluster/users/service.ts';
import type { Role, Route, RouteContext } from '../../../src/api/route.ts';
import { routes } from '../../../src/api/routes.ts';
import { Authority } from '../../../src/cluster/certificates/authority.ts';
import { ServerService } from '../../../src/cluster/membership/server-commands.ts';
import { type Api, startApi } from '../../../src/api/server.ts';
import {
  type BootClock,
  bootClock,
  TokenStore,
} from '../../../src/cluster/membership/join-token.ts';
import { openViews } from '../../../src/api/views.ts';
import { parseClusterConfig } from '../../../src/config/cluster.ts';
import type { ClusterConfig } from '../../../src/config/model.ts';
import { HoldfastError } from '../../../src/errors.ts';
import type {
  Agent,
  EventRecord,
  ModuleStatus,
  NodeStatus,
  PeerStatus,
  VerifyStatus,
} from '../../../src/contract/agent.ts';
import { Alerts } from '../../../src/agent/alerts/active-alerts.ts';
import type { AlertCommands } from '../../../src/contract/alert-delivery.ts';
import { openNotifier } from '../alerts/notifier.ts';
import { NodeHistory } from '../../../src/agent/history/history.ts';
import type { AuditTrail } from '../../../src/agent/journal/audit-trail.ts';
import { Journal } from '../../../src/agent/journal/journal.ts';
import { type Paths, pathsBelow } from '../../../src/system/paths.ts';
import { Network } from './network.ts';
import { freePort } from '../ports.ts';

/** Creates a folder that stands for the root of a server, and is deleted by `remove`. */
export function makeRoot(): { paths: Paths; remove: () => void } {
  const root = mkdtempSync(join(tmpdir(), 'hf-api-'));
  return { paths: pathsBelow(root), remove: () => rmSync(root, { recursive: true, force: true }) };
}

export { freePort };

export function moduleStatus(name: string, over: Partial<ModuleStatus> = {}): ModuleStatus {
  return {
    name,
    mode: 'farm',
    state: 'UP',
    readiness: 'Ready',
    why: [],
    loopCount: 0,
    maxloop: 3,
    signature: 'ab',
    resources: {},
    farm: null,
    replica: null,
    pair: null,
    ...over,
  };
}

/** An agent with nothing below it, which records the calls that it receives. */
export class FakeAgent implements Agent {
  readonly node: string;
  readonly calls: unknown[][] = [];
  readonly journal: EventRecord[] = [];
  readonly applied: string[] = [];
  modules: ModuleStatus[] = [moduleStatus('web')];
  peers: PeerStatus[] = [];
  xml: string;
  /** If set, the next command rejects with this error. */
  failure: Error | null = null;
  /** Commands end when this does. */
  gate: Promise<void> = Promise.resolve();
  /** The journal has already dropped the events before this sequence number. */
  oldestSeq = 1;
  #parsed: { xml: string; config: ClusterConfig } | null = null;
  readonly #listeners = new Set<(event: EventRecord) => void>();

  constructor(node: string, xml: string) {
    this.node = node;
    this.xml = xml;
  }

  get listeners(): number {
    return this.#listeners.size;
  }

  emit(text: string, module: string | null = null): void {
    const event: EventRecord = {
      seq: this.journal.length + 1,
      wallMs: 0,
      bootMs: 0,
      node: this.node,
      module,
      kind: 'transition',
      text,
      data: {},
    };
    this.journal.push(event);
    for (const listener of this.#listeners) listener(event);
  }

  status(): NodeStatus {
    return {
      node: this.node,
      id: 0,
      version: '0',
      clusterSignature: this.cluster().config.signature,
      startedWallMs: 0,
      modules: this.modules,
      peers: this.peers,
      alerts: [],
    };
  }

  command(...args: Parameters<Agent['command']>): Promise<ModuleStatus> {
    return this.#act('command', args);
  }

  prim(...args: Parameters<Agent['prim']>): Promise<ModuleStatus> {
    return this.#act('prim', args);
  }

  second(...args: Parameters<Agent['second']>): Promise<ModuleStatus> {
    return this.#act('second', args);
  }

  swap(...args: Parameters<Agent['swap']>): Promise<ModuleStatus> {
    return this.#act('swap', args);
  }

  setResource(...args: Parameters<Agent['setResource']>): Promise<ModuleStatus> {
    return this.#act('setResource', args);
  }
  processes(): ReturnType<Agent['processes']> {
    this.calls.push(['processes']);
    return Promise.resolve([]);
  }

  maintain(...args: Parameters<Agent['maintain']>): Promise<ModuleStatus> {
    return this.#act('maintain', args);
  }

  failover(...args: Parameters<Agent['failover']>): Promise<ModuleStatus> {
    return this.#act('failover', args);
  }

  resync(...args: Parameters<Agent['resync']>): Promise<ModuleStatus> {
    return this.#act('resync', args);
  }

  async verify(...args: Parameters<Agent['verify']>): Promise<VerifyStatus> {
    await this.#act('verify', args);
    return { running: false, figures: { files: 3 }, differences: [], differing: 0 };
  }

  installModule(...args: Parameters<Agent['installModule']>): Promise<ModuleStatus> {
    return this.#act('installModule', args);
  }

  packageModule(name: string): Promise<Uint8Array> {
    this.calls.push(['packageModule', name]);
    return Promise.resolve(Buffer.from('archive of '.concat(name)));
  }

  uninstallModule(name: string): Promise<void> {
    this.calls.push(['uninstallModule', name]);
    return Promise.resolve();
  }

  async reviewConfig(
    ...args: Parameters<Agent['reviewConfig']>
  ): ReturnType<Agent['reviewConfig']> {
    this.calls.push(['reviewConfig', ...args]);
    const error = { code: 'HF-CONFIG-999', message: 'bad', hint: 'good', file: 'u.xml', line: 4 };
    return { errors: [error], warnings: [{ ...error, line: 5 }] };
  }

  updateModule(name: string, isDryRun: boolean): ReturnType<Agent['updateModule']> {
    this.calls.push(['updateModule', name, isDryRun]);
    return Promise.resolve({
      module: name,
      template: 'farm',
      available: false,
      changed: false,
      files: [],
      errors: [],
    });
  }

  storedConfig(name: string): ReturnType<Agent['storedConfig']> {
    this.calls.push(['storedConfig', name]);
    return Promise.resolve({ xml: '<safe/>', inForce: null, versions: [] });
  }

  prerequisites(...args: Parameters<Agent['prerequisites']>): ReturnType<Agent['prerequisites']> {
    this.calls.push(['prerequisites', ...args]);
    return Promise.resolve({ prerequisites: [], shared: [], hasFiles: false });
  }

  applyConfig(...args: Parameters<Agent['applyConfig']>): Promise<ModuleStatus> {
    return this.#act('applyConfig', args);
  }

  drain(...args: Parameters<Agent['drain']>): Promise<ModuleStatus> {
    return this.#act('drain', args);
  }

  power(...args: Parameters<Agent['power']>): Promise<ModuleStatus> {
    return this.#act('power', args);
  }

  events(options: Parameters<Agent['events']>[0]): readonly EventRecord[] {
    return this.journal
      .filter((e) => e.seq > options.after && e.seq >= this.oldestSeq)
      .filter((e) => options.module === null || e.module === options.module)
      .slice(-options.limit);
  }

  onEvent(listener: (event: EventRecord) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  log(module: string | null, lines: number): Promise<readonly string[]> {
    return Promise.resolve([`${module ?? 'agent'} ${lines}`]);
  }

  why(module: string): readonly string[] {
    return [`because of ${module}`];
  }

  timing(query: Parameters<Agent['timing']>[0]): ReturnType<Agent['timing']> {
    this.calls.push(['timing', query]);
    return [{ of: 'cluster', name: 'lease', ms: 150, meaning: 'silence' }];
  }

  detection(): ReturnType<Agent['detection']> {
    return {
      node: this.node,
      sinceMs: 0,
      heartbeatMs: 50,
      lostCount: 3,
      latenessUs: [],
      leasesLapsed: 0,
      peers: [],
    };
  }

  metrics(): string {
    return `holdfast_up{node="${this.node}"} 1\n`;
  }

  cluster(): { xml: string; config: ClusterConfig } {
    if (this.#parsed?.xml === this.xml) return this.#parsed;
    const { config, errors } = parseClusterConfig(this.xml);
    if (config === null) throw errors[0] ?? new Error('no configuration');
    this.#parsed = { xml: this.xml, config };
    return this.#parsed;
  }

  /** Returns the modules that a cluster.xml would leave without a valid configuration. */
  lossesIn: (config: ClusterConfig) => ReturnType<Agent['checkCluster']> = () => [];

  checkCluster(xml: string): ReturnType<Agent['checkCluster']> {
    const { config, errors } = parseClusterConfig(xml);
    if (config === null) throw errors[0] ?? new Error('no configuration');
    return this.lossesIn(config);
  }

  applyCluster(xml: string): Promise<void> {
    const refusal = parseClusterConfig(xml).errors[0];
    if (refusal !== undefined) return Promise.reject(refusal);
    this.xml = xml;
    this.applied.push(xml);
    return Promise.resolve();
  }

  shutdown(): Promise<void> {
    this.calls.push(['shutdown']);
    return Promise.resolve();
  }

  async #act(name: string, args: readonly unknown[]): Promise<ModuleStatus> {
    this.calls.push([name, ...args]);
    await this.gate;
    if (this.failure !== null) throw this.failure;
    return moduleStatus(String(args[0]));
  }
}

/** Returns the table of routes that a node serves. */
export function tableOf(node: TestNode): readonly Route[] {
  return routes(contextOf(node));
}

/** Opens the list of the orders that a node received. */
export function openAudit(paths: Paths, node: string): Promise<Journal> {
  return Journal.open({
    folder: join(paths.state, 'audit'),
    node,
    wallMs: () => Date.now(),
    bootMs: () => performance.now(),
    onTrouble: (message) => assert.equal(message, null),
  });
}

/** A node of a loopback cluster with a running API. */
export interface TestNode {
  readonly name: string;
  readonly addr: string;
  readonly paths: Paths;
  readonly agent: FakeAgent;
  readonly keys: NodeKeys;
  readonly cluster: ClusterService;
  readonly servers: ServerService;
  readonly keyService: KeyService;
  readonly keyTroubles: readonly HoldfastError[];
  readonly tokens: TokenStore;
  readonly people: PeopleService;
  /** The alerts about the console that are open, by their ids. */
  readonly alerts: ReadonlyMap<string, string>;
  readonly api: Api;
  readonly audit: Journal;
  readonly alertDesk: AlertCommands;
  readonly local: AgentClient;
  /** The reported conflicts with a cluster.xml that could not be applied. */
  readonly conflicts: readonly HoldfastError[];
}

export function pastOf(agent: FakeAgent, paths: Paths): NodeHistory {
  return new NodeHistory({ agent, paths, devices: () => [], bootMs: () => performance.now() });
}

/** For an agent that is never restarted. */
export const noUpgrade: RouteContext['upgrade'] = {
  look: () => Promise.resolve(),
  status: () => Promise.resolve({ isLeading: false, obstacle: null, step: null }),
  begin: () => noUpgrade.status(),
};

/** Returns what the table of routes needs, for tests that only read the table. */
export function contextOf(node: TestNode): RouteContext {
  const { agent, alertDesk, audit, cluster, keys, people, paths } = node;
  return {
    agent,
    alertDesk,
    upgrade: noUpgrade,
    cluster,
    servers: node.servers,
    audit,
    alerts: new Alerts(
      () => Date.now(),
      () => undefined,
    ),
    people,
    views: openViews(agent, keys, 0),
    past: pastOf(agent, paths),
    limitJoin: () => undefined,
  };
}

/** A cluster on 127.0.0.1, .2 and so on, whose nodes all use the same port. */
export class TestCluster {
  readonly port: number;
  readonly nodes: TestNode[] = [];
  readonly network = new Network();
  /** The most that anybody may do in the console. */
  maxRole: Role = 'admin';
  readonly #removals: (() => unknown)[] = [];
  readonly #trail: AuditTrail | undefined;
  #joins = 0;

  constructor(port: number, trail?: AuditTrail) {
    this.#trail = trail;
    this.port = port;
  }

  static async make(names: readonly string[], clock?: BootClock): Promise<TestCluster> {
    const cluster = new TestCluster(await freePort());
    const [first, ...others] = names;
    await cluster.init(first ?? 'a', clock);
    for (const name of others) await cluster.join(name);
    return cluster;
  }

  root(): Paths {
    const { paths, remove } = makeRoot();
    this.#removals.push(remove);
    return paths;
  }

  async init(name: string, clock?: BootClock): Promise<TestNode> {
    const paths = this.root();
    const lans = [{ name: 'lan', addr: '127.0.0.1' }];
    await clusterInit({ name: 'test', node: name, lans, paths, port: this.port });
    return await this.serve(paths, '127.0.0.1', clock);
  }

  /** Joins a new node through the first one, with a new token, and starts its API. */
  async join(name: string): Promise<TestNode> {
    const first = this.node(0);
    const { token } = first.cluster.issueToken();
    const addr = `127.0.0.${this.nodes.length + 1}`;
    const paths = this.root();
    // More than five joins from the same address would exceed the limit of a real server.
    this.#joins += 1;
    if (this.#joins > 4) throw new Error('a test cluster has at most five nodes');
    await clusterJoin({
      addr: `${first.addr}:${this.port}`,
      token,
      node: name,
      lans: [{ name: 'lan', addr }],
      paths,
    });
    return await this.serve(paths, addr);
  }

  async serve(paths: Paths, addr: string, clock: BootClock = bootClock): Promise<TestNode> {
    await completeKey(paths);
    const agent = new FakeAgent(loadKeys(paths).node, readFileSync(paths.clusterXml, 'utf8'));
    const keyring = new Keyring(paths, agent.cluster().config);
    const { keys } = keyring;
    const age = await this.#age(paths, agent);
    const keyTroubles: HoldfastError[] = [];
    // It makes rounds only when a test or an order asks for them.
    const keyService = new KeyService({
      ...{ agent, paths, keyring, age, port: this.port, takesTwoKeys: true },
      record: (text) => agent.emit(text),
      isConnected: () => false,
      onTrouble: (trouble) => keyTroubles.splice(0, 1, ...(trouble === null ? [] : [trouble])),
    });
    const tokens = new TokenStore(keyFiles(paths).tokens, keys.node, clock);
    const conflicts: HoldfastError[] = [];
    const servers = new ServerService({
      ...{ agent, paths, keys, keyService, authority: new Authority(paths) },
      record: (text) => agent.emit(text),
      restart: () => Promise.reject(new Error('the agent ends')),
      tokens,
      port: this.port,
      age,
      onConflict: (conflict) => conflicts.splice(0, 1, ...(conflict === null ? [] : [conflict])),
    });
    const { cluster } = servers;
    const socketPath = paths.agentSocket;
    const alerts = new Map<string, string>();
    const people = await PeopleService.open({
      paths,
      keys,
      cluster: () => agent.cluster().config,
      channel: this.network.channel(
        keys.node,
        (name) => agent.cluster().config.nodes.find((one) => one.name === name)?.id ?? -1,
      ),
      port: this.port,
      alerts: {
        set: (id, on, _severity, text) => void (on ? alerts.set(id, text) : alerts.delete(id)),
      },
    });
    this.#removals.push(() => people.close());
    const audit = await openAudit(paths, keys.node);
    const told = await openNotifier(agent, paths.state);
    this.#removals.push(told.close);
    const api = await startApi(agent, {
      alertDesk: told.commands,
      upgrade: noUpgrade,
      keys,
      cluster,
      servers,
      keyService,
      audit,
      trail: this.#trail,
      alerts: new Alerts(
        () => Date.now(),
        () => undefined,
      ),
      people,
      past: pastOf(agent, paths),
      socketPath,
      console: {
        path: paths.consoleSocket,
        user: { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 },
        maxRole: () => this.maxRole,
        onTrouble: (error) => assert.fail(error),
      },
      port: this.port,
      listenAddr: addr,
    });
    this.#removals.push(async () => {
      await api.close();
      await audit.close();
    });
    const local = connectAgent({ socketPath });
    const node = {
      name: keys.node,
      addr,
      paths,
      agent,
      keys,
      cluster,
      servers,
      keyService,
      keyTroubles,
      tokens,
      people,
      alerts,
      api,
      audit,
      alertDesk: told.commands,
      local,
      conflicts,
    };
    this.nodes.push(node);
    return node;
  }

  /** Prepares the age of cluster.xml, as an agent does when it starts. */
  async #age(paths: Paths, agent: FakeAgent): Promise<ClusterAge> {
    const age = await ClusterAge.open(paths);
    mkdirSync(paths.state, { recursive: true });
    writeFileSync(paths.formerClusterXml, agent.xml);
    await age.begin(agent.cluster().config);
    return age;
  }

  node(index: number): TestNode {
    const node = this.nodes[index];
    if (node === undefined) throw new Error(`no node ${index}`);
    return node;
  }

  async close(): Promise<void> {
    for (const remove of this.#removals.toReversed()) await remove();
  }
}

/** Returns a check for assert.rejects: the error must be from the registry and have this code. */
export function coded(code: string): (error: unknown) => boolean {
  return (error) => {
    if (error instanceof HoldfastError && error.code === code) return true;
    throw error;
  };
}
