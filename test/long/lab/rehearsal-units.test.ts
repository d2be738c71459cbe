/** Rehearses the mirrors of `protect` on servers with a real systemd. Each test has its own module. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { ExplainedDrill } from '../../../src/contract/planned-work.ts';
import { curl, unit } from '../../support/lab/contract/row.ts';
import { assertOutcome } from '../../support/lab/rehearsal.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const world = new World();
const write = (path: string, text: string): string => `cat >${path} <<'END'\n${text}\nEND\n`;
const holdfast = (words: string) => sh(world.primary, `holdfast ${words} 2>&1`, false);
const drill = async (words: string) =>
  JSON.parse(await sh(world.primary, `holdfast drill --json ${words}`, false)) as ExplainedDrill;
const units = '/etc/systemd/system';
const isHeld = "pgrep -xf 'sleep 4242'";

/** Sets what the start script does on the standby. No inspection compares /run. */
const onStandby = (name: string, script: string) =>
  sh(world.standby, write(`/run/${name}.sh`, script));

/** Protects a web server that keeps the file `store` open in the folder $DATA. */
async function protect(
  name: string,
  number: number,
  { hasData = true, settings = [] as string[], flags = '' } = {},
): Promise<string> {
  const data = `/${hasData ? 'srv' : 'run'}/${name}`;
  const script = `DATA=${data}/live; [ ! -e /run/${name}.sh ] || . /run/${name}.sh
    mkdir -p $DATA; exec 7>>$DATA/store; exec busybox httpd -f -p 700${number} -h /usr/share/site`;
  await world.onBoth(`${write(`/usr/local/bin/${name}`, script)}
    ${unit(name, `ExecStart=/bin/sh /usr/local/bin/${name}`, ...settings)}`);
  await sh(world.primary, `systemctl enable --now ${name}`);
  await world.until(() => sh(world.primary, `${curl} 127.0.0.1:700${number}`));
  return holdfast(
    `protect ${name} --vip 10.50.1.${number} --timing vm ${flags} ${hasData ? `--dir ${data}` : ''}`,
  );
}

/** Has the standby begin a rehearsal by itself, whose application then waits. */
async function holdAutomatic(name: string): Promise<void> {
  await onStandby(name, 'sleep 4242');
  await sh(world.standby, 'touch /var/lib/dpkg/status');
  assert.match(await world.inspected(name), /s2 is not yet proven/);
  await world.until(() => sh(world.standby, isHeld));
  await sh(world.standby, `rm /run/${name}.sh`);
}

const untilNothingIsLeft = () =>
  world.until(
    () => sh(world.standby, '! ls -d /sys/fs/cgroup/system.slice/holdfast-rehearsal-*'),
    20_000,
  );

const hardened = `import os, socket
socket.create_connection(("127.0.0.1", 7100)).close()
with socket.socket() as helper:
    helper.connect(("127.0.0.1", 7100)); helper.send(b"GET / HTTP/1.0\\r\\n\\r\\n")
    assert b"200" in helper.recv(99)
socket.if_nametoindex("eth0")
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
server = socket.socket(fileno=3)
while True:
    with server.accept()[0] as client:
        if client.recv(999): client.send(b"HTTP/1.0 200 OK\\r\\n\\r\\n")`;

