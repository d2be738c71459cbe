/** Installs both packages on bare servers, runs a PostgreSQL mirror with a witness, and removes everything again. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { editCluster, packageState, untilReady } from './install-support.ts';
import {
  DebianLab,
  type DebianServer,
  formCluster,
  installModule,
  skip,
  thisVersion,
  token,
} from './servers.ts';

/** This one is among the directories that a purge deletes. */
const ownData = '/var/lib/holdfast/kept data [1]';
const mounted = '/var/lib/holdfast/mounted';

/** Returns what Holdfast can leave on a server, one thing in each line. */
async function traces(server: DebianServer): Promise<string[]> {
  const lines = await server.sh(`
    find / /run /sys/fs/bpf -xdev -path /var/lib/dpkg -prune -o -ipath '*holdfast*' -print
    grep -h holdfast /etc/passwd /etc/group || true
    findmnt -ln -o TARGET,FSTYPE | grep -E '^/srv/|holdfast' || true
    ps -eo comm= | grep -E 'holdfast|node|MainThread|postgres' || true
    ip -o address | grep -F '${server.lab.vip()}/' || true
    ip -o link | grep -vE '^[0-9]+: (lo|eth[0-9]@)' || true
    ip -o link | grep xdp || true`);
  return lines.split('\n').filter((line) => line !== '');
}

const sql = (server: DebianServer, statement: string): Promise<string> =>
  server.sh(`runuser -u postgres -- psql -Atc "${statement}"`);

