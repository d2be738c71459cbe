/** Tests the monitors of the server itself with a real agent. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { signal, toolPath } from '../../../src/lab/tool.ts';
import { agentCommand, eventually, skip } from '../../support/lab/support.ts';

const dir = '/srv/stuck';
/** A FIFO takes the place of the watchdog device, and what it is fed goes to a file. */
const device = '/run/device';
const food = '/run/food';
const config = `<safe><service mode="light" boot="off">
  <check>
    <disk ident="data" dir="${dir}" interval="1s" timeout="1s"/>
    <filesystem ident="data" dir="${dir}" interval="1s"/>
    <userspace ident="server" interval="1s" timeout="20s" watchdog="${device}"/>
    <intf ident="office" name="eth0"/>
    <unit ident="none" name="nginx.service"/>
  </check>
  <user><var name="TOOL" value="${toolPath()}"/><var name="TCP" value="8080"/><var name="UDP" value="8080"/></user>
</service></safe>`;
const others = { 'userspace.server': 'up', 'intf.office': 'up', 'unit.none': 'init' };

/** Mounts a FUSE file system whose requests nobody reads, for as long as the shell runs. */
const mount = `exec 3<>/dev/fuse
mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 stuck ${dir}
read -r _`;

describe('monitors of the server', { skip, timeout: 120_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let host: Host;
  before(async () => {
    lab = await Lab.up({ hosts: 1 });
    cluster = await LabCluster.start(lab);
    host = lab.host('s1');
    await host.exec(['mkdir', '-p', dir]);
    await host.exec(['mkfifo', device]);
    await host.spawn(['sh', '-c', `exec cat <>${device} >${food}`]);
    await cluster.install('web', 'test/fixtures/modules/lab_farm', () => config);
    await cluster.startModule('web');
  });
  after(() => lab?.down());

  const becomes = (wanted: Readonly<Record<string, string>>): Promise<void> =>
    cluster.until(JSON.stringify(wanted), ([status]) => {
      const resources = status?.modules[0]?.resources ?? {};
      return Object.entries(wanted).every(([name, state]) => resources[name] === state);
    });

  test('a disk that hangs is reported, and neither the agent nor the application waits for it', async () => {
    await becomes({ ...others, 'disk.data': 'up', 'filesystem.data': 'up' });
    const stuck = await host.spawn(['sh', '-c', mount]);
    await becomes({ ...others, 'disk.data': 'down' });
    const answers = Array.from({ length: 20 }, () => cluster.client(host).status());
    for (const { modules, alerts } of await Promise.all(answers)) {
      assert.deepEqual([modules[0]?.state, modules[0]?.readiness], ['UP', 'Ready']);
      assert.ok(alerts.some(({ message }) => message.includes('no answer within 1000 ms')));
    }
    const probes = host.processes().filter(({ command }) => command.includes(`disk ${dir}`));
    assert.equal(probes.length, 1);

    await host.exec(['umount', '-l', dir]);
    stuck.child.kill('SIGKILL');
    await becomes({ ...others, 'disk.data': 'up', 'filesystem.data': 'up' });
  });

  test('a watchdog stays armed when the agent is killed, and is disarmed when Holdfast ends', async () => {
    const fed = (): string => host.readFile(food);
    const isFed = (wanted: RegExp) =>
      eventually(String(wanted), async () => (wanted.test(fed()) ? true : null));
    await isFed(/^\0+$/);
    assert.equal(host.kill(agentCommand), 1);
    // The next agent disarms the device only to arm it again.
    await isFed(/^\0+V\0+$/);
    const daemon = cluster.daemons.get(host.name);
    assert.ok(daemon !== undefined && signal(daemon.id, 'SIGTERM'));
    await isFed(/^\0+V\0+V$/);
  });
});
