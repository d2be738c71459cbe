/** Installs the package on two servers, builds a web farm, and lets updates go wrong while it serves. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { LoadGenerator } from '../../src/lab/clients.ts';
import { assertUnharmed, eventually, everybody } from '../support/lab/support.ts';
import { editCluster, packageState, untilReady, untilStatus } from './install-support.ts';
import {
  DebianLab,
  type DebianServer,
  deb,
  formCluster,
  installModule,
  nextVersion,
  skip,
  thisVersion,
} from './servers.ts';

const base = '/usr/lib/holdfast';

/** Returns the version of the release that a server would start. */
const current = (server: DebianServer): Promise<string> =>
  server.sh(`cut -d- -f1 ${base}/current/release`);

const untilAgent = (server: DebianServer, version: string): Promise<void> =>
  untilStatus(server, `an agent of ${version}`, (status) => status.version === version);

describe('the package on the two servers of a farm', { skip }, () => {
  let world: DebianLab;
  let one: DebianServer;
  let other: DebianServer;
  let clients: LoadGenerator | undefined;
  /** The processes of the second server that no update may end. */
  let serving = '';
  const servingNow = (): Promise<string> => other.sh('pgrep -x holdfastd; pgrep -x nginx');

  async function assertServesOn(): Promise<void> {
    assert.ok(clients !== undefined);
    await everybody(clients);
    assertUnharmed(await clients.stats());
    assert.equal(await servingNow(), serving);
    await untilReady(other, 'UP');
  }

  before(async () => {
    world = await DebianLab.up([{ applications: true }, { applications: true }], {
      clientAddresses: 50,
    });
    [one, other] = [world.server(0), world.server(1)];
  });
  after(async () => {
    await clients?.stop().catch(() => undefined);
    await world?.down();
  });

  test('a kernel that is too old, or of another architecture, is refused before anything changes', async () => {
    const refusals = {
      '--uname-2.6': /Linux 2\.6\S* is too old/,
      i686: /needs an x86_64 kernel, and this one is i686/,
    };
    for (const [machine, sentence] of Object.entries(refusals)) {
      const { code, said } = await one.attempt(`setarch ${machine} dpkg -i ${deb()}`);
      assert.notEqual(code, 0);
      assert.match(said, sentence);
      assert.equal(await packageState(one), 'not-installed');
      assert.equal(one.exists(base), false);
    }
  });

  test('Linux 6.1 is the oldest kernel to install on, but an update only warns', async () => {
    await one.sh(`dpkg-deb --control ${deb()} /tmp/control`);
    const preinst = (release: string, action: string) =>
      one.attempt(`uname() { [ $1 = -r ] && echo ${release} || command uname $1; }
        set -- ${action}; . /tmp/control/preinst`);
    assert.deepEqual(await preinst('6.1.0-9-amd64', 'install'), { code: 0, said: '' });
    assert.equal((await preinst('6.0.19', 'install')).code, 1);
    const { code, said } = await preinst('5.15.0-91-generic', 'upgrade 0.2.0');
    assert.equal(code, 0);
    assert.match(said, /warning: Linux 5\.15\S+ is too old/);
  });

  test('a first installation that was only unpacked says how to finish it', async () => {
    await one.sh(`dpkg --unpack ${deb()}`);
    assert.match((await one.attempt('holdfast status')).said, /Run `dpkg --configure -a`/);
    assert.match(await one.sh('dpkg --configure -a'), /Run `holdfast cluster init`/);
    assert.equal(await one.sh('holdfast --version 2>&1'), thisVersion);
  });

  test('without a cluster, the unit is enabled and idle, and a boot is not degraded', async () => {
    await one.power();
    await one.boot();
    assert.equal(await one.sh('systemctl is-system-running'), 'running');
    assert.equal(await one.property('holdfast', 'UnitFileState'), 'enabled');
    assert.equal(await one.property('holdfast', 'ActiveState'), 'inactive');
    assert.equal(await one.property('holdfast', 'NRestarts'), '0');
  });

  test('a start without a cluster says what to do, and is not repeated', async () => {
    assert.notEqual((await one.attempt('systemctl start holdfast')).code, 0);
    assert.equal(await one.property('holdfast', 'ActiveState'), 'failed');
    assert.equal(await one.property('holdfast', 'ExecMainStatus'), '64');
    assert.equal(await one.property('holdfast', 'NRestarts'), '0');
    assert.match(await one.sh('journalctl --sync; journalctl -b'), /`holdfast cluster init/);
  });

  test('cluster init and join start the agents, and a farm serves', async () => {
    // A disk of its own, which a later test fills.
    await other.sh(`mkdir ${base}; mount -t tmpfs -o size=600m,mode=755 disk ${base}`);
    await other.install();
    await formCluster(one, other);
    // A server of a busy machine that is merely slow must not count as lost.
    await editCluster(one, (xml) => xml.replace(/slost_count="\d+"/, 'slost_count="60"'));
    await installModule(one, 'nginx_farm', 'web', { VIP: world.lab.vip(), PORT: '80' });
    await one.holdfast('start', 'web', '-H', '*');
    await Promise.all([untilReady(one, 'UP'), untilReady(other, 'UP')]);
    for (const server of [one, other]) {
      await untilStatus(
        server,
        'its share of the clients',
        ({ modules: [web] }) => (web?.farm?.groups[0]?.buckets ?? 0) === 2048,
      );
    }
    serving = await servingNow();
    clients = await world.lab.load({
      kind: 'tcp',
      server: world.lab.vip(),
      port: 80,
      count: 50,
      timeoutMs: 2000,
    });
    // What clients meet while the farm is still forming is not at issue here.
    await everybody(clients);
    await clients.mark('formed');
    await assertServesOn();
  });

  test('the console runs under its own account', async () => {
    await other.holdfast('console', 'invite', 'anna');
    const look = async () =>
      (await other.attempt('pgrep -u holdfast-console')).code === 0 ? true : null;
    await eventually('the process of the console', look);
    assert.match(await other.sh('getent passwd holdfast-alerts'), /nologin$/);
  });

  test('a disk that fills up while an update is unpacked changes nothing', async () => {
    await other.sh(
      `fallocate -l $(($(df --output=avail -B1 ${base} | tail -1) - 20000000)) ${base}/filler`,
    );
    const { code, said } = await other.attempt(`dpkg -i ${deb(nextVersion)}`);
    assert.notEqual(code, 0);
    assert.match(said, /No space left on device/);
    assert.equal(await packageState(other), 'installed');
    assert.equal(await other.sh('dpkg --verify holdfast'), '');
    await assertServesOn();
    await other.sh(`rm ${base}/filler`);
  });

  test('with a half-installed update, even an agent that is killed comes back', async () => {
    await other.sh(`dpkg --unpack ${deb(nextVersion)}`);
    assert.equal(await packageState(other), 'unpacked');
    assert.equal(other.kill(/^\S*node \S*\/agent\.js/), 1);
    await untilAgent(other, thisVersion);
    await assertServesOn();
  });

  test('a disk that fills up while an update is activated changes nothing, and the way out works', async () => {
    await other.sh(
      `mount -o remount,nr_inodes=$(($(df --output=iused ${base} | tail -1) + 100)) ${base}`,
    );
    const { code, said } = await other.attempt('dpkg --configure holdfast');
    assert.notEqual(code, 0);
    assert.match(said, /Make room there.*dpkg --configure holdfast/);
    assert.equal(await current(other), thisVersion);
    await assertServesOn();

    await other.sh(`mount -o remount,nr_inodes=100000 ${base}; dpkg --configure holdfast`);
    assert.equal(await current(other), nextVersion);
    await untilAgent(other, nextVersion);
    await assertServesOn();
  });

  test('an older version over a newer one says so, and serves on', async () => {
    assert.ok(
      (await other.install(thisVersion)).includes(
        `goes back from ${nextVersion} to ${thisVersion}`,
      ),
    );
    assert.equal(await current(other), thisVersion);
    await untilAgent(other, thisVersion);
    await assertServesOn();
  });

  test('after a power cut in the middle of postinst, the server serves with the former version', async () => {
    // The disk takes for ever to sync the new release.
    one.writeFile('/usr/local/sbin/sync', '#!/bin/sh\ntouch /run/syncing\nexec sleep 600\n', 0o755);
    const update = await one.spawn(['dpkg', '-i', deb(nextVersion)], { stdio: 'ignore' });
    await eventually('postinst to sync', async () => one.exists('/run/syncing') || null, 120_000);
    await one.sh('rm /usr/local/sbin/sync');
    await one.power();
    await update.ended;
    await one.boot();
    await untilReady(one, 'UP');
    await untilAgent(one, thisVersion);
    assert.equal(await packageState(one), 'half-configured');

    await one.sh('dpkg --configure -a');
    await untilAgent(one, nextVersion);
    await untilReady(one, 'UP');
    assert.equal((await one.sh(`ls -A ${base}/releases`)).split('\n').length, 2);
  });

  test('after a power cut during the unpacking, the server serves on, and dpkg installs what apt refuses', async () => {
    const stalled = '[ "$1" != --fsys-tarfile ] || { touch /run/unpacking; exec sleep 600; }';
    const program = '/usr/local/sbin/dpkg-deb';
    one.writeFile(program, `#!/bin/sh\n${stalled}\nexec /usr/bin/dpkg-deb "$@"\n`, 0o755);
    const update = await one.spawn(['dpkg', '-i', deb()], { stdio: 'ignore' });
    await eventually('the unpacking', async () => one.exists('/run/unpacking') || null, 120_000);
    await one.sh(`rm ${program}`);
    await one.power();
    await update.ended;
    await one.boot();
    await untilReady(one, 'UP');
    await untilAgent(one, nextVersion);
    // From here on, every answer comes from the server with the half-installed package.
    await other.power();
    assert.ok(clients !== undefined);
    await everybody(clients);

    await one.sh('dpkg --configure -a');
    assert.equal(await packageState(one), 'half-installed');
    const { said } = await one.attempt(`apt-get install -y --allow-downgrades ${deb()}`);
    assert.match(said, /can't find an archive/);
    await one.sh(`dpkg -i ${deb()}`);
    assert.equal(await one.sh('dpkg --verify holdfast'), '');
    await untilAgent(one, thisVersion);
    await everybody(clients);
  });
});
