/** Provides the clients, checks and waits that the fault tests share. */
import assert from 'node:assert/strict';
import type { NodeStatus } from '../../../src/contract/agent.ts';
import type { LoadGenerator, LoadStats, Sniffer, SniffStats } from '../../../src/lab/clients.ts';
import type { Host } from '../../../src/lab/host.ts';
import { type ProcessId, signal, until } from '../../../src/lab/tool.ts';
import { Inconclusive } from '../inconclusive.ts';
import { agentCommand, assertSingle, type Farm } from './support.ts';

/**
 * The longest time from a server's last heartbeat until it must be silent, with the default timing.
 */
export const silentMs = 150 + 50;

/** The time limit for everything that is expected to happen, even on a busy machine. */
const waitMs = 30_000;

/**
 * What all clients saw since the last mark, and what the network traffic showed about their
 * servers.
 */
export interface Phase {
  readonly answers: number;
  readonly timeouts: number;
  /** Resets, refused and closed connections, and unreachable servers. */
  readonly breaks: number;
  readonly doubles: number;
  readonly waiting: number;
  readonly longestGapUs: number;
  /** Whether clients that report a timeout have themselves stood still for more than half of it. */
  readonly wereClientsLate: boolean;
  readonly servers: Readonly<Record<string, number>>;
  readonly seen: SniffStats;
}

const sum = (all: readonly LoadStats[], pick: (stats: LoadStats) => number) =>
  all.reduce((total, stats) => total + pick(stats), 0);

function phaseOf(all: readonly LoadStats[], seen: SniffStats, timeoutMs: number): Phase {
  const servers: Record<string, number> = {};
  for (const stats of all) {
    for (const [name, count] of Object.entries(stats.servers)) {
      if (count > 0) servers[name] = (servers[name] ?? 0) + count;
    }
  }
  const timedOut = all.filter(({ timeouts }) => timeouts > 0);
  return {
    answers: sum(all, ({ answers }) => answers),
    timeouts: sum(all, ({ timeouts }) => timeouts),
    breaks: sum(all, (s) => s.resets + s.refused + s.closed + s.unreachable + s.localErrors),
    doubles: sum(all, ({ doubles }) => doubles),
    waiting: sum(all, ({ waiting }) => waiting),
    longestGapUs: Math.max(...all.map(({ longestGapUs }) => longestGapUs)),
    wereClientsLate:
      timedOut.length > 0 &&
      timedOut.every(({ worstTickUs }) => worstTickUs / 1000 > timeoutMs / 2),
    servers,
    seen,
  };
}

/** Asserts that no request has timed out. A client that stood still gives up even a request that was answered. */
export function assertNoTimeouts(phase: Phase): void {
  const figures = JSON.stringify(phase);
  if (phase.wereClientsLate) throw new Inconclusive('the clients stood still', figures);
  assert.equal(phase.timeouts, 0, figures);
}

/** Asserts that no connection has broken, and that no request has timed out. */
export function assertAllAnswered(phase: Phase): void {
  assert.equal(phase.breaks, 0, JSON.stringify(phase));
  assertNoTimeouts(phase);
}

/**
 * TCP and UDP clients of each module in one client namespace: one kind uses IPv4 and the other
 * IPv6. There are 40 clients of each kind, which send two requests per second.
 */
export class Traffic {
  static readonly #running = new Set<Traffic>();
  readonly #loads: readonly LoadGenerator[];
  readonly #sniffer: Sniffer;
  readonly #timeoutMs: number;

  private constructor(loads: readonly LoadGenerator[], sniffer: Sniffer, timeoutMs: number) {
    this.#loads = loads;
    this.#sniffer = sniffer;
    this.#timeoutMs = timeoutMs;
  }

  static async start(
    farm: Farm,
    options: { readonly timeoutMs: number; readonly clients?: string },
  ): Promise<Traffic> {
    const sniffer = await farm.lab.sniff(options.clients);
    const loads = await Promise.all(
      farm.modes.flatMap((mode) =>
        (['tcp', 'udp'] as const).map((kind) => {
          const family = (mode === 'invisible') === (kind === 'tcp') ? 4 : 6;
          const first = kind === 'tcp' ? 0 : 500;
          return farm.load(kind, { mode, family }, { count: 40, first, ...options });
        }),
      ),
    );
    const traffic = new Traffic(loads, sniffer, options.timeoutMs);
    Traffic.#running.add(traffic);
    await traffic.healthy();
    return traffic;
  }

