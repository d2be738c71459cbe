/** Four servers in two subnets behind a router with ECMP: as a farm, or without Holdfast. */
import type { Daemon } from '../../../src/agent/route/daemon-config.ts';
import type { LoadGenerator } from '../../../src/lab/clients.ts';
import { type ClusterTiming, LabCluster } from '../../../src/lab/cluster.ts';
import { Lab, type LabOptions } from '../../../src/lab/lab.ts';
import { LabRouting } from '../../../src/lab/routing.ts';
import { firstLine, toolPath } from '../../../src/lab/tool.ts';
import { eventually, everybody, onAll, patientTiming } from './support.ts';

export const everyone = ['s1', 's2', 's3', 's4'];
export const allBut = (name: string): string[] => everyone.filter((other) => other !== name);
export const servicePort = 7000;
const families = [4, 6] as const;

interface SiteOptions {
  readonly daemon?: Daemon;
  readonly lab?: LabOptions;
  readonly timing?: ClusterTiming;
  readonly bfdIntervalMs?: number;
}

/** BFD must bear the same stalls as the heartbeats. By default, one of 200 ms may end the BGP sessions. */
export const patientSite = { timing: patientTiming, bfdIntervalMs: 500 } as const;

/** What an event has done to lasting connections. */
export interface Harm {
  /** The connections that were reset or closed, or have hung for 10 s. */
  readonly broken: number;
  /** The connections of servers that are still running, and that another one answers now. */
  readonly displaced: number;
  /** The connections of servers without power. */
  readonly orphans: number;
}

export abstract class RoutedSite {
  readonly lab: Lab;
  readonly routing: LabRouting;
  readonly vips: readonly string[];

  constructor(lab: Lab, routing: LabRouting) {
    this.lab = lab;
    this.routing = routing;
    this.vips = families.map((family) => lab.vip(1, family));
  }

  /** These two resolve before the router knows. */
  abstract join(name: string): Promise<void>;
  abstract drain(name: string, on: boolean): Promise<void>;

  async routed(names: readonly string[]): Promise<void> {
    await onAll(this.vips, (vip) => this.routing.routed(vip, names));
  }

  /** Resolves when exactly these servers get new clients. */
  settled(names: readonly string[]): Promise<void> {
    return this.routed(names);
  }

  /** Opens 1,000 connections, half of them over IPv6, and uses each before and after each step. */
  async harmOf(...steps: readonly (() => Promise<unknown>)[]): Promise<Harm> {
    const options = { kind: 'keep', port: servicePort, count: 500, timeoutMs: 10_000 } as const;
    const loads = await onAll(this.vips, (server) => this.lab.load({ ...options, server }));
    const clients = async () => (await onAll(loads, (load) => load.clients())).flat();
    try {
      await onAll(loads, everybody);
      await onAll(loads, (load) => load.mark('event'));
      const before = await clients();
      for (const step of steps) {
        await step();
        await onAll(loads, everybody);
      }
      const isOrphan = before.map(({ server }) => !this.lab.host(server ?? '').isOn);
      const ended = await onAll(loads, brokenOf);
      return {
        broken: ended.reduce((sum, count) => sum + count),
        displaced: (await clients()).filter(({ moves }, at) => moves > 0 && !isOrphan[at]).length,
        orphans: isOrphan.filter(Boolean).length,
      };
    } finally {
      await onAll(loads, (load) => load.stop());
    }
  }

  /** Each event needs the servers of the one before, beginning with all but s4. */
  readonly events = {
    join: () => this.join('s4').then(() => this.settled(everyone)),
    drain: () => this.drain('s2', true).then(() => this.settled(allBut('s2'))),
    'end of the drain': () => this.drain('s2', false).then(() => this.settled(everyone)),
    'withdrawn route': () =>
      this.routing.birdc('disable "s3_*"').then(() => this.settled(allBut('s3'))),
    'return of the route': () =>
      this.routing.birdc('enable "s3_*"').then(() => this.settled(everyone)),
    'power pull': () => this.lab.power('s1').then(() => this.settled(allBut('s1'))),
  } as const;
}

