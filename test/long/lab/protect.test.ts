/** Tests `protect` and `unprotect` on two servers with a real systemd. Each test has its own service and address. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import {
  holding,
  killAgent,
  onDisk,
  ProtectWorld,
  said,
  stateOf,
  unitFile,
} from '../../support/lab/protect.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd, type SystemdHost } from '../../support/lab/systemd-host.ts';

const world = new ProtectWorld();
let s1: SystemdHost;
let s2: SystemdHost;

const protect = world.protect.bind(world);
const get = world.get.bind(world);
const untilServed = world.untilServed.bind(world);
const webServer = world.webServer.bind(world);
const assertAsBefore = world.assertAsBefore.bind(world);
const heldProtect = (name: string, n: number) => world.held(() => protect(name, n));

/** Starts a web server that has an alias, a cron job, and data that is named after the host. */
async function wholeService(name: string, port: number): Promise<() => Promise<void>> {
  await world.onBoth(
    `useradd -N -u ${port} ${name}; echo "@yearly echo $(hostname)" | crontab -u ${name} -`,
  );
  const start = ['ExecStart=', `ExecStart=/usr/bin/python3 -m http.server ${port}`];
  await webServer(
    name,
    port,
    holding,
    `User=${name}`,
    ...start,
    '[Install]',
    `Alias=${name}d.service`,
  );
  await sh(s1, `mkdir /var/lib/${name}/node@s1`);
  return async () => {
    await assertAsBefore(name);
    for (const host of [s1, s2]) {
      assert.equal(await sh(host, `crontab -u ${name} -l`), `@yearly echo ${host.name}`);
      assert.equal(await host.property(name, 'Environment'), '');
      assert.equal(await host.property(`${name}d`, 'ActiveState'), 'active');
    }
  };
}

