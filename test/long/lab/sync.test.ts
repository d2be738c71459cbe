/** Tests `sync` on servers with a real systemd: in `protect`, after edits, and for new servers. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Synced } from '../../../src/contract/sync.ts';
import type { Host } from '../../../src/lab/host.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd, SystemdHost } from '../../support/lab/systemd-host.ts';

const world = new World();
let s1: SystemdHost;
let s2: SystemdHost;
const added: SystemdHost[] = [];

const said = (host: Host, command: string) => sh(host, `holdfast ${command} 2>&1`, false);
const protect = (words: string, n: number) =>
  said(s1, `protect ${words} --vip 10.50.1.${n} --timing vm --servers s1,s2`);
const get = (url: string) => sh(world.witness, `curl -fksS --noproxy '*' -m 5 ${url}`);
const untilRisk = (module: string, risk: RegExp) =>
  world.until(async () => assert.match(await world.inspected(module), risk), 40_000);

/** The root of a server is an overlay, which cannot hold a mirror, so the data is in /srv. */
const service = (name: string, port: number, ...settings: string[]): string => `
  mkdir -p /etc/${name} /srv/${name}; echo data >/srv/${name}/v; echo X=1 >/etc/${name}/main
  printf '%s\\n' '#!/bin/sh -e' '. /etc/${name}/main' \\
    'exec /bin/busybox httpd -f -p ${port} -h /srv/${name}' >/usr/local/bin/${name}
  chmod +x /usr/local/bin/${name}
  printf '%s\\n' [Service] ExecStart=/usr/local/bin/${name} ${settings.join(' ')} \\
    [Install] WantedBy=multi-user.target >/etc/systemd/system/${name}.service
  systemctl enable --now ${name}; until ss -Hltn sport = ${port} | grep -q .; do sleep 0.1; done`;

async function join(host: string, node: string, through: Host, options = '') {
  const server = await SystemdHost.boot(world.lab.host(host));
  added.push(server);
  const token = /hf1\.\S+/.exec(await sh(through, `holdfast cluster token ${options}`))?.[0];
  await sh(server, `holdfast cluster join ${through.address(1)} --token ${token} --node ${node}`);
  await server.startAgent();
  await world.until(() => sh(through, `holdfast module list -H ${node}`));
  return server;
}

