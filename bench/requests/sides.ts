/** Sets up the ways in which two clients reach nginx on two servers, each in a lab of its own. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LabCluster, setMacros } from '../../src/lab/cluster.ts';
import type { Host } from '../../src/lab/host.ts';
import { Lab } from '../../src/lab/lab.ts';
import { clientAddress, clientRange } from '../../src/lab/plan.ts';
import { packageRoot } from '../../src/system/version.ts';
import type { Run } from '../suite/bench.ts';

const template = 'modules/nginx_farm';
const serverNames = ['s1', 's2'];
/** Among so many addresses, every hash finds one for each server. */
const clientAddresses = 32;

/** A client, and the address at which it reaches its server. */
export interface Path {
  readonly client: Host;
  readonly server: Host;
  readonly address: string;
}

export interface Side {
  readonly name: SideName;
  readonly lab: Lab;
  readonly paths: readonly Path[];
}

const sh = (host: Host, script: string) => host.exec(['sh', '-ec', script]);
const serversOf = (lab: Lab) => serverNames.map((name) => lab.host(name));

/** Starts nginx with the farm's configuration and number of workers, but without Holdfast. */
async function startNginx(lab: Lab): Promise<void> {
  const read = (file: string) => readFileSync(join(packageRoot, template, 'conf', file), 'utf8');
  for (const server of serversOf(lab)) {
    const values: Record<string, string | undefined> = {
      USER: 'www-data',
      WORKERS: /"WORKERS" value="(\d+)"/.exec(read('userconfig.xml'))?.[1],
      VAR: '/run/web',
      VIP: server.address(),
      PORT: '80',
      NODE: server.name,
    };
    const conf = read('nginx.conf')
      .replace(/.*# without VIP\n/, '')
      .replaceAll(/@(\w+)@/g, (whole, name: string) => values[name] ?? whole);
    server.writeFile('/run/web/nginx.conf', conf);
    await sh(
      server,
      'cd /run/web; mkdir tmp; nginx -e stderr -c $PWD/nginx.conf 2>log || ! cat log',
    );
  }
}

async function startFarm(lab: Lab, type: string): Promise<void> {
  const cluster = await LabCluster.start(lab, {}, serverNames);
  await cluster.install('web', template, (xml) =>
    setMacros(xml, { VIP: lab.vip() }).replace('vmac_invisible', type),
  );
  await cluster.startModule('web');
  await cluster.until('each server to filter half of the clients at tc', (all) =>
    all.every(({ modules }) => {
      const farm = modules[0]?.farm;
      const group = farm?.groups[0];
      return farm?.hook === 'tc' && group?.buckets === 2048 && group.holding === 0;
    }),
  );
}

/** Like a router, all clients send to one server, which therefore forwards half of the packets. */
async function startDirected(lab: Lab): Promise<void> {
  await startFarm(lab, 'vmac_directed');
  for (const client of lab.clients) {
    await sh(client, `ip neigh replace ${lab.vip()} lladdr ${lab.host('s1').mac()} dev eth0`);
  }
}

/** Starts nginx, and returns the host in front of it, which then has the virtual IP. */
async function prepareBalancer(lab: Lab): Promise<Host> {
  await startNginx(lab);
  const balancer = lab.host('balancer');
  await sh(balancer, `ip addr add ${lab.vip()}/32 dev eth0`);
  return balancer;
}

async function startHaproxy(lab: Lab, mode: 'tcp' | 'http'): Promise<void> {
  const balancer = await prepareBalancer(lab);
  const lines = [
    'global',
    'maxconn 400',
    'listen web',
    `bind ${lab.vip()}:80`,
    `mode ${mode}`,
    ...(mode === 'http' ? ['http-reuse always'] : []),
    'option tcp-smart-accept',
    'option tcp-smart-connect',
    ...['connect', 'client', 'server'].map((name) => `timeout ${name} 30s`),
    'balance source',
    ...serversOf(lab).map((server) => `server ${server.name} ${server.address()}:80`),
  ];
  balancer.writeFile('/run/haproxy.cfg', `${lines.join('\n')}\n`);
  await sh(balancer, 'haproxy -D -f /run/haproxy.cfg');
}

/** The servers route their answers through the balancer, so that it needs no SNAT. */
async function startDnat(lab: Lab): Promise<void> {
  const balancer = await prepareBalancer(lab);
  const map = serversOf(lab).map((server, at) => `${at} : ${server.address()}`);
  const input = `table ip web {
    chain balance {
      type nat hook prerouting priority dstnat
      ip daddr ${lab.vip()} tcp dport 80 dnat to jhash ip saddr mod ${map.length} map { ${map.join()} }
    }
  }\n`;
  await balancer.exec(['nft', input]);
  const settings = ['ip_forward=1', 'conf.all.send_redirects=0', 'conf.eth0.send_redirects=0'];
  await balancer.exec(['sysctl', ...settings.map((setting) => `net.ipv4.${setting}`)]);
  for (const server of serversOf(lab)) {
    for (const { state } of lab.clients) {
      await sh(server, `ip route replace ${clientRange(state.index, 4)} via ${balancer.address()}`);
    }
  }
}

const starts = {
  alone: startNginx,
  invisible: (lab: Lab) => startFarm(lab, 'vmac_invisible'),
  directed: startDirected,
  dnat: startDnat,
  'haproxy-tcp': (lab: Lab) => startHaproxy(lab, 'tcp'),
  'haproxy-http': (lab: Lab) => startHaproxy(lab, 'http'),
};
export type SideName = keyof typeof starts;
export const sideNames = Object.keys(starts) as readonly SideName[];

/** wrk cannot bind an address, so a route gives it one that is hashed to the wanted server. */
async function chooseSource({ client, server, address }: Path): Promise<void> {
  for (let n = 0; n < clientAddresses; n++) {
    const { stdout } = await sh(
      client,
      `ip route replace ${address} dev eth0 src ${clientAddress(client.state.index, n, 4)}
      curl -fsS --noproxy '*' http://${address}/`,
    );
    if (stdout.includes(`served by ${server.name}`)) return;
  }
  throw new Error(`no client of ${address} reaches ${server.name}`);
}

export async function startSide(run: Run, name: SideName): Promise<Side> {
  // Real cards have offloads. Without XDP at the switch, the filter runs at tc, as it does on them.
  const lab = await Lab.up({
    hosts: [...serverNames, 'balancer'],
    clients: serverNames.length,
    clientAddresses,
    offloads: true,
    xdpPass: false,
  });
  run.atEnd(() => lab.down());
  // Two processors are saturated on any machine. HAProxy starts a thread for each.
  for (const host of [...lab.hosts, ...lab.clients]) await sh(host, 'taskset -pc 0,1 1');
  // A real switch costs no processor time, so this one does no more than it must.
  await lab.switchExec(['sysctl', '-e', 'net.bridge.bridge-nf-call-iptables=0']);
  for (const host of [...lab.clients, lab.host('balancer')]) {
    await lab.flood(host.name, false);
    await sh(host, 'sysctl net.ipv4.tcp_tw_reuse=1 net.ipv4.ip_local_port_range="1024 65535"');
  }
  await starts[name](lab);
  const paths = lab.clients.map((client, at) => {
    const server = lab.host(`s${at + 1}`);
    return { client, server, address: name === 'alone' ? server.address() : lab.vip() };
  });
  for (const path of paths) await chooseSource(path);
  return { name, lab, paths };
}
