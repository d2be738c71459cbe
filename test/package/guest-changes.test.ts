/** Two guests from one folder, one with UEFI and a TPM, and what their administrator does later. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { RunningGuest } from '../../src/contract/protect.ts';
import { isAlive } from '../../src/lab/tool.ts';
import { sh } from '../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../support/lab/systemd-host.ts';
import { bootMs, Guest, GuestWorld, images } from './guest-world.ts';

const firmware = `<loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader>
  <nvram template='/usr/share/OVMF/OVMF_VARS_4M.fd'/>`;
const tpm = `<tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>`;
const variable = '/sys/firmware/efi/efivars/Motto-11111111-2222-4333-8444-555555555555';

describe('guests that share their hosts', { skip: lacksForSystemd(), timeout: 2_400_000 }, () => {
  const world = new GuestWorld();
  const web = new Guest(world, 'web', { isQuick: true, os: firmware, devices: tpm });
  const mail = new Guest(world, 'mail', { isQuick: true, number: 2 });
  const run = (script: string) => sh(world.primary, script);
  const untilRisk = (risk: RegExp) =>
    world.until(async () => assert.match(await world.inspected('web'), risk));

  async function pull(): Promise<void> {
    const former = world.primary;
    await former.power();
    for (const guest of [web, mail]) guest.reconnect();
    await web.isServed();
    await world.bringBack(former);
    await world.settled('mail');
    await world.settled('web');
  }

  before(async () => {
    await world.up();
    await mail.install();
    await web.install();
    for (const guest of [web, mail]) guest.startWriter();
  });
  after(async () => {
    for (const guest of [web, mail]) await guest.stopWriter();
    await world.down();
  });

  test('a guest without an agent needs a check, and then each host can run one', async () => {
    assert.match(await world.holdfast('protect --vm web'), /nothing would show that it works/);
    await run('virsh snapshot-create-as mail before');
    await world.order(`protect --vm web --timing vm --health http://${web.address}/hostname`);
    const call = { method: 'GET', path: '/guests' } as const;
    assert.deepEqual(
      (await world.cluster.client(world.primary).ask<RunningGuest[]>(call))
        .map(({ name, module }) => `${name} ${module}`)
        .toSorted(),
      ['mail null', 'web web'],
    );
    await world.order(
      `protect --vm mail --timing vm --check 'curl -fs --noproxy "*" ${mail.address}/hostname'`,
    );
    for (const module of ['web', 'mail']) await world.untilProtected(module);
    await world.order('swap mail');
    for (const guest of [web, mail]) await guest.isServed();
    assert.deepEqual([await world.hostsOf(web), await world.hostsOf(mail)], [['s1'], ['s2']]);
    assert.deepEqual([web.connections, mail.connections], [1, 1]);
    assert.equal(await sh(world.standby, 'virsh snapshot-current --name mail'), 'before');
  });

  test('a changed definition, the variables of the firmware and the TPM survive a power pull', async () => {
    const tpmOf = () => run('cat /var/log/swtpm/libvirt/qemu/web-swtpm.log 2>&1; true');
    await run('virsh desc web --config "the shop"');
    await web.run(`printf '\\007\\000\\000\\000hold fast' >${variable}`);
    await web.isServed();
    await pull();
    assert.equal(await run('virsh desc web'), 'the shop');
    assert.match(await web.run(`cat ${variable}`), /hold fast/);
    await run('test -s /var/lib/libvirt/swtpm/*/tpm2/tpm2-00.permall');
    assert.doesNotMatch(await tpmOf(), /manufactur/, 'the standby has made a new TPM');
  });

  test('a disk or a snapshot outside the mirror is a risk, and one within it moves', async () => {
    await run(`qemu-img create -q -f qcow2 ${images}/more.qcow2 10M
      virsh attach-disk web ${images}/more.qcow2 vdb --subdriver qcow2 --config`);
    await untilRisk(/web uses .*\/more\.qcow2, which is not replicated/);
    await run('virsh detach-disk web vdb --config');
    await run(
      `virsh snapshot-create-as web out --disk-only --no-metadata --diskspec vda,file=${images}/out.qcow2`,
    );
    await untilRisk(/web uses .*\/out\.qcow2, which is not replicated/);
    await run('virsh blockcommit web vda --active --shallow --pivot');
    await run('virsh snapshot-create-as web within --disk-only');
    await world.untilProtected('web');
    await web.isServed();
    await pull();
    assert.match(await run('virsh domblklist web'), /holdfast-web\/web\.within/);
  });

  test('a card that is plugged in later is guarded too', async () => {
    await run('virsh attach-interface web bridge br0 --model virtio --target later --live');
    await world.until(() => run('tc filter show dev later ingress | grep guest_guard'));
  });

  test('a standby that could no longer run the guest is a risk', async () => {
    await sh(world.standby, 'mv /usr/share/OVMF /usr/share/OVMF.away');
    await untilRisk(/needs the firmware/);
    await sh(world.standby, 'mv /usr/share/OVMF.away /usr/share/OVMF');
    await world.untilProtected('web');
  });

  test('an evacuation and an orderly reboot of the host keep the connections', async () => {
    const connections = [web.connections, mail.connections];
    await world.untilProtected('mail');
    await world.order('evacuate');
    await world.order('evacuate --undo');
    await world.settled('mail');
    await world.settled('web');
    const former = world.primary;
    const init = former.process;
    await sh(former, 'systemctl reboot', false);
    await world.until(async () =>
      assert.notEqual(await sh(world.standby, 'virsh list --name | grep web'), ''),
    );
    for (const guest of [web, mail]) await guest.isServed();
    assert.deepEqual([web.connections, mail.connections], connections);
    await world.until(async () => assert.ok(!isAlive(init), 'it has not shut down'));
    await former.power();
    await world.bringBack(former);
    await world.settled('mail');
    await world.settled('web');
  });

  test('a backup is booted in a sandbox, and can be restored', async () => {
    await world.order('backup set web /mnt/backups/web');
    await web.stopWriter();
    await world.order('backup now web', world.standby);
    assert.match(await world.order('backup rehearse web', world.standby), /passed/);
    await web.query('DROP TABLE numbers');
    await world.order('backup restore web --at latest --yes --no-save');
    await world.settled('web');
    web.startWriter();
    await web.isServed();
  });

  test('a guest that cannot be saved is shut down for a move, as its plan says', async () => {
    await world.order('unprotect web');
    await world.settled('mail');
    await world.order('unprotect mail');
    const xml = `virsh dumpxml mail --inactive | sed "s|</domain>|<commandline xmlns='http://libvirt.org/schemas/domain/qemu/1.0'><arg value='-device'/><arg value='nvme,serial=1,addr=0x10'/></commandline>&|"`;
    await run(
      `virsh destroy mail; ${xml} >/run/mail.xml; virsh define /run/mail.xml; virsh start mail`,
    );
    await world.until(() => mail.bootId(), bootMs);
    const plan = await world.order(
      `protect --vm mail --timing vm --health http://${mail.address}/hostname`,
    );
    assert.match(
      plan,
      /A planned move shuts the guest down and boots it, because QEMU cannot save it/,
    );
    await world.settled('mail');
    await world.until(() => mail.bootId(), bootMs);
    const boot = await mail.bootId();
    await world.swap('mail');
    mail.reconnect();
    await mail.isServed();
    assert.notEqual(await mail.bootId(), boot);
  });
});
