/** Two servers and a witness that were installed from a released version, with a farm, a database and their clients. */
import assert from 'node:assert/strict';
import { basename, join as joinPath } from 'node:path';
import type { TestContext } from 'node:test';
import { Committer } from '../../src/demo/client.ts';
import { account, makeTable } from '../../src/demo/mirror.ts';
import type { ModuleStatus, NodeStatus } from '../../src/contract/agent.ts';
import type { LoadGenerator } from '../../src/lab/clients.ts';
import type { Host } from '../../src/lab/host.ts';
import { eventually } from '../support/lab/support.ts';
import {
  DebianLab,
  type DebianServer,
  deb,
  installModule,
  type PackageName,
  packagesFolder,
  token,
} from './servers.ts';

export const patienceMs = 120_000;
const dir = '/srv/db';

/** The steps of the README of 7f0991c. The checkout is a copy, because an update writes into it. */
const installFromSource = `
  mkdir -p /opt/holdfast/build/Release /opt/holdfast/dist && cd /checkout
  cp -a package.json binding.gyp bin modules schema packaging /opt/holdfast
  cp -a dist/programs /opt/holdfast/dist
  cp -a build/Release/*.node build/Release/*.bpf.o build/Release/holdfast* /opt/holdfast/build/Release
  ln -s /checkout/node_modules /opt/holdfast
  ln -s /opt/holdfast/bin/holdfast /usr/local/bin/holdfast`;
const enableFromSource = (unit: string): string =>
  `cp /opt/holdfast/packaging/${unit}.service /etc/systemd/system/; systemctl enable --now ${unit} 2>&1`;

/** How a released version gets onto a server. A unit has the name of its package. */
const installers = {
  source: {
    install: () => installFromSource,
    enable: enableFromSource,
    witnessCli: 'holdfast witness',
  },
  packages: {
    install: (name: PackageName) =>
      `apt-get install -y /checkout/build/packages/${name}_*.deb 2>&1`,
    enable: (name: PackageName) => `systemctl enable --now ${name} 2>&1`,
    witnessCli: 'holdfast-witness',
  },
};
type Origin = keyof typeof installers;

export const statusOf = async (server: DebianServer): Promise<NodeStatus> =>
  JSON.parse(await server.holdfast('status', '--json')) as NodeStatus;

export const moduleOf = async (server: DebianServer, name: string): Promise<ModuleStatus> =>
  JSON.parse(await server.holdfast('status', name, '--json')) as ModuleStatus;

/** Waits until a module is in a state and `Ready`. */
export async function becomes(server: DebianServer, name: string, state: string): Promise<void> {
  const look = async () => {
    const module = await moduleOf(server, name);
    return module.state === state && module.readiness === 'Ready' ? true : null;
  };
  await eventually(`${name} is ${state} on ${server.name}`, look, patienceMs);
}

/**
 * In a lab, an agent shares the processors with the clients and the other servers, and its priority counts only within
 * its session (sched(7), autogroup). Its start could then outlast the patience of a farm, so the session gets a larger share.
 */
async function favourAgent(server: DebianServer): Promise<void> {
  const file = `/proc/${await server.property('holdfast', 'MainPID')}/autogroup`;
  await server.sh(`[ ! -e ${file} ] || echo -6 >${file}`);
}

/**
 * Installs this version over a released package. Its holdfastd allows a new agent only 4 s at first, which a slow
 * machine exceeds. As docs/operate/update.md says, a second attempt then follows by itself or on request, and must succeed.
 */
export async function installOverReleased(server: DebianServer, t: TestContext): Promise<void> {
  await favourAgent(server);
  await server.install();
  const hangs = async () =>
    (await server.sh('journalctl -u holdfast -o cat')).split('"agent hangs"').length - 1;
  if ((await hangs()) === 0) return;
  t.diagnostic(`the new agent of ${server.name} needed a second attempt`);
  // The command may fail while holdfastd is making that attempt by itself.
  const runs = async () => (await server.attempt('holdfast upgrade agent')).code === 0 || null;
  await eventually('the new agent', runs, patienceMs);
  assert.equal(await hangs(), 1);
}

/** Adds a line of the shell to the beginning of a script of a module. */
const prepend = (server: DebianServer, script: string, line: string): Promise<string> =>
  server.sh(`sed -i '1a ${line}' /etc/holdfast/modules/${script}`);

/** Applies a changed cluster.xml. */
export async function changeCluster(first: DebianServer, from: string | RegExp, to: string) {
  const input = (await first.holdfast('cluster', 'config')).replace(from, to);
  first.writeFile('/root/new.xml', input);
  await first.holdfast('cluster', 'config', '/root/new.xml');
}

async function formCluster(world: DebianLab, origin: Origin): Promise<void> {
  const { install, enable, witnessCli } = installers[origin];
  const [s1, s2, witness] = [world.server(0), world.server(1), world.server(2)];
  await Promise.all(
    world.servers.map((server) =>
      server.sh(install(server === witness ? 'holdfast-witness' : 'holdfast')),
    ),
  );
  const lans = `--lan net1=${s1.address(0)} --lan net2=${s1.address(1)}`;
  await s1.sh(`holdfast cluster init --node s1 ${lans}; ${enable('holdfast')}`);
  const join = async (name: string) => `join ${s1.address()} --token ${await token(s1)} ${name}`;
  await s2.sh(`holdfast cluster ${await join('--node s2')}; ${enable('holdfast')}`);
  await witness.sh(`${witnessCli} ${await join('--name w1')}; ${enable('holdfast-witness')}`);
  const arbiter = `<arbiter type="witness" name="w1" addr="${witness.address()}"/>`;
  await changeCluster(s1, '</lans>', `</lans>${arbiter}`);
}

