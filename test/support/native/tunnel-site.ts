/**
 * Two servers in two subnets, with real filters and tunnels but without agents. This process is
 * their router and their client. It sends everything to server 0, and server 1 owns all buckets.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { toolPath } from '../../../src/lab/tool.ts';
import { loadFilterAddon } from '../../../src/native/filter.ts';
import type { TunnelKey } from '../../../src/native/tunnel.ts';
import { here, shell } from './filter-pair.ts';

export const vips = { 4: '10.9.0.100', 6: 'fd09::100' } as const;
export const ends = [
  { 4: '10.1.0.1', 6: 'fd10::1' },
  { 4: '10.1.1.1', 6: 'fd11::1' },
] as const;
/** The router's addresses in the subnet of server 0. */
export const router = { 4: '10.1.0.2', 6: 'fd10::2' } as const;
/** Both servers have it, which is legal in different subnets. */
export const serverMac = '02:00:00:00:00:01';
export const echoPort = 7;

export interface EndOrder {
  /** `start` replaces the agent. Each verb ends with a round of upkeep. */
  readonly verb: 'start' | 'upkeep' | 'stop';
  readonly underlay?: 4 | 6;
  readonly owner?: number;
  /** Until the next order, the other server is not in the cluster. */
  readonly isAlone?: boolean;
}

interface EndAnswer {
  readonly mended: readonly string[];
  readonly failure: string | null;
  readonly key: TunnelKey;
}

export class TunnelSite {
  readonly #children: readonly [ChildProcess, ChildProcess];

  /** Moves this process into a sandbox, which is possible only once. */
  constructor() {
    loadFilterAddon().sandbox();
    shell(`mount -t tmpfs site /run; sysctl net.ipv6.conf.default.accept_dad=0
      sysctl net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
      sysctl net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0`);
    this.#children = [this.#add(0), this.#add(1)];
    shell(`ip route add ${vips[4]} via ${ends[0][4]}; ip route add ${vips[6]} via ${ends[0][6]}`);
  }

  #add(n: 0 | 1): ChildProcess {
    shell(`set -e; ip netns add end${n}
      ip link add to${n} up type veth peer name eth0 address ${serverMac} netns end${n}
      ip addr add 10.1.${n}.2/24 dev to${n}; ip addr add fd1${n}::2/64 dev to${n} nodad`);
    this.shell(
      n,
      `sysctl net.ipv4.conf.eth0.rp_filter=1 net.ipv6.conf.eth0.accept_dad=0
      ip link set lo up; ip link set eth0 up
      ip addr add ${ends[n][4]}/24 dev eth0; ip addr add ${ends[n][6]}/64 dev eth0 nodad
      ip route add default via 10.1.${n}.2; ip route add default via fd1${n}::2`,
    );
    const argv = [`--net=/run/netns/end${n}`, process.execPath, here('tunnel-end.js'), String(n)];
    return spawn('nsenter', argv, { stdio: ['ignore', 1, 2, 'ipc'], serialization: 'advanced' });
  }

  shell(n: 0 | 1, script: string): string {
    return shell(`nsenter --net=/run/netns/end${n} sh -e <<'END'\n${script}\nEND`);
  }

  /** From now on, the cables carry single segments with checksums. Each start switches GRO on. */
  endOffloads(): void {
    const command = `${toolPath()} device $$:$(cut -d' ' -f22 /proc/$$/stat) offloads-off`;
    shell(`${command} to0 to1`);
    for (const n of [0, 1] as const) this.shell(n, `${command} eth0`);
  }

  /** Returns a counter of a server's kernel, by the name that `nstat` has for it. */
  counter(n: 0 | 1, name: string): number {
    return Number(/ (\d+) /.exec(this.shell(n, `nstat -asz ${name}`))?.[1]);
  }

  async order(n: 0 | 1, order: EndOrder): Promise<EndAnswer> {
    const answer = once(this.#children[n], 'message', { signal: AbortSignal.timeout(60_000) });
    this.#children[n].send(order);
    return ((await answer) as [EndAnswer])[0];
  }

  async start(options: Omit<EndOrder, 'verb'> = {}): Promise<TunnelKey> {
    const order = { verb: 'start', ...options } as const;
    const both = await Promise.all([this.order(0, order), this.order(1, order)]);
    for (const { failure } of both) if (failure !== null) throw new Error(failure);
    return both[0].key;
  }

  close(): void {
    for (const child of this.#children) child.kill();
  }
}
