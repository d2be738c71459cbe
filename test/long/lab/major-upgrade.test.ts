/** Widens a mirror of PostgreSQL and upgrades it as the manual says, on two servers with a real systemd. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { sharing } from '../../support/backup/sharing-host.ts';
import { fromConda, noConda } from '../../support/conda.ts';
import { read } from '../../support/house/source.ts';
import { onDisk, ProtectWorld, said } from '../../support/lab/protect.ts';
import { psql, sh } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const [widen = '', , upgrade = ''] = Array.from(
  read('docs/operate/deploy.md').matchAll(/```\n([^]*?)\n```/g),
  ([, block]) => block,
);
const world = new ProtectWorld();
const sql = (text: string) => sh(world.witness, `${psql} "${text}"`);
const holdfast = (command: string) => said(world.primary, command);
const served = () => sql("SELECT left(current_setting('server_version'), 2), max(v) FROM t");
const xml = () => sh(world.primary, 'cat /etc/holdfast/modules/db/conf/userconfig.xml');

/** Stops the primary as a reboot does, and starts it again. */
async function assertNoHandover(): Promise<void> {
  await world.until(
    async () => assert.match(await holdfast('backup now db'), /HF-BACKUP-220/),
    30_000,
  );
  await holdfast('stop db');
  await world.until(async () => {
    const why = await said(world.standby, 'why db');
    assert.match(why, /without an order/, 'the outdated copy must not be served');
  }, 15_000);
  await holdfast('start db');
  await world.until(served);
}

describe('a major upgrade of PostgreSQL', {
  skip:
    lacksForSystemd('postgresql') || noConda || (!existsSync('/usr/bin/restic') && 'needs restic'),
  timeout: 1_500_000,
}, () => {
  before(async () => {
    const place = '/usr/lib/postgresql/16';
    await world.up({
      system: sharing(undefined, [[fromConda(['postgresql=16'], place), place, 'ro']]),
    });
    await world.onBoth(`${onDisk('/var/lib/postgresql')}; cd /etc/postgresql/15/main
      echo "listen_addresses = '*'" >conf.d/net.conf; echo 'host all all 10.0.0.0/8 trust' >>pg_hba.conf
      sed -i 's/^port = [0-9]*/port = 5432/' postgresql.conf; systemctl enable --now postgresql`);
    await world.until(() =>
      sh(world.primary, "runuser -u postgres -- psql -c 'CREATE TABLE t AS SELECT 1 v'"),
    );
  });
  after(() => world.down());

  test('a new module has the folder of all versions, unless another instance lies there', async () => {
    assert.match(
      await world.protect('postgresql --dry-run', 1),
      /postgresql \(it holds each version/,
    );
    await sh(world.primary, 'mkdir /var/lib/postgresql/15/reports');
    assert.match(await world.protect('postgresql --dry-run', 1), /reports is another instance/);
    await sh(world.primary, 'rmdir /var/lib/postgresql/15/reports');
  });

  test('data outside the mirror stops handovers and backups', async () => {
    await world.protect('postgresql -m db --dir /var/lib/postgresql/15/main', 1);
    await world.onBoth(
      `sed -i 's/ack="strict"/ack="fsync"/' /etc/holdfast/modules/db/conf/userconfig.xml`,
    );
    await holdfast("stop db -H '*'");
    await holdfast("config db -H '*'");
    await holdfast("start db -H '*'");
    await world.untilProtected();
    await sh(world.primary, 'holdfast backup set db /mnt/backups/db --every off --rehearse off');
    await sh(world.primary, 'holdfast backup now db; install -d -o postgres /srv/space');
    await sql("CREATE TABLESPACE space LOCATION '/srv/space'");
    assert.match(await world.inspected(), /keeps data in \/srv\/space/);
    await assertNoHandover();
    await sql('DROP TABLESPACE space');
    await sh(world.primary, 'rmdir /srv/space');
    await world.untilProtected();
  });

  test('a widening that fails leaves the mirror as it was', async () => {
    const former = await xml();
    const dropIn = '/run/systemd/system/postgresql.service.d';
    const picky = `ExecStartPre=/bin/sh -c '! grep "postgresql fuse" /proc/mounts'`;
    await sh(
      world.primary,
      `mkdir ${dropIn}; cat >${dropIn}/picky.conf <<'END'\n[Service]\n${picky}\nEND\nsystemctl daemon-reload`,
    );
    assert.match(await sh(world.primary, `${widen} 2>&1`, false), /HF-PROTECT-062/);
    await sh(world.primary, `rm -r ${dropIn}; systemctl daemon-reload`);
    assert.equal(await xml(), former);
    await world.untilProtected();
    assert.equal(await served(), '15|1');
    await sh(world.primary, 'holdfast verify db');
  });

  test('a widened module keeps its ack, and its earlier backup starts and is restored', async () => {
    await sql('INSERT INTO t VALUES (2)');
    await sh(world.primary, widen);
    assert.match(
      await xml(),
      /ack="fsync">\s*<replicated dir="\/var\/lib\/postgresql"\/>\s*<\/rfs>/,
    );
    await world.untilProtected();
    const inBackup = "backup start db --user postgres -- psql -XAtc 'SELECT max(v) FROM t'";
    // Unlike a login, a command of the lab begins outside its server's cgroup namespace.
    assert.equal(await sh(world.standby, `nsenter --target 1 --cgroup holdfast ${inBackup}`), '1');
    await sh(
      world.primary,
      'echo kept >/var/lib/postgresql/note; holdfast backup restore db --at latest --yes',
    );
    await world.until(async () => assert.equal(await served(), '15|1'));
    await sh(world.primary, 'test -e /var/lib/postgresql/note');
    await world.untilProtected();
  });

  test('clients never get the abandoned version, and get every row of the new one', async () => {
    const [first = '', rest = ''] = upgrade.split(/(?=holdfast maintenance off)/);
    await sh(world.primary, first);
    await world.until(() => sql('INSERT INTO t VALUES (3)'));
    assert.match(await world.inspected(), /data directory on port 5432/);
    // An administrator may well leave out `failover off`.
    await holdfast("failover on db -H '*'");
    await assertNoHandover();
    assert.equal(
      await sh(world.standby, 'ls /etc/postgresql'),
      '15',
      'nothing may follow in maintenance',
    );
    await sh(world.primary, rest);
    await world.untilProtected();
    await sh(world.primary, 'pg_dropcluster 15 main');
    await world.untilProtected();
    await sql('INSERT INTO t VALUES (4)');
    await world.primary.power();
    await world.until(served);
    assert.equal(await served(), '16|4');
  });
});
