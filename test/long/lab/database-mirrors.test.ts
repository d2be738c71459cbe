/** Tests the ready-made databases beside the services of the distribution, on two servers with a real systemd. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { lacksForSystemd, SystemdHost } from '../../support/lab/systemd-host.ts';

const psql = 'psql -h 10.50.1.1 -U app postgres -XAtqc';
const mariadb = 'mariadb --no-defaults -h 10.50.1.2 -u app -Ne';
const redis = 'redis-cli -e --no-auth-warning -a secret -h 10.50.1.3';

/** `fill` stores the number 1 in the distribution's server, and `copy` moves its data as the manual says. */
const apps = [
  {
    name: 'postgresql',
    unit: 'postgresql@15-main',
    fill: `runuser -u postgres -- psql -c 'CREATE USER app; CREATE TABLE t AS SELECT 1 v; GRANT ALL ON t TO app'`,
    copy: `cp -r /var/lib/postgresql/15/main data; cp -r /etc/postgresql/15/main/* data
      echo 'host all all 10.0.0.0/8 trust' >>data/pg_hba.conf; echo 'max_connections = 10' >>data/postgresql.conf`,
    write: `${psql} 'UPDATE t SET v = 2'`,
    read: `${psql} 'SELECT v FROM t'`,
    stay: `${psql} 'SELECT pg_sleep(300)'`,
  },
  {
    name: 'mariadb',
    unit: 'mariadb',
    fill: `mariadb -e 'CREATE DATABASE s; CREATE TABLE s.t AS SELECT 1 v; CREATE USER app; GRANT ALL ON s.* TO app'`,
    copy: `cp -r /var/lib/mysql data; echo 'max_connections = 10' >>/etc/holdfast/modules/mariadb/conf/my.cnf`,
    write: `${mariadb} 'UPDATE s.t SET v = 2'`,
    read: `${mariadb} 'SELECT v FROM s.t'`,
    stay: `${mariadb} 'SELECT sleep(300)'`,
  },
  {
    name: 'redis',
    unit: 'redis-server',
    fill: 'redis-cli SET v 1',
    copy: 'cp -r /var/lib/redis data',
    write: `${redis} SET v 2`,
    read: `${redis} GET v`,
  },
];
type App = (typeof apps)[number];

async function sh(host: Host, script: string, check = true): Promise<string> {
  const argv = ['sh', '-ec', `PATH=${packageRoot}/bin:$PATH; ${script}`];
  return (await host.exec(argv, { check, timeoutMs: 90_000 })).stdout.trim();
}

describe('ready-made databases beside those of the distribution', {
  skip: lacksForSystemd('postgresql', 'mariadb-server', 'redis-server'),
  timeout: 600_000,
}, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let s1: SystemdHost;
  let s2: SystemdHost;
  let client: Host;

  const each = (act: (app: App) => Promise<unknown>) => Promise.all(apps.map(act));
  const token = async () => /hf1\.\S+/.exec(await sh(s1, 'holdfast cluster token'))?.[0];
  const until = async (what: string, look: () => Promise<boolean>): Promise<void> => {
    const endMs = performance.now() + 90_000;
    while (!(await look())) {
      if (performance.now() > endMs) assert.fail(`waited for ${what}\n${await cluster.story()}`);
      await sleep(500);
    }
  };
  const becomes = (host: Host, name: string, wanted: string) =>
    until(`${name} to be ${wanted} on ${host.name}`, async () => {
      const { state, readiness } = await cluster.client(host).module(name);
      return state === wanted && readiness === 'Ready';
    });
  const alerts = (host: Host, name: string, text: string, isOn = true) =>
    until(`the alert "${text}" of ${name} to be ${isOn}`, async () => {
      const all = (await cluster.client(host).status()).alerts;
      const own = all.filter(({ id }) => id.startsWith(`module.${name}.`));
      return isOn === JSON.stringify(own).includes(text);
    });

  before(async () => {
    lab = await Lab.up({ hosts: 3, clients: 0 });
    s1 = await SystemdHost.boot(lab.host('s1'));
    s2 = await SystemdHost.boot(lab.host('s2'));
    client = lab.host('s3');
    await sh(s1, 'holdfast cluster init --node s1 --lan net1=10.50.0.1');
    await s1.startAgent();
    await sh(s2, `holdfast cluster join 10.50.0.1 --token ${await token()} --node s2`);
    await s2.startAgent();
    cluster = LabCluster.of(lab, [s1, s2]);
    await cluster.connected();
    await sh(
      client,
      `holdfast witness join 10.50.0.1 --token ${await token()} --name w1
      setsid holdfast witness run >/dev/null 2>&1 </dev/null &`,
    );
    await sh(
      s1,
      `holdfast cluster config | sed 's|</lans>|&<arbiter type="witness" name="w1" addr="10.50.0.3"/>|' >/run/cluster.xml
      holdfast cluster config /run/cluster.xml`,
    );
    for (const [at, { name }] of apps.entries()) {
      for (const host of [s1, s2]) await sh(host, `mkdir /srv/${name}`);
      const macros = { VIP: lab.vip(at + 1), DIR: `/srv/${name}`, PASSWORD: 'secret' };
      await cluster.install(name, `modules/${name}`, (xml) =>
        setMacros(xml, macros).replace('timing="default"', 'timing="vm"'),
      );
    }
  });
  after(async () => {
    await s1?.stop();
    await s2?.stop();
    await lab?.down();
  });

  test('the first start leaves a running service alone, and later serves the data that root has copied', async () => {
    await each(async ({ name, unit, fill, copy, read, write }) => {
      await sh(s1, `systemctl start ${unit}; ${fill}; systemctl stop ${unit}`);
      await sh(s1, `cd /srv/${name}; ${copy}; systemctl start ${unit}`);
      await sh(s1, `holdfast start ${name} || true; holdfast prim ${name}`, false);
      await alerts(s1, name, 'systemctl disable --now');
      assert.equal(await s1.property(unit, 'ActiveState'), 'active');
      await sh(s1, `systemctl stop ${unit}; holdfast start ${name}`);
      await becomes(s1, name, 'ALONE');
      await sh(s2, `holdfast start ${name}`, false);
      await becomes(s2, name, 'SECOND');
      assert.equal(await sh(client, read), '1');
      await sh(client, write);
    });
  });

  test('there is an alert when only administrators can still connect', async () => {
    await each(async ({ name, stay, read }) => {
      if (stay === undefined) return;
      await alerts(s1, name, 'max_connections', false);
      await until(`${name} to refuse a client`, async () => {
        await sh(client, `for i in 1 2 3; do setsid ${stay} >/dev/null 2>&1 </dev/null & done`);
        const all = JSON.stringify((await cluster.client(s1).status()).alerts);
        return all.includes(`${name}.busy:script`) && (await sh(client, read, false)) === '';
      });
      await alerts(s1, name, 'max_connections');
    });
  });

  test('a service on the secondary raises an alert, and is stopped at a takeover', async () => {
    await each(async ({ name, unit }) => {
      await sh(s2, `systemctl start ${unit}`);
      await alerts(s2, name, `${unit}.service`);
    });
    // This Redis cannot save, so it refuses to end.
    await sh(s2, 'redis-cli SET v other; chmod 0 /var/lib/redis');
    await s1.power();
    await each(async ({ name, unit, read }) => {
      await becomes(s2, name, 'ALONE');
      assert.equal(await sh(client, read), '2');
      assert.equal(await s2.property(unit, 'MainPID'), '0');
      await alerts(s2, name, `${unit}.service`, false);
    });
  });
});
