/** Protects a confined service under systemd, and checks what becomes of each file that it uses. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { UsedFiles } from '../../../src/contract/observation.ts';
import { unit } from '../../support/lab/contract/row.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const world = new World();
const holdfast = (words: string) => sh(world.primary, `holdfast ${words} 2>&1`, false);
const get = (page: string) =>
  sh(world.witness, `curl -fs --noproxy '*' -m 5 'http://10.50.1.1:8080/${page}'`);

async function rulesOn(host = world.primary): Promise<Record<string, string>> {
  const { files } = JSON.parse(await sh(host, 'holdfast files shop --json')) as UsedFiles;
  return Object.fromEntries(files.map(({ path, rule }) => [path, rule]));
}

const page = (name: string, command: string): string =>
  `printf '#!/bin/sh\\necho\\n%s\\n' '${command}' >/opt/shop/cgi-bin/${name}`;
const shop = `mkdir -p /opt/shop/cgi-bin /etc/acme/live /etc/acme/archive /mnt/queue /mnt/disk
  chmod 777 /mnt/queue; echo 1 >/etc/acme/archive/1.pem; echo 1 >/etc/lazy.conf
  ln -s ../archive/1.pem /etc/acme/live/site.pem; echo shop >/opt/shop/index.html
  ${page('lazy', 'cat /etc/lazy.conf /etc/hostname >/tmp/scratch')}
  ${page('queue', 'echo >/mnt/queue/job; rm /mnt/queue/job')}
  ${page('disk', 'echo >/mnt/disk/file')}
  mkdir -pm 700 /srv/private /var/lib/private; mount --bind /srv/private /var/lib/private
  mount --make-rshared /; chmod +x /opt/shop/cgi-bin/*
  ${unit(
    'shop',
    ...['DynamicUser=yes', 'StateDirectory=shop', 'ReadWritePaths=/mnt'],
    'ExecStartPre=/bin/cat /etc/acme/live/site.pem',
    'ExecReload=+/bin/grep -c root /etc/shadow /etc/hosts /etc/shells /etc/pam.d/common-auth',
    'ExecStart=/bin/busybox httpd -f -p 8080 -h /opt/shop',
  )}
  systemctl enable --now shop`;

/** The second wording is that of a kernel which has neither the observer's tracepoint nor kprobes. */
const withoutGap = '(has observed the application|sees which files are opened)';

