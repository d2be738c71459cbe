/**
 * A small site with the default timing: three servers on two networks, a witness, and a gateway
 * with the clients behind it. The host `stranger` is in the same network, but not in the cluster.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { NodeStatus } from '../../src/contract/agent.ts';
import { LabCluster, setMacros } from '../../src/lab/cluster.ts';
import type { Host } from '../../src/lab/host.ts';
import { Lab } from '../../src/lab/lab.ts';
import { vipAddress } from '../../src/lab/plan.ts';
import { addWitness } from '../../src/lab/witness.ts';

export interface Service {
  /** The name of its module. */
  readonly name: string;
  readonly kind: 'mirror' | 'float' | 'farm';
  readonly template: string;
  readonly vip: string;
  readonly port: number;
}

function service(n: number, name: string, kind: Service['kind'], template: string): Service {
  return { name, kind, template, vip: vipAddress(n, 4), port: 8000 + n };
}

export const mirror = service(1, 'mirror', 'mirror', 'nginx_sqlite');
export const float = service(2, 'float', 'float', 'float');
export const farm = service(3, 'farm', 'farm', 'nginx_farm');
export const directed = service(4, 'directed', 'farm', 'nginx_farm');
export const database = { ...service(5, 'database', 'mirror', 'mariadb'), port: 3306 };
export const clientCount = 30;

const limitMs = 180_000;

/** A floating address starts no application, so its nginx is set up here. */
export const floatNginx = `pid /run/float/nginx.pid;
events {}
http {
    access_log off;
    server {
        listen ${float.port};
        add_header X-Holdfast-Node $hostname;
        location / { return 200 "served\\n"; }
    }
}
`;

function configOf({ name, vip, port }: Service, template: string): string {
  const macros = { VIP: vip, PORT: `${port}`, DIR: `/srv/${name}`, UNIT: '', WORKERS: '1' };
  return setMacros(template, { ...macros, LAN: 'net2' })
    .replace('<heart ', '$&servers="s1 s2" ')
    .replace('ident="flow"/>', '$&<heartbeat name="net1"/>')
    .replace('unit="%UNIT%"', `exec="curl -fs http://127.0.0.1:${port}/"`)
    .replace('vmac_invisible', name === directed.name ? 'vmac_directed' : '$&');
}

export const nginxConf = ({ name, kind }: Service): string =>
  kind === 'float' ? '/run/float/nginx.conf' : `/etc/holdfast/modules/${name}/conf/nginx.conf`;

export async function startFloatNginx(host: Host): Promise<void> {
  await host.exec(['nginx', '-e', '/run/float/log', '-c', nginxConf(float)]);
}

/** Describes each module that a server does not call protected. */
export function unprotected(statuses: readonly NodeStatus[]): string[] {
  return statuses.flatMap(({ node, modules }) =>
    modules
      .filter(({ protection }) => protection?.verdict !== 'protected')
      .map(({ name, protection }) => {
        const risks = protection?.risks.map(({ text }) => text).join('; ');
        return `${name} is ${protection?.verdict} on ${node}: ${risks}`;
      }),
  );
}

export class Site {
  readonly lab: Lab;
  readonly cluster: LabCluster;
  readonly services: readonly Service[];
  readonly gateway: Host;

  private constructor(cluster: LabCluster, services: readonly Service[]) {
    this.lab = cluster.lab;
    this.cluster = cluster;
    this.services = services;
    this.gateway = cluster.lab.host('clients');
  }

  /** Installs the modules, without starting them. */
  static async up(services: readonly Service[]): Promise<Site> {
    const servers = ['s1', 's2', 's3'];
    const hosts = [...servers, 'wit', 'stranger'];
    const lab = await Lab.up({ hosts, lans: 2, clientAddresses: clientCount });
    try {
      const gateway = lab.host('clients');
      await gateway.exec(['sh', '-c', 'echo 1 >/proc/sys/net/ipv4/ip_forward']);
      for (const host of lab.hosts)
        await host.exec(['ip', 'route', 'add', 'default', 'via', gateway.address()]);
      const site = new Site(await LabCluster.start(lab, {}, servers), services);
      await addWitness(site.cluster, lab.host('wit'));
      for (const one of services) await site.#install(one);
      return site;
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  async #install(one: Service): Promise<void> {
    const { name, kind, template } = one;
    const hosts = this.hostsOf(one);
    for (const host of hosts) {
      if (kind === 'mirror') await host.exec(['mkdir', `/srv/${name}`]);
      if (kind === 'float') host.writeFile(nginxConf(one), floatNginx);
    }
    await this.cluster.install(name, `modules/${template}`, (xml) => configOf(one, xml), hosts);
  }

  hostsOf({ kind }: Service): readonly Host[] {
    return this.cluster.hosts.slice(0, kind === 'mirror' ? 2 : 3);
  }

  /** Resolves when all modules are protected. s1 is then the primary of the mirrors. */
  async start(): Promise<void> {
    for (const one of this.services) {
      const hosts = this.hostsOf(one);
      if (one.kind === 'float') await Promise.all(hosts.map(startFloatNginx));
      await this.cluster.startModule(one.name, hosts);
      if (one.kind !== 'mirror') continue;
      const isHeard = ({ modules }: NodeStatus) =>
        modules.some(({ name, pair }) => name === one.name && pair?.arbiter.state === 'ok');
      await this.cluster.until('the witness to answer both', (all) => all.every(isHeard), hosts);
      await this.cluster.client(this.lab.host('s1')).prim(one.name, false);
    }
    await this.untilProtected();
  }

  statuses(): Promise<NodeStatus[]> {
    return Promise.all(this.cluster.hosts.map((host) => this.cluster.client(host).status()));
  }

  /** Returns what was last in the way. */
  async untilProtected(): Promise<readonly string[]> {
    const endMs = performance.now() + limitMs;
    let last: readonly string[] = [];
    for (; performance.now() < endMs; await delay(1000)) {
      const found = unprotected(await this.statuses());
      if (found.length === 0) return last;
      last = found;
    }
    const story = await this.cluster.story();
    throw new Error([`not protected after ${limitMs / 1000} s`, ...last, story].join('\n'));
  }
}
