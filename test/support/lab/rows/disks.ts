/**
 * Rows of the fault table about disks. The data of each server is on its own ext4 file system.
 * Files beside the replicated directory can fill it, fsfreeze can suspend it, and it can be shut
 * down: everything that is not on the disk is then lost, and every access fails with EIO until it
 * is mounted again.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../../../src/lab/host.ts';
import { builtFile } from '../../../../src/native/load.ts';
import { dir, module, type Pair } from '../pair-support.ts';
import { eventually } from '../support.ts';
import { preloaded } from './preload.ts';
import type { Scenario } from './scenario.ts';
import type { World, WorldOptions } from './world.ts';

/** The mount point of the ext4 file system. Its folder `data` is the replicated directory. */
const disk = '/run/disk';
const timeoutMs = 60_000;

export async function mountDisk(pair: Pair, host: Host, size = '64M'): Promise<void> {
  const image = join(pair.lab.dir, `${host.name}.ext4`);
  const script = `
    set -e
    mkdir -p ${disk} ${dir}
    if [ ! -e ${image} ]; then
      truncate -s ${size} ${image}
      mkfs.ext4 -q -b 4096 -m 0 -E lazy_itable_init=0,lazy_journal_init=0 ${image}
    fi
    mount -o loop ${image} ${disk}
    mkdir -p ${disk}/data
    mount --bind ${disk}/data ${dir}`;
  await host.exec(['sh', '-c', script], { timeoutMs });
}

/** A disk that does not respond for longer than this is given up. */
const diskTimeoutMs = 8000;

export const diskWorld: WorldOptions = {
  ...preloaded,
  mount: mountDisk,
  edit: (xml) => xml.replace('<rfs ', `<rfs disktimeout="${diskTimeoutMs / 1000}s" `),
};

/** Shuts down the disk of a server: no more data reaches it, and every access fails. */
async function pull(host: Host): Promise<void> {
  await host.exec([builtFile('replica_tool'), 'pull', disk]);
}

/** Cuts the power of a server so that its disk loses what was not synced. */
export async function pullPower(host: Host): Promise<void> {
  host.stopAll();
  await pull(host);
  await host.power();
}

/** Powers a server off and on, which mounts its disk again. */
async function cycle(world: World, host: Host): Promise<void> {
  await host.power();
  await world.boot(host);
}

async function broken(world: World, host: Host): Promise<void> {
  await pull(host);
  world.undo(() => cycle(world, host));
}

async function fill(world: World, host: Host): Promise<void> {
  const file = `${disk}/ballast`;
  await host.exec(
    ['sh', '-c', `fallocate -l 60M ${file} 2>/dev/null || cat /dev/zero >${file} || true`],
    {
      check: false,
    },
  );
  await host.exec(['sh', '-c', `cat /dev/zero >>${file}; sync -f ${disk}`], { check: false });
  world.undo(() => host.exec(['rm', '-f', file], { timeoutMs }));
}

async function primaryFull(world: World): Promise<void> {
  await fill(world, world.primary);
  const script = `dd if=/dev/zero of=${dir}/more bs=64k count=32 conv=fsync 2>&1; rm -f ${dir}/more`;
  const { stdout } = await world.pair.sh(world.primary, script);
  assert.match(stdout, /No space left/);
}

async function secondaryFull(world: World): Promise<void> {
  const host = world.secondary;
  // A failed copy is not used until an operator, or a restart, confirms that it has been repaired.
  world.undo(() => cycle(world, host));
  await fill(world, host);
  const script = `dd if=/dev/zero of=${dir}/more bs=64k count=32 conv=fsync 2>&1; rm -f ${dir}/more`;
  const done = world.pair.sh(world.primary, script);
  await world.alone();
  await done;
}

/** Suspends the disk of a server until `meanwhile` has ended. */
async function frozen(host: Host, meanwhile: () => Promise<void>): Promise<void> {
  await host.exec(['fsfreeze', '-f', disk], { timeoutMs });
  try {
    await meanwhile();
  } finally {
    await host.exec(['fsfreeze', '-u', disk], { timeoutMs });
  }
}

/**
 * Lets only the engine's next sync of its data fail. The copy can be used again only after a
 * restart.
 */
async function syncFails(world: World, host: Host): Promise<void> {
  const client = world.pair.cluster.client(host);
  host.writeFile('/run/sync-fails', disk);
  world.undo(async () => {
    await client.command(module, 'stop');
    await client.command(module, 'start');
  });
  await eventually('a sync to fail', async () => (host.exists('/run/sync-fails') ? null : true));
}

/**
 * The disk of one server fails, then that of the server that continued alone. A restart repairs
 * both.
 */
async function bothFail(world: World): Promise<void> {
  const { primary, secondary } = world;
  await pull(secondary);
  await world.alone();
  await pull(primary);
  await world.says(primary, /its copy has failed/);
  await cycle(world, primary);
  await cycle(world, secondary);
  await world.says(primary, /waiting for `primforce`: only this server had the data/);
  await world.pair.cluster.client(primary).prim(module, false, true);
  await world.served(primary);
}

/**
 * Both servers lose their power, and both disks lose everything that was not written to them yet.
 */
async function bothPulled(world: World): Promise<void> {
  const hosts = [world.primary, world.secondary];
  // Suspends both servers first: a server that noticed the failure of its disk before the power cut
  // would mark its copy as failed.
  for (const host of hosts) await world.lab.pause(host.name);
  await Promise.all(
    hosts.map(async (host) => {
      await pull(host);
      await host.power();
    }),
  );
  await Promise.all(hosts.map((host) => world.boot(host)));
  await world.served();
}