describe('the packages on the servers of a mirror', { skip }, () => {
  let world: DebianLab;
  let one: DebianServer;
  let other: DebianServer;
  let third: DebianServer;

  before(async () => {
    world = await DebianLab.up([{ applications: true }, { applications: true }, {}], {
      clientAddresses: 10,
    });
    [one, other, third] = [world.server(0), world.server(1), world.server(2)];
  });
  after(() => world?.down());

  test('the witness needs no Node.js, and is idle until it has joined', async () => {
    await third.install(thisVersion, 'holdfast-witness');
    assert.equal(await third.sh('find / -xdev -type f -name node -o -name cc -o -name npm'), '');
    assert.equal(await third.property('holdfast-witness', 'UnitFileState'), 'enabled');
    assert.equal(await third.property('holdfast-witness', 'ActiveState'), 'inactive');
    const told = 'journalctl --sync; journalctl -u holdfast-witness';
    assert.match(await third.sh(`systemctl start holdfast-witness; ${told}`), /not a witness yet/);
    assert.equal(await third.sh('systemctl is-system-running'), 'running');
  });

  test('on a bare server, holdfast fits beside it, and brings manuals, the lab and the benchmarks', async () => {
    assert.doesNotMatch(await third.install(), /additional packages/);
    for (const path of [
      'man/man1/holdfast.1.gz',
      'bash-completion/completions/holdfast',
      'doc/holdfast/licenses/node.txt.gz',
    ]) {
      assert.ok(third.exists(`/usr/share/${path}`), path);
    }
    const loads = ['fs-ext', 'raw-socket', 'benchmark', './build/Release/filter.node'].map(
      (name) => `require('${name}')`,
    );
    await third.sh(`cd /usr/lib/holdfast/current; bin/node -e "${loads.join()}"`);
    assert.match(await third.holdfast('bench'), /farm-failover/);
    assert.match((await third.attempt('holdfast bench faults')).said, /needs a checkout/);
    await third.sh(
      'holdfast lab up --hosts 1; holdfast lab exec s1 -- holdfast --version; holdfast lab down',
    );
  });

  test('a mirror runs', async () => {
    await Promise.all([one.install(), other.install()]);
    await formCluster(one, other);
    await third.sh(`holdfast witness join ${one.address()} --token ${await token(one)} --name w1`);
    await third.sh('systemctl start holdfast-witness');
    const arbiter = `<arbiter type="witness" name="w1" addr="${third.address()}"/>`;
    await editCluster(one, (xml) => xml.replace('</lans>', `$&${arbiter}`));
    await Promise.all([one, other].map((server) => server.sh('mkdir /srv/postgresql')));
    await installModule(one, 'postgresql', 'db', { VIP: world.lab.vip() });
    // A server of a busy machine that is merely slow must not count as lost.
    await one.sh(`cd /etc/holdfast/modules/db/conf; sed -i 's/timing="default"/timing="wan"/' userconfig.xml
      holdfast config db -f userconfig.xml -H '*'`);
    await one.holdfast('start', 'db', '-H', '*');
    await one.holdfast('prim', 'db');
    await Promise.all([untilReady(one, 'PRIM'), untilReady(other, 'SECOND')]);
    await sql(one, 'create table kept as select 42 as answer');
  });

  test('removing the primary hands the service over, and leaves only configuration, state and logs', async () => {
    await one.sh('apt-get remove -y holdfast');
    await untilReady(other, 'ALONE');
    assert.equal(await sql(other, 'select answer from kept'), '42');
    const forLater =
      /^\/(etc|var\/lib|var\/log)\/holdfast|^holdfast-\w+:|needrestart|\/holdfast\.service/;
    assert.deepEqual(
      (await traces(one)).filter((line) => !forLater.test(line)),
      [],
    );
  });

  test('the server with the only whole copy refuses, and serves on', async () => {
    const postgres = await other.sh('pgrep -ox postgres');
    const { code, said } = await other.attempt('apt-get purge -y holdfast');
    assert.notEqual(code, 0);
    assert.match(said, /only whole copy of the running mirror db[^]*holdfast stop db/);
    assert.equal(await packageState(other), 'installed');
    assert.equal(await other.property('holdfast', 'UnitFileState'), 'enabled');
    assert.equal(await other.sh('pgrep -ox postgres'), postgres);
    await sql(other, 'insert into kept values (43)');
  });

  test('a server that is installed again returns to its mirror', async () => {
    await one.install();
    await untilReady(one, 'SECOND');
  });

  test('a purge leaves the data and nothing else, even if the unit was killed instead of stopped', async () => {
    await one.sh(`mkdir -p '${ownData}/.holdfast-quarantine'; echo mine > '${ownData}/file'`);
    await one.sh(`mkdir /srv/bound ${mounted}; echo mine > /srv/bound/file`);
    await one.sh(`mount --bind /srv/bound ${mounted}`);
    const dropIn = '/run/systemd/system/holdfast.service.d';
    one.writeFile(`${dropIn}/once.conf`, '[Service]\nRestart=no\n');
    await one.sh('systemctl daemon-reload; pkill -KILL -x holdfastd');
    await one.untilProperty('holdfast', 'ActiveState', 'failed');
    await one.sh(`rm -r ${dropIn}; systemctl daemon-reload`);
    const left = (await traces(one)).join('\n');
    assert.match(left, /^holdfast-replic/m);
    assert.match(left, /^\/srv\/postgresql /m);
    await one.sh('apt-get purge -y holdfast');
    assert.ok(one.exists('/srv/bound/file'));
    await one.sh(`umount ${mounted}; rmdir ${mounted}`);
    const data = [
      '/var/lib/holdfast',
      ownData,
      `${ownData}/.holdfast-quarantine`,
      `${ownData}/file`,
    ];
    assert.deepEqual((await traces(one)).sort(), data);
    assert.ok(one.exists('/srv/postgresql/data/PG_VERSION'));
  });

  test('the way out works: after a stop of the mirror, its last server is purged, and so is the witness', async () => {
    await untilReady(other, 'ALONE');
    await other.holdfast('stop', 'db');
    await Promise.all([
      other.sh('apt-get purge -y holdfast'),
      third.sh('apt-get purge -y holdfast holdfast-witness'),
    ]);
    assert.deepEqual(await traces(other), []);
    assert.deepEqual(await traces(third), []);
    const single =
      'runuser -u postgres -- /usr/lib/postgresql/15/bin/postgres --single -D /srv/postgresql/data postgres';
    assert.match(await other.sh(`echo 'select sum(answer) from kept' | ${single}`), /sum = "85"/);
  });
});
