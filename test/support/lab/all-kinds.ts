/** Two servers that run a mirror, a floating address and a farm of each mode, with their clients. */
import type { NodeStatus } from '../../../src/contract/agent.ts';
import type { LoadGenerator } from '../../../src/lab/clients.ts';
import { setMacros } from '../../../src/lab/cluster.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { Pair } from './pair-support.ts';
import { everybody, onAll } from './support.ts';

/** The number of each module's virtual IP, and its UDP port. */
const places = {
  db: [1, 1053],
  front: [2, 2053],
  invisible: [3, 3053],
  directed: [4, 4053],
} as const;
export type Kind = keyof typeof places;
export const kinds = Object.keys(places) as Kind[];

export interface Layout {
  /** Who else is on the clients' network. Without a witness, the arbiter is a shared directory. */
  readonly thirdParty: 'gateway' | 'ipv6 next hop' | 'witness' | 'none';
  /** What uses the clients' network too. With `everything`, there is no other one. */
  readonly shares: 'nothing' | 'heartbeats' | 'replication' | 'everything';
}

const routes: Partial<Record<Layout['thirdParty'], string>> = {
  gateway: 'default via 10.50.0.200',
  'ipv6 next hop': 'fd00:99::/64 via fd00:50::c0',
};

export class AllKinds {
  readonly pair: Pair;
  readonly loads = new Map<Kind, LoadGenerator>();

  private constructor(pair: Pair) {
    this.pair = pair;
  }

  /** The first server becomes the primary and the holder. The heartbeats are as shipped. */
  static async up(layout: Layout, profile = 'default'): Promise<AllKinds> {
    const { thirdParty, shares } = layout;
    const flow = shares === 'nothing' || shares === 'heartbeats' ? 'net2' : 'net1';
    const pair = await Pair.up({
      ...(thirdParty === 'witness' ? {} : { arbiter: 'directory' }),
      lans: shares === 'everything' ? 1 : 2,
      clientAddresses: 20,
      edit: (xml) =>
        setMacros(xml, { TIMING: profile }).replace('net1', flow).replace(' sendtimeout="3s"', ''),
    });
    try {
      const site = new AllKinds(pair);
      await site.#connect(layout);
      await site.#start();
      return site;
    } catch (error) {
      await pair.down();
      throw error;
    }
  }

  async #connect({ thirdParty, shares }: Layout): Promise<void> {
    const { cluster } = this.pair;
    const route = routes[thirdParty];
    await onAll(cluster.hosts, async (host) => {
      // The lab's own routes to the clients would make their namespace a third party.
      await host.exec([
        'sh',
        '-c',
        'ip route flush scope global; ip -6 route flush via fd00:50::c0',
      ]);
      if (route !== undefined) await host.exec(['ip', 'route', 'add', ...route.split(' ')]);
    });
    if (shares !== 'nothing') return;
    const client = cluster.client(this.pair.a);
    const xml = await client.clusterXml();
    await client.applyClusterXml(xml.replace(/<lan name="net1".*?<\/lan>/s, ''));
    await cluster.connected();
  }

  async #start(): Promise<void> {
    const { lab, cluster, a } = this.pair;
    await this.pair.ready();
    for (const mode of ['invisible', 'directed'] as const) {
      const [n] = places[mode];
      const vips = { VIP4: lab.vip(n), VIP6: lab.vip(n, 6) };
      await cluster.install(mode, 'test/fixtures/modules/lab_farm', (xml) =>
        setMacros(xml, { ...vips, TYPE: `vmac_${mode}`, PORTS: `${n}0`, TOOL: toolPath() })
          .replaceAll(/<host name="s3".*/g, '')
          .replace('<farm ', '<farm udp_sessions="off" ')
          .replace('<interface>', '<interface name="eth0">'),
      );
      await cluster.startModule(mode);
    }
    const [n, udp] = places.front;
    await onAll(cluster.hosts, (host) =>
      host.spawn([toolPath(), 'serve', `name=${host.name}`, 'tcp=0', `udp=${udp}`]),
    );
    await cluster.cli(a, ['float', lab.vip(n), '-m', 'front']);
    await this.whole();
    await this.gather();
    for (const kind of kinds) {
      const [vip, port] = places[kind];
      const pace = { count: 20, intervalMs: 100, timeoutMs: 50 };
      this.loads.set(kind, await lab.load({ kind: 'udp', server: lab.vip(vip), port, ...pace }));
    }
    await this.served();
  }

  /** Resolves when every client of these modules has had another answer. */
  async served(which: readonly Kind[] = kinds): Promise<void> {
    await onAll(
      which.flatMap((kind) => this.loads.get(kind) ?? []),
      everybody,
    );
  }

  /** Resolves when all modules are ready on both servers, and no port has an alert. */
  async whole(): Promise<void> {
    const { cluster } = this.pair;
    const isWhole = (status: NodeStatus): boolean =>
      portAlerts(status).length === 0 &&
      status.modules.every(({ readiness, farm, float }) => {
        const hasShare = float !== undefined || (farm?.groups[0]?.buckets ?? 2048) === 2048;
        return readiness === 'Ready' && hasShare;
      });
    await cluster.until('all to be whole', (all) => all.every(isWhole), cluster.hosts, 90_000);
    await this.pair.settled();
  }

  /** Moves the floating address to the primary, and returns that server and the other one. */
  async gather() {
    const { a, b, cluster } = this.pair;
    const [active, standby] = (await this.pair.status(a)).state === 'SECOND' ? [b, a] : [a, b];
    const { modules } = await cluster.client(active).status();
    if (!modules.some(({ float }) => float?.role === 'holder')) {
      await cluster.client(active).swap('front', true);
    }
    return { active, standby };
  }
}

/** Returns the error code of each alert about a switch port. */
export function portAlerts({ alerts }: NodeStatus): readonly string[] {
  const own = alerts.filter(({ id }) => id.endsWith('.switch-port'));
  return own.map(({ message }) => /HF-AGENT-\d+/.exec(message)?.[0] ?? message);
}
