/**
 * Admits servers to a running cluster, and changes its cluster.xml. Only the node with the key of the cluster CA
 * writes the file. It sends a new cluster.xml to all other nodes, and to every node that connects with a
 * different signature, so a node that was away catches up automatically. If an operator has edited the file on
 * another node more recently (config-age.ts), this node first accepts that version.
 */
import { isDeepStrictEqual } from 'node:util';
import { raceEverywhere } from './bucket-race.ts';
import { parseClusterConfig, renderClusterXml } from '../../config/cluster.ts';
import { renamed, withIdsOf } from '../../config/ids.ts';
import type { ClusterConfig, Lan } from '../../config/model.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { Agent } from '../../contract/agent.ts';
import { ClusterAge } from './config-age.ts';
import type {
  AgentClient,
  ClusterCheck,
  ClusterLoss,
  ClusterStatus,
  IssuedToken,
} from '../../client/client.ts';
import { apiPort, connectNode, hostPort, type NodeAddress, otherNodes } from '../transport/dial.ts';
import {
  checkRequest,
  clusterKeys,
  fingerprint,
  type KeyPair,
  type NodeKeys,
  sameBytes,
  signRequest,
} from '../certificates/pki.ts';
import { certifiedKey } from '../../system/member-list.ts';
import type { KeyService } from '../keys/service.ts';
import { server, witness } from '../keys/state.ts';
import { type JoinAnswer, type JoinRequest, withNode } from './node-allocation.ts';
import { findLeaving, type Leaving, removedNodes, stopLeaving } from './removal.ts';
import { parseToken, type TokenStore, tokenTtlMs } from './join-token.ts';
import type { WitnessAnswer, WitnessRequest } from './witness-join.ts';

export interface ClusterOptions {
  readonly agent: Pick<
    Agent,
    | 'node'
    | 'status'
    | 'cluster'
    | 'checkCluster'
    | 'checkArbiter'
    | 'raceForArbiter'
    | 'endArbiterRace'
    | 'applyCluster'
  >;
  readonly keys: NodeKeys;
  /** Lists the keys of new members. */
  readonly keyService?: KeyService;
  /** The CA's keys, or null if this node does not have them. */
  readonly ca: KeyPair | null;
  readonly tokens: TokenStore;
  /** The port of the API on all nodes. */
  readonly port?: number;
  /** Stores when the file in force was set. */
  readonly age?: ClusterAge;
  /**
   * Called with HF-CLUSTER-025 if the file of another server should be in force here but cannot be,
   * and with null when this is over.
   */
  readonly onConflict?: (conflict: HoldfastError | null) => void;
  /** A cluster.xml that renames a server needs a new agent; see rename.ts. */
  readonly renamer?: {
    intercept(xml: string, setMs: number): Promise<void>;
    awaitReturn(client: AgentClient): Promise<void>;
  };
}

/**
 * If the configuration cannot be sent to a server that has a different one, it is sent again for up
 * to two minutes.
 */
const sendAgainMs = 2000;
const sendTries = 60;

