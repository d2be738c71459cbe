/** Provides a farm in a lab for the traffic and fault tests. */
import assert from 'node:assert/strict';
import type { ModuleStatus } from '../../../src/contract/agent.ts';
import type {
  LoadGenerator,
  LoadOptions,
  LoadStats,
  SniffStats,
} from '../../../src/lab/clients.ts';
import { type ClusterTiming, LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab, type LabOptions } from '../../../src/lab/lab.ts';
import type { Family } from '../../../src/lab/plan.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { lacksForLab } from '../privileges.ts';

export const skip = lacksForLab();

/** Matches the command line of an agent on its host. */
export const agentCommand = /^\S*node \S*\/agent\.js/;
/**
 * Matches the holder and the worker of an engine. The agent also runs their program for brief checks (`--look`,
 * `--holders`), which have no control socket.
 */
export const engineCommand = /holdfast-replica .*--control /;

/** There is one module for each mode, with its own virtual IPs. Both run on the same servers. */
export const modes = ['invisible', 'directed'] as const;
export type Mode = (typeof modes)[number];

/** The groups of test/fixtures/modules/lab_farm, with the last two digits of their ports. */
const services = {
  /** Every server has power 1. Distributed by client and port. */
  spread: { tcp: 80, udp: 53 },
  /** Every server has power 1. Distributed by client. */
  sticky: { tcp: 81, udp: 54 },
  /** Powers 3, 2 and 1. UDP over IPv4 is distributed by packet identification. */
  shares: { tcp: 82, udp: 55 },
  /** Powers 4096, 64 and 1. */
  cascade: { tcp: 83, udp: 56 },
} as const;
export type Service = keyof typeof services;

const folder = 'test/fixtures/modules/lab_farm';
const place = { invisible: 1, directed: 2 } as const;

/**
 * Timeouts for tests that forbid any loss and are not about detection. By default, a stall of 80 ms may silence a
 * virtual IP, and the virtual machines on which tests run stall for longer than that.
 */
export const patientTiming = { lostCount: 20, leaseMs: 800 } as const;

export interface FarmOptions {
  readonly lab?: LabOptions;
  readonly timing?: ClusterTiming;
  readonly modes?: readonly Mode[];
  /** The names of the servers on which the modules are started at once. By default all. */
  readonly on?: readonly string[];
  /** Changes the userconfig.xml of each module. */
  readonly edit?: (xml: string) => string;
}

/** A way to send requests to a farm: the module, the protocol family and the group. */
export interface Way {
  readonly mode: Mode;
  readonly family: Family;
  readonly service?: Service;
}

export class Farm {
  readonly lab: Lab;
  readonly cluster: LabCluster;
  readonly modes: readonly Mode[];

  private constructor(lab: Lab, cluster: LabCluster, used: readonly Mode[]) {
    this.lab = lab;
    this.cluster = cluster;
    this.modes = used;
  }

