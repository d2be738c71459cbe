/** Two servers in two subnets that announce a module of each kind, with clients behind the router. */
import assert from 'node:assert/strict';
import type { NodeStatus } from '../../../src/contract/agent.ts';
import type { LoadGenerator } from '../../../src/lab/clients.ts';
import { LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { LabRouting, type RoutingOptions } from '../../../src/lab/routing.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { addWitness } from '../../../src/lab/witness.ts';
import { Pair } from './pair-support.ts';
import { eventually, everybody, onAll } from './support.ts';

/** A mirror, a float, a farm, and a light module that runs on both servers. */
export const modules = ['db', 'front', 'web', 'anycast'] as const;
export type Module = (typeof modules)[number];

const families = [4, 6] as const;
const numberOf = (module: Module) => modules.indexOf(module) + 1;
const routed = (xml: string) => xml.replace(/<interface\b/, '$& arrival="route"');

export class RoutedSite {
  readonly pair: Pair;
  readonly routing: LabRouting;
  readonly #loads = new Map<Module, readonly LoadGenerator[]>();

  private constructor(pair: Pair, routing: LabRouting) {
    this.pair = pair;
    this.routing = routing;
  }

  /** s1 is the primary, and takes the floating addresses whenever it is fit. */
  static async run(options: RoutingOptions, act: (site: RoutedSite) => Promise<void>) {
    const lab = await Lab.up({ hosts: 3, subnets: 2, lans: 2, clientAddresses: 30 });
    try {
      const cluster = await LabCluster.start(lab, {}, ['s1', 's2']);
      await addWitness(cluster, lab.host('s3'));
      const routing = await LabRouting.start(lab, { ...options, hosts: cluster.hosts });
      const site = new RoutedSite(Pair.of(lab, cluster), routing);
      await site.#start();
      await act(site);
    } finally {
      await lab.down();
    }
  }

  vips(module: Module): string[] {
    return families.map((family) => this.pair.lab.vip(numberOf(module), family));
  }

  async #start(): Promise<void> {
    const { cluster } = this.pair;
    await onAll(cluster.hosts, (host) => this.pair.mountData(host));
    await this.#installFixture('db', 'lab_pair');
    await this.#installFixture('web', 'lab_farm');
    const float = '<float preempt="on"><host name="s1" priority="110"/></float>';
    await this.#install('front', 'farm', float);
    await this.#install('anycast', 'light', '');
    await onAll(cluster.hosts, (host) =>
      host.spawn([toolPath(), 'serve', `name=${host.name}`, 'tcp=2080,4080']),
    );
    await this.pair.ready();
    await onAll(modules.slice(1), (module) => cluster.startModule(module));
    await cluster.settled('web', cluster.hosts);
    for (const module of modules) this.#loads.set(module, await this.clients('tcp', module));
    await this.served({ db: 's1', front: 's1', web: 's1 s2', anycast: 's1 s2' });
  }

  #installFixture(module: Module, fixture: string): Promise<void> {
    const [VIP4 = '', VIP6 = ''] = this.vips(module);
    const PORTS = `${numberOf(module)}0`;
    const macros = { VIP4, VIP6, PORTS, TYPE: 'vmac_directed', TOOL: toolPath() };
    return this.pair.cluster.install(module, `test/fixtures/modules/${fixture}`, (xml) =>
      routed(setMacros(xml, macros)).replaceAll(/<host name="s3".*/g, ''),
    );
  }

  #install(module: Module, mode: string, more: string): Promise<void> {
    const addrs = this.vips(module).map((addr) => `<virtual_addr addr="${addr}"/>`);
    const xml = `<safe><service mode="${mode}">${more}<vip><interface_list>
      <interface arrival="route"><real_interface>${addrs.join('')}</real_interface></interface>
      </interface_list></vip></service></safe>`;
    return this.pair.cluster.install(module, 'test/fixtures/modules/lab_float', () => xml);
  }

  /** Starts clients in both address families. */
  clients(kind: 'tcp' | 'keep', module: Module): Promise<LoadGenerator[]> {
    const port = numberOf(module) * 1000 + 80;
    const pace = kind === 'tcp' ? { count: 10, backoffMs: 200 } : { count: 30 };
    return onAll(this.vips(module), (server) =>
      this.pair.lab.load({ kind, server, port, ...pace }),
    );
  }

  /** Waits until exactly these servers have the routes of each module, and answer all its clients. */
  async served(expected: Partial<Record<Module, string>>): Promise<void> {
    await onAll(Object.entries(expected) as [Module, string][], async ([module, names]) => {
      await onAll(this.#loads.get(module) ?? [], async (load) => {
        await eventually(`answers of ${module} from ${names}`, async () => {
          const clients = await load.clients();
          const servers = new Set(clients.map((one) => `${one.waitingSinceUs || one.server}`));
          return [...servers].sort().join(' ') === names || null;
        });
        await everybody(load);
      });
      for (const vip of this.vips(module)) await this.routing.routed(vip, names.split(' '));
    });
  }

  /** Waits until a server's alerts about BGP have exactly this code for each of these modules. */
  alerted(host: Host, code: string, which: readonly Module[] = modules): Promise<void> {
    const codes = ({ alerts }: NodeStatus, module: Module) =>
      alerts
        .filter(({ id }) => id.startsWith(`module.${module}.bgp`))
        .map(({ message }) => /HF-ROUTE-\d+/.exec(message)?.[0]);
    return this.pair.cluster.until(
      `${code || 'no alert'} on ${host.name}`,
      (all) => all.every((status) => which.every((one) => codes(status, one).join() === code)),
      [host],
    );
  }

  /** Checks that no module changes its state or its members during an action. */
  async movesNothing(act: () => Promise<void>): Promise<void> {
    const { cluster } = this.pair;
    const changes = () =>
      onAll(cluster.hosts, async (host) =>
        (await cluster.client(host).events({ limit: 1000 }))
          .filter(
            ({ kind, module }) => kind === 'transition' || (kind === 'view' && module === 'front'),
          )
          .map(({ module, text }) => `${module}: ${text}`),
      );
    const before = await changes();
    await act();
    assert.deepEqual(await changes(), before);
  }
}