/** Carries out the API's commands for the cluster as a whole. */
export class ClusterService {
  readonly #options: ClusterOptions;
  readonly #port: number;
  readonly #age: ClusterAge;
  /** Changes of cluster.xml take place one after the other. */
  #turn: Promise<unknown> = Promise.resolve();
  /** Nodes to which the configuration is currently being sent. */
  readonly #sending = new Set<string>();
  /** Timers for servers to which the configuration could not be sent yet, by id. */
  readonly #again = new Map<number, NodeJS.Timeout>();
  /** The server whose file should be in force here but cannot be. */
  #opponent: number | null = null;

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.#port = options.port ?? apiPort;
    this.#age = options.age ?? new ClusterAge();
  }

  /** Returns a client for another server of the cluster. Throws HF-API-007. */
  client(name: string): AgentClient {
    const { agent, keys } = this.#options;
    const node = otherNodes(agent.cluster().config, agent.node).find((one) => one.name === name);
    if (node === undefined) throw new HoldfastError('HF-API-007', { node: name });
    return connectNode(node, keys, this.#port);
  }

  get clusterId(): string {
    return clusterKeys(this.#options.keys.secret).clusterId;
  }

  /** The time to record for a change that an operator makes here now. */
  get nextMs(): number {
    return this.#age.next();
  }

  status(): ClusterStatus {
    const { agent, keys, ca } = this.#options;
    const { config } = agent.cluster();
    const peers = new Map(agent.status().peers.map((peer) => [peer.node, peer]));
    return {
      node: agent.node,
      signature: config.signature,
      setMs: this.#age.setMs,
      caFingerprint: fingerprint(keys.caCert).toString('hex'),
      nodes: config.nodes.map(({ id, name }) => {
        const peer = peers.get(name);
        const isSelf = name === agent.node;
        return {
          node: name,
          id,
          addrs: config.lans.flatMap((lan) =>
            lan.nodes
              .filter((at) => at.node === id)
              .map((at) => ({ lan: lan.name, addr: at.addr })),
          ),
          admits: isSelf && ca !== null,
          reach: isSelf ? 'self' : (peer?.reach ?? 'silent'),
          connected: isSelf || (peer?.connected ?? false),
          sameConfig: isSelf ? true : (peer?.sameConfig ?? null),
        };
      }),
    };
  }

  /**
   * Issues a join token. Throws HF-CLUSTER-010 or -019, or HF-API-007 if `replaces` is not a node.
   */
  issueToken(
    ttlMs: number = tokenTtlMs,
    replaces: string | null = null,
    isForWitness = false,
  ): IssuedToken {
    const { agent, keys, tokens } = this.#options;
    this.authority();
    const { config } = agent.cluster();
    if (replaces === agent.node) {
      throw new HoldfastError('HF-CLUSTER-018', { node: replaces, name: 'another server now' });
    }
    if (replaces !== null && !config.nodes.some((node) => node.name === replaces)) {
      throw new HoldfastError('HF-API-007', { node: replaces });
    }
    const token = tokens.issue(fingerprint(keys.caCert), ttlMs, replaces, isForWitness);
    const line = joinLine(config, agent.node, this.#port, token);
    return { token, expiresInMs: ttlMs, joinLine: isForWitness ? witnessLine(line) : line };
  }

  /**
   * Admits a server. Everything that can be checked is checked before the token is used up. After
   * that, only a full disk or an agent that refuses the configuration can make it fail.
   */
  async join(request: JoinRequest): Promise<JoinAnswer> {
    const { agent, tokens, keys, keyService } = this.#options;
    const { secret, caFingerprint } = parseToken(request.token);
    const record = tokens.look(secret);
    const ca = this.authority();
    if (!sameBytes(caFingerprint, fingerprint(keys.caCert))) {
      throw new HoldfastError('HF-CLUSTER-004', { node: agent.node });
    }
    if (record.isForWitness) throw new HoldfastError('HF-KEYS-008', { purpose: 'a witness' });
    await checkRequest(request.request, request.node);
    return await this.#exclusive(async () => {
      const { config } = agent.cluster();
      const next = withNode(config, agent.node, request, record.replaces, this.#age.ids);
      const xml = renderClusterXml(next.config);
      await this.#checkJoin(xml, next.config, request.node);
      tokens.use(secret);
      const cert = await signRequest(ca, request.request, request.node, next.addrs);
      await keyService?.enter(server(request.node), certifiedKey(cert), record.replaces !== null);
      await this.#set(xml, this.#age.next());
      const pending = await this.#sendToAll(request.node, config);
      await keyService?.exchange.round();
      const first = Buffer.from(keys.secret).toString('hex');
      return { cert, secret: first, clusterXml: xml, pending, keys: keyService?.keyring.state };
    });
  }

  /**
   * Issues the certificate of a witness. cluster.xml does not change: an operator must enter the
   * witness there as the arbiter. Rejects with HF-CLUSTER-004, -005, or -007 to -010.
   */
  async admitWitness(request: WitnessRequest): Promise<WitnessAnswer> {
    const { agent, tokens, keys, keyService } = this.#options;
    const { name } = request;
    const { secret, caFingerprint } = parseToken(request.token);
    const { replaces } = tokens.look(secret);
    const ca = this.authority();
    if (!sameBytes(caFingerprint, fingerprint(keys.caCert))) {
      throw new HoldfastError('HF-CLUSTER-004', { node: agent.node });
    }
    if (replaces !== null) {
      throw new HoldfastError('HF-KEYS-008', { purpose: `the replacement of ${replaces}` });
    }
    await checkRequest(request.request, name, 'witness');
    const { nodes } = agent.cluster().config;
    if (nodes.some((node) => node.name.toLowerCase() === name.toLowerCase())) {
      throw new HoldfastError('HF-CLUSTER-009', { name });
    }
    tokens.use(secret);
    const cert = await signRequest(ca, request.request, name, request.addrs, 'witness');
    await keyService?.enter(witness(name), certifiedKey(cert), false);
    keyService?.exchange.wake();
    return { cert, clusterId: this.clusterId, members: keyService?.keyring.list };
  }

  /**
   * Returns the effects that a cluster.xml would have on the modules of this node, or of all nodes.
   * Changes nothing. Rejects with HF-CONFIG-…, HF-AGENT-… or HF-BUCKET-… if a node would refuse the
   * whole file.
   */
  async check(xml: string, scope: 'node' | 'cluster'): Promise<ClusterCheck> {
    const { agent } = this.#options;
    const own = agent.checkCluster(xml).map((loss) => ({ node: agent.node, ...loss }));
    await agent.checkArbiter?.(xml);
    if (scope === 'node') return { losses: own, unchecked: [] };
    // Nodes that are removed will not run modules of this cluster.
    const { config } = parseClusterConfig(xml);
    const stay = new Set(config?.nodes.map(({ name }) => name));
    const others = otherNodes(agent.cluster().config, agent.node).filter(({ name }) =>
      stay.has(name),
    );
    const answers = await Promise.all(others.map((node) => this.#ask(node, xml)));
    const unchecked = others.filter((_node, at) => answers[at] === null).map(({ name }) => name);
    if (!isDeepStrictEqual(config?.arbiter, agent.cluster().config.arbiter)) {
      await this.raceForBucket(xml, (name) => !unchecked.includes(name));
    }
    return {
      losses: [...own, ...answers.flatMap((losses) => losses ?? [])],
      unchecked,
    };
  }

  /** Has the servers that are there race for the bucket of a cluster.xml, if it has one. @see raceEverywhere */
  async raceForBucket(xml: string, isThere: (node: string) => boolean): Promise<HoldfastError[]> {
    const { agent } = this.#options;
    const { arbiter, nodes = [] } = parseClusterConfig(xml).config ?? {};
    if (arbiter?.type !== 'bucket') return [];
    const others = otherNodes(agent.cluster().config, agent.node)
      .filter(({ name }) => nodes.some((node) => node.name === name))
      .map(({ name }) => ({ name, client: isThere(name) ? this.client(name) : null }));
    return raceEverywhere({ xml, url: arbiter.url, agent, others });
  }

  /**
   * Applies a cluster.xml to this node or to all nodes. For all nodes, each one is asked first, and
   * nothing changes if a module would lose its valid configuration, unless `force` is set. `setMs`
   * is when the file was set, if it comes from another node. Rejects with HF-CLUSTER-024 if the
   * file in force here is newer, and with HF-CLUSTER-010, -020, -021, -023, HF-CONFIG-… or
   * HF-AGENT-….
   * @param xml the file, or a function that changes the one in force. Nothing else can change it in between.
   */
  async apply(
    xml: string | ((present: string) => string),
    scope: 'node' | 'cluster',
    force = false,
    setMs: number | null = null,
  ): Promise<ClusterStatus> {
    const { agent } = this.#options;
    if (scope === 'node') {
      await this.#exclusive(() => this.#take(this.#textOf(xml), setMs));
      return this.status();
    }
    this.authority();
    const [unchecked, unsent] = await this.#exclusive(async () => {
      const text = this.#numbered(this.#textOf(xml));
      const leaving = await this.#findLeaving(text, force);
      const found = await this.check(text, scope);
      if (!force) refuseLosses(found.losses);
      const former = agent.cluster().config;
      await stopLeaving(leaving, force);
      // The member lists are numbered by this time, so a needless new one would rewrite them on all servers.
      await this.#set(text, this.#isInForceEverywhere(text) ? this.#age.setMs : this.#age.next());
      const away = await this.#sendToAll(null, former);
      return [[...new Set([...found.unchecked, ...away])], away];
    });
    const status = this.status();
    // Nodes that have just accepted the file may not have reported their new signature yet.
    const nodes = status.nodes.map((node) =>
      unsent.includes(node.node) ? node : { ...node, sameConfig: true },
    );
    return { ...status, nodes, unchecked };
  }

  /**
   * Applies a cluster.xml to all nodes, through the one that has the key of the cluster CA. That one learns who gave
   * the order, whose role must have been checked here. Rejects like `apply`, or with HF-CLUSTER-056.
   */
  async applyFromAnywhere(xml: string, force: boolean): Promise<ClusterStatus> {
    if (this.#options.ca !== null) return this.apply(xml, 'cluster', force);
    const holder = await this.otherHolder();
    if (holder === null) throw new HoldfastError('HF-CLUSTER-056');
    // This must not take a turn, because the holder sends the file back before it answers.
    const there = await holder.applyClusterXml(xml, 'cluster', force);
    const status = this.status();
    const nodes = status.nodes.map((one) => ({
      ...one,
      sameConfig: there.nodes.find(({ node }) => node === one.node)?.sameConfig ?? null,
    }));
    return { ...there, node: status.node, nodes };
  }

  /** Returns a client for the other server that has the key of the cluster CA, or null if it does not answer. */
  otherHolder(): Promise<AgentClient | null> {
    const { agent } = this.#options;
    const asked = otherNodes(agent.cluster().config, agent.node).map(async ({ name }) => {
      const client = this.client(name);
      if ((await client.clusterStatus()).nodes.some(({ admits }) => admits)) return client;
      throw new HoldfastError('HF-CLUSTER-010', { node: name });
    });
    return Promise.any(asked).catch(() => null);
  }

  /** A server that is away may have been given another file in the meantime. */
  #isInForceEverywhere(xml: string): boolean {
    const { signature, nodes } = this.status();
    return (
      parseClusterConfig(xml).config?.signature === signature &&
      nodes.every(({ connected, sameConfig }) => connected && sameConfig === true)
    );
  }

  #textOf(xml: string | ((present: string) => string)): string {
    return typeof xml === 'string' ? xml : xml(this.#options.agent.cluster().xml);
  }

  async #take(xml: string, setMs: number | null): Promise<void> {
    const { agent } = this.#options;
    const now = agent.cluster().config.signature;
    const { signature = now } = parseClusterConfig(xml).config ?? {};
    if (signature !== now && this.#age.isOlder(signature, setMs)) {
      throw new HoldfastError('HF-CLUSTER-024', { node: agent.node });
    }
    await this.#options.renamer?.intercept(xml, setMs ?? 0);
    await this.#set(xml, setMs ?? (signature === now ? this.#age.setMs : 0));
  }

  async #set(xml: string, setMs: number): Promise<void> {
    const { agent, onConflict } = this.#options;
    await agent.applyCluster(xml);
    await this.#age.set(agent.cluster().config, setMs);
    this.#options.keyService?.exchange.wake();
    onConflict?.(null);
  }

  /** Returns what is running on the nodes that this file removes. Rejects with HF-CLUSTER-023. */
  #findLeaving(xml: string, force: boolean): Promise<readonly Leaving[]> {
    const { agent, keys } = this.#options;
    const { config } = parseClusterConfig(xml);
    if (config === null) return Promise.resolve([]);
    const removed = removedNodes(agent.cluster().config, config, agent.node);
    return findLeaving(removed, (node) => connectNode(node, keys, this.#port), force);
  }

  /**
   * Returns the text with the ids that the nodes already have. Throws HF-CONFIG-…, or
   * HF-CLUSTER-021 if a node would get another name.
   */
  #numbered(xml: string): string {
    const former = this.#options.agent.cluster().config;
    const { config, errors } = parseClusterConfig(xml);
    if (config === null) throw errors[0] ?? new Error('a cluster.xml without errors is none');
    const change = renamed(former, config);
    if (change !== null) throw new HoldfastError('HF-CLUSTER-021', change);
    return withIdsOf(xml, config, former, this.#age.ids);
  }

  /**
   * Returns null if the node does not answer, or if its version does not support the question. Rejects with
   * HF-CLUSTER-027 if the node refuses the whole file, which this server has already found to be valid.
   */
  async #ask(node: NodeAddress, xml: string): Promise<readonly ClusterLoss[] | null> {
    try {
      const client = connectNode(node, this.#options.keys, this.#port);
      return (await client.checkClusterXml(xml, 'node')).losses;
    } catch (error) {
      const isSilent = error instanceof HoldfastError && unanswered.has(error.code);
      if (isSilent) return null;
      if (!(error instanceof HoldfastError && error.code.startsWith('HF-CONFIG-'))) throw error;
      const values = { node: node.name, reason: error.message };
      throw new HoldfastError('HF-CLUSTER-027', values, null, error);
    }
  }

  /**
   * Rejects with HF-CLUSTER-022 if a module does not allow the new server on one of its networks.
   */
  async #checkJoin(xml: string, config: ClusterConfig, name: string): Promise<void> {
    const [loss] = (await this.check(xml, 'cluster')).losses;
    if (loss === undefined) return;
    const id = config.nodes.find((node) => node.name === name)?.id;
    const on = config.lans.filter(({ nodes }) => nodes.some(({ node }) => node === id));
    const isBearable = (lan: Lan): boolean => {
      const nodes = lan.nodes.filter(({ node }) => node !== id);
      const lans = config.lans.map((one) => (one === lan ? { ...lan, nodes } : one));
      const without = this.#options.agent.checkCluster(renderClusterXml({ ...config, lans }));
      return !without.some(({ module }) => module === loss.module);
    };
    const wrong = on.find((lan) => !lan.command && isBearable(lan));
    const rest = on.filter((lan) => lan !== wrong).map((lan) => lan.name);
    if (wrong === undefined) refuseLosses([loss]);
    const { module, node, error } = loss;
    const values = {
      module,
      node,
      lan: wrong?.name ?? '',
      rest: rest.join(','),
      reason: error.message,
    };
    throw new HoldfastError('HF-CLUSTER-022', values);
  }

  /**
   * Call this when a peer reports the signature of its configuration. If the signatures differ, the
   * node with the CA's key sends its own configuration, or accepts that of the peer if somebody has
   * set it there later. Never rejects. After a failure it tries again, because heartbeats and
   * signature of a starting server arrive some time before its API answers.
   */
  async onSignature(peer: NodeAddress, signature: string, triesLeft = sendTries): Promise<void> {
    const { agent, ca, onConflict } = this.#options;
    clearTimeout(this.#again.get(peer.id));
    this.#again.delete(peer.id);
    if (ca === null) return;
    if (signature === agent.cluster().config.signature) {
      if (peer.id === this.#opponent) onConflict?.(null);
      return;
    }
    const isDone = await this.#exclusive(
      async () => (await this.#takeNewer(peer)) || (await this.#sendTo(peer, false)),
    ).catch(() => false);
    if (isDone || triesLeft <= 1) return;
    clearTimeout(this.#again.get(peer.id));
    const again = (): void => void this.onSignature(peer, signature, triesLeft - 1);
    this.#again.set(peer.id, setTimeout(again, sendAgainMs).unref());
  }

  /** Accepts the peer's configuration if it is newer. Returns false if it is not. */
  async #takeNewer(peer: NodeAddress): Promise<boolean> {
    const { agent, keys, onConflict } = this.#options;
    const client = connectNode(peer, keys, this.#port);
    const { signature, setMs = 0 } = await client.clusterStatus();
    const former = agent.cluster().config;
    if (setMs <= this.#age.setMs || signature === former.signature) return false;
    try {
      const xml = await client.clusterXml();
      await this.#options.renamer?.intercept(xml, setMs);
      refuseLosses(agent.checkCluster(xml).map((loss) => ({ node: agent.node, ...loss })));
      await this.#set(xml, setMs);
    } catch (error) {
      const reason = messageOf(error);
      const values = { node: agent.node, other: peer.name, reason };
      this.#opponent = peer.id;
      onConflict?.(new HoldfastError('HF-CLUSTER-025', values));
      return true;
    }
    await this.#sendToAll(peer.name, former);
    return true;
  }

  /** Returns the keys of the cluster CA. Throws HF-CLUSTER-010 if this node does not have them. */
  authority(): KeyPair {
    const { ca, agent } = this.#options;
    if (ca === null) throw new HoldfastError('HF-CLUSTER-010', { node: agent.node });
    return ca;
  }

  #exclusive<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(work);
    this.#turn = result.catch(() => undefined);
    return result;
  }

  /**
   * Sends the configuration in force to all other nodes except one, and returns those that could
   * not be reached. A server whose address changes may still have its address from `former`.
   */
  async #sendToAll(except: string | null, former: ClusterConfig): Promise<string[]> {
    const { agent } = this.#options;
    const before = new Map(otherNodes(former, agent.node).map(({ name, addrs }) => [name, addrs]));
    const nodes = otherNodes(agent.cluster().config, agent.node)
      .filter(({ name }) => name !== except)
      .map((node) => ({
        ...node,
        addrs: [...new Set([...node.addrs, ...(before.get(node.name) ?? [])])],
      }));
    const isSent = await Promise.all(nodes.map((node) => this.#sendTo(node)));
    return nodes.filter((_node, index) => !isSent[index]).map((node) => node.name);
  }

  /**
   * `isOrder` means that an operator has just set the configuration here, so it applies whatever
   * the clocks show.
   */
  async #sendTo(node: NodeAddress, isOrder = true): Promise<boolean> {
    if (this.#sending.has(node.name)) return false;
    this.#sending.add(node.name);
    const client = connectNode(node, this.#options.keys, this.#port);
    try {
      const { xml, config } = this.#options.agent.cluster();
      // Nodes of older versions do not report when their file was set, and refuse this value.
      const { setMs: there } = await client.clusterStatus();
      if (isOrder && there !== undefined && there > this.#age.setMs) {
        await this.#age.set(config, this.#age.next(there));
      }
      const setMs = there === undefined ? null : this.#age.setMs;
      await client.applyClusterXml(xml, 'node', false, setMs).catch(async (error: unknown) => {
        await this.#options.renamer?.awaitReturn(client);
        throw error;
      });
      return true;
    } catch {
      // The configuration is sent again when the node next reports its signature.
      return false;
    } finally {
      this.#sending.delete(node.name);
    }
  }
}

/** Returns the command with which a server joins the cluster through `node`. */
export function joinLine(config: ClusterConfig, node: string, port: number, token: string): string {
  const id = config.nodes.find((at) => at.name === node)?.id;
  const lan = config.lans.find((at) => at.command) ?? config.lans[0];
  const addr = lan?.nodes.find((at) => at.node === id)?.addr ?? 'ADDR';
  return `holdfast cluster join ${hostPort(addr, port)} --token ${token}`;
}

const witnessLine = (line: string): string =>
  line.replace('holdfast cluster join', 'holdfast-witness join');

/** Errors which mean that a node has not answered, or does not support the question. */
const unanswered: ReadonlySet<string> = new Set([
  'HF-API-003',
  'HF-API-010',
  'HF-API-011',
  'HF-PEER-001',
]);

/** Throws HF-CLUSTER-020 for the first loss, if there is any. */
function refuseLosses(losses: readonly ClusterLoss[]): void {
  const [first] = losses;
  if (first === undefined) return;
  const { module, node, error } = first;
  const others = losses.filter((loss) => loss.module !== module).map((loss) => loss.module);
  const more =
    others.length === 0 ? '' : `; the same is true of ${[...new Set(others)].join(', ')}`;
  throw new HoldfastError('HF-CLUSTER-020', { module, node, reason: error.message, more });
}
