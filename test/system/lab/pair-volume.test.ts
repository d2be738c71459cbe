/** A volume in an automatic mirror. The tests build on each other. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { module, type Pair } from '../../support/lab/pair-support.ts';
import { pullPower } from '../../support/lab/rows/disks.ts';
import { eventually, skip } from '../../support/lab/support.ts';
import {
  assertConfirmed,
  assertSound,
  image,
  roles,
  sh,
  swap,
  syncfsWriter,
  untilAlert,
  volume,
  volumePair,
} from '../../support/lab/volume.ts';

const inView = (host: Host, script: string) =>
  host.exec([`${packageRoot}/bin/holdfast`, 'backup', 'exec', module, '--', 'sh', '-ec', script], {
    check: false,
  });

describe('a volume', { skip, timeout: 400_000 }, () => {
  let pair: Pair;
  before(async () => {
    pair = await volumePair();
    await sh(pair.a, `install -d -o 4000 -g 4001 -m 750 ${volume}`);
    await pair.ready();
  });
  after(() => pair.down());

  test('is created empty, with the owner of its directory, and only the primary can write', async () => {
    const root = `stat -c '%u %g %a' ${volume}; ls -A ${volume}`;
    assert.equal(
      await sh(pair.a, root),
      '4000 4001 750\nprimaries',
      'only the fixture has written',
    );
    assert.match((await pair.sh(pair.b, `touch ${volume}/x`)).stderr, /Read-only file system/);
  });

  test('a swap carries what nobody has synced', async () => {
    await sh(pair.a, `cd ${volume}; for i in $(seq 300); do echo $i >f$i; done`);
    await pair.cluster.client(pair.a).swap(module, true);
    await pair.becomes(pair.b, 'PRIM Ready');
    assert.equal(await sh(pair.b, `cat ${volume}/f* | wc -l`), '300');
    assert.equal(await sh(pair.a, `ls -A ${volume}`), '');
  });

  test('what nobody syncs reaches the standby, also after the agent was killed', async () => {
    const [primary, standby] = await roles(pair);
    await sh(primary, `echo before >${volume}/note; sync ${volume}/note`);
    await sh(primary, 'kill -9 $(pgrep -P $(pgrep -x holdfastd))');
    await pair.settled();
    // The kernel would keep a page that is overwritten in place for half a minute.
    await sh(primary, `echo latest | dd of=${volume}/note conv=notrunc status=none`);
    const seen = async () => (await inView(standby, `cat ${volume}/note`)).stdout === 'latest\n';
    await eventually('the write to arrive', async () => (await seen()) || null, 15_000);
  });

  test('a view shows the files of one moment, and leaves the image alone', async () => {
    const [primary, standby] = await roles(pair);
    const writer = await syncfsWriter(pair, primary, 'viewed');
    const confirmed = writer.last();
    const count = `ls ${volume}/viewed | wc -l`;
    const script = `cat ${volume}/viewed/${confirmed}; ${count}; sleep 1; ${count}; ! touch ${volume}/x`;
    const { code, stdout, stderr } = await inView(standby, script);
    writer.process.kill('SIGKILL');
    const [content, first, second] = stdout.split('\n');
    assert.equal(code, 0, stderr);
    assert.equal(content, String(confirmed));
    assert.equal(first, second);
    const left = async () => (await pair.sh(standby, 'pgrep -x holdfast-volume')).stdout === '';
    await eventually('the overlay to end', async () => (await left()) || null);
    assert.equal((await pair.cluster.client(primary).verify(module)).differing, 0);
  });

  test('every block stays reserved on both servers, even after fstrim', async () => {
    const [primary, standby] = await roles(pair);
    await sh(primary, `fstrim ${volume}; sync -f ${volume}`);
    await pair.cluster.client(primary).verify(module);
    for (const host of [primary, standby]) {
      const bytes = Number(await sh(host, `echo $(($(stat -c '%b * %B' ${image})))`));
      assert.ok(bytes >= 128 * 2 ** 20, `${host.name} has reserved only ${bytes} bytes`);
    }
  });

  test('it can be filled although the disk beneath is full, and then raises an alert', async () => {
    const [primary] = await roles(pair);
    const fill = 'fallocate -l $(($(stat -f -c "%a * %S" /run/disk))) /run/disk/ballast';
    await pair.sh(primary, `${fill}; cat /dev/zero >>/run/disk/ballast`);
    const write = `dd if=/dev/zero of=${volume}/big bs=1M count=106 conv=fsync status=none`;
    await sh(primary, `${write}; rm /run/disk/ballast`);
    await untilAlert(pair, primary, /less than a tenth/);
    await sh(primary, `rm ${volume}/big`);
    await untilAlert(pair, primary, null);
  });

  test('a namespace that keeps the former mount gets errors, and cannot harm the next one', async () => {
    const [primary] = await roles(pair);
    const late = `cd ${volume}; exec 3>>note; echo ready; read go; echo stale >&3 && echo accepted || echo refused`;
    const { child } = await primary.spawn(['unshare', '-m', 'sh', '-c', late], { stdio: 'pipe' });
    const next = () => new Promise<string>((resolve) => child.stdout?.once('data', resolve));
    await next();
    await sh((await swap(pair))[0], `echo moved >${volume}/note`);
    await swap(pair);
    child.stdin?.write('\n');
    assert.equal(String(await next()), 'refused\n');
    assert.equal(await sh(primary, `cat ${volume}/note`), 'moved');
  });

  test('what syncfs has confirmed survives a killed worker and a power pull', async () => {
    const [primary, standby] = await roles(pair);
    const writer = await syncfsWriter(pair, primary, 'pulled');
    await sh(primary, `kill -9 ${(await pair.status(primary)).replica?.engine['worker']}`);
    await pair.goesOn(writer, 30);
    const confirmed = writer.last();
    await pullPower(primary);
    await pair.becomes(standby, 'ALONE Ready');
    await assertConfirmed(standby, 'pulled', confirmed);
    await pair.boot(primary);
    await assertConfirmed((await swap(pair))[0], 'pulled', confirmed);
  });

  test('its image is sound and opens without Holdfast, which waits until it is unmounted', async () => {
    await sh((await roles(pair))[0], `echo last >${volume}/note; sync -f ${volume}`);
    await assertSound(pair);
    const open = `mkdir /run/open; mount -o loop ${image} /run/open; cat /run/open/files/note`;
    assert.equal(await sh(pair.a, open), 'last');
    await pair.cluster.client(pair.a).command(module, 'start');
    assert.match(await pair.story(pair.a), /volume\.img is mounted, or open for writing/);
    assert.equal((await pair.status(pair.a)).replica, null);
  });
});
