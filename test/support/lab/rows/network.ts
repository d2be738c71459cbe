/** Rows of the fault table about networks. Both servers and the witness are on two networks. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../../../src/lab/host.ts';
import { dir } from '../pair-support.ts';
import { eventually } from '../support.ts';
import type { Scenario } from './scenario.ts';
import type { World } from './world.ts';

const goesOn = 'nothing moves';
const noTakeover = 'there is no takeover';
const mayMove = 'clients may wait for seconds, and the service may move';
const wins = 'the primary continues alone; the other server reports why it does not take over';
const takenOver =
  'its virtual IP falls silent, and the other server takes over; this one follows afterwards';

/** The hosts with which the primary exchanges decisions. Frames of clients are not affected. */
const others = (world: World) => [world.secondary, world.lab.host('wit')];

const cutBoth = async (world: World, way: 'both' | 'to' | 'from' = 'both'): Promise<void> => {
  await world.lab.cut(world.primary.name, world.secondary.name, way);
};

async function mereCut(world: World): Promise<void> {
  await cutBoth(world);
  await world.alone();
  await world.says(world.secondary, /not taking over .*not up to date/);
  assert.match(await world.pair.shown(world.secondary), /SECOND NotReady/);
}

async function isolated(world: World): Promise<void> {
  await world.lab.cutAll(world.primary.name);
  await world.moves();
  await world.pair.becomes(world.primary, 'WAIT NotReady', 60_000);
  assert.equal((await world.pair.status(world.primary)).pair?.vip?.open, false);
}

async function lossOf(world: World, percent: number, ms: number): Promise<void> {
  for (const { name } of [world.primary, world.secondary]) await world.lab.loss(name, percent);
  await delay(ms);
  // Enough heartbeats get through in time, but TCP may be much slower, so the service is checked
  // after the loss has ended.
  await world.lab.heal();
  await world.served();
}

/**
 * Drops all frames between the primary and the secondary several times for `burstMs`, with pauses
 * in between.
 */
async function bursts(world: World, burstMs: number): Promise<void> {
  for (let i = 0; i < 5; i++) {
    await world.lasts(burstMs, () => cutBoth(world));
    await delay(700);
  }
  await world.keeps();
}

async function delayed(world: World, delayMs: number, jitterMs: number): Promise<void> {
  for (const { name } of [world.primary, world.secondary]) {
    await world.lab.delay(name, delayMs, { jitterMs });
  }
  await delay(3000);
  await world.served();
}

/**
 * Writes large amounts of data on the primary while its connection to the secondary is disturbed.
 */
async function bulk(world: World, mib: number): Promise<void> {
  const script = `dd if=/dev/zero of=${dir}/bulk bs=64k count=${16 * mib} 2>/dev/null; rm -f ${dir}/bulk`;
  const process = await world.primary.spawn(['sh', '-c', script]);
  world.undo(() => process.ended);
}

async function blackHole(world: World): Promise<void> {
  await world.frames(world.primary, others(world), 'meta length > 1400 drop');
  await bulk(world, 1);
  await world.alone();
}

async function narrow(world: World): Promise<void> {
  // One megabit per second for everything that the two servers send to each other.
  const rule = 'limit rate over 125 kbytes/second burst 32 kbytes drop';
  await world.frames(world.primary, [world.secondary], rule);
  await bulk(world, 1);
  await delay(6000);
  await world.keeps();
}

/** Returns how many datagrams a server has counted as one of these kinds. */
export async function heartbeats(
  host: Host,
  world: World,
  kinds: readonly string[],
): Promise<number> {
  const page = await world.pair.cluster.client(host).metrics();
  const found = page.matchAll(/^holdfast_heartbeat_total\{what="(\w+)"\} (\d+)$/gm);
  return [...found].reduce(
    (sum, [, what, count]) => (kinds.includes(what ?? '') ? sum + Number(count) : sum),
    0,
  );
}

/**
 * Modifies heartbeats in transit. They still arrive, because UDP over IPv4 can omit the checksum.
 * TCP detects the changes itself.
 */
async function corrupt(world: World): Promise<void> {
  const rule =
    'meta l4proto udp numgen random mod 100 < 10 @th,48,16 set 0 @th,160,32 set 0x68667821';
  const stream = 'meta l4proto tcp numgen random mod 100 < 1 @th,320,32 set 0x68667821';
  await world.frames(world.primary, others(world), rule);
  await world.frames(world.secondary, [world.primary, world.lab.host('wit')], stream);
  const refused = () => heartbeats(world.secondary, world, ['malformed', 'foreign', 'bad_mac']);
  const before = await refused();
  await eventually('changed heartbeats to be refused', async () =>
    (await refused()) > before + 10 ? true : null,
  );
  await world.keeps();
}

async function switchReboot(world: World, ms: number): Promise<void> {
  for (const { name } of [world.primary, world.secondary, world.lab.host('wit')]) {
    await world.lab.unplug(name);
  }
  await eventually('both to be without service', async () => {
    const shown = await Promise.all(
      [world.primary, world.secondary].map((host) => world.pair.shown(host)),
    );
    return shown.every((one) => /NotReady|Transient/.test(one)) ? true : null;
  });
  await world.unserved(ms);
  await world.lab.heal();
  await world.served();
}

async function flapping(world: World, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    await world.lab.flap(world.primary.name, 500);
    await delay(500);
  }
  await world.served();
}

