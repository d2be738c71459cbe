/** Follows the manual from the installed package to a web farm and a database, and cuts the power under their clients. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setMacros } from '../../src/lab/cluster.ts';
import { assertSingle, everybody } from '../support/lab/support.ts';
import { GuestCluster, slowModule } from './cluster.ts';
import { limitMs } from './guest.ts';
import { Writer } from './writer.ts';

describe("the manual's installation on Debian 12", () => {
  let cluster: GuestCluster;
  before(async () => {
    cluster = await GuestCluster.up();
  });
  after(() => cluster?.lab.down());

  async function setUp(
    template: string,
    name: string,
    macros: Record<string, string>,
  ): Promise<void> {
    const [first] = cluster.guests;
    const file = `/etc/holdfast/modules/${name}/conf/userconfig.xml`;
    await first.sh(`holdfast module install ${template} -m ${name} -H '*'`);
    await first.sh(`cat >${file}`, slowModule(setMacros(await first.sh(`cat ${file}`), macros)));
    await first.sh(`holdfast confcheck ${name}; holdfast config ${name} -f ${file} -H '*'`);
    await first.sh(`holdfast start ${name} -H '*'`);
  }

  test('the servers run Linux 6.1 with AppArmor, and Holdfast runs on Node.js 26', async (t) => {
    const facts =
      'uname -r; aa-enabled; systemctl is-active apparmor; /usr/lib/holdfast/current/bin/node -v';
    for (const said of await cluster.onBoth((guest) => guest.sh(facts))) {
      assert.match(said, /^6\.1\.\S+\nYes\nactive\nv26\./);
      t.diagnostic(said.replaceAll('\n', ', '));
    }
  });

  test('an nginx farm answers all clients after a power cut, and takes the server back', async (t) => {
    const {
      lab,
      guests: [, lost],
    } = cluster;
    await setUp('nginx_farm', 'web', { VIP: lab.vip(1) });
    await cluster.balanced('web');
    const sniffer = await lab.sniff();
    const clients = await lab.load({
      kind: 'tcp',
      server: lab.vip(1),
      count: 40,
      intervalMs: 3000,
      timeoutMs: 3000,
    });
    const answeredBy = async (...names: readonly string[]): Promise<void> => {
      await everybody(clients);
      const { clientsByServer } = await clients.until((stats) => {
        const serving = Object.entries(stats.clientsByServer).filter(([, count]) => count > 0);
        return (
          serving
            .map(([name]) => name)
            .sort()
            .join() === names.join()
        );
      }, limitMs);
      t.diagnostic(`clients by server: ${JSON.stringify(clientsByServer)}`);
    };
    await answeredBy('s1', 's2');
    await lost.cutPower();
    await answeredBy('s1');
    await lost.boot();
    await cluster.balanced('web');
    await answeredBy('s1', 's2');
    await clients.stop();
    assertSingle(await sniffer.stop());
  });

  test('a PostgreSQL mirror has every committed row after a power cut, and heals', async (t) => {
    const vip = cluster.lab.vip(2);
    await cluster.onBoth((guest) => guest.sh('mkdir -p /srv/postgresql'));
    await setUp('postgresql', 'db', { VIP: vip, LAN: 'back' });
    await cluster.guests[0].sh('holdfast prim db');
    const { primary, secondary } = await cluster.inSync('db');
    await primary.sh(`cd /srv/postgresql/data
      echo 'host all all samenet trust' >>pg_hba.conf
      runuser -u postgres -- psql -c 'select pg_reload_conf()' -c 'create table numbers (n integer primary key)'`);
    const psql = `psql -XAt -h ${vip} -U postgres -c`;
    const writer = await Writer.start(cluster, {
      write: `timeout 20 ${psql} "insert into numbers values ($n)"`,
      read: `${psql} 'select n from numbers'`,
    });
    await cluster.until('50 rows', async () => writer.acknowledged.length >= 50);
    await primary.cutPower();
    t.diagnostic(`${writer.acknowledged.length} rows were committed before the cut`);
    assert.deepEqual(await writer.lost(), []);
    await primary.boot();
    await cluster.inSync('db');
    assert.deepEqual(await writer.lost(), []);
    t.diagnostic(`none of ${writer.acknowledged.length} rows is lost`);
    t.diagnostic(await secondary.sh("holdfast verify db; holdfast status -H '*'"));
  });

  test('the secondary rehearses a takeover of that database, and its copy stays equal', async (t) => {
    const { primary } = await cluster.inSync('db');
    t.diagnostic(await primary.sh('holdfast drill db'));
    assert.deepEqual((await primary.agent.verify('db')).differences, []);
  });

  test('AppArmor has denied nothing', async () => {
    for (const log of await cluster.onBoth((guest) =>
      guest.sh('journalctl _TRANSPORT=kernel _TRANSPORT=audit'),
    )) {
      assert.match(log, /apparmor="STATUS"/);
      assert.doesNotMatch(log, /apparmor="DENIED"/);
    }
  });
});
