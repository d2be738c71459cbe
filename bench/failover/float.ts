/** Runs Holdfast in the benchmark of floating addresses: two servers that `holdfast float` has set up. */
import { type ClusterTiming, LabCluster } from '../../src/lab/cluster.ts';
import type { Host } from '../../src/lab/host.ts';
import { Lab } from '../../src/lab/lab.ts';
import type { Stages } from './figures.ts';
import { excludedIn, stagesIn } from './holdfast.ts';
import { type Rig, serve } from './rig.ts';

export class FloatRig implements Rig {
  readonly lab: Lab;
  readonly vip: string;
  readonly #cluster: LabCluster;
  #holder = '';

  private constructor(cluster: LabCluster) {
    this.lab = cluster.lab;
    this.vip = cluster.lab.vip();
    this.#cluster = cluster;
  }

  static async up(timing: ClusterTiming): Promise<FloatRig> {
    const lab = await Lab.up({ hosts: 2, clientAddresses: 100 });
    try {
      const rig = new FloatRig(await LabCluster.start(lab, timing));
      await Promise.all(lab.hosts.map(serve));
      await rig.#cluster.cli(lab.host('s1'), ['float', rig.vip]);
      await rig.settled();
      return rig;
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  victim(): Host {
    return this.lab.host(this.#holder);
  }

  excluded(victim: Host): Promise<void> {
    return excludedIn(this.#cluster, victim);
  }

  stages(victim: Host, pulledMs: number, endMs: number): Promise<Stages | null> {
    return stagesIn(this.#cluster, victim, pulledMs, endMs);
  }

  async restore(host: Host): Promise<void> {
    await host.boot();
    await serve(host);
    await this.#cluster.startAgent(host);
    await this.settled();
  }

  settled(): Promise<void> {
    return this.#cluster.until('a holder and a standby', (statuses) => {
      const floats = statuses.map(({ modules }) => modules[0]?.float);
      this.#holder = floats[0]?.holder ?? '';
      const isAgreed = floats.every((one) => one?.holder === this.#holder && one.role !== 'unfit');
      return isAgreed && floats.some((one) => one?.role === 'holder');
    });
  }
}
