/** `holdfast offline` with Debian's mosquitto and postfix, repacked at a higher version with their own maintainer scripts. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd, type SystemdHost } from '../../support/lab/systemd-host.ts';

const vip = '10.50.1.1';
const data = '/var/lib/mosquitto';
const spool = '/var/spool/postfix';

const repack = `for name in mosquitto postfix; do
  root=/tmp/$name; mkdir -p $root/DEBIAN
  dpkg -L $name | grep '^/' | grep -vxE '/(\\.|lib|bin|sbin)' |
    tar -c --no-recursion --ignore-failed-read -T - 2>/dev/null | tar -x -C $root
  for part in preinst postinst prerm postrm config templates conffiles triggers; do
    [ ! -e /var/lib/dpkg/info/$name.$part ] || cp -p /var/lib/dpkg/info/$name.$part $root/DEBIAN/$part
  done
  dpkg-query -W -f 'Package: \${Package}\\nVersion: \${Version}+next\\nArchitecture: \${Architecture}\\nDepends: \${Depends}\\nProvides: \${Provides}\\nMaintainer: nobody\\nDescription: repacked\\n' $name |
    grep -v ': $' >$root/DEBIAN/control
  dpkg-deb -Znone -b $root /srv/$name.deb
done`;

/** Mail stays in the queue. The root of a lab's server is an overlay, so the directories come from its disk. */
const prepare = `rm -f /usr/sbin/policy-rc.d /var/lib/man-db/auto-update
  printf '%s\\n' 'listener 1883' 'allow_anonymous true' >/etc/mosquitto/conf.d/lab.conf
  printf '%s\\n' compatibility_level=3.6 myhostname=mail.test mydestination=mail.test inet_protocols=ipv4 \\
    alias_maps= local_recipient_maps= smtpd_peername_lookup=no smtpd_client_restrictions=static:HOLD in_flow_delay=0 >/etc/postfix/main.cf
  for dir in ${data} ${spool}; do cp -a $dir /srv/; mount --bind /srv/\${dir##*/} $dir; done
  systemctl daemon-reload`;

const upgrade = `env DEBIAN_FRONTEND=noninteractive apt-get -y -o Dir::Etc::SourceList=/dev/null -o Dir::Etc::SourceParts=/dev/null \\
  -o Dpkg::Options::=--force-confold install /srv/mosquitto.deb /srv/postfix.deb </dev/null`;
const running = 'grep -hxE "mosquitto|master" /proc/[0-9]*/comm 2>/dev/null || true';

