/** Tests that a module is not protected on the strength of what nobody has seen or compared. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ProtectWorld, said, unitFile } from '../../support/lab/protect.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const world = new ProtectWorld();
const holdfast = (command: string) => said(world.primary, command);
const untilRisk = (module: string, risk: RegExp) =>
  world.until(async () => assert.match(await world.inspected(module), risk), 20_000);

describe('what the verdict rests on', { skip: lacksForSystemd('podman', 'busybox-static') }, () => {
  before(() => world.up());
  after(() => world.down());

  test('a restart or a reload ends the proof at once, but only if a compared file has changed', async () => {
    // The root directory is an overlay, which cannot hold a mirror, so this code is only copied.
    await world.onBoth('mkdir -p /opt/cms/lib/deep; echo 1 >/opt/cms/lib/deep/code');
    await world.webServer('cms', 64_001, 'WorkingDirectory=/opt/cms', 'ExecReload=/bin/true');
    const plan = await world.protect('cms', 1);
    assert.match(
      plan,
      /\/opt\/cms is not replicated as a whole[^]*covers only that port 64001 opens/,
    );
    for (const verb of ['reload', 'restart']) {
      await world.untilProtected('cms');
      await sh(world.primary, 'systemctl reload cms');
      await sleep(1000);
      assert.equal((await world.shown('cms')).verdict, 'protected');
      await sh(world.primary, `echo ${verb} >/opt/cms/lib/deep/code; systemctl ${verb} cms`);
      await world.until(async () => {
        const codes = (await world.shown('cms')).risks.map(({ reason }) => reason.code);
        assert.match(codes.join(), /-(?:020|022|110)/, 'the proof must end');
      }, 5000);
    }
    await holdfast('unprotect cms');
  });

  test('what new code reads only after a reload is compared without a command', async () => {
    await world.onBoth('mkdir /usr/local/share/late');
    const read = "ExecReload=/bin/sh -c 'sleep 2; cat /usr/local/share/late/library'";
    await world.webServer('late', 8009, read);
    await world.protect('late', 9);
    await world.untilProtected('late');
    await sh(world.primary, 'echo 1 >/usr/local/share/late/library; systemctl reload late');
    await world.until(async () => {
      const { risks } = await world.shown('late');
      assert.match(risks.map(({ text }) => text).join(), /share\/late/);
    }, 30_000);
    await holdfast('unprotect late');
  });

  test('a file is data whatever its name, and the verdict names the ignored places', async () => {
    await world.onBoth('mkdir /srv/queue');
    const write = "ExecStartPre=/bin/sh -c 'date >/srv/queue/0001.log; date >/var/log/queue.log'";
    await world.webServer('queue', 8002, write);
    assert.match(await world.protect('queue', 2), /writes in \/srv\/queue, which is not/);
    const output = await holdfast('protect queue --ignore /srv/queue');
    assert.match(
      output,
      /queue is protected[^]*writes in \/srv\/queue, \/var\/log is not replicated/,
    );
    await holdfast('unprotect queue');
  });

  test('a host key, forwarding and its rules must be the same where the service uses them', async () => {
    const key = '/etc/ssh/ssh_host_test_key';
    await world.onBoth(
      `mkdir -p /etc/ssh; cp /etc/hostname ${key}; sysctl -q net.ipv4.ip_forward=0`,
    );
    const tunnel = `import fcntl, os, struct; fd = os.open('/dev/net/tun', os.O_RDWR); fcntl.ioctl(fd, 0x400454ca, struct.pack('16sH22x', b'tun7', 1)); os.set_inheritable(fd, True)`;
    const start = `ExecStart=/usr/bin/python3 -c "${tunnel}; open('${key}').read(); os.execv('/bin/busybox', 'busybox httpd -f -p 8003'.split())"`;
    await world.webServer('vpn', 8003, 'ExecStart=', start);
    const rule = (from: string, more = '') =>
      `nft 'table ip vpn { chain out { type nat hook postrouting priority 100; counter snat to ${from}; }; chain in { type filter hook input priority 0; ${more} }; }'`.replace(
        'counter',
        'ip saddr 10.8.0.0/24 counter',
      );
    await sh(world.primary, `sysctl -q net.ipv4.ip_forward=1; ${rule('10.51.0.1')}`);
    await world.protect('vpn', 3);
    await untilRisk('vpn', /s2 lacks the private key \/etc\/ssh\/ssh_host_test_key/);
    await untilRisk('vpn', /s2 lacks the routing setting net.ipv4.ip_forward=1/);
    await sh(world.standby, `echo s1 >${key}; sysctl -q net.ipv4.ip_forward=1`);
    await untilRisk('vpn', /s2 lacks the routing setting firewall/);
    await sh(world.standby, rule('10.51.0.2', 'tcp dport 9 drop;'));
    await world.until(async () => assert.doesNotMatch(await world.inspected('vpn'), /lacks/));
    await sh(world.standby, 'iptables -P FORWARD DROP');
    await untilRisk('vpn', /s2 lacks the routing setting firewall/);
    await holdfast('unprotect vpn');
  });

  test('containers need a word from the administrator, and the same image', async () => {
    const image = (
      version: number,
    ) => `cd $(mktemp -d); mkdir bin; cp /bin/busybox bin; echo ${version} >v
      tar -c . | podman import - localhost/box; podman save -o /srv/box.tar localhost/box`;
    const run = `ExecStart=/usr/bin/podman run --rm --replace --name box --pull never --network host --cgroups disabled --ulimit nofile=1024 --ulimit nproc=4096 --stop-timeout 1 -v /srv/volume:/data localhost/box /bin/busybox httpd -f -p 8004`;
    await world.onBoth(`printf '%s\\n' '[storage]' 'driver="vfs"' 'runroot="/run/containers/storage"' 'graphroot="/var/lib/containers/storage"' >/etc/containers/storage.conf
      mkdir /srv/volume; ${unitFile('box.service', '[Service]', run, 'ExecStop=/usr/bin/podman rm --force --time 0 box', 'SuccessExitStatus=137', 'TimeoutStopSec=5')}`);
    await sh(world.primary, `${image(2)}; systemctl start box`);
    await sh(world.standby, image(1));
    await world.until(() => sh(world.primary, 'curl -fs --noproxy "*" 127.0.0.1:8004/v'));
    await world.protect(
      'box --preset none --dir /srv/volume --ignore /var/lib/containers --port 8004',
      4,
    );
    await untilRisk('box', /nobody has seen where it keeps its data/);
    await untilRisk('box', /s2 lacks the container image box=\w{12}/);
    world.standby.writeFile('/srv/new.tar', readFileSync(world.primary.path('/srv/box.tar')));
    await sh(world.standby, 'podman load -i /srv/new.tar; holdfast risk accept HF-RISK-145 box');
    assert.doesNotMatch(await world.inspected('box'), /nobody has seen|container image/);
    await holdfast('unprotect box');
  });

  test('a service to which the application is connected is named, but not one that a file mentions', async () => {
    await world.onBoth(
      `useradd -N -u 4105 site; mkdir /etc/site; echo 'default = 127.0.0.1:8107' >/etc/site/main`,
    );
    await world.webServer('store', 8106, 'User=site');
    await world.webServer('other', 8107, 'User=site');
    const start = `ExecStart=/bin/bash -c 'exec 7<>/dev/tcp/127.0.0.1/8106; exec busybox httpd -f -p 8105'`;
    await world.webServer(
      'site',
      8105,
      'User=site',
      'ConfigurationDirectory=site',
      'ExecStart=',
      start,
    );
    const plan = await world.protect('site --dry-run', 5);
    assert.match(plan, /uses store.service, which would not move/);
    assert.doesNotMatch(plan, /other.service/);
  });

  test('a rehearsal fails if the application is denied a file that is kept equal', async () => {
    await world.onBoth('useradd -N -u 4106 zone; mkdir /etc/zone; echo a >/etc/zone/db');
    const load = [
      'User=zone',
      'ConfigurationDirectory=zone',
      'ExecStartPre=-/bin/cat /etc/zone/db',
    ];
    await world.webServer('zone', 8006, ...load);
    await sh(world.standby, 'setfacl -m u:zone:- /etc/zone');
    assert.match(await world.protect('zone', 6), /\/etc\/zone\/db: Permission denied/);
    await holdfast('unprotect zone');
  });

  test('Docker without its preset and enforcing SELinux are refused before anything is restarted', async () => {
    await world.webServer('docker', 8007);
    await world.webServer('plain', 8008);
    const pids = () => sh(world.primary, 'systemctl show -p MainPID docker plain');
    const former = await pids();
    assert.match(await world.protect('docker --preset none', 7), /HF-PROTECT-044/);
    await sh(world.primary, 'mkdir -p /var/lib/docker');
    assert.match(await world.protect('plain --dir /var/lib/docker', 7), /HF-PROTECT-007/);
    // This machine's kernel may lack SELinux, so its switch is shown in a file system of its own.
    await sh(
      world.standby,
      `mkdir /run/fs; mount --rbind /sys/fs /run/fs; mount -t tmpfs none /sys/fs; cd /sys/fs
      for one in cgroup bpf; do mkdir $one; mount --rbind /run/fs/$one $one; done; mkdir selinux; printf 1 >selinux/enforce`,
    );
    assert.match(await world.protect('plain', 7), /s2 is not ready: SELinux is enforcing/);
    assert.equal(await pids(), former);
  });
});