  /** Ends a phase and returns its figures. Checks that no client was answered twice in it. */
  async mark(): Promise<Phase> {
    const all = await Promise.all(this.#loads.map((load) => load.mark('phase')));
    const phase = phaseOf(all, await this.#sniffer.mark(), this.#timeoutMs);
    assertSingle(phase.seen);
    assert.equal(phase.doubles, 0, JSON.stringify(phase));
    return phase;
  }

  /** Begins a new phase and discards the previous figures. */
  async settle(): Promise<void> {
    await Promise.all([...this.#loads.map((load) => load.mark('phase')), this.#sniffer.mark()]);
  }

  /**
   * Begins a phase with a fault. Returns when the fault has taken effect, in microseconds of
   * CLOCK_BOOTTIME.
   */
  async strike(fault: () => unknown): Promise<number> {
    await this.mark();
    await fault();
    return (await this.#sniffer.stats()).atUs;
  }

  /** Returns the current figures of the network capture. */
  seen(): Promise<SniffStats> {
    return this.#sniffer.stats();
  }

  /** Waits until every client has been answered twice in succession without a failed try. */
  async healthy(): Promise<void> {
    await Promise.all(this.#loads.map((load) => steady(load)));
  }

  /** Ends all clients. */
  static async stop(): Promise<void> {
    const tools = [...Traffic.#running].flatMap((traffic) => [...traffic.#loads, traffic.#sniffer]);
    Traffic.#running.clear();
    await Promise.all(tools.map((tool) => tool.stop()));
  }
}

async function steady(load: LoadGenerator): Promise<void> {
  const clients = load.options.count ?? 1000;
  let from = await load.stats();
  const whole = (stats: LoadStats) => {
    // Another caller has set a mark, or a try has failed, so counting starts again.
    if (stats.answers < from.answers || stats.timeouts !== from.timeouts) from = stats;
    return stats.answers - from.answers >= 3 * clients;
  };
  await load.until(whole, waitMs);
}

/**
 * Returns the agent's process on a host, and all of Holdfast's processes there, beginning with
 * holdfastd.
 */
export function processesOf(host: Host): { agent: ProcessId | null; all: readonly ProcessId[] } {
  const known = host.processes();
  const agent = known.find(({ command }) => agentCommand.test(command));
  const keeper = known.find(({ command }) => /^\S*\/holdfastd /.test(command));
  const all = [keeper, agent].flatMap((found) => (found === undefined ? [] : [found.id]));
  return { agent: agent?.id ?? null, all };
}

/** Kills the running agent, or the next one that starts. */
export async function killAgent(host: Host): Promise<void> {
  const killed = await until(() => {
    const { agent } = processesOf(host);
    return agent !== null && signal(agent, 'SIGKILL');
  }, waitMs);
  assert.ok(killed, `no agent came up on ${host.name}`);
}

/** Waits until the agents of these hosts report all modules as Ready. */
export function ready(farm: Farm, names: readonly string[]): Promise<void> {
  return farm.cluster.until(
    `${names.join()} to be Ready`,
    (statuses) =>
      statuses.every(({ modules }) =>
        modules.every(({ state, readiness }) => state === 'UP' && readiness === 'Ready'),
      ),
    names.map((name) => farm.host(name)),
  );
}

/** The numbers of the current views, by module. */
export type Epochs = Readonly<Record<string, number>>;

function epochsOf(status: NodeStatus): Epochs {
  return Object.fromEntries(status.modules.map(({ name, farm }) => [name, farm?.viewEpoch ?? 0]));
}

/**
 * Waits until the farm is stable: it has these members, each with its share, all agents are
 * connected, and no buckets are held for old connections. Returns the epochs, which then stay the
 * same unless something happens.
 */
export async function calm(farm: Farm, names: readonly string[]): Promise<Epochs> {
  const hosts = names.map((name) => farm.host(name));
  await farm.settled(names);
  let epochs: Epochs = {};
  await farm.cluster.until(
    'no bucket to be held',
    (statuses) => {
      epochs = epochsOf(statuses[0] as NodeStatus);
      return statuses.every(
        (status) =>
          JSON.stringify(epochsOf(status)) === JSON.stringify(epochs) &&
          status.modules.every(({ farm: it }) =>
            it?.groups.every(({ buckets, holding }) => buckets > 0 && holding === 0),
          ) &&
          status.peers.every((peer) => !names.includes(peer.node) || peer.connected),
      );
    },
    hosts,
  );
  return epochs;
}

/** Returns the epochs of the current views on a host. */
export async function epochsAt(farm: Farm, name: string): Promise<Epochs> {
  return epochsOf(await farm.cluster.client(farm.host(name)).status());
}

/** Waits until an alert on a host is raised or has ended. */
export function alerted(farm: Farm, name: string, id: RegExp, raised = true): Promise<void> {
  return farm.cluster.until(
    `alert ${id} of ${name} to ${raised ? 'be raised' : 'end'}`,
    ([status]) => status?.alerts.some((alert) => id.test(alert.id)) === raised,
    [farm.host(name)],
  );
}

/**
 * Returns the time from a given moment to the server's last answer, in ms. It is negative if that
 * answer came earlier, or if there was none.
 */
export function lastAnswerMs(seen: SniffStats, host: Host, sinceUs: number): number {
  const last = seen.lastUsByMac[host.mac()];
  return last === undefined ? Number.NEGATIVE_INFINITY : (last - sinceUs) / 1000;
}
