/** Rows of the fault table about the processes of a server, and about the arbiter. */
import assert from 'node:assert/strict';
import { execFile as execFileBack } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { parseClusterConfig, renderClusterXml } from '../../../../src/config/index.ts';
import { blockAgent } from '../block-agent.ts';
import { module } from '../pair-support.ts';
import { eventually } from '../support.ts';
import type { Scenario } from './scenario.ts';
import { programs, type World } from './world.ts';

const execFile = promisify(execFileBack);

const goesOn = 'nothing moves';
const takenOver = 'the other server takes over; this one follows when it is back';
const alone =
  'the primary continues alone under a new epoch; the other server is brought up to date afterwards';

async function arbiterState(world: World, wanted: 'ok' | 'silent'): Promise<void> {
  await eventually(`the arbiter to be ${wanted}`, async () =>
    (await world.pair.status(world.primary)).pair?.arbiter.state === wanted ? true : null,
  );
}

/** While the register cannot be reached, no server takes over. When it is back, one does. */
async function witnessAndPrimary(world: World): Promise<void> {
  world.pair.stopWitness();
  await arbiterState(world, 'silent');
  await world.power(world.primary);
  await world.says(world.secondary, /arbiter/);
  // This is more than twice as long as a takeover takes.
  await world.unserved(3000);
  assert.equal((await world.pair.status(world.secondary)).state, 'SECOND');
  await world.pair.startWitness();
  await world.moves();
}

async function emptyWitness(world: World): Promise<void> {
  const incarnation = async (host = world.primary): Promise<number> =>
    (await world.pair.status(host)).pair?.record?.incarnation ?? 0;
  const former = await incarnation();
  world.pair.stopWitness();
  const argv = ['sh', '-c', 'rm -r /var/lib/holdfast/witness/*/records'];
  await world.lab.host('wit').exec(argv);
  await world.pair.startWitness();
  await eventually('the register to be written anew', async () =>
    Math.min(await incarnation(), await incarnation(world.secondary)) > former ? true : null,
  );
  await world.served(world.primary);
}

/** Changes the configuration of the cluster under load, and changes it back. */
async function reload(world: World): Promise<void> {
  // The server that has the key of the cluster.
  const client = world.pair.cluster.client(world.pair.a);
  const xml = await client.clusterXml();
  const { config } = parseClusterConfig(xml);
  assert.ok(config !== null);
  for (const heartbeatMs of [100, config.heartbeatMs]) {
    await client.applyClusterXml(renderClusterXml({ ...config, heartbeatMs }), 'cluster');
    await world.stays(1000);
  }
}

async function stopped(world: World): Promise<void> {
  const client = world.pair.cluster.client(world.secondary);
  await client.command(module, 'stop');
  world.undo(() => client.command(module, 'start'));
  await world.alone();
  await delay(500);
  await world.served(world.primary);
}

async function swaps(world: World, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await world.pair.cluster.client(world.primary).swap(module, true);
    await world.pair.settled();
    await world.moves();
    if (i === 0) await world.readJournals();
    [world.primary, world.secondary] = [world.secondary, world.primary];
  }
}

async function failoverInFailover(world: World): Promise<void> {
  await world.power(world.primary);
  await eventually('the takeover to be under way', async () =>
    (await world.epoch(world.secondary)) > world.begunEpoch ? true : null,
  );
  // The server that takes over also loses its power while it does so, and both come back.
  await world.power(world.secondary);
  await Promise.all([world.boot(world.primary), world.boot(world.secondary)]);
  await world.served();
}

async function starved(world: World): Promise<void> {
  await world.lab.slow(world.primary.name, 20);
  await delay(4000);
  await world.keeps();
}

async function fewFiles(world: World): Promise<void> {
  const agents = world.primary.processes().filter(({ command }) => programs.agent.test(command));
  const [agent] = agents;
  assert.ok(agent !== undefined);
  const pid = agent.id.slice(0, agent.id.indexOf(':'));
  // Does not allow a single additional file descriptor.
  const limit = (soft: number) => execFile('prlimit', ['--pid', pid, `--nofile=${soft}:`]);
  await limit(3);
  // The agent may have ended because of the limit, and another one may have replaced it.
  world.undo(() => limit(4096).catch(() => undefined));
  // This is long enough for the health check to be due as often as it may fail.
  await delay(10_000);
  await world.served();
}

