/** A server with two network cards in one network, and a light module whose addresses move between them. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { CardsStatus } from '../../../src/contract/agent.ts';
import { bridgeName } from '../../../src/lab/build.ts';
import type { LoadGenerator, LoadStats } from '../../../src/lab/clients.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { pidOf, toolPath } from '../../../src/lab/tool.ts';
import { eventually } from './support.ts';

export const module = 'web';
export const port = 8080;
/** The ports of the switch, by the card at the other end of the cable. */
const ports = { eth0: 'h1l0', eth1: 'second' } as const;
export type CardName = keyof typeof ports;

const configFor = (vips: readonly string[]): string => `<safe><service mode="light" boot="off">
  <ready kind="tcp" port="${port}" interval="100ms"/>
  <vip><interface_list><interface name="eth0, eth1"><real_interface>
    ${vips.map((vip) => `<virtual_addr addr="${vip}"/>`).join('')}
  </real_interface></interface></interface_list></vip>
  <user><var name="TOOL" value="${toolPath()}"/><var name="TCP" value="${port}"/>
  <var name="UDP" value="${port}"/></user></service></safe>`;

export class TwoCards {
  readonly lab: Lab;
  readonly cluster: LabCluster;
  readonly host: Host;
  readonly vips: readonly [string, string];

  /** Clients with open connections to each address, once `start` has been called. */
  loads: readonly LoadGenerator[] = [];
  #former = '';

  private constructor(lab: Lab, cluster: LabCluster, host: Host) {
    this.lab = lab;
    this.cluster = cluster;
    this.host = host;
    this.vips = [lab.vip(1, 4), lab.vip(1, 6)];
  }

  /** Builds the lab, and installs the module. */
  static async up(): Promise<TwoCards> {
    const lab = await Lab.up({ hosts: 1 });
    try {
      const host = lab.host('s1');
      await plugSecond(lab);
      // As on many servers: packets are dropped unless the answer would leave by the same card.
      await host.exec(['sh', '-c', 'echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter']);
      const clients = lab.host('clients');
      for (const family of [4, 6] as const) {
        const route = ['route', 'add', 'default', 'via', clients.address(0, family)];
        await host.exec(['ip', `-${family}`, ...route, 'dev', 'eth0']);
      }
      const cluster = await LabCluster.start(lab);
      const two = new TwoCards(lab, cluster, host);
      await cluster.install(module, 'test/fixtures/modules/lab_farm', () => configFor(two.vips));
      return two;
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  /** Plugs the cable of a card in, or pulls it out. */
  async cable(card: CardName, on: boolean): Promise<void> {
    await this.lab.switchExec(['ip', 'link', 'set', ports[card], on ? 'up' : 'down']);
  }

  /** Sets whether frames pass between a card and the clients, who are also the gateway. Its link stays up. */
  async deliver(card: CardName, on: boolean): Promise<void> {
    const isolate = (port: string, isOn: boolean) =>
      this.lab.switchExec(['bridge', 'link', 'set', 'dev', port, 'isolated', isOn ? 'on' : 'off']);
    // Isolated ports reach only those that are not.
    await isolate('c0l0', true);
    await isolate(ports[card], !on);
  }

  async cards(): Promise<CardsStatus | undefined> {
    const { modules } = await this.cluster.client(this.host).status();
    return modules.find(({ name }) => name === module)?.cards?.[0];
  }

  async isOn(card: CardName): Promise<void> {
    await this.cluster.until(
      `the addresses to be on ${card}`,
      ([status]) => status?.modules.some(({ cards }) => cards?.[0]?.device === card) === true,
    );
  }

  /** Returns the cards to which the addresses have moved, in this order. */
  async moves(): Promise<readonly unknown[]> {
    const events = await this.cluster.client(this.host).events({ module, limit: 1000 });
    return events.flatMap(({ data }) =>
      'reason' in data && data['from'] !== data['device'] ? [data['device']] : [],
    );
  }

  /** Starts the module and its clients. */
  async start(): Promise<void> {
    this.#former = await this.traces();
    await this.cluster.startModule(module);
    await eventually('both cards to have a link', async () => {
      const cards = (await this.cards())?.cards;
      return cards?.every(({ link }) => link) === true ? true : null;
    });
    this.loads = await Promise.all(
      this.vips.map((server) =>
        this.lab.load({ kind: 'keep', server, port, count: 50, intervalMs: 10 }),
      ),
    );
    for (const load of this.loads) await load.until(({ answers }) => answers >= 200, 20_000);
    for (const load of this.loads) await load.mark('start');
  }

  /** Stops the module, and asserts that the server is as it was before. */
  async stop(): Promise<void> {
    for (const load of this.loads) await load.stop();
    await this.cable('eth0', true);
    await this.cluster.client(this.host).command(module, 'stop');
    assert.equal(await this.traces(), this.#former);
    assert.deepEqual((await this.cluster.client(this.host).status()).alerts, []);
  }

  /** Returns everything that the module may change on the server. */
  traces(): Promise<string> {
    return this.sh(`cd /proc/sys/net; grep . ipv4/conf/eth[01]/arp_* ipv4/conf/eth[01]/rp_filter
      grep . ipv6/conf/eth1/accept_ra; ip link show eth1 | grep -o '<.*>'
      ip -4 rule; ip -6 rule; ip -o addr | sed 's/^[0-9]*//' | grep -v 'inet6 fe80'
      ip route show table all; ip -6 route show table all | grep -v 'f[ef][80]0::'`);
  }

  /** Asserts that no connection has ended since the last call, and prints how long clients have waited. */
  async isAlive(t: TestContext, what: string): Promise<void> {
    for (const load of this.loads) {
      const isAnswered = ({ waiting, oldestWaitUs }: LoadStats): boolean =>
        waiting === 0 || oldestWaitUs < 50_000;
      await load.until(isAnswered, 20_000);
      const { resets, closed, refused, answers, longestGapUs } = await load.mark(what);
      assert.deepEqual({ resets, closed, refused }, { resets: 0, closed: 0, refused: 0 });
      assert.ok(answers > 0);
      const waitMs = Math.round(longestGapUs / 1000);
      t.diagnostic(`${what}: clients of ${load.options.server} waited for up to ${waitMs} ms`);
    }
  }

  async sh(command: string): Promise<string> {
    return (await this.host.exec(['sh', '-c', command])).stdout.trim();
  }
}

/** Gives the server a second card, which is off, as Linux leaves it. */
export async function plugSecond(lab: Lab): Promise<void> {
  const far = ['peer', 'name', 'eth1', 'netns', String(pidOf(lab.host('s1').process))];
  await lab.switchExec(['ip', 'link', 'add', ports.eth1, 'type', 'veth', ...far]);
  const bridge = bridgeName(lab.summary(), 0);
  await lab.switchExec(['ip', 'link', 'set', ports.eth1, 'master', bridge, 'up']);
}
