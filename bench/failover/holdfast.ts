/**
 * Runs Holdfast in the benchmark: a farm of three servers that assigns each client to one of them
 * (on_addr).
 */
import { bucketCount } from '../../src/core/farm/types.ts';
import { type ClusterTiming, LabCluster } from '../../src/lab/cluster.ts';
import type { Host } from '../../src/lab/host.ts';
import { Lab } from '../../src/lab/lab.ts';
import { toolPath } from '../../src/lab/tool.ts';
import { type Stages, stagesOf } from './figures.ts';
import { port, type Rig } from './rig.ts';
import { eventsSince } from './stages.ts';

const module = 'probe';

/** Implements `Rig.excluded` for a farm or a floating address. */
export function excludedIn(cluster: LabCluster, victim: Host): Promise<void> {
  return cluster.until(
    `a view without ${victim.name}`,
    (statuses) =>
      statuses.every(({ modules }) => modules[0]?.farm?.members.includes(victim.name) === false),
    cluster.hosts.filter(({ name }) => name !== victim.name),
  );
}

/** Implements `Rig.stages` for a farm or a floating address. */
export async function stagesIn(
  cluster: LabCluster,
  victim: Host,
  pulledMs: number,
  endMs: number,
): Promise<Stages | null> {
  const left = cluster.hosts.filter(({ name }) => name !== victim.name);
  return stagesOf(
    await Promise.all(left.map((host) => eventsSince(cluster, host, pulledMs))),
    endMs,
  );
}

export class HoldfastRig implements Rig {
  readonly lab: Lab;
  readonly vip: string;
  readonly cluster: LabCluster;

  private constructor(lab: Lab, cluster: LabCluster) {
    this.lab = lab;
    this.vip = lab.vip();
    this.cluster = cluster;
  }

  static up(timing: ClusterTiming): Promise<HoldfastRig> {
    return HoldfastRig.#up(3, (lab) => LabCluster.start(lab, timing));
  }

  static large(hosts: number): Promise<HoldfastRig> {
    return HoldfastRig.#up(hosts, (lab) => LabCluster.startLarge(lab));
  }

  static async #up(hosts: number, start: (lab: Lab) => Promise<LabCluster>): Promise<HoldfastRig> {
    const lab = await Lab.up({ hosts, clientAddresses: 100 });
    try {
      const cluster = await start(lab);
      const rig = new HoldfastRig(lab, cluster);
      // Uses the scripts of the lab's test application with a configuration that has a single
      // group.
      const install = (on: readonly Host[]) =>
        cluster.install(module, 'test/fixtures/modules/lab_farm', () => configOf(rig.vip), on);
      await install(cluster.hosts.slice(0, 1));
      await Promise.all(cluster.hosts.slice(1).map((host) => install([host])));
      await cluster.startModule(module);
      await rig.#settled();
      return rig;
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  /**
   * Returns each server in turn. The first one is the leader whenever it is running, so every third
   * power cut hits the leader.
   */
  victim(pull: number): Host {
    const { hosts } = this.cluster;
    const host = hosts[pull % hosts.length];
    if (host === undefined) throw new Error('the lab has no servers');
    return host;
  }

  excluded(victim: Host): Promise<void> {
    return excludedIn(this.cluster, victim);
  }

  stages(victim: Host, pulledMs: number, endMs: number): Promise<Stages | null> {
    return stagesIn(this.cluster, victim, pulledMs, endMs);
  }

  /** The agent starts the module by itself (boot="auto"), as it does after a power cut. */
  async restore(host: Host): Promise<void> {
    await host.boot();
    await this.cluster.startAgent(host);
    await this.#settled();
  }

  /**
   * Resolves when each server has its full share and holds no buckets for old connections. A server
   * that joins gets its buckets in steps, and none of them may happen during the measurement.
   */
  #settled(): Promise<void> {
    const { hosts } = this.cluster;
    return this.cluster.until('each server to have its share', (statuses) => {
      const farms = statuses.flatMap(({ modules }) => modules.map(({ farm }) => farm));
      return (
        farms.length === hosts.length &&
        new Set(farms.map((farm) => farm?.viewEpoch)).size === 1 &&
        farms.every((farm) => {
          const group = farm?.groups[0];
          return group?.holding === 0 && group.buckets >= Math.floor(bucketCount / hosts.length);
        })
      );
    });
  }
}

/**
 * UDP sessions are off. The servers that took over the probing clients would otherwise keep their
 * buckets until those sessions have expired, and each round would have to wait 30 s or more.
 */
function configOf(vip: string): string {
  return `<safe>
  <service mode="farm" boot="auto" maxloop="3" loop_interval="24h">
    <farm udp_sessions="off">
      <ready kind="tcp" addr="127.0.0.1" port="${port}" interval="100ms" timeout="2s" failures="3"
             action="restart"/>
    </farm>
    <vip>
      <interface_list>
        <interface>
          <virtual_interface type="vmac_invisible">
            <virtual_addr addr="${vip}" where="alias"/>
          </virtual_interface>
        </interface>
      </interface_list>
      <loadbalancing_list>
        <group name="probe">
          <rule port="${port}" proto="udp" filter="on_addr"/>
        </group>
      </loadbalancing_list>
    </vip>
    <user nicestoptimeout="20s" forcestoptimeout="5s">
      <var name="TOOL" value="${toolPath()}"/>
      <var name="TCP" value="${port}"/>
      <var name="UDP" value="${port}"/>
    </user>
  </service>
</safe>
`;
}
