/** Changes a pair in ways that look suspicious. It must stay protected, and a power cut must prove that verdict. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { dir, moduleFolder, psql, sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const changes = [
  {
    name: 'a tablespace inside, and links to logs, system files and an ignored folder',
    primary: `install -d -o postgres -m 700 ${dir}/inner /srv/scratch
      ${psql} "CREATE TABLESPACE near LOCATION '${dir}/inner'" -c 'ALTER TABLE t SET TABLESPACE near'
      ln -s /var/log /dev/null /etc/hosts /srv/scratch ${dir}`,
    standby: ':',
  },
  {
    name: 'a backup that runs, and logs and temporary files that the application writes',
    primary: `install -d -o postgres /srv/out/logs
      ${psql} "COPY (SELECT) TO PROGRAM 'cat; exec 8>/tmp/sort 9>/srv/out/logs/audit.log; echo >&8; echo >&9; sleep 600 &'"
      systemd-run sh -c 'cd ${dir}; exec 8<data/PG_VERSION 9>/srv/out/backup.tar; echo >&9; sleep 600'`,
    standby: ':',
  },
  {
    name: "an editor's backup, other times, an ignored file, and more users and locales",
    primary: `cp ${moduleFolder}/bin/ready ${moduleFolder}/bin/ready~; hostname >/etc/shop/hostname`,
    standby: `touch /etc/shop/main.cf; useradd guest; cp -r /usr/lib/locale/C.utf8 /usr/lib/locale/it_IT.utf8`,
  },
  {
    name: "firewalls that admit the clients, and the distribution's server on another port",
    primary: `iptables -N db; iptables -A db -s 10.50.0.0/16 -j RETURN; iptables -A db -j DROP
      iptables -A INPUT -p tcp --dport 5432 -j db`,
    standby: `nft 'add table inet fw; add chain inet fw in { type filter hook input priority 0; }
      add rule inet fw in ip saddr 10.50.0.0/16 accept; add rule inet fw in tcp dport { 23, 5432 } drop'
      echo 'port = 5433' >>/etc/postgresql/15/main/postgresql.conf; systemctl start postgresql`,
  },
];

describe('harmless changes', { skip: lacksForSystemd('postgresql'), timeout: 900_000 }, () => {
  const world = new World();
  before(async () => {
    await world.up();
    await world.serve('postgresql');
  });
  after(() => world.down());

  for (const { name, primary, standby } of changes) {
    test(`the pair stays protected, and survives a power cut: ${name}`, async () => {
      await sh(world.primary, primary);
      await sh(world.standby, standby);
      await world.untilApplied();
      assert.equal(await world.inspected(), '');
      await world.survivesPowerCut();
      await world.bootStandby();
    });
  }
});
