/** The faults between the clients and a service. None of them takes a link down. */
import { rmSync } from 'node:fs';
import {
  nginxConf,
  type Service,
  type Site,
  startFloatNginx,
} from '../../../../bench/path/site.ts';
import type { Host } from '../../../../src/lab/host.ts';
import { clientRange, portName } from '../../../../src/lab/plan.ts';
import { pidOf } from '../../../../src/lab/tool.ts';

export interface Target {
  readonly site: Site;
  readonly service: Service;
  /** One of its servers. */
  readonly host: Host;
}

export type Repair = () => Promise<unknown>;
export type Fault = (target: Target) => Promise<Repair>;

const sh = (host: Host, script: string) => host.exec(['sh', '-ec', script]);
const portOf = (host: Host) => portName(host.state, 0);
const nothing: Repair = async () => undefined;

const together =
  (...faults: readonly Fault[]): Fault =>
  async (target) => {
    const repairs: Repair[] = [];
    for (const fault of faults) repairs.unshift(await fault(target));
    return async () => {
      for (const repair of repairs) await repair();
    };
  };

const on =
  (host: Host, fault: Fault): Fault =>
  (target) =>
    fault({ ...target, host });
const atGateway =
  (fault: Fault): Fault =>
  (target) =>
    on(target.site.gateway, fault)(target);
const everywhere =
  (fault: Fault): Fault =>
  (target) =>
    together(...target.site.hostsOf(target.service).map((host) => on(host, fault)))(target);

let tables = 0;

/** Adds a rule of nftables to a host (input, output) or to its switch port (ingress, egress). */
function rule(hook: 'input' | 'output' | 'ingress' | 'egress', text: string): Fault {
  return async ({ site, service, host }) => {
    const isOnHost = hook === 'input' || hook === 'output';
    const nft = (line: string) =>
      isOnHost ? host.exec(['nft', line]) : site.lab.switchExec(['nft', line]);
    const table = `table ${isOnHost ? 'inet' : 'netdev'} nemesis${tables++}`;
    const place = isOnHost ? hook : `${hook} device ${portOf(host)}`;
    const filled = text.replaceAll('PORT', `${service.port}`).replaceAll('VIP', service.vip);
    await nft(`${table} { chain one { type filter hook ${place} priority 0; ${filled}; }; }`);
    return () => nft(`delete ${table}`);
  };
}

const noFlooding: Fault = async ({ site, host }) => {
  await site.lab.flood(host.name, false);
  return () => site.lab.flood(host.name, true);
};

/** Asks for a swap or a drain, which a module that is in trouble may refuse. */
export const move: Fault = async ({ site, service: { name, kind }, host }) => {
  const agent = site.cluster.client(host);
  const order = kind === 'farm' ? agent.drain(name, host.name, true) : agent.swap(name, true);
  const ended = order.catch(() => undefined);
  return async () => {
    await ended;
    if (kind === 'farm') await agent.drain(name, host.name, false);
  };
};

/** Sets the gateway's entry to the MAC address of another machine, or to its present value. */
function neighbour(mac: 'wrong' | 'present', state: 'permanent' | 'reachable'): Fault {
  return async ({ site: { lab, gateway }, service: { vip } }) => {
    const present = /lladdr (\S+)/.exec((await sh(gateway, `ip neigh show ${vip}`)).stdout)?.[1];
    const lladdr = (mac === 'present' ? present : undefined) ?? lab.host('stranger').mac();
    await sh(gateway, `ip neigh replace ${vip} dev eth0 lladdr ${lladdr} nud ${state}`);
    return () => sh(gateway, `ip neigh del ${vip} dev eth0 || true`);
  };
}

/** Another machine has the address, too, and refuses all connections. */
const stranger: Fault = async ({ site, service: { vip } }) => {
  const host = site.lab.host('stranger');
  await sh(host, `ip addr replace ${vip}/32 dev eth0`);
  return () => sh(host, `ip addr flush to ${vip}/32`);
};

/** Signals the master and the workers of an nginx. Returns false if it is not running. */
function signalNginx({ service, host }: Target, signal: NodeJS.Signals): boolean {
  const title = new RegExp(`^nginx: master .*/${service.name}/`);
  const master = host.processes().find(({ command }) => title.test(command));
  try {
    return master !== undefined && process.kill(-pidOf(master.id), signal);
  } catch {
    return false; // It has ended in the meantime.
  }
}

