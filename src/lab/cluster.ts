/**
 * Runs a real cluster in a lab. Its agents boot from prepared keys and a prepared cluster.xml, and modules are installed
 * through the API.
 */
import { readFileSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { type AgentClient, connectAgent } from '../client/client.ts';
import type { ClusterConfig } from '../config/model.ts';
import { HoldfastError } from '../errors.ts';
import type { NodeStatus } from '../contract/agent.ts';
import { packageFolder } from '../module/package.ts';
import { packageRoot } from '../system/version.ts';
import type { AgentOptions, Host, HostProcess } from './host.ts';
import type { Lab } from './lab.ts';
import { within } from '../system/time-limit.ts';

/** The timing of heartbeats, and the arbiter. What is not set has the defaults of the product. */
export type ClusterTiming = Partial<
  Pick<
    ClusterConfig,
    'heartbeatMs' | 'lostCount' | 'askMs' | 'leaseMs' | 'agentDeadlineMs' | 'arbiter'
  >
>;

/** How long the cluster may take to reach a state on a busy machine. */
const waitMs = 30_000;
/** How long a server may take to report its events after a test has failed. */
const storyMs = 5_000;

/**
 * Returns the pause between two rounds of questions to the agents. Each status describes all servers, so frequent
 * questions to a large cluster would use up the processors that its agents share.
 */
const pauseMs = (hosts: number): number => (hosts <= 4 ? 20 : 4 * hosts ** 2);

export class LabCluster {
  /**
   * The newest cluster that this process started. A test that timed out can ask it for the reason.
   */
  static newest: LabCluster | null = null;

  readonly lab: Lab;
  readonly hosts: readonly Host[];
  /** The holdfastd process of each host, by name. */
  readonly daemons = new Map<string, HostProcess>();
  readonly #agent: AgentOptions;

  private constructor(lab: Lab, hosts: readonly Host[], agent: AgentOptions) {
    this.lab = lab;
    this.hosts = hosts;
    this.#agent = agent;
  }

  /**
   * Creates a cluster on the named hosts (all hosts of the lab by default) and starts an agent on
   * each.
   */
  static async start(
    lab: Lab,
    timing: ClusterTiming = {},
    names: readonly string[] = lab.summary().hosts.map(({ name }) => name),
    agent: AgentOptions = {},
  ): Promise<LabCluster> {
    const cluster = new LabCluster(
      lab,
      names.map((name) => lab.host(name)),
      agent,
    );
    LabCluster.newest = cluster;
    // It is loaded only here, so that the other commands of the lab start sooner.
    const { prepareCluster } = await import('./prepared.ts');
    await prepareCluster(cluster.hosts, timing);
    await Promise.all(cluster.hosts.map((host) => cluster.startAgent(host)));
    await cluster.connected();
    return cluster;
  }

  /** Creates a cluster of many hosts. Each agent has a session of its own. */
  static startLarge(lab: Lab, timing: ClusterTiming = {}): Promise<LabCluster> {
    return LabCluster.start(lab, timing, undefined, { ownSession: true });
  }

  /** Stands for a cluster that the caller sets up on these hosts. */
  static of(lab: Lab, hosts: readonly Host[]): LabCluster {
    LabCluster.newest = new LabCluster(lab, hosts, {});
    return LabCluster.newest;
  }

  /** Resolves when all nodes hear each other, and their agents are connected. */
  connected(): Promise<void> {
    return this.until('all nodes to reach each other', (statuses) =>
      statuses.every(({ peers }) =>
        peers.every((peer) => peer.connected && (peer.reach === 'both' || peer.reach === 'self')),
      ),
    );
  }

  async startAgent(host: Host): Promise<void> {
    this.daemons.set(host.name, await host.startAgent(this.#agent));
  }

  /** Runs the `holdfast` command on a host. Rejects if it fails. */
  async cli(host: Host, words: readonly string[]): Promise<string> {
    const program = join(packageRoot, 'dist/programs/holdfast.js');
    return (await host.exec([process.execPath, program, ...words])).stdout;
  }

  client(host: Host): AgentClient {
    return connectAgent({ socketPath: host.agentSocket });
  }

  /**
   * Installs a module folder on hosts under a given name, after setting macros in its
   * userconfig.xml or editing it as a whole. A relative path starts at Holdfast's own folder.
   */
  async install(
    name: string,
    folder: string,
    edit: Readonly<Record<string, string>> | ((xml: string) => string),
    hosts: readonly Host[] = this.hosts,
  ): Promise<void> {
    const path = isAbsolute(folder) ? folder : join(packageRoot, folder);
    const archive = await packageFolder(name, path);
    const shipped = readFileSync(join(path, 'conf/userconfig.xml'), 'utf8');
    const xml = typeof edit === 'function' ? edit(shipped) : setMacros(shipped, edit);
    for (const host of hosts) {
      await this.client(host).installModule(name, archive, true);
      await this.client(host).applyConfig(name, xml);
    }
  }

  /** Starts a module on hosts. Resolves when it is Ready on all of them. */
  async startModule(name: string, hosts: readonly Host[] = this.hosts): Promise<void> {
    await Promise.all(hosts.map((host) => this.client(host).command(name, 'start')));
  }

  /**
   * Resolves when all of the given hosts report the same members, every bucket has one owner, and
   * each serving member owns buckets.
   */
  async settled(module: string, members: readonly Host[]): Promise<void> {
    const names = members
      .map((host) => host.name)
      .sort()
      .join();
    await this.until(
      `${module} to settle on ${names}`,
      (statuses) => {
        const farms = statuses.map(
          (status) => status.modules.find((entry) => entry.name === module)?.farm ?? null,
        );
        const epochs = new Set(farms.map((farm) => farm?.viewEpoch));
        const groups = farms[0]?.groups.length ?? 0;
        const isWhole = Array.from({ length: groups }, (_, index) =>
          farms.reduce((sum, farm) => sum + (farm?.groups[index]?.buckets ?? 0), 0),
        ).every((sum) => sum === 4096);
        // A server that has just joined gets its buckets in a separate, later view.
        const isShared = farms.every(
          (farm) =>
            farm === null ||
            farm.draining ||
            !farm.serving ||
            farm.groups.every(({ power, buckets }) => power === 0 || buckets > 0),
        );
        return (
          epochs.size === 1 &&
          isWhole &&
          isShared &&
          farms.every((farm) => farm !== null && farm.members.toSorted().join() === names)
        );
      },
      members,
    );
  }

  /**
   * Waits until the statuses of the agents fulfil a condition. Throws HF-LAB-020 with the last
   * statuses.
   */
  async until(
    what: string,
    isDone: (statuses: readonly NodeStatus[]) => boolean,
    hosts: readonly Host[] = this.hosts,
    limitMs = waitMs,
  ): Promise<void> {
    const end = performance.now() + limitMs;
    for (;;) {
      const answers = await Promise.allSettled(hosts.map((host) => this.client(host).status()));
      const statuses = answers.flatMap((answer) =>
        answer.status === 'fulfilled' ? [answer.value] : [],
      );
      if (statuses.length === hosts.length && isDone(statuses)) return;
      if (performance.now() > end) {
        const last = `${JSON.stringify(statuses)}\n${await this.story()}`;
        throw new HoldfastError('HF-LAB-020', { what, waitMs: limitMs, last });
      }
      await new Promise((resolve) => setTimeout(resolve, pauseMs(hosts.length)));
    }
  }

  /**
   * Describes each server for a failed test: its modules with the reasons for their states, its
   * events, and the end of its agent's log.
   */
  async story(): Promise<string> {
    const told = await Promise.all(
      this.hosts.map(async (host) => {
        const told = this.#told(host).catch((error: unknown) => [String(error)]);
        const said = await within(storyMs, told, () => [`Error: no answer within ${storyMs} ms`]);
        return [`-- ${host.name}`, ...said, host.agentSaid()].join('\n');
      }),
    );
    return told.join('\n');
  }

  async #told(host: Host): Promise<readonly string[]> {
    if (!host.isOn) return ['is off'];
    const client = this.client(host);
    const { modules, alerts } = await client.status();
    const states = modules.map(({ name, state, readiness }) => `${name} ${state} ${readiness}`);
    const why = await Promise.all(modules.map(({ name }) => client.why(name)));
    const events = await client.events({ limit: 100 });
    return [
      ...states,
      ...why.flat(),
      ...alerts.map((alert) => JSON.stringify(alert)),
      ...events.map(({ bootMs, module, text, data }) =>
        [Math.round(bootMs), module ?? '', text, JSON.stringify(data)].join(' '),
      ),
    ];
  }
}

/** Sets the values of `<macro name= value=>` in a userconfig.xml. */
export function setMacros(xml: string, values: Readonly<Record<string, string>>): string {
  return Object.entries(values).reduce(
    (text, [name, value]) =>
      text.replace(new RegExp(`(<macro name="${name}" value=")[^"]*`), `$1${value}`),
    xml,
  );
}
