/** Runs BGP and BFD in a lab with subnets: BIRD on the router, and BIRD or FRR on the servers. */
import { readFileSync, writeFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { configFiles, type Daemon, daemonConfig } from '../agent/route/daemon-config.ts';
import { HoldfastError } from '../errors.ts';
import type { Host } from './host.ts';
import type { Lab } from './lab.ts';
import { address, type Family, routerEnd } from './plan.ts';

export interface RoutingOptions {
  /** The servers that have sessions. By default all. */
  readonly hosts?: readonly Host[];
  /** Their daemon. Default `bird`. */
  readonly daemon?: Daemon;
  /** With 2, they have sessions on the second network as well. Default 1. */
  readonly uplinks?: number;
  readonly bfdIntervalMs?: number;
  /** The root directory of another system, whose FRR is used instead of this machine's. */
  readonly frrRoot?: string;
}

const [routerAs, serverAs] = [64512, 64513];
const waitMs = 30_000;
/** BFD must not mistake a busy machine for a failure. */
const promptly = ['chrt', '--rr', '1'];
const daemonCommand = /^(bird |\/usr\/lib\/frr\/)/;

/** Starts the FRR below the root directory `$0`, and changes nothing there. */
const foreignFrr = `cd "$0"
  for folder in run proc dev etc/frr; do mount --rbind /$folder $folder; done
  for folder in var/lib/frr var/tmp; do mount -t tmpfs lab $folder; done
  chmod 777 run/frr
  for name in mgmtd zebra bfdd bgpd; do chroot . /usr/lib/frr/$name -d -P 0 >>/run/frr.log 2>&1 </dev/null; done
  chroot . vtysh -f ${configFiles.frr}`;

/** Returns the address that the router has in the subnet of a host. */
export const gatewayOf = (host: Host, family: Family = 4, lan = 0): string =>
  address(routerEnd(host.state.subnet), lan, family);

/** Points a static route at a server, as a provider would. */
export async function routeTo(addr: string, host: Host): Promise<void> {
  const via = host.address(0, isIPv6(addr) ? 6 : 4);
  await host.lab.router.exec(['ip', 'route', 'replace', addr, 'via', via]);
}

/** Returns the names of the servers to which the router sends the packets for an address. */
export async function nextHops(lab: Lab, addr: string): Promise<string[]> {
  const family = isIPv6(addr) ? 6 : 4;
  const route = await lab.switchExec(['ip', `-${family}`, 'route', 'show', addr]);
  return lab.hosts
    .filter((host) => [0, 1].some((lan) => route.includes(`via ${host.address(lan, family)} `)))
    .map(({ name }) => name);
}

export class LabRouting {
  readonly #lab: Lab;
  readonly #options: RoutingOptions;
  readonly #hosts: readonly Host[];
  readonly #links: readonly { readonly lan: number; readonly family: Family }[];
  readonly #socket: string;

  private constructor(lab: Lab, options: RoutingOptions) {
    this.#lab = lab;
    this.#options = options;
    this.#hosts = options.hosts ?? lab.hosts;
    this.#links = [0, 1]
      .slice(0, options.uplinks ?? 1)
      .flatMap((lan) => ([4, 6] as const).map((family) => ({ lan, family })));
    this.#socket = join(lab.dir, 'router.ctl');
  }

  /** Starts all daemons, and resolves when their sessions are established. They end with the lab. */
  static async start(lab: Lab, options: RoutingOptions = {}): Promise<LabRouting> {
    const routing = new LabRouting(lab, options);
    await routing.startRouter();
    await Promise.all(routing.#hosts.map((host) => routing.startDaemon(host)));
    await routing.established();
    return routing;
  }

  /** The router names its sessions like `s1_lan0_v4`. */
  async startRouter(): Promise<void> {
    const sessions = this.#hosts.flatMap((host) =>
      this.#links.map(
        ({ lan, family }) => `protocol bgp '${host.name}_lan${lan}_v${family}' from server {
          neighbor ${host.address(lan, family)} as ${serverAs};
          ipv${family} { import all; export none; };
        }`,
      ),
    );
    const { dir, router } = this.#lab;
    const file = join(dir, 'router.conf');
    writeFileSync(
      file,
      `router id ${router.address()};
      protocol device { scan time 1; }
      protocol kernel { merge paths on limit 64; ipv4 { export all; }; }
      protocol kernel { merge paths on limit 64; ipv6 { export all; }; }
      protocol bfd { interface "*" { interval 50 ms; multiplier 3; }; }
      template bgp server { local as ${routerAs}; passive; bfd on; error wait time 1, 1; }
      ${sessions.join('\n')}`,
    );
    await router.exec([...promptly, 'bird', '-c', file, '-s', this.#socket]);
  }

  /**
   * Starts a server's daemon with Debian's configuration and the lines of `holdfast route config`,
   * which `edit` can change. Call it again after a boot.
   */
  async startDaemon(host: Host, edit = (lines: string) => lines): Promise<void> {
    const { daemon = 'bird', bfdIntervalMs, frrRoot } = this.#options;
    const neighbours = this.#links.map(({ lan, family }) => ({
      addr: gatewayOf(host, family, lan),
      as: routerAs,
    }));
    const peering = { localAs: serverAs, neighbours, routerId: host.address(), bfdIntervalMs };
    const lines = edit(daemonConfig(daemon, peering));
    const script = `install -d -o $1 -g $1 /run/$1; mount -t tmpfs -o mode=755 lab /etc/$1`;
    await host.exec(['sh', '-ec', script, 'sh', daemon]);
    if (daemon === 'bird') {
      host.writeFile(configFiles.bird, readFileSync('/usr/share/bird2/bird.conf', 'utf8') + lines);
      await host.exec([...promptly, 'bird', '-u', 'bird', '-g', 'bird']);
      return;
    }
    if (frrRoot !== undefined) {
      host.writeFile(configFiles.frr, lines);
      await host.exec([...promptly, 'unshare', '--mount', 'sh', '-ec', foreignFrr, frrRoot]);
      return;
    }
    const enabled = readFileSync('/etc/frr/daemons', 'utf8').replace(/^(bgpd|bfdd)=no/gm, '$1=yes');
    host.writeFile('/etc/frr/daemons', enabled);
    host.writeFile('/etc/frr/vtysh.conf', 'service integrated-vtysh-config\n');
    host.writeFile(configFiles.frr, `log syslog informational\n${lines}`);
    const start = `mkdir -p /var/tmp/frr; mount -t tmpfs lab /var/tmp/frr
      /usr/lib/frr/frrinit.sh start >/run/frr.log 2>&1 </dev/null || { cat /run/frr.log; false; }`;
    await host.exec([...promptly, 'sh', '-ec', start]);
  }

  /** Signals the daemon of a server or of the router. */
  signal(host: Host, name: NodeJS.Signals): void {
    host.kill(daemonCommand, name);
  }

  async stopDaemon(host: Host): Promise<void> {
    this.signal(host, 'SIGTERM');
    const running = () => host.processes().filter(({ command }) => daemonCommand.test(command));
    await until(`the daemon of ${host.name} to end`, running, (all) => all.length === 0);
  }

  /** Gives the router's BIRD a command, such as `disable "s1_*"`. */
  async birdc(command: string): Promise<string> {
    return (await this.#lab.router.exec(['birdc', '-s', this.#socket, command])).stdout;
  }

  /** Resolves when BGP and BFD are up between the router and these servers. */
  async established(hosts = this.#hosts): Promise<void> {
    const rows = hosts.flatMap((host) =>
      this.#links.flatMap(({ lan, family }) => [
        new RegExp(`^${host.name}_lan${lan}_v${family} .*Established`, 'm'),
        new RegExp(`^${host.address(lan, family)} .* Up `, 'm'),
      ]),
    );
    await until(
      'the sessions of BGP and BFD',
      async () => (await this.birdc('show protocols')) + (await this.birdc('show bfd sessions')),
      (shown) => rows.every((row) => row.test(shown)),
    );
  }

  /** Resolves when the router sends the packets for an address to exactly these servers. */
  async routed(addr: string, names: readonly string[]): Promise<void> {
    await until(
      `${addr} to be routed to ${names.join(', ') || 'nobody'}`,
      () => nextHops(this.#lab, addr),
      (hops) => hops.toSorted().join() === names.toSorted().join(),
    );
  }
}

/** Throws HF-LAB-020. */
async function until<T>(what: string, look: () => T | Promise<T>, isDone: (seen: T) => boolean) {
  const endMs = performance.now() + waitMs;
  for (let seen = await look(); !isDone(seen); seen = await look()) {
    if (performance.now() > endMs)
      throw new HoldfastError('HF-LAB-020', { what, waitMs, last: JSON.stringify(seen) });
    await sleep(50);
  }
}