describe('observation', {
  skip: lacksForSystemd('busybox-static', 'apache2', 'mariadb-server'),
}, () => {
  before(async () => {
    await world.up({ front: true });
    await world.onBoth(shop);
    assert.match(await holdfast('protect shop --vip 10.50.1.1 --timing vm'), /^shop is /m);
    await world.untilProtected('shop');
  });
  after(() => world.down());

  test('what the service reads is kept equal, and the standby learns the list', async () => {
    await get('cgi-bin/lazy');
    const [here, there] = [await rulesOn(), await rulesOn(world.standby)];
    for (const path of [
      '/etc/acme/live/site.pem',
      '/etc/acme/archive/1.pem',
      '/etc/lazy.conf',
      '/opt/shop',
    ]) {
      assert.deepEqual([here[path], there[path]], ['read', 'read'], path);
    }
    assert.deepEqual([here['/etc/hostname'], here['/tmp']], ['identity', 'disposable']);
    await sh(world.standby, 'echo 2 >/etc/lazy.conf');
    assert.match(await world.inspected('shop'), /\/etc\/lazy\.conf/);
    await sh(world.standby, 'echo 1 >/etc/lazy.conf');
  });

  test('a folder that a setting names is kept equal before it is read', async () => {
    await world.onBoth(`mkdir /etc/guests /etc/former
      printf '%s\\n' 'users=/etc/guests/' '# users=/etc/former' apt=/etc/apt >/etc/lazy.conf`);
    const rules = await rulesOn();
    assert.deepEqual([rules['/etc/guests'], rules['/etc/former']], ['read', undefined]);
  });

  test("a service that checks the server's passwords needs its users on the standby", async () => {
    const addUser = 'useradd -u 4711 -p hash plum';
    await sh(world.primary, addUser);
    assert.doesNotMatch(await world.inspected('shop'), /plum/);
    await sh(world.primary, 'systemctl reload shop');
    assert.match(await world.inspected('shop'), /s2 lacks a password for the user plum/);
    await sh(world.standby, addUser);
    assert.doesNotMatch(await world.inspected('shop'), /plum/);
    const addSource =
      "sed -i '/^passwd:/s/$/ ldap/' /etc/nsswitch.conf; add-shell /usr/sbin/nologin";
    await sh(world.primary, addSource);
    assert.match(
      await world.inspected('shop'),
      /s2 lacks the source of logins ldap[^]*shell \S+nologin/,
    );
    await sh(world.standby, addSource);
    assert.doesNotMatch(await world.inspected('shop'), /ldap|nologin/);
  });

  test('the standby needs the entries of /etc/hosts, apart from those of the servers', async () => {
    await sh(
      world.primary,
      `printf '%s\\n' '10.9.0.1 Printer # hall' '10.50.0.2 twin' >>/etc/hosts`,
    );
    assert.match(await world.inspected('shop'), /s2 lacks the hosts entry "10.9.0.1 printer"/);
    await sh(world.standby, 'echo " 10.9.0.1  laser printer" >>/etc/hosts');
    assert.doesNotMatch(await world.inspected('shop'), /hosts entry/);
  });

  test('what happens while the agent is replaced is seen too', async () => {
    assert.equal(world.primary.kill(/^\S*node .*programs\/agent\.js/), 1);
    await get('cgi-bin/queue');
    await world.until(async () =>
      assert.match(await holdfast('files shop'), new RegExp(`/mnt/queue[^]*s1 ${withoutGap}`)),
    );
  });

  test('a brief write is a risk that names its command', async () => {
    assert.match(await holdfast('risk list shop'), /holdfast protect shop --dir \/mnt\/queue`/);
    await sh(world.primary, 'rmdir /mnt/queue');
  });

  test('a new file system is observed, and can be unmounted while the observer hangs', async () => {
    await sh(world.primary, 'mount -t tmpfs none /mnt/disk');
    await rulesOn();
    await get('cgi-bin/disk');
    assert.equal((await rulesOn())['/mnt/disk'], 'written');
    assert.equal(world.primary.kill(/holdfast-observer/, 'SIGSTOP'), 1);
    await get('cgi-bin/disk');
    await sh(world.primary, 'umount /mnt/disk; rmdir /mnt/disk');
  });

  test('a gap is a risk until the next start', async () => {
    world.primary.kill(/holdfast-observer/, 'SIGKILL');
    await world.until(async () => assert.match(await world.inspected('shop'), /not observed all/));
    await holdfast('restart shop');
    await world.untilProtected('shop');
  });

  test('the plan for a site with a database has its uploads', async () => {
    await world.onBoth(
      'install -d -o www-data /var/www/html/uploads; systemctl start mariadb apache2',
    );
    await world.onBoth(
      'install -d -o www-data /var/lib/relay/body; systemd-run -u relay sleep 600',
    );
    const plan = await holdfast('protect mariadb apache2 --vip 10.50.1.2 --dry-run');
    assert.match(plan, /\/var\/www\/html\/uploads \(www-data may write there\)/);
    assert.doesNotMatch(plan, /will not listen/);
    assert.doesNotMatch(plan, /relay/, 'that folder belongs to another service');
  });

  test('a takeover does not wait for the observer, and the list survives it', async () => {
    assert.equal(world.standby.kill(/holdfast-observer/, 'SIGSTOP'), 1);
    await world.primary.power();
    await world.until(() => get(''));
    world.standby.kill(/holdfast-observer/, 'SIGCONT');
    assert.equal((await rulesOn(world.standby))['/etc/lazy.conf'], 'read');
    assert.match(await sh(world.standby, 'holdfast files shop'), new RegExp(`s2 ${withoutGap}`));
  });
});