describe('holdfast offline', { skip: lacksForSystemd('postfix', 'mosquitto') }, () => {
  const world = new World();
  let s1: SystemdHost;
  let s2: SystemdHost;
  const shown = async (host: Host, name = 'db'): Promise<string> => {
    const { state, readiness } = await world.cluster.client(host).module(name);
    return `${state} ${readiness}`;
  };
  const becomes = (host: Host, wanted: string, name = 'db') =>
    world.until(async () => assert.equal(await shown(host, name), wanted));

  async function assertStandsBy(host: Host): Promise<void> {
    assert.equal(await shown(host), 'SECOND Ready');
    assert.equal(await sh(host, running), '');
    assert.equal(
      await sh(host, 'systemctl is-enabled mosquitto postfix | xargs'),
      'disabled disabled',
    );
    assert.equal(await sh(host, 'find /etc/systemd/system -name "*offline*"'), '');
  }

  /** Begins a command that changes the copy and then waits. The returned function signals its process group. */
  async function begin(host: Host): Promise<(signal: string) => Promise<string>> {
    const script = `echo wrong >${data}/kept; echo $PPID >/run/wrapper; exec sleep 100`;
    await sh(host, 'rm -f /run/wrapper');
    const ended = sh(
      host,
      `setsid -w holdfast offline sh -c '${script}' 2>&1 || echo exit $?`,
      false,
    );
    await world.until(() => sh(host, 'test -s /run/wrapper'));
    return (signal) => sh(host, `kill -${signal} -$(cat /run/wrapper)`).then(() => ended);
  }

  before(async () => {
    await world.up();
    [s1, s2] = [world.primary, world.standby];
    await world.onBoth(`${repack}; ${prepare}`);
    await sh(s2, `find ${data} ${spool} -mindepth 1 -delete`);
    await sh(s1, `echo right >${data}/kept`);
    await world.cluster.install('db', 'modules/mirror', (xml) =>
      setMacros(xml, { VIP: vip, DIR: data, PORT: '1883', SERVICES: 'postfix mosquitto' })
        .replace('timing="default"', 'timing="vm"')
        .replace('</rfs>', `<replicated dir="${spool}"/>$&`),
    );
    await sh(s1, 'holdfast start db -H s1,s2', false);
    await becomes(s1, 'PRIM Ready');
    await becomes(s2, 'SECOND Ready');
  });
  after(() => world.down());

  test('a command that fails has started no service, and leaves no trace in the data', async () => {
    const script = `echo wrong | tee ${data}/kept >${data}/stray; chmod 777 ${data}
      systemctl enable --now postfix mosquitto; systemctl start postfix@-; ${running}; exit 7`;
    const said = await sh(s2, `cd ${data}; holdfast offline -- sh -ec '${script}' || echo exit $?`);
    assert.match(said, /^evacuating s2\ns2 is back\n[^]*exit 7$/);
    await assertStandsBy(s2);
    for (const host of [s1, s2])
      assert.equal(
        await sh(host, `cd ${data}; test ! -e stray; cat kept; stat -c %a .`),
        'right\n755',
      );
  });

  test('both servers are upgraded under a client, which loses nothing', async (t) => {
    const sends = {
      mqtt: (n: number) => `timeout 5 mosquitto_pub -h ${vip} -q 1 -r -t n/${n} -m mqtt-${n}`,
      mail: (n: number) =>
        `echo hello | curl -s --noproxy '*' -m 5 smtp://${vip} --mail-from mail-${n}@mail.test --mail-rcpt root@mail.test -T -`,
    };
    const confirmed: string[] = [];
    const done = new AbortController();
    const client = (async () => {
      for (let n = 1; !done.signal.aborted; n++, await sleep(700)) {
        for (const [kind, send] of Object.entries(sends))
          if ((await sh(world.witness, `${send(n)}; echo ok`, false)) === 'ok')
            confirmed.push(`${kind}-${n}`);
      }
    })();
    try {
      for (const host of [s2, s1]) {
        await sh(host, `holdfast offline ${upgrade}`);
        assert.equal(await sh(host, 'dpkg --audit'), '');
        assert.match(await sh(host, 'dpkg-query -W mosquitto postfix'), /\+next\n.*\+next$/);
        await assertStandsBy(host);
      }
    } finally {
      done.abort();
      await client;
    }
    for (const send of Object.values(sends)) await sh(world.witness, send(0));
    const retained = await sh(world.witness, `mosquitto_sub -h ${vip} -t 'n/#' -W 2`, false);
    const found = `${retained} ${await sh(s2, 'postqueue -p')}`.match(/(?:mqtt|mail)-\d+/g) ?? [];
    t.diagnostic(`${confirmed.length} messages were confirmed`);
    for (const kind of Object.keys(sends))
      assert.ok(
        confirmed.some((one) => one.startsWith(kind)),
        kind,
      );
    assert.deepEqual(
      confirmed.filter((one) => found.filter((other) => other === one).length !== 1),
      [],
    );
    await sh(s2, 'holdfast verify db');
  });

  test('a farm is drained, a second command is refused, and Ctrl-C brings the server back', async () => {
    await world.cluster.install('shop', 'modules/farm', (xml) =>
      setMacros(xml, { VIP: world.lab.vip(2) }).replace(/<ready [^>]*>/, ''),
    );
    await world.cluster.startModule('shop');
    await world.cluster.settled('shop', [s1, s2]);
    const signal = await begin(s1);
    assert.match(await sh(s1, 'holdfast events shop'), /drain/);
    assert.equal(await shown(s1, 'shop'), 'STOP NotReady');
    await assert.rejects(sh(s1, 'holdfast offline true'), /HF-EVACUATE-012/);
    assert.match(await signal('INT'), /s1 is back[^]*exit 130$/);
    await assertStandsBy(s1);
    await becomes(s1, 'UP Ready', 'shop');
    await sh(s1, 'holdfast stop shop -H s1,s2');
  });

  test('versions that must be the same need force, and a server that cannot serve gives the service back', async () => {
    const script = '/etc/holdfast/modules/db/bin/prerequisites';
    await world.onBoth(`echo 'echo "same the version: $HOLDFAST_NODE"' >>${script}`);
    await assert.rejects(sh(s2, 'holdfast offline touch /run/ran'), /HF-EVACUATE-001.*the version/);
    await sh(s1, 'echo nonsense >/etc/mosquitto/conf.d/bad.conf');
    await assert.rejects(sh(s2, 'holdfast offline --force touch /run/ran'), /HF-EVACUATE-002/);
    assert.ok(!s2.exists('/run/ran'));
    await becomes(s2, 'PRIM Ready');
    await sh(s1, 'rm /etc/mosquitto/conf.d/bad.conf; holdfast start db');
    await sh(s2, 'holdfast offline --force true');
    await assertStandsBy(s2);
    await world.onBoth(`sed -i '$d' ${script}`);
    await sh(s2, 'holdfast swap db');
    await becomes(s2, 'PRIM Ready');
  });

  test('the server comes back if the terminal is lost', async () => {
    const hangUp = [
      'import os, pty',
      'pid, terminal = pty.fork()',
      'if pid == 0: os.execvp("holdfast", ["holdfast", "offline", "sh", "-c", "echo begun; exec sleep 200"])',
      'while b"begun" not in os.read(terminal, 999): pass',
      'os.close(terminal); os.wait()',
    ];
    await sh(s1, `python3 -c '${hangUp.join('\n')}'`);
    await assertStandsBy(s1);
  });

  test('a command that does not exist moves nothing', async () => {
    await assert.rejects(sh(s2, 'holdfast offline "apt upgrade"'), /HF-EVACUATE-011/);
    assert.equal(await shown(s2), 'PRIM Ready');
  });

  test('if the primary dies and the command is killed, the changed copy does not take over', async () => {
    const signal = await begin(s1);
    await s2.power();
    await signal('KILL');
    await world.until(async () => {
      const { pair } = await world.cluster.client(s1).module('db');
      assert.equal(pair?.peer.reach, 'silent');
    });
    assert.equal(await sh(s1, `systemctl start postfix mosquitto; ${running}`), '');
    await assert.rejects(sh(s1, 'holdfast offline true'), /HF-EVACUATE-010/);
    await assert.rejects(sh(s1, 'holdfast prim db'));
    assert.equal(await shown(s1), 'WAIT NotReady');
    await s2.boot();
    await sh(s2, `mount --bind /srv/mosquitto ${data}; mount --bind /srv/postfix ${spool}`);
    await s2.startAgent();
    await becomes(s1, 'SECOND Ready');
    await assertStandsBy(s1);
    for (const host of [s1, s2]) assert.equal(await sh(host, `cat ${data}/kept`), 'right');
  });
});