const frozen: Fault = async (target) => {
  signalNginx(target, 'SIGSTOP');
  return async () => signalNginx(target, 'SIGCONT');
};

const killed: Fault = async (target) =>
  signalNginx(target, 'SIGKILL') && target.service.kind === 'float'
    ? () => startFloatNginx(target.host)
    : nothing;

/** Lets each nginx answer 502 while a file exists. Call it before the modules start. */
export function prepareApplications(site: Site): void {
  for (const service of site.services) {
    for (const host of site.hostsOf(service)) {
      const rules = `server {
        set $origin remote;
        if ($remote_addr = $server_addr) { set $origin local; }
        if (-f /run/502-${service.name}-$origin) { return 502; }`;
      const file = nginxConf(service);
      host.writeFile(file, host.readFile(file).replace('server {', rules));
    }
  }
}

function badGateway(origin: 'local' | 'remote'): Fault {
  return async ({ service, host }) => {
    const file = `/run/502-${service.name}-${origin}`;
    host.writeFile(file, '');
    return async () => rmSync(host.path(file), { force: true });
  };
}

const deadPort = together(rule('ingress', 'drop'), rule('egress', 'drop'));
const dropRequests = rule('input', 'iifname eth0 tcp dport PORT drop');
const failing = together(badGateway('local'), badGateway('remote'));

/** These hit all modules at once. */
export const portFaults: Readonly<Record<string, Fault>> = {
  'a dead port': deadPort,
  'a port that only sends': rule('egress', 'drop'),
  'a port that only receives': rule('ingress', 'drop'),
  'a port without flooding': noFlooding,
  'a switch without flooding': everywhere(noFlooding),
  'a dead port of the gateway': atGateway(deadPort),
  'a port that is isolated from the gateway': (target) =>
    rule('egress', `ether saddr ${target.site.gateway.mac()} drop`)(target),
};

/** These hit one module. */
export const serviceFaults: Readonly<Record<string, Fault>> = {
  'a move whose announcements are dropped': together(
    atGateway(rule('egress', 'arp saddr ip VIP arp daddr ip VIP drop')),
    move,
  ),
  'a move while the gateway gets no ARP from the address': together(
    atGateway(rule('egress', 'arp saddr ip VIP drop')),
    move,
  ),
  'a move with a pinned neighbour': together(neighbour('present', 'permanent'), move),
  'a wrong neighbour': neighbour('wrong', 'reachable'),
  'a wrong and pinned neighbour': neighbour('wrong', 'permanent'),
  'a stranger that the gateway has learnt': together(neighbour('wrong', 'reachable'), stranger),
  'a move beside a stranger': together(stranger, move),
  'a firewall that drops requests': dropRequests,
  'firewalls that drop requests everywhere': everywhere(dropRequests),
  'a firewall that resets requests': rule(
    'input',
    'iifname eth0 tcp dport PORT reject with tcp reset',
  ),
  'a firewall that rejects requests': rule('input', 'iifname eth0 tcp dport PORT reject'),
  'a firewall that drops answers': rule('output', 'oifname eth0 tcp sport PORT drop'),
  'a switch that drops requests': rule('egress', 'tcp dport PORT drop'),
  'a switch that drops answers': rule('ingress', 'tcp sport PORT drop'),
  'a switch that passes only handshakes': rule('ingress', 'tcp sport PORT tcp flags psh drop'),
  'a frozen nginx': frozen,
  'a killed nginx': killed,
  'an nginx that answers 502': failing,
  'an nginx that answers 502 everywhere': everywhere(failing),
  'an nginx that answers 502 to other machines': badGateway('remote'),
};

/**
 * These spare the requests of servers and the pings of the gateway, so only an observer among the
 * clients could notice them. The site has none: HOLDFAST_BLIND_SPOTS=1 shows the rule being broken.
 */
export const blindSpots: Readonly<Record<string, Fault>> = {
  'a firewall that admits only servers': rule(
    'input',
    `ip saddr ${clientRange(0, 4)} tcp dport PORT drop`,
  ),
  'a switch that drops the requests from the gateway': atGateway(
    rule('ingress', 'tcp dport PORT drop'),
  ),
};