describe('sync', { skip: lacksForSystemd('postgresql', 'nginx', 'busybox-static') }, () => {
  before(async () => {
    await world.up({ hosts: 5 });
    [s1, s2] = [world.primary, world.standby];
  });
  after(async () => {
    for (const server of added) await server.stop();
    await world.down();
  });

  test('a PostgreSQL with its own configuration and number needs one command and one restart', async () => {
    const psql = 'runuser -u postgres -- psql -XAtc';
    await sh(
      s1,
      `rm -rf /var/lib/postgresql/* /run/postgresql; usermod -u 4100 postgres; groupmod -g 4100 postgres
      install -d -o postgres -g postgres /run/postgresql`,
    );
    await sh(
      s2,
      `useradd -u 4100 monitor; ${service('monitor', 8000, 'User=monitor')}
      install -o monitor -g monitor -m 2755 /bin/true /srv/monitor/tool`,
    );
    await world.onBoth(`rm -rf /etc/postgresql/* /var/log/postgresql/*; chown postgres: /etc/postgresql
      pg_createcluster -d /srv/pg 15 main -- --no-sync
      systemctl daemon-reload; systemctl enable postgresql`);
    await sh(
      s1,
      `cd /etc/postgresql/15/main; echo "listen_addresses = '*'" >conf.d/net.conf
      echo 'host all all 10.0.0.0/8 trust' >>pg_hba.conf`,
    );
    await world.onBoth(
      `timeout 20 systemctl start postgresql postgresql@15-main; ${psql} "CREATE TABLE t AS SELECT '$(hostname)' v"`,
    );
    assert.match(
      await protect('postgresql', 1),
      /renumber the user postgres[^]*postgresql is protected/,
    );
    assert.equal(await sh(s1, 'grep -c "ready to accept" /var/log/postgresql/*15-main.log'), '2');
    assert.equal(await sh(s2, 'id -u postgres; id -g postgres'), '4100\n4100');
    const tool = await sh(s2, 'stat -c %U:%G:%a /srv/monitor/tool');
    assert.equal(tool, 'monitor:monitor:2755', 'the other user must keep its files');
    assert.equal(await sh(s2, 'ps -o user= $(systemctl show -P MainPID monitor)'), 'monitor');
    assert.match(await said(s2, 'unprotect postgresql'), /s2 is as it was before/);
    const own = () => sh(s2, `${psql} "SELECT v, current_setting('listen_addresses') FROM t"`);
    await world.until(own, 20_000);
    assert.equal(await own(), 's2|localhost');
    await world.onBoth('systemctl disable --now postgresql');
  });

  test('after a crash or a failed start, the standby runs with its own configuration', async () => {
    await sh(s1, 'useradd -N -u 4300 picky');
    await sh(s2, 'useradd -N -u 4301 picky; useradd -N -u 4300 other');
    await world.onBoth(`${service('picky', 8002, 'User=picky', 'EnvironmentFile=/etc/picky/main', 'ExecStartPre=-+/srv/crash')}
      chown -R picky /srv/picky`);
    // The agent dies when the files have their new numbers, but the journal is still there.
    await sh(
      s2,
      `pid=$(grep 'agent started' /var/log/holdfast/holdfast.log | sed -nE '$s/.*pid[^0-9]*([0-9]+).*/\\1/p')
      printf '%s\\n' '#!/bin/sh' "rm /srv/crash; kill -9 $pid; sleep 1" >/srv/crash; chmod +x /srv/crash`,
    );
    assert.match(await protect('picky --dir /srv/picky', 2), /HF-PROTECT-02[01]/);
    await world.until(() => world.onBoth('! ls /var/lib/holdfast/protect | grep picky'));
    assert.equal(await sh(s2, 'stat -c %U:%u /srv/picky/v'), 'picky:4300');

    await sh(s1, `echo 'if grep "picky fuse" /proc/mounts; then exit 1; fi' >/etc/picky/main`);
    assert.match(
      await protect('picky --dir /srv/picky', 2),
      /replace \/etc\/picky\/main[^]*HF-PROTECT-020/,
    );
    assert.equal(await sh(s2, 'cat /etc/picky/main'), 'X=1', 'the former file must be back');
    assert.equal(await get('10.50.0.2:8002/v'), 'data');
  });

  test('edits follow, unless they are broken or would overwrite one', async () => {
    await world.onBoth('mkdir -p /etc/shop; echo "node = $(hostname)" >/etc/shop/node');
    await sh(
      s1,
      `groupadd keys; useradd -u 4200 -G keys shop; ${service('shop', 8003, 'User=shop', 'EnvironmentFile=/etc/shop/node')}`,
    );
    assert.match(await protect('shop --dir /srv/shop', 3), /shop is protected/);
    assert.equal(await sh(s2, 'id -nG shop; cat /etc/shop/node'), 'shop keys\nnode = s2');
    const step = `curl -s --unix-socket /run/holdfast/agent.sock http://agent/api/v1/sync/step \\
      --json '{"step": "renumber", "module": "shop", "renumberings": []}'`;
    assert.match(await sh(s1, step), /HF-SYNC-004/, 'the primary must refuse changes');
    const operator = `-H 'holdfast-person: operator' -H 'holdfast-role: control'`;
    assert.match(
      await sh(s2, `${step.replace('/holdfast/', '/holdfast-console/')} ${operator}`),
      /HF-API-014/,
    );
    const onStandby = () => sh(s2, 'cat /etc/shop/main');

    await sh(
      s1,
      'echo X=hunter2 >/etc/shop/main; chgrp keys /etc/shop/main; chmod 640 /etc/shop/main',
    );
    await world.until(async () => assert.equal(await onStandby(), 'X=hunter2'));
    assert.equal(await sh(s2, 'stat -c %G:%a /etc/shop/main'), 'keys:640');
    await world.untilProtected('shop');

    // Nobody asks for an inspection here, and the next regular one is two minutes away.
    await sh(
      s1,
      `useradd -u 4201 -d /srv/shop/guest -p x guest; cd /etc/systemd/system; mkdir shop.service.d
      printf '%s\\n' [Service] Nice=3 >shop.service.d/own.conf; systemctl daemon-reload`,
    );
    await world.until(async () => assert.equal(await s2.property('shop', 'Nice'), '3'));
    assert.equal(await sh(s2, 'id -u guest'), '4201');
    await untilRisk('shop', /a password for the user guest/);
    await sh(s2, 'usermod -p x guest');
    await world.untilProtected('shop');

    await sh(s1, 'echo mistyped >/etc/shop/main');
    await untilRisk('shop', /fails|has failed/);
    assert.equal(await onStandby(), 'X=hunter2', 'a broken edit must not arrive');
    assert.match(
      await world.inspected('shop'),
      /have not reached s2.*mistyped[^]*newer on s1, but older on s2/,
    );
    assert.match(await said(s2, 'sync shop'), /HF-RISK-111/);

    await sh(s1, 'echo "echo Error in /etc/shop/main, line 1." >/etc/shop/main');
    assert.match(await said(s2, 'sync shop'), /reports an error in \/etc\/shop\/main/);
    assert.equal(await onStandby(), 'X=hunter2');

    await sh(s2, 'echo X=standby >/etc/shop/main');
    await sh(s1, 'echo X=primary >/etc/shop/main');
    await untilRisk('shop', /main was edited on both/);
    assert.doesNotMatch(await world.inspected('shop'), /the servers differ/);
    await assert.rejects(sh(s2, 'holdfast sync shop'));
    assert.equal(await onStandby(), 'X=standby');
    const synced = JSON.parse(await sh(s2, 'holdfast sync shop --overwrite --json')) as Synced;
    assert.equal(await onStandby(), 'X=primary');
    assert.equal(await sh(s2, `cat ${synced.servers[0]?.keptIn}/etc/shop/main`), 'X=standby');
    assert.equal(synced.protection?.verdict, 'protected');
    await world.onBoth(
      '! grep -r hunter2 /var/log/holdfast /var/lib/holdfast/journal /var/lib/holdfast/audit',
    );
    await sh(s1, 'holdfast unprotect shop');
    assert.equal(await sh(s2, 'ls /etc/shop /usr/local/bin | grep -xE "main|shop"', false), '');
  });

  test('only an administrator widens what follows, and a swap keeps that', async () => {
    const renew = (n: number) => `cd /etc/letsencrypt; echo ${n} >archive/club/privkey${n}.pem
      ln -sf ../../archive/club/privkey${n}.pem live/club/privkey.pem`;
    const key = '/etc/letsencrypt/live/club/privkey.pem';
    const own = '/etc/hosts.allow /etc/private/key /etc/later';
    const onStandby = () => sh(s2, `cat ${own} | xargs`);
    for (const host of [s2, s1])
      await sh(
        host,
        `mkdir -p /etc/private; echo "#${host.name}" | tee ${own}; echo 1 >/etc/club.pem`,
      );
    await sh(
      s1,
      `useradd -u 4400 club; mkdir -p /etc/letsencrypt/live/club /etc/letsencrypt/archive/club
      ${renew(1)}; ${service('club', 8005, 'User=club', 'ConfigurationDirectory=club')}
      sed -i '1a cat ${key} /etc/hosts.allow' /usr/local/bin/club
      chown -R club /etc/club; echo 'cat /etc/later /etc/club.p*' >/etc/club/main`,
    );
    assert.match(await protect('club --dir /srv/club --detail', 6), /Keep \S+privkey1.pem equal/);
    await sh(
      s1,
      `runuser -u club -- ln -s /etc/private /etc/club/link; ${renew(2)}; echo 2 >/etc/club.pem`,
    );
    await untilRisk('club', /hosts.allow differs[^]*later differs[^]*only the link/);
    await world.until(async () => assert.equal(await sh(s2, `cat ${key} /etc/club.pem`), '2\n2'));
    assert.equal(await onStandby(), '#s2 #s2 #s2');
    assert.match(
      await said(s1, 'files club'),
      /at risk +\/etc\/club\/link[^]*later.*only compared/,
    );
    assert.match(await said(s2, 'sync club'), /keep \/etc\/later equal from now on/);
    assert.equal(await onStandby(), '#s2 #s2 #s1');
    const ignoring = await sh(s1, "holdfast protect club --ignore '/etc/club/link '");
    assert.deepEqual(ignoring.match(/Ignore .*/g), ['Ignore /etc/club/link.']);
    assert.match(await said(s2, 'sync club --include /etc/club/link'), /HF-SYNC-013/);
    assert.match(await said(s2, 'sync club --include /etc/Club --dry-run'), /does not exist on s1/);
    await sh(s1, 'holdfast sync club --include /etc/hosts.allow');
    assert.equal(await onStandby(), '#s1 #s2 #s1');
    await sh(s2, 'cd /var/lib/holdfast/audit-sync; grep -r privkey2.pem; grep -r hosts.allow');
    await world.untilProtected('club');

    await sh(s1, 'holdfast swap club');
    await world.untilProtected('club');
    await sh(s2, `echo '#new' | tee ${own}; ${renew(3)}`);
    await world.until(async () =>
      assert.equal(await sh(s1, `cat ${own} ${key} | xargs`), '#new #s1 #new 3'),
    );
    await sh(s2, 'holdfast unprotect club');
  });

  test('a new member of a farm needs one command', async () => {
    await sh(s1, service('site', 8004, 'WorkingDirectory=/srv/site'));
    assert.match(await protect('site --farm', 4), /site is protected/);
    const s4 = await join('s4', 's4', s1);
    assert.match(await said(s4, 'sync site'), /site is protected/);
    assert.equal(await sh(s4, 'systemctl is-active site'), 'active');
    await sh(s2, 'echo X=2 >/etc/site/main');
    assert.match(await said(s1, 'sync site'), /--from s2/);
    await sh(s1, 'holdfast sync site --from s2');
    for (const host of [s1, s4]) assert.equal(await sh(host, 'cat /etc/site/main'), 'X=2');
    await sh(s2, 'holdfast unprotect site');
    assert.equal(await sh(s4, 'ls /etc/holdfast/modules'), '');
    await sh(s1, 'holdfast cluster remove s4');
  });

  test('a replaced server needs one command, and serves a renewed certificate', async () => {
    const renew = (name: string) => `openssl req -x509 -newkey ed25519 -nodes -subj /CN=${name} \\
      -keyout /etc/ssl/private/site.key -out /etc/ssl/certs/site.pem`;
    await sh(
      s1,
      `${renew('former')}; mkdir /srv/www; echo data >/srv/www/index.html; rm /etc/nginx/sites-enabled/*
      echo 'server { listen 443 ssl; root /srv/www; ssl_certificate /etc/ssl/certs/site.pem;
        ssl_certificate_key /etc/ssl/private/site.key; }' >/etc/nginx/conf.d/site.conf
      systemctl enable --now nginx`,
    );
    assert.match(await protect('nginx --dir /srv/www', 5), /nginx is protected/);
    await s2.power();
    await world.until(() => sh(s1, 'holdfast why nginx | grep ALONE'));
    const fresh = await join('s5', 's2', s1, '--replace s2');
    await sh(fresh, 'systemctl enable --now nginx; mkdir /srv/www; echo own >/srv/www/index.html');
    assert.match(await said(fresh, 'sync nginx'), /nginx is protected/);
    assert.equal(await sh(fresh, 'systemctl is-enabled nginx', false), 'disabled');
    assert.equal(await sh(fresh, 'cat /srv/www/.holdfast-quarantine/*/files/index.html'), 'own');
    assert.match(await said(s1, 'sync nginx --json'), /"changed": false/);

    await sh(s1, `${renew('renewed')}; systemctl reload nginx`);
    await world.untilProtected('nginx');
    await s1.power();
    await world.until(async () => assert.equal(await get('https://10.50.1.5/'), 'data'));
    assert.match(await get('-v https://10.50.1.5/ 2>&1'), /subject: CN=renewed/);
  });
});