  /**
   * Builds the lab and the cluster, and installs and starts the modules. Resolves when all of them
   * are serving.
   */
  static async up(options: FarmOptions = {}): Promise<Farm> {
    const lab = await Lab.up({ hosts: 3, ...options.lab });
    try {
      const cluster = await LabCluster.start(lab, options.timing);
      const farm = new Farm(lab, cluster, options.modes ?? modes);
      for (const mode of farm.modes) {
        const macros = {
          VIP4: farm.vip(mode, 4),
          VIP6: farm.vip(mode, 6),
          TYPE: `vmac_${mode}`,
          PORTS: String(place[mode]),
          TOOL: toolPath(),
        };
        await cluster.install(mode, folder, (xml) => setMacros(options.edit?.(xml) ?? xml, macros));
      }
      await farm.members(options.on ?? cluster.hosts.map(({ name }) => name));
      return farm;
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  async down(): Promise<void> {
    await this.lab.down();
  }

  host(name: string): Host {
    return this.lab.host(name);
  }

  vip(mode: Mode, family: Family): string {
    return this.lab.vip(place[mode], family);
  }

  port(mode: Mode, service: Service, proto: 'tcp' | 'udp'): number {
    return Number(`${place[mode]}${services[service][proto]}`);
  }

  /**
   * Starts the modules on these servers and stops them on all others. Resolves when the farm has
   * these members.
   */
  async members(names: readonly string[]): Promise<void> {
    await Promise.all(
      this.cluster.hosts
        .filter((host) => host.isOn)
        .map(async (host) => {
          const verb = names.includes(host.name) ? 'start' : 'stop';
          for (const mode of this.modes) await this.cluster.client(host).command(mode, verb);
        }),
    );
    await this.settled(names);
  }

  /** Resolves when these servers are the members and every bucket has an owner. */
  async settled(names: readonly string[]): Promise<void> {
    const hosts = names.map((name) => this.host(name));
    for (const mode of this.modes) await this.cluster.settled(mode, hosts);
  }

  /** Returns how many echo requests a host's kernel has answered since the host was powered on. */
  async echoes(host: Host, family: Family): Promise<number> {
    const file = family === 4 ? '/proc/net/snmp' : '/proc/net/snmp6';
    const { stdout } = await host.exec(['cat', file]);
    if (family === 6) return Number(/^Icmp6OutEchoReplies\s+(\d+)/m.exec(stdout)?.[1]);
    const [names, values] = stdout
      .split('\n')
      .filter((line) => line.startsWith('Icmp:'))
      .map((line) => line.split(' '));
    return Number(values?.[names?.indexOf('OutEchoReps') ?? -1]);
  }

  /** Waits until the servers own these numbers of buckets in a group of every module. */
  async owned(service: Service, buckets: Readonly<Record<string, number>>): Promise<void> {
    const hosts = Object.keys(buckets).map((name) => this.host(name));
    for (const mode of this.modes) {
      await this.cluster.until(
        `${service} of ${mode} to be shared ${JSON.stringify(buckets)}`,
        (statuses) =>
          statuses.every(({ node, modules }) => {
            const groups = modules.find(({ name }) => name === mode)?.farm?.groups;
            return (groups?.find(({ name }) => name === service)?.buckets ?? 0) === buckets[node];
          }),
        hosts.filter((host) => host.isOn),
      );
    }
  }

  /**
   * Returns the server to which clients send packets for a virtual IP, according to their neighbour
   * table.
   */
  async director(way: Way): Promise<string | null> {
    const [clients] = this.lab.clients;
    const argv = ['ip', 'neigh', 'show', this.vip(way.mode, way.family)];
    const stdout = (await clients?.exec(argv))?.stdout ?? '';
    const mac = /lladdr (\S+)/.exec(stdout)?.[1];
    return this.lab.hosts.find((host) => host.mac() === mac)?.name ?? null;
  }

  /** Returns the start time of each agent. A different time means that an agent has restarted. */
  async agents(): Promise<readonly string[]> {
    const hosts = this.cluster.hosts.filter((host) => host.isOn);
    const statuses = await onAll(hosts, (host) => this.cluster.client(host).status());
    return statuses.map(({ node, startedWallMs }) => `${node} since ${startedWallMs}`);
  }

  async status(mode: Mode, name: string): Promise<ModuleStatus> {
    return this.cluster.client(this.host(name)).module(mode);
  }

  /**
   * Starts clients. By default, there are 100, which send a request every 500 ms and give up after
   * 2 s.
   */
  load(
    kind: LoadOptions['kind'],
    way: Way,
    options: Partial<LoadOptions> = {},
  ): Promise<LoadGenerator> {
    const proto = kind === 'udp' ? 'udp' : 'tcp';
    return this.lab.load({
      kind,
      server: this.vip(way.mode, way.family),
      port: this.port(way.mode, way.service ?? 'spread', proto),
      count: 100,
      intervalMs: 500,
      ...(kind === 'keep' ? {} : { timeoutMs: 2000 }),
      ...options,
    });
  }
}

/** Returns each mode combined with each protocol family. */
export function waysOf(used: readonly Mode[] = modes): readonly Way[] {
  return used.flatMap((mode) => ([4, 6] as const).map((family) => ({ mode, family })));
}

/** Does `work` for all items at the same time and returns all results. */
export function onAll<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  return Promise.all(items.map(work));
}

/** Waits for this many answers, and then until no request is open. Returns the figures. */
export async function settledStats(load: LoadGenerator, answers: number): Promise<LoadStats> {
  await load.until((stats) => stats.answers >= answers, 60_000);
  await load.pause();
  return load.until(({ waiting }) => waiting === 0, 20_000);
}

/**
 * Repeats `look` until it returns a value; null means not yet. After timeoutMs, fails with the
 * reports of the servers.
 */
export async function eventually<T>(
  what: string,
  look: () => Promise<T | null>,
  timeoutMs = 30_000,
): Promise<T> {
  const end = performance.now() + timeoutMs;
  for (;;) {
    const found = await look();
    if (found !== null) return found;
    if (performance.now() > end) {
      const story = (await LabCluster.newest?.story().catch(String)) ?? '';
      assert.fail(`not within ${timeoutMs} ms: ${what}\n${story}`);
    }
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

/**
 * Waits until every client has been answered once more. On failure, the error contains what the
 * kernels know about a client without an answer: the sockets of its address, and where the clients
 * send their packets.
 */
export async function everybody(load: LoadGenerator): Promise<void> {
  const { atUs } = await load.stats();
  const waiting = async () =>
    (await load.clients()).filter(({ lastAnswerUs }) => lastAnswerUs <= atUs);
  const look = async (): Promise<true | null> => ((await waiting()).length === 0 ? true : null);
  await eventually('an answer to every client', look).catch(async (cause: unknown) => {
    const clients = await waiting();
    const lab = LabCluster.newest?.lab;
    const script = `ss -tanoie | grep -F -A1 '${clients[0]?.addr}'; ip neigh`;
    const hosts = [...(lab?.clients ?? []), ...(lab?.hosts ?? []).filter(({ isOn }) => isOn)];
    const known = await onAll(hosts, async (host) => {
      const { stdout } = await host.exec(['sh', '-c', script], { check: false });
      return `-- ${host.name}\n${stdout}`;
    });
    const story = [String(cause), `${clients.length} wait`, JSON.stringify(clients[0]), ...known];
    throw new Error(story.join('\n'), { cause });
  });
}

/** Ends clients and returns their last figures. */
export function stopAll(loads: readonly LoadGenerator[]): Promise<LoadStats[]> {
  return onAll(loads, (load) => load.stop());
}

/**
 * Checks that no connection was closed and no request was answered twice. This must hold while all
 * servers work properly.
 */
export function assertUnharmed(stats: LoadStats, where = ''): void {
  const { resets, refused, closed, unreachable, doubles, localErrors } = stats;
  assert.deepEqual(
    { resets, refused, closed, unreachable, doubles, localErrors },
    { resets: 0, refused: 0, closed: 0, unreachable: 0, doubles: 0, localErrors: 0 },
    `${where} ${JSON.stringify(stats)}`,
  );
}

/** Checks the network traffic: no SYN was answered by two servers, and the capture is complete. */
export function assertSingle(seen: SniffStats): void {
  assert.deepEqual(
    { doubles: seen.doubles, forgotten: seen.forgotten, lost: seen.lost },
    { doubles: 0, forgotten: 0, lost: 0 },
    JSON.stringify(seen),
  );
}

/**
 * Checks that the answers are distributed like the buckets. Each request falls into a random
 * bucket, so the number of a server's answers has a binomial distribution. It deviates by more than
 * 6 standard deviations only once in 10^9 runs.
 */
export function assertShares(stats: LoadStats, owned: Readonly<Record<string, number>>): void {
  const total = Object.values(owned).reduce((sum, count) => sum + count, 0);
  for (const [name, count] of Object.entries(owned)) {
    const share = count / total;
    const bound = 6 * Math.sqrt(stats.answers * share * (1 - share));
    const answers = stats.servers[name] ?? 0;
    const where = `${name}: ${answers} of ${stats.answers}, by its share ${share * stats.answers}`;
    assert.ok(Math.abs(answers - share * stats.answers) <= bound + 1, where);
    if (count === 0) assert.equal(answers, 0, where);
  }
}