async function primaryPulled(world: World): Promise<void> {
  // A primary that noticed the failure of its disk would begin to hand the service over.
  await world.lab.pause(world.primary.name);
  await pull(world.primary);
  await world.power(world.primary);
  await world.moves();
}

/**
 * Changes a byte of the copy. `verify` must find it, and the copy is then created again from the
 * primary.
 */
async function rotten(world: World): Promise<void> {
  const { primary, secondary } = world;
  const client = world.pair.cluster.client(primary);
  const other = world.pair.cluster.client(secondary);
  const equal = async () => assert.equal((await client.verify(module)).differing, 0);
  await primary.exec(['sh', '-c', `head -c 300000 /dev/zero >${dir}/rot; sync ${dir}/rot`]);
  await equal();
  const script = `printf x | dd of=${disk}/data/rot bs=1 seek=123456 conv=notrunc,fsync 2>/dev/null`;
  await secondary.exec(['sh', '-c', script]);
  await eventually('the byte to be found', async () => {
    const { differences } = await client.verify(module);
    return differences.some((one) => /\brot\b/.test(JSON.stringify(one))) ? true : null;
  });
  await other.command(module, 'stop');
  await other.second(module, 'fullsync');
  await world.pair.settled();
  await equal();
}

/** Deletes the engine's own files. The server must not guess the state of its directory. */
async function forgotten(world: World): Promise<void> {
  const host = world.secondary;
  const client = world.pair.cluster.client(host);
  await client.command(module, 'stop');
  await world.alone();
  await host.exec(['sh', '-c', `rm -r /var/lib/holdfast/modules/${module}/replica/*`]);
  const started = client.command(module, 'start').catch(() => undefined);
  await world.says(host, /is not empty: a new secondary begins with empty directories/);
  await client.command(module, 'stop');
  await started;
  await client.second(module, 'fullsync');
}

export const diskRows: readonly Scenario[] = [
  {
    row: 39,
    title: 'the data disk of the primary is full',
    expected: 'a write that needs more space fails with ENOSPC; nothing is lost',
    act: primaryFull,
  },
  {
    row: 39,
    title: 'the data disk of the secondary is full',
    expected:
      'the primary continues alone; the other server follows after it has free space and is rebooted',
    act: secondaryFull,
  },
  {
    row: 40,
    title: 'everything on the data disk of the primary fails (EIO)',
    expected: 'the other server takes over; this one follows after a repair and a reboot',
    act: async (world) => {
      await broken(world, world.primary);
      await world.moves();
    },
  },
  {
    row: 40,
    title: 'everything on both data disks fails, one after the other',
    expected:
      'after its disk is repaired, the last server with the data waits for `primforce`; no acknowledged change is lost',
    act: bothFail,
  },
  {
    row: 41,
    title: 'everything on the data disk of the secondary fails (EIO)',
    expected:
      'the primary continues alone; the other server is brought up to date after a repair and a reboot',
    act: async (world) => {
      await broken(world, world.secondary);
      await world.alone();
    },
  },
  ...[5, 30].map(
    (seconds): Scenario => ({
      row: 42,
      title: `the data disk of the secondary stands still for ${seconds} s`,
      expected: 'writes continue: the journal accepts them, or the primary continues alone',
      act: (world) =>
        frozen(world.secondary, async () => {
          await delay(seconds * 1000);
          await world.keeps();
        }),
      ...(seconds === 30 ? { isLong: true } : {}),
    }),
  ),
  {
    row: 43,
    title: 'the data disk of the primary stands still for 4 s',
    expected: 'writes wait for the disk',
    act: async (world) => {
      await frozen(world.primary, () => world.unserved(4000));
      await world.keeps();
    },
  },
  {
    row: 43,
    title: `the data disk of the primary stands still for longer than \`disktimeout\` (${diskTimeoutMs / 1000} s)`,
    expected: 'the other server takes over; this one follows when its disk is back',
    isLong: true,
    act: (world) => frozen(world.primary, () => world.moves()),
  },
  {
    row: 44,
    title: 'one sync of the primary’s data fails',
    expected: 'the other server takes over; this one follows after `stop` and `start`',
    act: async (world) => {
      await syncFails(world, world.primary);
      await world.moves();
    },
  },
  {
    row: 44,
    title: 'one sync of the secondary’s data fails',
    expected:
      'the copy no longer counts; the primary continues alone, and the other server follows after `stop` and `start`',
    act: async (world) => {
      await syncFails(world, world.secondary);
      await world.alone();
    },
  },
  {
    row: 45,
    title: 'the disk of the primary loses what was not synced, and the primary its power',
    expected: 'the other server takes over with every acknowledged change; this one follows',
    act: primaryPulled,
  },
  {
    row: 45,
    title: 'the disks of both lose what was not synced, and both servers their power',
    expected: 'they come back with every acknowledged change',
    isLong: true,
    act: bothPulled,
  },
  {
    row: 46,
    title: 'a byte of the secondary’s copy is changed on its disk',
    expected: '`verify` finds it; `second fullsync` makes the copy equal',
    act: rotten,
  },
  {
    row: 47,
    title: 'the engine’s own files on the secondary are gone when it starts',
    expected:
      'the server refuses its directory and reports it; `second fullsync` compares everything and makes the copy equal',
    act: forgotten,
  },
];