/** The farm has boot="off", and does not start on a server that has the file /run/broken. */
async function startModules(world: DebianLab): Promise<void> {
  const { lab } = world;
  const servers = [world.server(0), world.server(1)] as const;
  const [s1, s2] = servers;
  await installModule(s1, 'nginx_farm', 'web', { VIP: lab.vip(1) });
  await s1.sh(`cd /etc/holdfast/modules/web/conf; sed -i 's/boot="auto"/boot="off"/' userconfig.xml
    holdfast config web -f userconfig.xml -H '*'`);
  await Promise.all(servers.map((server) => server.sh(`mkdir ${dir}`)));
  await installModule(s1, 'postgresql', 'db', { VIP: lab.vip(2), DIR: dir, LAN: 'net2' });
  for (const server of servers) {
    await prepend(server, 'web/bin/prestart', '[ ! -e /run/broken ] || exit 1');
    await prepend(server, 'db/bin/start_prim', 'echo >>/root/starts');
    server.writeFile('/root/starts', '');
  }
  await s1.sh(`holdfast start web -H '*'; holdfast start db -H '*'; holdfast prim db`);
  await becomes(s1, 'db', 'PRIM');
  await becomes(s2, 'db', 'SECOND');
}

export class UpdateWorld {
  readonly s1: DebianServer;
  readonly s2: DebianServer;
  readonly witness: DebianServer;
  readonly #world: DebianLab;
  #farm: LoadGenerator | null = null;
  #database: Committer | null = null;

  private constructor(world: DebianLab) {
    this.#world = world;
    this.s1 = world.server(0);
    this.s2 = world.server(1);
    this.witness = world.server(2);
  }

  static async boot(checkout: string): Promise<UpdateWorld> {
    const mounts = { '/checkout': checkout, '/usr/bin/node': process.execPath };
    // Here, this version has the Node.js of the checkout, and only the next one has the pinned Node.js.
    const ownNode = { [deb()]: joinPath(packagesFolder, 'own-node', basename(deb())) };
    const server = { applications: true, mounts: { ...mounts, ...ownNode } };
    return new UpdateWorld(await DebianLab.up([server, server, { mounts }], { lans: 2 }));
  }

  get servers(): readonly DebianServer[] {
    return [this.s1, this.s2];
  }

  /** Afterwards, s1 is the primary. */
  async setUp(origin: Origin): Promise<void> {
    await formCluster(this.#world, origin);
    await startModules(this.#world);
  }

  async startClients(): Promise<void> {
    const { lab } = this.#world;
    const database = await makeTable(this.s1, lab.vip(2), dir);
    this.#database = new Committer(lab.clients[0] as Host, database);
    const clients = { server: lab.vip(1), count: 1000, intervalMs: 1000, timeoutMs: 0 };
    this.#farm = await lab.load({ kind: 'tcp', ...clients });
  }

  /** Starts clients that keep their connections to the farm, and waits until both servers have some. */
  async keepConnections(): Promise<LoadGenerator> {
    const { lab } = this.#world;
    const load = await lab.load({ kind: 'keep', server: lab.vip(1), count: 100, intervalMs: 1000 });
    await load.until(({ servers }) => Object.keys(servers).length === 2, patienceMs);
    return load;
  }

  /**
   * Does something while the clients work, and asserts that none of them was reset and no row was lost.
   * @returns how often the database was started meanwhile, and what the clients saw, as a sentence
   */
  async underLoad(work: () => Promise<void>): Promise<{ starts: number; figures: string }> {
    const [farm, database] = [this.#farm, this.#database];
    assert.ok(farm !== null && database !== null);
    const startsBefore = this.#starts();
    await farm.mark('work');
    database.mark();
    const startMs = performance.now();
    await work();
    const tookS = ((performance.now() - startMs) / 1000).toFixed(1);
    const { answers } = await farm.stats();
    const stats = await farm.until((now) => now.answers > answers + 1000, patienceMs);
    assert.ok(await database.more(20, patienceMs), 'the database commits');
    const { rows, connections, longestMs } = database.waits;
    const acknowledged = [...database.acknowledged];
    const { lost, strange } = account(acknowledged, await database.found(), database.sent);
    const { resets, refused, closed } = stats;
    const harm = { resets, refused, closed, lost, strange };
    assert.deepEqual(harm, { resets: 0, refused: 0, closed: 0, lost: 0, strange: 0 });
    const figures =
      `${tookS} s; farm: ${stats.answers} answers, no reset, longest wait ${Math.round(stats.longestGapUs / 1000)} ms; ` +
      `database: ${rows} rows, none lost, ${connections} new connections, longest wait ${Math.round(longestMs)} ms`;
    return { starts: this.#starts() - startsBefore, figures };
  }

  #starts(): number {
    return this.servers.reduce((sum, server) => sum + server.readFile('/root/starts').length, 0);
  }

  async stopClients(): Promise<void> {
    await Promise.allSettled([this.#farm?.stop(), this.#database?.stop()]);
    this.#farm = null;
    this.#database = null;
  }

  /** Returns the newest events of both servers, to explain a failure. */
  async story(): Promise<string> {
    const look = 'holdfast status; holdfast events -n 70; journalctl -u holdfast -n 15 --no-pager';
    const told = await Promise.all(this.servers.map((server) => server.attempt(look)));
    return told.map(({ said }) => said).join('\n');
  }

  async down(): Promise<void> {
    await this.stopClients();
    await this.#world.down();
  }
}