async function brokenOf(load: LoadGenerator): Promise<number> {
  const { resets, closed, timeouts } = await load.stats();
  return resets + closed + timeouts;
}

async function build<Site>(
  options: SiteOptions,
  make: (lab: Lab, routing: LabRouting) => Promise<Site>,
): Promise<Site> {
  const lab = await Lab.up({ hosts: everyone, subnets: 2, clientAddresses: 500, ...options.lab });
  try {
    await onAll(lab.hosts, (host) => host.exec(['sysctl', 'net.ipv4.conf.eth0.rp_filter=1']));
    return await make(lab, await LabRouting.start(lab, options));
  } catch (error) {
    await lab.down();
    throw error;
  }
}

/** Each server answers whatever the router sends it. */
export class PlainEcmp extends RoutedSite {
  static up(): Promise<PlainEcmp> {
    return build({}, (lab, routing) => Promise.resolve(new PlainEcmp(lab, routing)));
  }

  async join(name: string): Promise<void> {
    const host = this.lab.host(name);
    const server = await host.spawn([toolPath(), 'serve', `name=${name}`, `tcp=${servicePort}`]);
    await firstLine(server.child.stdout);
    await host.exec(['sh', '-ec', 'ip link add holdfast0 up type veth; ip link set veth0 up']);
    for (const vip of this.vips) await host.exec(['ip', 'addr', 'add', vip, 'dev', 'lo']);
    await this.drain(name, false);
  }

  async drain(name: string, on: boolean): Promise<void> {
    for (const vip of this.vips)
      await this.lab.host(name).exec(['ip', 'addr', on ? 'del' : 'add', vip, 'dev', 'holdfast0']);
  }
}

export class RoutedFarm extends RoutedSite {
  readonly cluster: LabCluster;

  private constructor(cluster: LabCluster, routing: LabRouting) {
    super(cluster.lab, routing);
    this.cluster = cluster;
  }

  /** The module `web` is installed, but not started. */
  static up(options: SiteOptions = {}): Promise<RoutedFarm> {
    return build(options, async (lab, routing) => {
      const farm = new RoutedFarm(await LabCluster.start(lab, options.timing), routing);
      await farm.install('web', farm.vips, servicePort);
      return farm;
    });
  }

  install(module: string, vips: readonly string[], port: number): Promise<void> {
    return this.cluster.install(module, 'test/fixtures/modules/lab_farm', () =>
      configOf(vips, port),
    );
  }

  agent(name: string) {
    return this.cluster.client(this.lab.host(name));
  }

  async join(name: string): Promise<void> {
    await this.agent(name).command('web', 'start');
  }

  async drain(name: string, on: boolean): Promise<void> {
    const done = this.agent(name).drain('web', name, on);
    // A drain lasts as long as the connections.
    if (on) done.catch(() => undefined);
    else await done;
  }

  override async settled(names: readonly string[]): Promise<void> {
    await this.routed(names);
    await eventually(`equal shares for ${names.join()}`, async () => {
      const all = await onAll(names, (name) => this.agent(name).module('web'));
      const shares = all.map(({ farm }) => farm?.groups[0]?.buckets ?? 0);
      return shares.every((buckets) => Math.abs(buckets - 4096 / names.length) < 1) || null;
    });
  }
}

function configOf(vips: readonly string[], port: number): string {
  return `<safe><service mode="farm" boot="auto">
    <farm udp_sessions="off">
      <ready kind="tcp" addr="127.0.0.1" port="${port}" interval="250ms" timeout="5s"/>
    </farm>
    <vip>
      <interface_list><interface arrival="route"><virtual_interface type="vmac_directed">
        ${vips.map((vip) => `<virtual_addr addr="${vip}"/>`).join('')}
      </virtual_interface></interface></interface_list>
      <loadbalancing_list><group name="all">
        <rule port="${port}" proto="tcp" filter="on_port"/>
        <rule port="${port}" proto="udp" filter="on_addr"/>
      </group></loadbalancing_list>
    </vip>
    <user>
      <var name="TOOL" value="${toolPath()}"/>
      <var name="TCP" value="${port}"/><var name="UDP" value="${port}"/>
    </user>
  </service></safe>`;
}
