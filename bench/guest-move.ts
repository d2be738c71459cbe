/**
 * `guest-move [--rounds N]`: measures how long a virtual machine is silent while it moves, beside a
 * local save and restore, and what its disk costs. The guests' memory is full, since zeros are free.
 */
import { text } from 'node:stream/consumers';
import { Guest, GuestWorld, images } from '../test/package/libvirt-world.ts';
import { sh } from '../test/support/lab/spoiled/world.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import type { Table, Target } from './suite/form.ts';
import { median, medianOf, plain, ratioOf } from './suite/statistics.ts';

interface Pauses {
  readonly name: string;
  readonly savedGiB: number;
  readonly local: readonly number[];
  readonly swap: readonly number[];
}

/** The guest's kernel and its database need this much. With less, a guest of 2 GiB thrashes. */
const ownMiB = 256;

const diskJobs = {
  '4 KiB, each flushed': '-w -s 4k -d 1 --flush-interval=1 -c 2000',
  '4 KiB, 16 at a time, a flush after 64': '-w -s 4k -d 16 --flush-interval=64 -c 20000',
  '1 MiB, 4 at a time, a flush after 64': '-w -s 1M -d 4 --flush-interval=64 -c 256',
  'reading 64 KiB, 16 at a time': '-s 64k -d 16 -c 4096',
};

/**
 * Returns for how many seconds the guest is silent while the work is done. Pings show that, because
 * the doubling intervals at which TCP sends again would round the figure up.
 */
async function pauseOf(
  { witness }: GuestWorld,
  guest: Guest,
  work: () => Promise<unknown>,
): Promise<number> {
  await sh(witness, `ip neighbour replace ${guest.address} lladdr ${guest.mac} dev eth0`);
  const ping = await witness.spawn(['ping', '-nD', '-i', '0.02', guest.address], { stdio: 'pipe' });
  const said = ping.child.stdout ? text(ping.child.stdout) : '';
  await guest.isServed();
  await work();
  await guest.isServed();
  ping.kill('SIGINT');
  if (guest.connections !== 1) throw new Error('the client has lost its connection');
  const times = Array.from((await said).matchAll(/^\[([\d.]+)\] \d+ bytes/gm), ([, at]) =>
    Number(at),
  );
  return times.reduce((most, at, index) => Math.max(most, at - (times[index - 1] ?? at)), 0);
}

async function pausesOf(
  run: Run,
  world: GuestWorld,
  guest: Guest,
  memoryMiB: number,
): Promise<Pauses> {
  const { name, address } = guest;
  const rounds = run.count('rounds', run.isQuick ? 1 : 3, 1, 100);
  await guest.install();
  await guest.run(`mount -o remount,size=100% /dev/shm; cd /dev/shm; head -c 4M /dev/urandom >seed
    for n in $(seq ${(memoryMiB - ownMiB) / 4}); do echo seed; done | xargs cat >full`);
  guest.startWriter();
  await guest.isServed();
  const [local, swap] = [[], []] as [number[], number[]];
  const file = `${images}/saved`;
  for (let round = 0; round < rounds; round++) {
    run.say(`${memoryMiB} MiB: a local save and restore`, round, rounds);
    await sh(world.primary, `rm -f ${file}`);
    local.push(
      await pauseOf(world, guest, () =>
        sh(world.primary, `virsh save ${name} ${file}; virsh restore ${file}`),
      ),
    );
  }
  const savedGiB = Number(await sh(world.primary, `stat -c %s ${file}; rm ${file}`)) / 2 ** 30;
  await world.order(`protect --vm ${name} --timing vm --health http://${address}/hostname`);
  for (let round = 0; round < rounds; round++) {
    run.say(`${memoryMiB} MiB: a swap`, round, rounds);
    await world.untilProtected(name);
    swap.push(await pauseOf(world, guest, () => world.swap(name)));
  }
  await guest.stopWriter();
  return { name: `${savedGiB.toFixed(2)} GiB in use`, savedGiB, local, swap };
}

async function diskTable(run: Run, world: GuestWorld, { folder }: Guest): Promise<Table> {
  const files = [images, folder].map((dir) => `${dir}/bench.qcow2`);
  for (const file of files)
    await sh(
      world.primary,
      `qemu-img create -q -f qcow2 ${file} 256M; qemu-io -c 'write -P 1 0 256M' ${file}`,
    );
  const rows = [];
  for (const [name, options] of Object.entries(diskJobs)) {
    run.say(`qemu-img bench: ${name}`);
    const [bare, mirror] = [[], []] as [number[], number[]];
    for (let round = 0; round < (run.isQuick ? 1 : 3); round++) {
      for (const [at, times] of [bare, mirror].entries()) {
        const said = await sh(
          world.primary,
          `qemu-img bench -t none -f qcow2 ${options} ${files[at]}`,
        );
        times.push(Number(/completed in ([\d.]+) seconds/.exec(said)?.[1]));
      }
    }
    rows.push({ name, cells: [medianOf(bare), medianOf(mirror), ratioOf(mirror, bare)] });
  }
  const columns = ['bare, s', 'mirror, s', 'ratio'].map((name) => ({ name, digits: 2 }));
  return { title: 'qemu-img bench on qcow2 with cache=none', columns, rows };
}

function pauseTable([small, large]: readonly [Pauses, Pauses]): Table {
  const perGiB = (side: 'local' | 'swap'): number =>
    (median(large[side]) - median(small[side])) / (large.savedGiB - small.savedGiB);
  return {
    title: "the guest's pause",
    columns: ['local save and restore, s', 'swap, s', 'ratio'].map((name) => ({ name, digits: 2 })),
    rows: [
      ...[small, large].map(({ name, local, swap }) => ({
        name,
        cells: [medianOf(local), medianOf(swap), ratioOf(swap, local)],
      })),
      {
        name: 'each further GiB',
        cells: [perGiB('local'), perGiB('swap'), perGiB('swap') / perGiB('local')].map(plain),
      },
    ],
  };
}

export const bench: Bench = {
  name: 'guest-move',
  needsRoot: true,
  options: { rounds: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const world = new GuestWorld();
    const sized = (memoryMiB: number, number: number) =>
      new Guest(world, `guest${number}`, { isQuick: true, memoryMiB, number });
    const [smallMiB, largeMiB] = run.isQuick ? [256, 512] : [1024, 2048];
    const [small, large] = [sized(smallMiB, 1), sized(largeMiB, 2)];
    run.atEnd(async () => {
      for (const guest of [small, large]) await guest.stopWriter();
      await world.down();
    });
    await world.up();
    const first = await pausesOf(run, world, small, smallMiB);
    const disks = await diskTable(run, world, small);
    await world.order(`stop ${small.name}`, world.standby);
    await world.order(`stop ${small.name}`);
    const pauses = [first, await pausesOf(run, world, large, largeMiB)] as const;
    return {
      title: 'what a protected virtual machine costs, with emulated guests',
      tables: [pauseTable(pauses), disks],
      targets: pauses.map(
        ({ name, local, swap }, at): Target => ({
          id: `guest-move-${at === 0 ? 'small' : 'large'}`,
          what: `${name}: the pause of a swap, relative to a local save and restore`,
          figure: ratioOf(swap, local),
          digits: 2,
          relation: '<=',
          limit: 2,
        }),
      ),
      facts: {
        order: 'no seed: the local rounds come first, because protecting ends them; no warm-up',
      },
    };
  },
};
