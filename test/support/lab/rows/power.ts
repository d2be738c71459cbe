/** Rows of the fault table about whole servers. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { dir, module } from '../pair-support.ts';
import type { Scenario } from './scenario.ts';
import type { World } from './world.ts';
import { eventually } from '../support.ts';

const takenOver = 'the other server takes over; this one follows when it is back';

/** Checks that the secondary says why it does not take over, and that nobody serves. */
async function refuses(
  world: World,
  why = new RegExp(`waiting for ${world.primary.name}`),
): Promise<void> {
  await world.says(world.secondary, why);
  await world.unserved(2000);
  assert.doesNotMatch(await world.pair.shown(world.secondary), /PRIM|ALONE/);
}

/** The secondary is outdated when the primary loses its power, so only an outdated copy is left. */
async function staleAlone(world: World): Promise<void> {
  await world.lab.cut(world.primary.name, world.secondary.name);
  await world.alone();
  await world.power(world.primary);
  await world.lab.heal();
  await refuses(world);
}

async function staleReturns(world: World): Promise<void> {
  await world.power(world.secondary);
  await world.alone();
  await world.power(world.primary);
  await world.boot(world.secondary);
  await refuses(world);
}

async function together(world: World): Promise<void> {
  await Promise.all([world.primary.power(), world.secondary.power()]);
  await Promise.all([world.boot(world.primary), world.boot(world.secondary)]);
  await world.served();
}

async function shutDown(world: World): Promise<void> {
  const host = world.primary;
  const daemon = world.pair.cluster.daemons.get(host.name);
  assert.equal(daemon?.kill('SIGTERM'), true);
  await world.moves();
  assert.equal(await daemon?.ended, 0);
  await host.power();
  await world.boot(host);
}

async function duringResync(world: World): Promise<void> {
  const { primary, secondary, pair } = world;
  const file = `${dir}/while`;
  await world.power(secondary);
  await world.alone();
  await primary.exec(['sh', '-c', `head -c 20000000 /dev/urandom >${file}; sync ${file}`]);
  world.undo(() => pair.sh(primary, `rm -f ${file}`));
  // Only half of the file gets through, so the resynchronisation cannot end before the power fails.
  await world.frames(primary, [secondary], 'meta length > 1400 quota over 10 mbytes drop');
  await world.boot(secondary);
  await eventually('the resynchronisation to write', async () =>
    (await pair.sh(secondary, `test -s ${file}`)).code === 0 ? true : null,
  );
  await world.power(primary);
  await refuses(world, /inconsistent/);
  await world.boot(primary);
  await world.served(primary);
}

export const powerRows: readonly Scenario[] = [
  {
    row: 8,
    title: 'the plug of the primary is pulled',
    expected: takenOver,
    act: async (world) => {
      await world.power(world.primary);
      await world.moves();
    },
  },
  {
    row: 8,
    title: 'the plug of the other server is pulled',
    expected: 'the primary continues alone under a new epoch',
    isLong: true,
    act: async (world) => {
      await world.power(world.secondary);
      await world.alone();
    },
  },
  {
    row: 9,
    title: 'the primary is shut down in order (SIGTERM) and switched on again',
    expected: 'it stops cleanly, and the other server takes over; this one follows',
    act: shutDown,
  },
  {
    row: 10,
    title: 'both plugs are pulled at once, both servers are switched on at once',
    expected: 'one of them serves, and the other one follows',
    act: together,
  },
  {
    row: 11,
    title: 'both lose their power, one after the other; only the first comes back',
    expected:
      'it refuses, and reports which server it is waiting for; no client is served until that one returns',
    act: staleReturns,
  },
  {
    row: 12,
    title: 'the primary is alone, since the two are cut; it loses its power, the cut ends',
    expected:
      'the other server does not take over, and reports which server it is waiting for; no client is served until that one returns',
    isLong: true,
    act: staleAlone,
  },
  {
    row: 49,
    title: 'the primary loses its power while the other server is brought up to date',
    expected: 'the other server does not take over; no client is served until the primary is back',
    act: duringResync,
  },
  {
    row: 51,
    title: 'every process of the primary stands still for 60 s, while its kernel runs on',
    expected: takenOver,
    isLong: true,
    act: async (world) => {
      await world.lab.pause(world.primary.name);
      await Promise.all([world.moves(), delay(60_000)]);
    },
  },
  {
    row: 51,
    title: 'every process of the primary stands still for 0.5 s',
    expected: 'nothing moves',
    act: async (world) => {
      await world.lasts(500, () => world.lab.pause(world.primary.name));
      await world.stays(500);
    },
  },
  {
    row: 56,
    title: 'both servers are stopped in order, and both are started at once',
    expected: 'one primary',
    act: async (world) => {
      const clients = [world.secondary, world.primary].map((host) =>
        world.pair.cluster.client(host),
      );
      for (const client of clients) await client.command(module, 'stop');
      await Promise.all(clients.map((client) => client.command(module, 'start')));
      await world.served();
    },
  },
];
