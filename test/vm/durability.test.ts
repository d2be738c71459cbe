/**
 * Runs generated programs (test/support/durability) on Linux 6.1, and cuts the power of both servers, whose disks forget
 * everything that was not flushed. The programs run for ten minutes in all, or for HOLDFAST_SOAK_MINUTES. The engines
 * run without agents, which would take most of an emulated processor; power-cuts.test.ts covers those.
 * With HOLDFAST_WORKLOAD=volume, the programs run on a volume.
 */
import assert from 'node:assert/strict';
import { basename, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { Lab } from '../../src/lab/lab.ts';
import { ReplicaClient, replicaProgram } from '../../src/native/replica.ts';
import { type Rig, Tally, Trial } from '../support/durability/trial.ts';
import { firstSeed } from '../support/random.ts';
import { Ground, type Options, tool } from '../support/replica/pair.ts';
import { Guest, journalFolder, limitMs, until } from './guest.ts';

const minutes = Number(process.env['HOLDFAST_SOAK_MINUTES'] ?? 10);
const isOnVolume = process.env['HOLDFAST_WORKLOAD'] === 'volume';
const cuts = 4;
const control = '/run/engine.sock';

const launch = (guest: Guest) =>
  guest.sh(`setsid -f /opt/holdfast-replica --control ${control} --name trial --log /dev/console
    until [ -S ${control} ]; do sleep 0.1; done`);

async function ask(guest: Guest, verb: string, values: Options = {}) {
  const engine = await ReplicaClient.connect(guest.socket);
  return engine.request(verb, values).finally(() => engine.close());
}

/** Starts a new mirror, and the application on its primary. */
async function rigOf(
  primary: Guest,
  secondary: Guest,
  name: string,
  settings: Options,
): Promise<Rig> {
  const both = [primary, secondary];
  const dir = `/srv/${name}`;
  const files = isOnVolume ? `${dir}-files` : dir;
  const mount = (guest: Guest) =>
    guest.sh(`mkdir -p ${files}
      /opt/holdfast-replica --volume 'mount store=${dir} dir=${files} bytes=${256 << 20}'`);
  const address = `${secondary.host.address(1)}:5600`;
  const open = (guest: Guest, values: Options) =>
    ask(guest, 'open', {
      ...{ set: 'ab'.repeat(16), node: 1 + both.indexOf(guest), dir },
      ...{ state: `/var/lib/holdfast/${name}`, journal: 32 << 20, sendtimeout: limitMs },
      ...(isOnVolume && { reserved: 1 }),
      ...{ cert: '/opt/cert.pem', key: '/opt/key.pem', ca: '/opt/ca.pem', ...settings, ...values },
    });
  async function surveyAlone(guest: Guest): Promise<string> {
    await guest.boot();
    await launch(guest);
    await open(guest, { role: 'prim', epoch: 2, peer: address });
    if (isOnVolume) {
      // Even a mount writes, and would wait for the other server.
      await ask(guest, 'alone', { epoch: 3 });
      await mount(guest);
    }
    const survey = await guest.sh(`/opt/replica_tool survey ${files}`);
    if (isOnVolume) await guest.sh(`umount ${files}; e2fsck -fn ${dir}/volume.img`);
    await ask(guest, 'close');
    return survey;
  }

  for (const guest of both) await guest.sh(`mkdir ${dir}; sync`);
  await open(secondary, { role: 'second', epoch: 1, listen: address });
  await open(primary, { role: 'prim', epoch: 1, peer: address });
  await until('the copy', async () => (await ask(primary, 'status'))['peer_copy'] === 'in_sync');
  if (isOnVolume) await mount(primary);
  const { worker } = await ask(secondary, 'status');
  const runs = `grep -qv ') T ' /proc/${worker}/task/*/stat`;
  return {
    application: (await primary.spawn(`/opt/replica_tool steps ${files}`)).child,
    isOnVolume,
    quietMs: 300,
    hold: () => secondary.sh(`kill -STOP ${worker}; while ${runs}; do :; done`),
    release: () => secondary.sh(`kill -CONT ${worker}`),
    async cutPower() {
      await Promise.all(both.map((guest) => guest.cutPower()));
      const surveys = await Promise.all([surveyAlone(primary), surveyAlone(secondary)]);
      return { primary: surveys[0], secondary: surveys[1] };
    },
  };
}

describe('generated programs on disks that forget', () => {
  let lab: Lab;
  let ground: Ground;
  let ext4: Guest;
  let xfs: Guest;

  async function boot(name: string, fileSystem: Guest['fileSystem']): Promise<Guest> {
    const guest = new Guest(lab.host(name), fileSystem, control);
    await guest.create();
    await guest.mountJournalDisk();
    const keys = ['cert.pem', 'key.pem', 'ca.pem'].map((file) => join(ground.folder, file));
    for (const file of [replicaProgram, tool, ...keys]) {
      await guest.copy(file, `/opt/${basename(file)}`);
    }
    await launch(guest);
    return guest;
  }

  before(async () => {
    ground = await Ground.make();
    lab = await Lab.up({ hosts: ['s1', 's2'], lans: 2, xdpPass: false });
    [ext4, xfs] = await Promise.all([boot('s1', 'ext4'), boot('s2', 'xfs')]);
  });
  after(() => Promise.all([lab?.down(), ground?.end()]));

  for (let n = 0; n < cuts; n++) {
    test(`cut ${n + 1}: each server alone has everything that was confirmed`, async (t) => {
      const [primary, secondary] = n % 2 === 0 ? [ext4, xfs] : [xfs, ext4];
      const tally = new Tally();
      // In the state folder, the flushes of other files could hide a missing flush of the journal.
      const settings = n < cuts / 2 ? {} : { journaldir: journalFolder };
      const rig = await rigOf(primary, secondary, `trial${n}`, settings);
      const trial = new Trial(rig, firstSeed + n, tally);
      const end = performance.now() + (minutes * 60_000) / cuts;
      while (performance.now() < end) await trial.runPrograms();
      await trial.cutPower();
      const system = `${await primary.sh('uname -r')}, primary on ${primary.fileSystem}`;
      t.diagnostic(`${system}: ${tally.toString()}`);
      assert.equal(tally.problems.length, 0, tally.problems.join('\n'));
    });
  }
});
