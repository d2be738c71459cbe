/** Runs Holdfast in the benchmark: an automatic mirror of two servers with a witness. */
import type { NodeStatus } from '../../src/contract/agent.ts';
import { type ClusterTiming, LabCluster, setMacros } from '../../src/lab/cluster.ts';
import type { Host } from '../../src/lab/host.ts';
import { Lab } from '../../src/lab/lab.ts';
import { toolPath } from '../../src/lab/tool.ts';
import { addWitness } from '../../src/lab/witness.ts';
import { eventsSince } from '../failover/stages.ts';
import { type Stages, stagesOf, type Trigger } from './figures.ts';
import type { Contestant } from './rig.ts';

export const module = 'db';
/** The directory that test/fixtures/modules/lab_pair replicates, and the port of its server. */
export const dir = '/run/data';
const udpPort = 1053;

export type Profile = 'default' | 'fast';

/** The heartbeats of cluster.xml: as shipped, and fast enough for `fast` not to be stretched. */
export const clusterTimings = {
  default: { heartbeatMs: 50 },
  fast: { heartbeatMs: 10, lostCount: 10, leaseMs: 80 },
} as const satisfies Record<Profile, ClusterTiming>;

/** Puts the fixture's files on a volume, whose store is the replicated directory. */
const onVolume = (xml: string): string =>
  setMacros(xml, { DIR: '/run/volume' }).replace(
    /<replicated [^>]*>/,
    `<volume dir="%DIR%" size="1g" store="${dir}"/>`,
  );

export class HoldfastPair implements Contestant {
  readonly lab: Lab;
  readonly vip: string;
  readonly port = udpPort;
  readonly cluster: LabCluster;
  readonly #settleMs: number | undefined;

  private constructor(lab: Lab, cluster: LabCluster, settleMs: number | undefined) {
    this.#settleMs = settleMs;
    this.lab = lab;
    this.vip = lab.vip(1);
    this.cluster = cluster;
  }

  /** `settleMs` replaces the lab's usual time limit for both servers to get in sync. */
  static async up(profile: Profile, settleMs?: number, hasVolume = false): Promise<HoldfastPair> {
    const lab = await Lab.up({ hosts: ['s1', 's2', 'wit'], clientAddresses: 100 });
    try {
      const cluster = await LabCluster.start(lab, clusterTimings[profile], ['s1', 's2']);
      const pair = new HoldfastPair(lab, cluster, settleMs);
      const [first] = cluster.hosts;
      if (first === undefined) throw new Error('the lab has no servers');
      await addWitness(cluster, lab.host('wit'));
      for (const host of cluster.hosts) await host.keep(dir);
      const macros = {
        VIP4: lab.vip(1),
        VIP6: lab.vip(1, 6),
        TOOL: toolPath(),
        TIMING: profile,
      };
      await cluster.install(module, 'test/fixtures/modules/lab_pair', (xml) =>
        setMacros(hasVolume ? onVolume(xml) : xml, macros),
      );
      await cluster.startModule(module);
      await cluster.until('the witness to answer both', (statuses) =>
        statuses.every(({ modules }) => modules[0]?.pair?.arbiter.state === 'ok'),
      );
      await cluster.client(first).prim(module, false);
      await pair.settled();
      return pair;
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  async fail(host: Host, trigger: Trigger): Promise<void> {
    if (trigger === 'power') return host.power();
    if (trigger === 'swap') return void (await this.cluster.client(host).swap(module, true));
    // holdfastd is killed first, because it would start the agent again.
    if (host.kill(/^\S*holdfastd /) !== 1) throw new Error(`no holdfastd runs on ${host.name}`);
    host.kill(/^\S*node \S*agent\.js/);
  }

  async stages(
    host: Host,
    trigger: Trigger,
    faultMs: number,
    firstMs: number,
  ): Promise<Stages | null> {
    const next = this.cluster.hosts.find(({ name }) => name !== host.name);
    if (next === undefined) return null;
    // When the server reports that it is ready, the journal contains the takeover.
    await this.cluster.until(
      `${next.name} to serve`,
      (statuses) => statuses.every(({ modules }) => modules[0]?.readiness === 'Ready'),
      [next],
    );
    return stagesOf({
      trigger,
      former: trigger === 'swap' ? await eventsSince(this.cluster, host, faultMs) : [],
      next: await eventsSince(this.cluster, next, faultMs),
      answeredMs: firstMs,
    });
  }

  /**
   * After a kill, the server is powered off as well, as an operator would do with a server that
   * hangs.
   */
  async restore(host: Host, trigger: Trigger): Promise<void> {
    if (trigger !== 'swap') {
      if (trigger === 'kill') await host.power();
      await host.boot();
      await host.keep(dir);
      await this.cluster.startAgent(host);
    }
    await this.settled();
  }

  settled(): Promise<void> {
    return settled(this.cluster, this.#settleMs);
  }
}

/** Resolves when one server is primary, the other one is secondary, and the register lists both as in sync. */
export function settled(cluster: LabCluster, limitMs?: number): Promise<void> {
  const isSettled = (statuses: readonly NodeStatus[]): boolean => {
    const found = statuses.flatMap(({ modules }) => modules);
    const shown = found.map(({ state, readiness }) => `${state} ${readiness}`);
    return (
      shown.toSorted().join() === 'PRIM Ready,SECOND Ready' &&
      found.every(({ pair }) => pair?.record?.inSync.length === 2)
    );
  };
  const what = 'one to be PRIM, the other SECOND, both in sync';
  return cluster.until(what, isSettled, cluster.hosts, limitMs);
}