describe('a rehearsal of units', { skip: lacksForSystemd('busybox-static') }, () => {
  before(async () => {
    await world.up({ front: true });
    await world.onBoth('mkdir /usr/share/site; echo ok >/usr/share/site/index.html');
  });
  after(() => world.down());

  test('runs a hardened unit with its socket, its device and its helpers', async () => {
    const yes =
      'DynamicUser PrivateTmp PrivateDevices PrivateUsers ProtectHome ProtectKernelTunables ProtectControlGroups ProtectHostname';
    const settings = [...yes.split(' ').map((name) => `${name}=yes`), 'ProtectProc=invisible'];
    await world.onBoth(`${write('/usr/local/bin/hard', hardened)}
      ${write(`${units}/hard.socket`, '[Socket]\nListenStream=0.0.0.0:7001')}
      ${unit('helper', 'ExecStart=/bin/busybox httpd -f -p 127.0.0.1:7100 -h /usr/share/site')}
      ${unit('bus', 'Type=dbus', 'BusName=org.freedesktop.locale1', 'ExecStart=/lib/systemd/systemd-localed')}
      systemctl mask systemd-localed; systemctl start helper
      ${unit('hard', 'Type=notify', 'ExecStart=/usr/bin/python3 /usr/local/bin/hard', ...settings, '[Unit]', 'Requires=bus.service', 'After=bus.service')}`);
    await sh(world.primary, 'systemctl start hard.socket hard');
    assert.match(
      await holdfast('protect hard --vip 10.50.1.1 --timing vm'),
      /hard is at risk\n +on s1, nothing is replicated.*\n.*\n +proof: [^]*s2 passed a rehearsal \d+ s ago/,
    );
    assert.match(await holdfast('risk accept HF-RISK-146 hard'), /hard is protected/);
    assert.match(await holdfast('drill --reports hard'), /helper.service was started on demand/);
    const database =
      'exec 7>>/srv/rows/db; exec busybox httpd -f -p 127.0.0.1:7100 -h /usr/share/site';
    await world.onBoth(`mkdir /srv/rows; ${unit('helper', `ExecStart=/bin/sh -c "${database}"`)}
      systemctl daemon-reload; systemctl restart helper`);
    assert.match((await drill('hard')).text, /helper.service, whose data in \/srv\/rows is not/);
    await holdfast('unprotect hard');
  });

  test('has no way out, and runs no jobs', async () => {
    await world.onBoth(`${write(`${units}/job.timer`, '[Timer]\nOnActiveSec=1h')}
      ${unit('job', 'ExecStart=/bin/true')}; ${unit('other', 'ExecStart=/bin/sleep 999')}
      systemctl add-wants sysinit.target other`);
    assert.match(
      await protect('shut', 2, { settings: ['[Unit]', 'Wants=job.timer', 'After=job.timer'] }),
      /shut is protected/,
    );
    // None of these would change the machine if it succeeded.
    const ways = {
      primary: `${curl} -m 2 ${world.primary.address()}:7002`,
      agent: `${curl} --no-fail --unix-socket /run/holdfast/agent.sock http://localhost/`,
      settings: 'test -w /proc/sys/vm/swappiness -o -w /sys/kernel',
      remount: 'mount -o remount,bind,rw /proc/sys',
      proc: 'mount -t proc proc /mnt',
      capabilities: 'mknod /tmp/null c 1 3',
      devices: 'test -e /dev/fuse -o -e /dev/kmsg -o -e /dev/watchdog',
      cgroups: 'ls -d /sys/fs/cgroup/system.slice/holdfast*',
      timer: 'systemctl is-active job.timer',
      boot: 'systemctl is-active other',
    };
    const marks = '/etc/mark /run/mark /srv/shut/mark /var/lib/holdfast/mark';
    const tries = Object.entries(ways).map(
      ([name, way]) => `if ${way} >/dev/null 2>&1; then echo "it reaches: ${name}"; exit 1; fi`,
    );
    await onStandby(
      'shut',
      `${tries.join('\n')}\ntouch ${marks} && hostname renamed && ip link del eth1 || exit`,
    );
    assertOutcome(await drill('shut'), 'passed');
    assert.equal(await sh(world.standby, `ls ${marks} || ip link show eth1 >&2; hostname`), 's2');
    await untilNothingIsLeft();
    await holdfast('unprotect shut');
  });

  test('keeps read-only mounts and hard links', async () => {
    await protect('like', 8);
    await sh(world.standby, 'mount -t tmpfs -o ro none /media; cd /run; echo old >one; ln one two');
    await onStandby('like', 'echo new >/run/one; grep new /run/two && ! touch /media/file || exit');
    assertOutcome(await drill('like'), 'passed');
    await holdfast('unprotect like');
  });

  test('fails beside the data of the primary, as a live drill does', async () => {
    assert.match(await protect('shop', 3), /shop is protected/);
    await onStandby('shop', 'DATA=/srv/shop/fresh');
    assertOutcome(await drill('shop'), 'failed', 'HF-DRILL-015');
    assert.match(await holdfast('swap shop'), /HF-RISK-040.*fresh.store instead of .srv.shop.live/);
    await onStandby('shop', 'echo broken; exit 1');
    assert.match(await holdfast('drill shop'), /failed[^]*broken[^]*HF-DRILL-006/);
    await onStandby('shop', '');
    assertOutcome(await drill('shop'), 'passed');

    await onStandby('shop', 'DATA=/srv/shop/fresh');
    assertOutcome(await drill('shop --live --yes'), 'failed', 'HF-DRILL-015');
    await onStandby('shop', '');
    assertOutcome(await drill('shop'), 'passed');
    assertOutcome(await drill('shop --live --yes'), 'passed');
    assert.doesNotMatch(await world.inspected('shop'), /proven|drill/);
    await holdfast('unprotect shop');
  });

  test('fails long before its time limit if the units neither answer nor work', async () => {
    await protect('mute', 9);
    await onStandby('mute', 'sleep 900');
    assertOutcome(await drill('mute'), 'failed', 'HF-DRILL-007');
    await holdfast('unprotect mute');
    await sh(world.primary, 'systemctl disable --now mute');
  });

  test('fails long before its time limit if the only work is to answer with errors', async () => {
    await protect('broken', 9, { flags: '--health /' });
    const page = '/tmp/broken/cgi-bin/index.cgi';
    const work = 'i=0; while [ $i -lt 2000 ]; do i=$((i + 1)); done';
    await onStandby(
      'broken',
      `mkdir -p /tmp/broken/cgi-bin
      printf '%s\\n' '#!/bin/sh' '${work}' 'echo Status: 500 Broken' echo >${page}
      chmod +x ${page}; exec busybox httpd -f -p 7009 -h /tmp/broken`,
    );
    const argv = ['holdfast', 'drill', '--json', 'broken'];
    const { stdout } = await world.primary.exec(argv, { check: false, timeoutMs: 300_000 });
    assertOutcome(JSON.parse(stdout) as ExplainedDrill, 'failed', 'HF-DRILL-007');
    await holdfast('unprotect broken');
  });

  test('that cannot be confined leaves the proof to a live drill', async () => {
    await world.onBoth(
      `${unit('far', 'ExecStart=/bin/busybox httpd -f -p 7200 -h /usr/share/site')}; systemctl start far`,
    );
    const settings = [`ExecStartPre=/bin/busybox wget -qO- http://${world.primary.address()}:7200`];
    assert.match(
      await protect('near', 4, { settings }),
      /not yet proven.*cannot be confined.*\n.*drill --live near/,
    );
    assertOutcome(await drill('near --live --yes'), 'passed');
    await world.untilProtected('near');
    await holdfast('unprotect near');
  });

  test('has a limit of memory, and needs no <drill>', async () => {
    await protect('big', 5);
    const configure = (element: string) =>
      sh(
        world.primary,
        `sed 's|<drill.*/>|${element}|' /etc/holdfast/modules/big/conf/userconfig.xml >/run/big.xml
        holdfast config -m big -H '*' --file /run/big.xml`,
      );
    await configure('<drill memory="128m"/>');
    await onStandby('big', `python3 -c 'import time; all = b"x" * 2**28; time.sleep(5)' || exit`);
    assertOutcome(await drill('big'), 'interrupted', 'HF-DRILL-016');
    await configure('');
    await onStandby('big', '');
    assertOutcome(await drill('big'), 'passed');
    await holdfast('unprotect big');
  });

  test('follows a change of packages, and gives way to orders', async () => {
    await protect('busy', 6);
    await holdAutomatic('busy');
    assertOutcome(await drill('busy'), 'passed');
    await holdAutomatic('busy');
    await sh(world.primary, 'holdfast verify busy');
    await world.untilProtected('busy');
    await holdAutomatic('busy');
    await sh(world.primary, 'holdfast swap busy');
    await untilNothingIsLeft();
    await world.untilProtected('busy');
    await sh(world.primary, 'holdfast swap busy');
    await world.untilProtected('busy');
    assert.doesNotMatch(await holdfast('drill --reports busy'), /on s1/);
    await holdAutomatic('busy');
    assert.match(await holdfast('unprotect busy'), /busy is removed/);
    await untilNothingIsLeft();
  });

  test('ends at a takeover, even without replicated directories', async () => {
    assert.match(await protect('bare', 7, { hasData: false }), /nothing is replicated/);
    // An automatic rehearsal has further reasons to give way, so this one is ordered.
    await onStandby('bare', 'sleep 4242');
    const report = sh(world.standby, 'holdfast drill bare', false).catch(String);
    await world.until(() => sh(world.standby, `${isHeld} && rm /run/bare.sh`));
    await world.primary.power();
    await world.until(() => sh(world.witness, `${curl} -m 1 10.50.1.7:7007`));
    await untilNothingIsLeft();
    assert.match(await report, /HF-DRILL-009/);
  });
});