export const networkRows: readonly Scenario[] = [
  {
    row: 17,
    title: 'the servers are cut off from each other, both reach the witness',
    expected: wins,
    act: mereCut,
  },
  { row: 18, title: 'the primary is cut off from everybody', expected: takenOver, act: isolated },
  {
    row: 19,
    title: 'the servers are cut off from each other, and the primary from the witness',
    expected: takenOver,
    act: async (world) => {
      await cutBoth(world);
      await world.lab.cut(world.primary.name, 'wit');
      await world.moves();
    },
  },
  {
    row: 20,
    title:
      'the secondary’s cable to the clients and the witness is pulled; the network of the data stays',
    expected: `${goesOn}; an alert`,
    act: async (world) => {
      await world.lab.unplug(world.secondary.name, 0);
      await world.alerted(world.primary, `lan.net1.${world.secondary === world.pair.a ? 0 : 1}`);
      await world.alerted(world.secondary, 'module.db.link');
      await world.stays(1000);
    },
  },
  {
    row: 20,
    title:
      'the primary’s cable to the clients and the witness is pulled; the network of the data stays',
    expected: 'it stops cleanly, and the other server takes over; this one follows; an alert',
    act: async (world) => {
      await world.lab.unplug(world.primary.name, 0);
      await world.moves();
      await world.alerted(world.primary, 'module.db.link');
      await world.pair.becomes(world.primary, 'SECOND Ready');
    },
  },
  {
    row: 20,
    title: 'the cables of both servers to the clients and the witness are pulled for 3 s',
    expected: `no client is served during that time; ${goesOn}`,
    act: async (world) => {
      for (const { name } of [world.secondary, world.primary]) await world.lab.unplug(name, 0);
      await world.unserved(3000);
      await world.lab.heal();
      await world.stays(4000);
    },
  },
  {
    row: 20,
    title: 'the primary’s cable to the network of the data is pulled',
    expected:
      'writes wait for `sendtimeout`, then the primary continues alone under a new epoch; there is no takeover',
    act: async (world) => {
      await world.lab.unplug(world.primary.name, 1);
      await world.alone();
    },
  },
  {
    row: 21,
    title: 'frames from the primary to the other server are lost',
    expected: 'one of the two continues, as the register decides',
    act: async (world) => {
      await cutBoth(world, 'to');
      await delay(4000);
      await world.served();
    },
  },
  {
    row: 21,
    title: 'frames from the other server to the primary are lost',
    expected: 'one of the two continues, as the register decides',
    isLong: true,
    act: async (world) => {
      await cutBoth(world, 'from');
      await delay(4000);
      await world.served();
    },
  },
  ...[1, 5, 10].map(
    (percent): Scenario => ({
      row: 22,
      title: `${percent} % of the frames of both servers are lost, on both networks, for 5 s`,
      expected: `writes are delayed; ${noTakeover}`,
      act: async (world) => {
        await lossOf(world, percent, 5000);
        await world.keeps();
      },
      ...(percent === 10 ? {} : { isLong: true }),
    }),
  ),
  ...[20, 30].map(
    (percent): Scenario => ({
      row: 22,
      title: `${percent} % of the frames of both servers are lost, on both networks, for 5 s`,
      expected: mayMove,
      act: (world) => lossOf(world, percent, 5000),
      isLong: true,
    }),
  ),
  {
    row: 23,
    title: 'all frames between the servers are lost for 250 ms, five times',
    expected: noTakeover,
    isLong: true,
    act: (world) => bursts(world, 250),
  },
  {
    row: 23,
    title: 'all frames between the servers are lost for 500 ms, five times',
    expected: noTakeover,
    act: (world) => bursts(world, 500),
  },
  ...[
    [50, 0],
    [200, 0],
    [200, 150],
    [800, 300],
  ].map(
    ([ms = 0, jitter = 0]): Scenario => ({
      row: 24,
      title: `both servers are ${ms} ± ${jitter} ms away from everybody and ${2 * ms} from each other`,
      expected: ms > 500 ? mayMove : noTakeover,
      act: async (world) => {
        await world.clients(10_000);
        world.undo(() => world.clients());
        await delayed(world, ms, jitter);
        if (ms <= 500) await world.keeps();
      },
      ...(ms === 200 && jitter === 0 ? {} : { isLong: true }),
    }),
  ),
  {
    row: 25,
    title:
      'a quarter of the frames of each server comes twice, and all are delayed by 0 to 40 ms, which reorders them',
    expected: noTakeover,
    act: async (world) => {
      for (const { name } of [world.primary, world.secondary]) {
        await world.lab.duplicate(name, 25);
        await world.lab.delay(name, 20, { jitterMs: 20 });
      }
      await delay(4000);
      await world.keeps();
    },
  },
  {
    row: 26,
    title:
      '10 % of the heartbeats of the primary and 1 % of the other server’s TCP segments are changed',
    expected: 'changed heartbeats are refused and counted; nothing moves',
    act: corrupt,
  },
  {
    row: 27,
    title: 'frames of the primary above 1400 bytes vanish; heartbeats pass',
    expected: 'writes wait for `sendtimeout`, then the primary continues alone',
    act: blackHole,
  },
  {
    row: 28,
    title: 'what the primary sends to the other server is held to 1 Mbit/s, under bulk writes',
    expected: 'writes wait behind the bulk, or the primary continues alone; there is no takeover',
    isLong: true,
    act: narrow,
  },
  {
    row: 29,
    title: 'all cables are dead for some seconds, as when the switch starts again',
    expected: 'no client is served during that time; there is one primary afterwards',
    act: (world) => switchReboot(world, 4000),
  },
  {
    row: 29,
    title: 'all cables are dead for 40 s, as when the switch starts again',
    expected: 'no client is served during that time; there is one primary afterwards',
    isLong: true,
    act: (world) => switchReboot(world, 40_000),
  },
  {
    row: 30,
    title: 'the cables of the primary go down and up each second, five times',
    expected: `${mayMove}; there is one primary afterwards`,
    act: (world) => flapping(world, 5),
  },
];
