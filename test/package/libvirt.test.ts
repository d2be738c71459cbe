/** `protect --vm` for a Debian guest with PostgreSQL and a guest agent. The tests build on each other. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { sh, textsOf } from '../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../support/lab/systemd-host.ts';
import { bootMs, Guest, GuestWorld, images } from './libvirt-world.ts';

describe('a Debian guest with PostgreSQL', { skip: lacksForSystemd(), timeout: 2_400_000 }, () => {
  const world = new GuestWorld();
  const guest = new Guest(world, 'db');
  const run = (script: string) => sh(world.primary, script);
  const command = 'protect --vm db --timing vm';
  let firstBoot = '';

  before(async () => {
    await world.up();
    await guest.install();
    await world.until(() => run('virsh domtime db'));
    firstBoot = await guest.bootId();
    guest.startWriter();
  });
  after(async () => {
    await guest.stopWriter();
    await world.down();
  });

  test('what cannot move is refused by name, before anything is changed', async () => {
    const devices = `<disk type='block'><source dev='/dev/sdz'/><target dev='vdb'/></disk>
      <hostdev mode='subsystem' type='usb'><source><vendor id='0x1050'/><product id='0x0407'/></source></hostdev>
      <interface type='user'><mac address='02:00:00:00:99:99'/></interface>
      <interface type='bridge'><source bridge='dmz'/></interface>`;
    const xml = guest.xml({ cache: 'unsafe', memoryMiB: 4 << 20, devices });
    world.primary.writeFile('/run/bad.xml', xml.replace("type='usb' model='none'", "type='usb'"));
    await run('virsh define /run/bad.xml');
    const said = await world.holdfast(command);
    assert.match(said, /its disk vda has cache='unsafe'/);
    assert.match(said, /its disk vdb is not a file/);
    assert.match(said, /its usb device 0x0407 is passed through/);
    assert.match(said, /its interface 02:00:00:00:99:99 of the type user/);
    assert.match(said, /s2.*needs the bridge dmz/);
    assert.match(said, /s2.*needs 4(\.0)? TiB of memory/);
    await run(`virsh define /run/guest.xml; cd ${images}
      qemu-img create -q -f vmdk -o subformat=monolithicFlat old.vmdk 9M
      qemu-img create -q -f qcow2 -o data_file=${images}/data.raw split.qcow2 9M; chown libvirt-qemu old-flat.vmdk data.raw
      virsh attach-disk db ${images}/old.vmdk vdb --subdriver vmdk --live
      virsh attach-disk db ${images}/split.qcow2 vdc --subdriver qcow2 --live`);
    const split = await world.holdfast(command);
    assert.match(split, /its disk vdb in the format vmdk may consist of further files/);
    assert.match(split, /its disk vdc keeps its data in another file/);
    await run('virsh detach-disk db vdb --live; virsh detach-disk db vdc --live');
    await world.until(() => run('! virsh domblklist db | grep "vd[bc]"'));
    assert.match(await world.holdfast('protect --vm DB'), /HF-GUEST-001.*\n.*run here are: db/);
    assert.match(await world.holdfast(`${command} --vip 10.50.1.9`), /--vip.*with --vm/);
    assert.match(await world.holdfast(`${command} --health ${guest.address}`), /http:\/\/10/);
    await run(`chmod o+w ${images}`);
    assert.match(await world.holdfast(command), /not only root can change/);
    await run(`chmod o-w ${images}; test ! -e ${guest.folder}`);
  });

  test('a protect that fails puts the files back, and the guest runs again', async () => {
    // This hook stands for anything that keeps QEMU from the guest's new folder.
    const hook = '/etc/libvirt/hooks/qemu.d/deny';
    const script =
      '#!/bin/sh\n[ $2 != prepare ] || ! grep -q holdfast-db || { echo denied >&2; exit 1; }\n';
    world.primary.writeFile(hook, script, 0o755);
    const said = await world.holdfast(command);
    await run(`rm ${hook}`);
    assert.match(said, /HF-PROTECT-020.*denied/);
    assert.doesNotMatch(
      await run(`virsh dumpxml db; qemu-img info -U ${images}/db.qcow2`),
      /holdfast-db/,
    );
    assert.match(await run('virsh dominfo db'), /Autostart: +enable/);
    guest.reconnect();
    await guest.isServed();
    [firstBoot, guest.connections] = [await guest.bootId(), 1];
  });

  test('one command protects it, without ending a connection', async (t) => {
    const said = await world.order(command);
    t.diagnostic(said);
    await world.untilProtected('db');
    await guest.isServed();
    assert.equal(await guest.bootId(), firstBoot);
    assert.equal(guest.connections, 1);
    assert.match(await world.order('status db --detail'), /s2 passed a rehearsal/);
    assert.match(await world.order(command, world.standby), /nothing was changed/);
  });

  test('a TCP connection survives five swaps', async (t) => {
    for (let round = 1; round <= 5; round++) {
      const from = guest.timesMs.length - 1;
      await world.swap('db');
      await guest.isServed();
      assert.deepEqual(await world.hostsOf(guest), [world.primary.name]);
      t.diagnostic(`swap ${round}: the client waited ${Math.round(guest.longestWaitMs(from))} ms`);
    }
    assert.equal(guest.connections, 1);
    assert.equal(await guest.bootId(), firstBoot);
  });

  test('ten power pulls lose no confirmed row', async (t) => {
    for (let round = 1; round <= 10; round++) {
      const former = world.primary;
      await sleep(137 * round);
      await former.power();
      const beganMs = performance.now();
      guest.reconnect();
      await guest.isServed();
      const tookS = ((performance.now() - beganMs) / 1000).toFixed(0);
      t.diagnostic(
        `pull ${round}: served after ${tookS} s, with all ${guest.confirmed.length} rows`,
      );
      await world.bringBack(former);
      await world.settled('db');
    }
  });

  test('a reboot or a shutdown from within is no failure of the host', async () => {
    const { primary } = world;
    const restarts = async () => /restarts +\d+/.exec(await world.order('status db --detail'))?.[0];
    const [former, count] = [await guest.bootId(), await restarts()];
    await run('virsh reboot --mode agent db');
    await world.until(async () => assert.notEqual(await guest.bootId(), former), bootMs);
    await world.until(() => run('virsh shutdown --mode agent db'));
    await world.until(() => run('virsh domstate db | grep "shut off"'));
    // Three checks in a row would have restarted the module by now.
    await sleep(25_000);
    assert.deepEqual(await world.hostsOf(guest), []);
    assert.match(textsOf((await world.shown('db')).risks), /db is shut off/);
    const status = await world.holdfast('status db');
    assert.match(status, /Clients of db may not be served/);
    assert.doesNotMatch(status, /are served/);
    assert.equal(await restarts(), count);
    await world.settled('db');
    assert.equal(world.primary, primary);
  });

  test('qemu-img finds no corruption on either server', async (t) => {
    for (const host of [world.primary, world.standby]) {
      // A power failure may leave clusters allocated, for which the status is 3.
      const check = `qemu-img check --output=json ${guest.folder}/db.qcow2 || [ $? = 3 ]`;
      const {
        corruptions = 0,
        leaks = 0,
        'check-errors': errors,
      } = JSON.parse(await sh(host, check));
      t.diagnostic(`${host.name}: ${corruptions} corruptions, ${leaks} leaked clusters`);
      assert.deepEqual({ corruptions, errors }, { corruptions: 0, errors: 0 });
    }
    assert.match(await world.order('verify db'), /db: equal/);
  });

  test('a guest that is started by hand is at risk until it answers', async () => {
    await run('virsh start db');
    assert.match(await world.inspected('db'), /db does not answer its check/);
    guest.reconnect();
    await guest.isServed();
    await world.untilProtected('db');
  });

  test('a guest whose kernel hangs is booted, and not restored', async () => {
    const former = await guest.bootId();
    const crash = {
      execute: 'guest-exec',
      arguments: { path: '/bin/sh', arg: ['-c', 'sleep 1; echo c >/proc/sysrq-trigger'] },
    };
    await run(`virsh qemu-agent-command db '${JSON.stringify(crash)}'`);
    await world.until(async () =>
      assert.match(textsOf((await world.shown('db')).risks), /db does not answer its check/),
    );
    await world.until(async () => assert.notEqual(await guest.bootId(), former), bootMs);
    guest.reconnect();
    await guest.isServed();
  });

  test('unprotect gives it back to libvirt, with its memory and its autostart', async () => {
    await world.settled('db');
    const { connections } = guest;
    assert.match(await world.order('unprotect db'), /db is removed/);
    await guest.isServed();
    assert.equal(guest.connections, connections);
    assert.match(await run('virsh dominfo db'), /Autostart: +enable/);
    assert.equal(await sh(world.standby, 'virsh list --all --name'), '');
    for (const host of [world.primary, world.standby])
      assert.equal(await sh(host, `find /etc/libvirt /etc/systemd -name 'holdfast-*'`), '');
  });
});
