/** Faults of a mirror with a volume. HOLDFAST_VOLUME_PULLS sets the number of power pulls. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../../src/lab/host.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { module, type Pair } from '../../support/lab/pair-support.ts';
import { pullPower } from '../../support/lab/rows/disks.ts';
import { eventually, skip } from '../../support/lab/support.ts';
import {
  assertConfirmed,
  assertSound,
  engineKiller,
  image,
  roles,
  sh,
  syncfsWriter,
  untilAlert,
  volume,
  volumePair,
} from '../../support/lab/volume.ts';
import { fc } from '../../support/random.ts';

const pulls = Number(process.env['HOLDFAST_VOLUME_PULLS'] ?? 5);

describe('faults of a volume', { skip, timeout: 600_000 + pulls * 60_000 }, () => {
  let pair: Pair;
  before(async () => {
    pair = await volumePair();
  });
  after(() => pair.down());

  /** Waits until a server takes writes again, and checks what had been confirmed before. */
  async function assertRecovers(folder: string, confirmed: number): Promise<void> {
    const takes = async (host: Host) =>
      (await pair.sh(host, `touch ${volume}/again && sync -f ${volume}`)).code === 0;
    const look = async () => (await takes(pair.a)) || (await takes(pair.b)) || null;
    await eventually('a server to take writes', look, 60_000).catch(async (error: unknown) => {
      throw new Error(await pair.stories(), { cause: error });
    });
    await assertConfirmed((await roles(pair))[0], folder, confirmed);
  }

  test('a new volume does not hide the files in its directory', async () => {
    await sh(pair.a, `mkdir -p ${volume}; echo mine >${volume}/data`);
    await pair.cluster.client(pair.a).command(module, 'start');
    assert.match(await pair.story(pair.a), /would hide the files/);
    await pair.cluster.client(pair.a).command(module, 'stop');
    assert.equal(await sh(pair.a, `cat ${volume}/data; rm ${volume}/data`), 'mine');
    await pair.ready();
  });

  test('after the death of the whole engine, the service returns with every confirmed file', async () => {
    const [primary] = await roles(pair);
    const writer = await syncfsWriter(pair, primary, 'dead');
    await sh(primary, await engineKiller(pair, primary));
    await delay(3000);
    await assertRecovers('dead', writer.last());
  });

  test('a volume that somebody unmounts leaves a read-only directory, and returns', async () => {
    const [primary] = await roles(pair);
    const writer = await syncfsWriter(pair, primary, 'unmounted');
    const { stderr } = await pair.sh(primary, `umount -l ${volume}; touch ${volume}/x`);
    assert.match(stderr, /Read-only file system/);
    await pair.goesOn(writer, 3);
    const confirmed = writer.last();
    await assertRecovers('unmounted', confirmed);
    writer.process.kill('SIGKILL');
  });

  test('a server that waits after a boot keeps the directory read-only', async () => {
    const [primary, standby] = await roles(pair);
    pair.stopWitness();
    await Promise.all([primary.power(), standby.power()]);
    await pair.boot(primary);
    const isGuarded = async () =>
      /Read-only/.test((await pair.sh(primary, `touch ${volume}/x && rm ${volume}/x`)).stderr);
    await eventually('the guard', async () => (await isGuarded()) || null);
    await pair.startWitness();
    await pair.boot(standby);
    await pair.settled();
  });

  test('a size for which the standby has no room raises an alert, and changes nothing', async () => {
    const [primary, standby] = await roles(pair);
    await sh(standby, 'fallocate -l 200M /run/disk/ballast');
    const resize = async (size: string) => {
      const edit = `sed 's/ size="[0-9]*m"/ size="${size}"/' /etc/holdfast/modules/${module}/conf/userconfig.xml`;
      await sh(
        primary,
        `${edit} >/run/new.xml; ${packageRoot}/bin/holdfast config ${module} -f /run/new.xml -H '*'`,
      );
    };
    await delay(2000);
    await resize('256m');
    await untilAlert(
      pair,
      primary,
      /cannot get its size of 256\.0 MiB: .*free space on each server/,
    );
    assert.equal(await sh(primary, `stat -c %s ${image}`), String(128 << 20));
    await resize('128m');
    await untilAlert(pair, primary, null);
    await sh(standby, 'rm /run/disk/ballast');
  });

  test('a primary that is cut off confirms nothing more, and rejoins without a reboot', async () => {
    const [primary, standby] = await roles(pair);
    const writer = await syncfsWriter(pair, primary, 'cut');
    await pair.lab.cutAll(primary.name);
    await pair.becomes(standby, 'ALONE Ready', 60_000);
    await sh(standby, `echo newer >${volume}/after; sync -f ${volume}`);
    await pair.lab.heal();
    await pair.settled(90_000);
    await assertConfirmed(standby, 'cut', writer.last());
    await pair.cluster.client(standby).swap(module, true);
    await assertConfirmed((await roles(pair))[0], 'cut', writer.last());
    assert.equal(await sh(primary, `cat ${volume}/after`), 'newer');
  });

  test(`${pulls} power pulls, some of them during a resync, lose no confirmed file`, async (t) => {
    const secondPulls: string[] = [];
    const moment = fc.tuple(fc.integer({ min: 0, max: 1500 }), fc.boolean());
    for (const [at, [afterMs, isTwice]] of (
      await fc.sample(fc.noBias(moment), { numRuns: pulls })
    ).entries()) {
      const [primary, standby] = await roles(pair);
      const churn = `cd ${volume}; while :; do rm -rf tree; cp -r /usr/include/linux tree; done`;
      await primary.spawn(['sh', '-c', churn], { stdio: 'ignore' });
      const writer = await syncfsWriter(pair, primary, `pull${at}`);
      await delay(afterMs);
      const confirmed = writer.last();
      await pullPower(primary);
      await pair.becomes(standby, 'ALONE Ready', 60_000);
      await assertConfirmed(standby, `pull${at}`, confirmed);
      await pair.boot(primary);
      if (!isTwice) continue;
      const copyState = async () => {
        const state = (await pair.status(standby)).replica?.engine['peer_copy'] ?? 'none';
        return state === 'none' ? null : state;
      };
      secondPulls.push(await eventually('the resync to begin', copyState));
      await pullPower(primary);
      await pair.boot(primary);
    }
    t.diagnostic(`states of the returning copy before its second pull: ${secondPulls.join(' ')}`);
    await assertSound(pair);
  });
});
