/**
 * Runs two servers, connected by two networks that lose heartbeats, and reads what both servers
 * count.
 */
import { since } from '../../src/agent/heartbeats/timeout-advice.ts';
import { parseClusterConfig, renderClusterXml } from '../../src/config/cluster.ts';
import { type Silences, sumOf } from '../../src/core/peers/false-suspicions.ts';
import type { DetectionStatus } from '../../src/contract/agent.ts';
import { LabCluster, setMacros } from '../../src/lab/cluster.ts';
import { Lab } from '../../src/lab/lab.ts';
import { toolPath } from '../../src/lab/tool.ts';

/** Each of the two servers watches the other. */
export const pairs = 2;
/**
 * A slost_count so high that no server is suspected, so that silences of any length can be counted.
 */
const patient = 50;
const farm = 'calm';
/** The longest wait for a new timeout. On an overloaded machine, a short one may never arrive. */
const retimeMs = 60_000;

/** The condition in nft syntax for heartbeats that a network loses, or null if it loses none. */
export type Loss = string | null;
export const randomly = (percent: number): Loss => `numgen random mod 100 < ${percent}`;
/** Loses the first `lost` of every `of` heartbeats. */
export const inARow = (lost: number, of: number): Loss => `numgen inc mod ${of} < ${lost}`;

export class DetectionRig {
  readonly lab: Lab;
  readonly #cluster: LabCluster;

  private constructor(lab: Lab, cluster: LabCluster) {
    this.lab = lab;
    this.#cluster = cluster;
  }

  static async up(): Promise<DetectionRig> {
    const lab = await Lab.up({ hosts: 2, lans: 2, clients: 0 });
    try {
      return new DetectionRig(lab, await LabCluster.start(lab));
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  get #clients() {
    return this.#cluster.hosts.map((host) => this.#cluster.client(host));
  }

  /** Applies another heartbeat interval and timeout on both servers. */
  async retime(heartbeatMs: number, lostCount = patient): Promise<void> {
    const [client] = this.#clients;
    const { config } = parseClusterConfig((await client?.clusterXml()) ?? '');
    if (client === undefined || config === null) throw new Error('the lab has no cluster.xml');
    const leaseMs = Math.floor((heartbeatMs * lostCount * 3) / 4);
    const xml = renderClusterXml({ ...config, heartbeatMs, lostCount, leaseMs });
    await client.applyClusterXml(xml, 'cluster');
    const isInForce = (one: DetectionStatus) =>
      one.heartbeatMs === heartbeatMs && one.lostCount === lostCount;
    const endMs = performance.now() + retimeMs;
    while (!(await this.#look()).every(isInForce)) {
      if (performance.now() > endMs) {
        throw new Error('the new timeout has not reached both servers; is the machine overloaded?');
      }
      await pause(20);
    }
  }

  /**
   * Loses heartbeats on each network, in both directions. The messages between the agents are not
   * affected, so that only the detection is tested.
   */
  async lose(losses: readonly Loss[]): Promise<void> {
    const chains = losses.flatMap((loss, lan) =>
      loss === null
        ? []
        : ['ingress', 'egress'].map(
            (hook) =>
              `chain ${hook}${lan} { type filter hook ${hook} device h1l${lan} priority 10; udp dport 4800 ${loss} drop; }`,
          ),
    );
    const table = 'table netdev heartbeats';
    await this.lab.switchExec([
      'nft',
      `${table}\ndelete ${table}\n${table} {\n${chains.join('\n')}\n}`,
    ]);
  }

  #look(): Promise<readonly DetectionStatus[]> {
    return Promise.all(this.#clients.map((client) => client.detection()));
  }

  /** Returns what both servers count within `seconds`. */
  async watch(seconds: number): Promise<readonly DetectionStatus[]> {
    const before = await this.#look();
    await pause(seconds * 1000);
    return since(await this.#look(), before);
  }

  /** Starts a farm on both servers. It moves clients when a server is considered dead. */
  async serve(): Promise<void> {
    const values = { VIP4: this.lab.vip(), TOOL: toolPath() };
    // The module is written for three servers, so the third one is removed.
    const edit = (xml: string) => setMacros(xml, values).replaceAll(/<host name="s3".*\n/g, '');
    await this.#cluster.install(farm, 'test/fixtures/modules/lab_farm', edit);
    await this.#cluster.startModule(farm);
    await this.settled();
  }

  /** Resolves when both servers have their share of the clients. */
  settled(): Promise<void> {
    return this.#cluster.settled(farm, this.#cluster.hosts);
  }

  /** Returns how often the farm has moved clients. */
  async moves(): Promise<number> {
    const statuses = await Promise.all(this.#clients.map((client) => client.status()));
    const farms = statuses.flatMap(({ modules }) => modules.map((module) => module.farm));
    return Math.max(0, ...farms.map((one) => one?.viewEpoch ?? 0));
  }

  down(): Promise<void> {
    return this.lab.down();
  }
}

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Adds up the silences of both servers: those on all networks together, or those on each network,
 * as if they were samples of a single one.
 */
export function silencesOf(
  nodes: readonly DetectionStatus[],
  by: 'all networks' | 'one network',
): Silences {
  const peers = nodes.flatMap((node) => node.peers);
  if (by === 'all networks') return sumOf(peers.map(({ silences }) => silences));
  return sumOf(peers.flatMap(({ lans }) => lans.map(({ silences }) => silences)));
}
