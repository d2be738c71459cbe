/** Two guests from one folder, one with UEFI and a TPM, and what their administrator does later. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Invitation } from '../../src/contract/answers/users.ts';
import { isAlive } from '../../src/lab/tool.ts';
import { packageRoot } from '../../src/system/version.ts';
import { accept, Visitor } from '../support/console/visitor.ts';
import { sh, textsOf } from '../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../support/lab/systemd-host.ts';
import { bootMs, Guest, GuestWorld, images } from './libvirt-world.ts';

const firmware = `<loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader>
  <nvram template='/usr/share/OVMF/OVMF_VARS_4M.fd'/>`;
const tpm = `<tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>`;
const drive = `<disk type='file' device='cdrom'><target dev='sda' bus='sata'/><readonly/></disk>`;
const variable = '/sys/firmware/efi/efivars/Motto-11111111-2222-4333-8444-555555555555';

describe('guests that share their hosts', { skip: lacksForSystemd(), timeout: 2_400_000 }, () => {
  const world = new GuestWorld();
  const web = new Guest(world, 'web', { isQuick: true, os: firmware, devices: tpm });
  const mail = new Guest(world, 'mail', { isQuick: true, number: 2, devices: drive });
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

  test("a link of QEMU's account does not get root's file copied", async () => {
    const asQemu = (script: string) =>
      run(`cd /var/lib/libvirt/qemu/nvram; runuser -u libvirt-qemu -- sh -ec '${script}'`);
    await asQemu('mv web_VARS.fd kept; ln -s /etc/shadow web_VARS.fd');
    const said = await world.holdfast(`protect --vm web --health http://${web.address}/hostname`);
    await asQemu('mv kept web_VARS.fd');
    assert.match(said, /HF-AGENT-111.*web_VARS/);
    await run(`test ! -e ${web.folder}`);
  });

  test('a guest without an agent needs a check', async () => {
    assert.match(await world.holdfast('protect --vm web'), /nothing would show that it works/);
    await run('virsh snapshot-create-as mail before');
    await world.order(`protect --vm web --timing vm --health http://${web.address}/hostname`);
  });

  test("the console's wizard lists the guests, and protects one", async (t) => {
    const invitation = {
      method: 'POST',
      path: '/people/anna/invitation',
      json: { role: 'admin' },
    } as const;
    const { secret } = await world.cluster.client(world.primary).ask<Invitation>(invitation);
    const visitor = await Visitor.open(world.witness);
    t.after(() => visitor.close());
    const page = await (await visitor.newPerson()).newPage();
    page.setDefaultTimeout(bootMs);
    const site = `https://${world.primary.address()}:9443/`;
    await accept(page, `${site}#invite=${secret}`, 'a horse that staples');
    await page.goto(`${site}#/new/protect`);
    await page
      .getByRole('list', { name: 'Virtual machines on s1' })
      .getByText('Belongs to web')
      .waitFor();
    await page.getByRole('link', { name: 'Choose the virtual machine mail' }).click();
    await page.getByText('More settings').click();
    assert.equal(await page.getByLabel('Virtual IP').count(), 0);
    await page.getByLabel('Health command').fill(`curl -fs --noproxy "*" ${mail.address}/hostname`);
    await page.getByLabel('Timing').selectOption('vm');
    await page.getByRole('button', { name: 'Show the plan' }).click();
    await page.getByText("A planned move keeps the guest's memory").waitFor();
    await page.getByRole('button', { name: 'Protect mail' }).click();
    await page.getByText('The guest keeps its addresses').waitFor();
  });

  test('each host can run one of them', async () => {
    for (const module of ['web', 'mail']) await world.untilProtected(module);
    await world.order('swap mail');
    for (const guest of [web, mail]) await guest.isServed();
    assert.deepEqual([await world.hostsOf(web), await world.hostsOf(mail)], [['s1'], ['s2']]);
    assert.deepEqual([web.connections, mail.connections], [1, 1]);
    assert.equal(await sh(world.standby, 'virsh snapshot-current --name mail'), 'before');
  });

  test('a CD that the other host lacks is ejected, and the guest keeps its memory', async () => {
    await sh(
      world.standby,
      `truncate -s 1M ${images}/own.iso; virsh change-media mail sda ${images}/own.iso --insert --live --config`,
    );
    // Nobody asks for an inspection here.
    await world.until(
      async () =>
        assert.match(
          textsOf((await world.shown('mail')).risks),
          /own\.iso, which is not replicated/,
        ),
      30_000,
    );
    await world.order('swap mail', world.standby);
    await mail.isServed();
    assert.equal(mail.connections, 1);
    assert.doesNotMatch(
      await run('virsh domblklist mail; virsh domblklist mail --inactive'),
      /own\.iso/,
    );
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

  test("the standby's libvirt is asked about the machine type and the processor", async () => {
    const inspect = (file: string, edit: string) =>
      sh(
        world.standby,
        `mkdir -p /run/copy; cp -aT ${web.folder}/.libvirt /run/copy/.libvirt; sed -i "${edit}" /run/copy/.libvirt/${file}
        SERVICES=holdfast-vm-web.service GUEST_FOLDER=/run/copy HOLDFAST_STATE=SECOND \\
          ${process.execPath} ${packageRoot}/dist/programs/guest.js inspect`,
      );
    assert.doesNotMatch(await inspect('definition.xml', ''), /missing/);
    assert.match(
      await inspect('definition.xml', 's/pc-q35-[0-9.]*/pc-q35-99.0/'),
      /^missing .*machine type pc-q35-99/m,
    );
    assert.match(
      await inspect('definition.xml', 's,>1</vcpu>,>300</vcpu>,'),
      /^missing .*300 virtual processors, but libvirt allows 2\d\d/m,
    );
    // QEMU does not emulate the AVX-512 of this model.
    const model = 's/>qemu64</>Skylake-Server</';
    assert.match(
      await inspect('definition.xml', `${model}; s/check='none'/check='partial'/`),
      /^missing The processor does not suit/m,
    );
    assert.match(
      await inspect('details.json', `${model}g`),
      /^missing It could not restore the memory/m,
    );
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
    await world.until(async () => assert.ok(!isAlive(init), 'it has not shut down'));
    await former.power();
    await world.bringBack(former);
    await world.settled('mail');
    await world.settled('web');
    const story = await sh(
      former,
      'journalctl -o short-precise -u "holdfast-vm-*" -u libvirtd -n 60',
    );
    assert.deepEqual([web.connections, mail.connections], connections, story);
  });

  test('a start that fails names the definition, in which the cause can be removed', async () => {
    const [{ primary, standby }, file] = [world, `${web.folder}/.libvirt/definition.xml`];
    await world.order('stop web', standby);
    await run(`virsh attach-interface web bridge gone --model virtio --config; sleep 2`);
    await world.holdfast('restart web');
    await world.until(async () =>
      assert.match(await world.holdfast('why web'), new RegExp(`${file}: .*gone`)),
    );
    await run(`sed -i "s/bridge='gone'/bridge='br0'/" ${file}`);
    await world.until(() => world.order('start web', primary));
    await world.order('start web', standby);
    await world.settled('web');
    web.reconnect();
    await web.isServed();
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