describe('protect', { skip: lacksForSystemd('cron') }, () => {
  before(async () => {
    await world.up();
    [s1, s2] = [world.primary, world.standby];
  });
  after(() => world.down());

  test("this server's data wins, and unprotect gives the other one its own back", async () => {
    await webServer('shop', 8001, 'DynamicUser=yes', 'Restart=always');
    const output = await protect('shop', 1);
    assert.equal(await get('10.50.1.1:8001/v'), 's1', 'the data of s1 must be served');
    assert.match(
      output,
      /\/var\/lib\/private\/shop \(StateDirectory=\)\n +ack +strict[^]*shop is protected/,
    );
    const kept = await sh(s2, 'cat /var/lib/shop/.holdfast-quarantine/*/files/v', false);
    assert.equal(kept, 's2', 'the data of s2 must be in the quarantine');
    assert.match(await said(s2, 'quarantine list -m shop'), /epoch0/);
    assert.equal(await stateOf(s2, 'shop'), 'disabled inactive');
    assert.match(await protect('shop.service --json', 1, s2), /"changed": ?false/);
    assert.match(await protect('shop', 99), /HF-PROTECT-011/);
    assert.match(await said(s1, 'protect shop --vip 10.50.1.1 --port 80'), /HF-PROTECT-066/);
    for (const other of ['--preset samba', '--timing wan']) {
      const words = `protect shop --vip 10.50.1.1 ${other}`;
      assert.match(await said(s1, words), /HF-PROTECT-011/, other);
    }
    assert.match(await said(s2, 'unprotect shop'), /runs on s1/);
    await assertAsBefore('shop');
    assert.match(await said(s1, 'unprotect shop --json'), /"changed": ?false/);
    // The arbiter still says that s1 has the data of a mirror with this name.
    assert.match(await protect('shop', 1, s2), /shop is protected/);
    assert.equal(await get('10.50.1.1:8001/v'), 's2');
    assert.match(await said(s2, 'unprotect shop'), /runs on s2/);
    await assertAsBefore('shop');
  });

  test('a farm replaces a module of watch, which unprotect brings back', async () => {
    await webServer('site', 8002);
    await sh(s1, 'holdfast watch site');
    assert.match(await said(s1, 'unprotect site'), /HF-PROTECT-030/);
    assert.match(
      await protect('site --farm', 2),
      /keeps its own \/var\/lib\/site[^]*site is protected/,
    );
    assert.match(await get('10.50.1.2:8002/v'), /^s[12]$/);
    await sh(s2, 'holdfast protect site --ignore /etc/site.key');
    await world.onBoth('grep site.key /etc/holdfast/modules/site/conf/userconfig.xml');
    await sh(s1, 'holdfast unprotect site');
    const { mode, state } = await world.cluster.client(s1).module('site');
    assert.deepEqual([mode, state], ['light', 'UP']);
    await sh(s1, 'holdfast unwatch site');
    await assertAsBefore('site');
  });

  test('a failed start is undone', async () => {
    await webServer('picky', 8003, `ExecStartPre=/bin/sh -c '! grep "picky fuse" /proc/mounts'`);
    assert.match(await protect('picky', 3), /HF-PROTECT-020/);
    await assertAsBefore('picky');
  });

  test('files that another program is writing are left alone', async () => {
    await webServer('busy', 8004);
    const pid = await sh(s2, 'setsid sleep 300 >>/var/lib/busy/v 2>&1 </dev/null & echo $!');
    assert.match(await protect('busy', 4), /HF-PROTECT-020.*sleep/);
    await sh(s2, `kill ${pid}`);
    await assertAsBefore('busy');
  });

  test('a first copy shows its progress, and if it is cancelled, the former files return', async (t) => {
    await webServer('large', 8011);
    await sh(s1, 'head -c 64M /dev/urandom >/var/lib/large/data');
    await sh(
      s2,
      `nft 'add table inet slow; add chain inet slow in { type filter hook input priority 0; }
      add rule inet slow in tcp dport 5600-5700 limit rate over 1 mbytes/second drop'`,
    );
    t.after(() => sh(s2, 'nft delete table inet slow'));
    const running = protect('large >/run/said', 11);
    await world.until(() => sh(s1, 'grep "sent, .* to go" /run/said'), 60_000);
    await Promise.all([sh(s1, 'holdfast unprotect large'), running]);
    assert.match(await sh(s1, 'cat /run/said'), /HF-PROTECT-020.*cancelled/);
    await assertAsBefore('large');
    assert.equal(await sh(s2, 'ls /var/lib/large'), 'v');
  });

  test('a first copy holds up the replacement of both agents and an evacuation, but no other module', async (t) => {
    await webServer('slow', 8041);
    await webServer('quick', 8042);
    await sh(s1, 'head -c 128M /dev/urandom >/var/lib/slow/data');
    const unblock = () => sh(s2, 'nft delete table inet slow || true');
    t.after(unblock);
    await sh(
      s2,
      `nft 'add table inet slow; add chain inet slow in { type filter hook input priority 0; }'`,
    );
    // The command may take longer than `sh` waits, and the order goes on without it.
    const running = protect('slow', 41);
    const portOf = () =>
      sh(s1, 'holdfast status slow --detail | awk \'$1 == "port" { print $2 }\' | grep .');
    await world.until(portOf, 60_000);
    await sh(
      s2,
      `nft add rule inet slow in tcp dport ${await portOf()} limit rate over 256 kbytes/second drop`,
    );
    const shows = (host: Host, text: string) =>
      world.until(() => sh(host, `holdfast status | grep '${text}'`), 60_000);
    await shows(s1, 'the order protect for slow, .*sent, .* to go');
    assert.match(await protect('quick', 42), /quick is (protected|at risk)/);
    assert.match(await sh(s2, 'holdfast evacuate --force s2 2>&1', false), /HF-DRILL-050/);

    const started = (host: Host) => sh(host, 'holdfast status --json | grep -m1 startedWallMs');
    const before = await Promise.all([s1, s2].map(started));
    const updates = [s1, s2].map((host) => sh(host, 'holdfast upgrade agent', false));
    await shows(s1, 'waiting, because the order protect for slow is under way');
    await shows(s2, 'waiting, because the order protect for slow is under way on s1');
    await unblock();
    await Promise.all([running, ...updates]);
    for (const [at, host] of [s1, s2].entries())
      await world.until(async () => assert.notEqual(await started(host), before[at]), 180_000);
    assert.match(await said(s1, 'events -m slow -n 1000'), /protect is complete/);
    await untilServed('10.50.1.41:8041/v', 's1');
    for (const name of ['slow', 'quick']) await sh(s1, `holdfast unprotect ${name}`);
  });

  test('the next agent undoes what a killed one has begun', async () => {
    const assertWhole = await wholeService('crash', 8005);
    const { output } = await heldProtect('crash', 5);
    await sh(s1, `${killAgent}; rm /run/hold`);
    assert.match(await output, /HF-PROTECT-025/);
    await world.until(assertWhole, 60_000);
  });

  test('obstacles are named, and a dry run changes nothing', async () => {
    await sh(s1, 'useradd -N -u 4001 till');
    await sh(s2, 'useradd -N -u 4002 till');
    await webServer('till', 8006, 'User=till');
    await webServer('shy', '127.0.0.1:8007');
    await sh(
      s2,
      'systemctl disable --now shy; rm /etc/systemd/system/shy.service; systemctl mask shy',
    );
    assert.match(await protect('shy', 6), /HF-PROTECT-008.*127.0.0.1:8007[^]*HF-PROTECT-001.*s2/);
    assert.match(await protect('till --dir /var', 6), /HF-PROTECT-007/);
    assert.match(await protect('systemd-journald', 6), /HF-PROTECT-003/);
    const output = await said(s1, 'protect till --vip 10.50.0.3');
    assert.match(output, /from 4002 to 4001[^]*10.50.0.3 belongs to another machine/);
    await assertAsBefore('till');
    assert.match(
      await protect('till --dry-run', 6),
      /renumber the user till[^]*nothing was changed$/,
    );
    assert.equal(await sh(s2, 'id -u till'), '4002');
    await assertAsBefore('till');
  });

  test('a directory that another service shares is taken only together with that one', async () => {
    await world.onBoth('useradd -N -u 4003 -d /var/lib/mill mill');
    await webServer('mill', 8012, 'User=mill');
    await webServer('oven', 8013, 'User=mill');
    assert.match(await protect('mill', 12), /HF-PROTECT-018\] oven.service .* \/var\/lib\/mill/);
    await assertAsBefore('mill');
    for (const words of ['mill oven', 'mill --dir /var/lib/mill', 'oven --ignore /var/lib/mill']) {
      assert.match(await protect(`${words} --dry-run`, 12), /nothing was changed$/, words);
    }
  });

  test('a socket moves with its UDP service, whose open file shows its state', async () => {
    const program = `import socket; s = socket.socket(fileno=3); f = open('/srv/tally/all', 'ab', 0); [f.write(s.recv(9)) for _ in range(99)]`;
    await world.onBoth(`${unitFile('count.socket', '[Socket]', 'ListenDatagram=0.0.0.0:8008')}
      ${unitFile('count.service', '[Service]', `ExecStart=/usr/bin/python3 -c "${program}"`)}
      systemctl enable --now count.socket`);
    const send = (addr: string, text: string) =>
      sh(world.witness, `bash -c 'printf ${text} >/dev/udp/${addr}/8008'`);
    const untilStored = (host: Host, text: string) =>
      world.until(async () => assert.equal(await sh(host, 'cat /srv/tally/all'), text), 20_000);
    await sh(s1, 'mkdir /srv/tally');
    await send('10.50.0.1', 'a');
    await untilStored(s1, 'a');
    assert.match(await protect('count', 8), /count is protected/);
    assert.equal(await stateOf(s2, 'count.socket'), 'disabled inactive');
    await sh(s1, 'holdfast swap count');
    await send('10.50.1.8', 'b');
    await untilStored(s2, 'ab');
    assert.match(await said(s1, 'unprotect count.socket'), /runs on s2/);
    assert.equal(await stateOf(s1, 'count.socket'), 'disabled inactive');
    assert.equal(await stateOf(s2, 'count.socket'), 'enabled active');
  });

  test('a target keeps its worker and an alias, even where they were never enabled', async () => {
    const start = 'ExecStart=/bin/busybox httpd -f -p 8030 -h /srv/bakery';
    await world.onBoth(`${unitFile('bakery.target', '[Unit]')}
      printf '%s\\n' [Unit] PartOf=bakery.target [Service] '${start}' \\
        [Install] WantedBy=bakery.target Alias=stove.service >/etc/systemd/system/baker.service`);
    await sh(
      s1,
      'mkdir /srv/bakery; echo bread >/srv/bakery/v; systemctl enable --now baker bakery.target',
    );
    assert.match(await protect('bakery.target -m bakery', 30), /bakery is protected/);
    assert.equal(await sh(s1, 'systemctl is-active stove'), 'active');
    await sh(s1, 'holdfast swap bakery');
    await untilServed('10.50.1.30:8030/v', 'bread');
    assert.equal(await stateOf(s1, 'baker'), 'disabled inactive');
    assert.equal(await sh(s2, 'systemctl is-active stove'), 'active');
    assert.match(await said(s2, 'unprotect bakery'), /runs on s2/);
    assert.equal(await stateOf(s2, 'baker'), 'enabled active');
    assert.equal(await sh(s2, 'systemctl is-active stove'), 'active');
    for (const host of [s1, s2])
      assert.equal(await sh(host, 'find /usr/local/lib/systemd -type l'), '');
  });

  test('after a takeover, the newest data keeps running, and the former primary stays off', async () => {
    await webServer('books', 8009);
    assert.match(await protect('books', 9), /books is protected/);
    await s1.power();
    try {
      await untilServed('10.50.1.9:8009/v', 's1');
      await sh(s2, 'echo newest >/var/lib/books/v');
      assert.match(await said(s2, 'unprotect books'), /HF-PROTECT-031/);
      assert.match(await said(s2, 'unprotect books --force'), /runs on s2/);
    } finally {
      await s1.boot();
      await sh(s1, 'mount -a');
      await s1.startAgent();
      await world.cluster.connected();
    }
    assert.match(await said(s1, 'unprotect books'), /stay stopped and disabled on s1/);
    assert.equal(await stateOf(s1, 'books'), 'disabled inactive');
    assert.equal(await stateOf(s2, 'books'), 'enabled active');
    assert.equal(await get('10.50.0.2:8009/v'), 'newest');
  });

  test('a server that fails half-way undoes its part when it returns', async () => {
    const assertWhole = await wholeService('half', 8010);
    const { output } = await heldProtect('half', 10);
    await s2.power();
    try {
      await sh(s1, 'rm /run/hold');
      assert.match(await output, /HF-PROTECT-021/);
      await assertAsBefore('half', [s1]);
    } finally {
      await s2.boot();
      await sh(s2, 'mount -a');
      await s2.startAgent();
    }
    await world.until(assertWhole, 60_000);
  });

  const curl = `curl -fsS --noproxy '*' -m 5 http://$ADDR`;
  const packages = [
    ['prometheus-alertmanager', ['/var/lib/prometheus'], `${curl}:9093/-/ready`],
    ['prometheus', ['/var/lib/prometheus'], `${curl}:9090/-/ready`],
    [
      'named',
      ['/var/cache/bind', '/var/lib/bind'],
      'dig +short +tries=1 @$ADDR localhost | grep -x 127.0.0.1',
    ],
  ] as const;
  for (const [at, [unit, dirs, client]] of packages.entries()) {
    test(`Debian's ${unit} needs one command`, async (t) => {
      // The name server must not ask the root servers.
      await world.onBoth(`sed -i 's/dnssec-validation auto/dnssec-validation no; recursion no/' /etc/bind/named.conf.options
        ${dirs.map(onDisk).join('; ')}; systemctl enable --now ${unit}`);
      t.after(() => world.onBoth(`systemctl disable --now ${unit}`));
      const untilAnswer = (addr: string) =>
        world.until(() => sh(world.witness, `ADDR=${addr}; ${client}`), 30_000);
      await untilAnswer('10.50.0.1');
      const output = await protect(unit, 20 + at);
      assert.match(output, new RegExp(`${dirs.join(' [^]*')} \\([^]*${unit} is protected`));
      await sh(s1, `holdfast swap ${unit}`);
      await untilAnswer(`10.50.1.${20 + at}`);
      assert.match(await said(s1, `unprotect ${unit}`), /runs on s2/);
      await untilAnswer('10.50.0.2');
    });
  }
});