export const processRows: readonly Scenario[] = [
  {
    row: 1,
    title: 'the application is killed',
    expected: 'it is restarted on the same server',
    act: async (world) => {
      await world.killed(world.primary, programs.application);
      await world.stays();
    },
  },
  {
    row: 2,
    title: 'the agent of the primary is killed; holdfastd starts the next one',
    expected: goesOn,
    act: async (world) => {
      await world.killed(world.primary, programs.agent);
      await world.stays();
    },
  },
  {
    row: 2,
    title: 'holdfastd of the primary is killed and stays away',
    expected: takenOver,
    act: async (world) => {
      world.killDaemon(world.primary);
      await world.moves();
    },
  },
  {
    row: 2,
    title: 'both processes of the primary’s replication engine are killed',
    expected: takenOver,
    act: async (world) => {
      await world.killed(world.primary, programs.engine);
      await world.moves();
    },
  },
  {
    row: 2,
    title: 'the worker of the primary’s replication engine is killed',
    expected: goesOn,
    act: async (world) => {
      await world.killed(world.primary, programs.worker);
      await world.keeps();
    },
  },
  {
    row: 3,
    title: 'holdfastd of the secondary is killed and stays away',
    expected: alone,
    act: async (world) => {
      world.killDaemon(world.secondary);
      await world.alone();
    },
  },
  {
    row: 3,
    title: 'both processes of the secondary’s replication engine are killed',
    expected:
      'writes wait for a while; the processes are restarted, and the copy is brought up to date',
    act: async (world) => {
      await world.killed(world.secondary, programs.engine);
      // The module restarts on the secondary. The primary notices this and may continue alone for
      // that time.
      for (let i = 0; i < 50 && (await world.epoch()) === world.begunEpoch; i++) await delay(100);
      await world.keeps();
    },
  },
  {
    row: 4,
    title: 'all of Holdfast on the primary stands still (SIGSTOP) for 0.5 s',
    expected: goesOn,
    act: async (world) => {
      await world.lasts(500, () => world.pause(world.primary, programs.holdfast));
      await world.stays(500);
    },
  },
  {
    row: 4,
    title: 'all of Holdfast on the primary stands still (SIGSTOP) for 10 s',
    expected: `the kernel silences its virtual IP; ${takenOver}`,
    isLong: true,
    act: async (world) => {
      await world.pause(world.primary, programs.holdfast);
      await Promise.all([world.moves(), delay(10_000)]);
    },
  },
  {
    row: 5,
    title: 'every process of the primary stands still for 10 s, the application too',
    expected: takenOver,
    act: async (world) => {
      await world.lab.pause(world.primary.name);
      await Promise.all([world.moves(), delay(10_000)]);
    },
  },
  {
    row: 6,
    title: 'the JavaScript of the primary’s agent is blocked for 3 s',
    expected: `${goesOn}, up to \`agent_deadline\` (5 s)`,
    act: async (world) => {
      await (await blockAgent(world.primary, 3000))();
      await world.stays();
    },
  },
  {
    row: 52,
    title: 'the JavaScript of the primary’s agent is blocked for 10 s',
    expected: `after \`agent_deadline\` (5 s), the other server takes over; this one follows afterwards`,
    isLong: true,
    act: async (world) => {
      const ended = (await blockAgent(world.primary, 10_000))();
      await world.moves();
      await ended;
    },
  },
  {
    row: 13,
    title: 'the witness is killed',
    expected: `${goesOn}; an alert reports that the mirror would not survive a failure`,
    isLong: true,
    act: async (world) => {
      world.pair.stopWitness();
      world.undo(() => world.pair.startWitness());
      await arbiterState(world, 'silent');
      const alert = await world.alerted(world.primary, `module.${module}.arbiter`);
      assert.match(alert, /a failure would not be survived/);
      await world.stays(1000);
    },
  },
  {
    row: 14,
    title: 'the witness is killed, then the primary loses its power',
    expected: 'no client is served until the witness is back; then the other server takes over',
    isLong: true,
    act: witnessAndPrimary,
  },
  {
    row: 15,
    title: 'the witness comes back without its records',
    expected: 'both servers write the register again, with a new number',
    isLong: true,
    act: emptyWitness,
  },
  {
    row: 16,
    title: 'the witness answers 2 s late, then the primary loses its power',
    expected: 'the other server takes over, later',
    isLong: true,
    act: async (world) => {
      await world.lab.delay('wit', 1000);
      await delay(2500);
      await world.stays();
      await world.power(world.primary);
      await world.moves();
    },
  },
  {
    row: 16,
    title: 'the witness comes and goes each second, twice',
    expected: goesOn,
    act: async (world) => {
      for (let i = 0; i < 2; i++) {
        await world.lab.flap('wit', 1000);
        await delay(1000);
      }
      await world.stays();
    },
  },
  {
    row: 36,
    title: '20 busy processes beside the primary, on the machine’s processors',
    expected: 'there is no takeover',
    act: starved,
  },
  {
    row: 38,
    title: 'the agent of the primary cannot open another file for 10 s',
    expected: 'the agent may end; then it is restarted, or the other server takes over',
    isLong: true,
    act: fewFiles,
  },
  {
    row: 50,
    title: 'three swaps, one after the other',
    expected: 'each ends with the other server as primary',
    act: (world) => swaps(world, 3),
  },
  {
    row: 50,
    title: 'a hundred swaps, one after the other',
    expected: 'each ends with the other server as primary',
    isLong: true,
    act: (world) => swaps(world, 100),
  },
  {
    row: 50,
    title:
      'the server that takes over loses its power right after its new epoch is granted; both come back',
    expected: 'one is primary, the other follows',
    isLong: true,
    act: failoverInFailover,
  },
  {
    row: 55,
    title: 'the heartbeat interval is configured anew under load, there and back',
    expected: goesOn,
    act: reload,
  },
  {
    row: 57,
    title: 'the secondary is stopped in order, the primary writes on, it is started',
    expected: 'the primary continues alone; the secondary receives what it lacks, and follows',
    isLong: true,
    act: stopped,
  },
];
