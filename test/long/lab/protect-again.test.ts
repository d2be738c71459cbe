/** Tests that `protect` adds directories and units to a module, on two servers with a real systemd. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import {
  holding,
  killAgent,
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

/** Gives both servers a directory whose file `v` contains the name of the server. */
const fill = (dir: string) => world.onBoth(`mkdir -p '${dir}'; cp /etc/hostname '${dir}/v'`);
const xmlOf = (module: string): string => `/etc/holdfast/modules/${module}/conf/userconfig.xml`;

describe('protect, run again', { skip: lacksForSystemd() }, () => {
  before(async () => {
    await world.up();
    [s1, s2] = [world.primary, world.standby];
  });
  after(() => world.down());

  test("the primary's files win in either role, and unprotect knows the additions", async () => {
    await world.webServer('shop', 8001);
    await world.webServer('cart', 8002);
    await fill('/srv/50% more');
    assert.match(await said(s1, 'protect shop'), /HF-PROTECT-061/);
    assert.match(await world.protect('shop', 1), /shop is protected/);
    assert.match(await said(s1, 'protect shop'), /already exists/);
    await world.onBoth(`sed -i 's/<rfs /<!-- mine -->&/' ${xmlOf('shop')}; holdfast config shop`);
    const pid = await s1.property('shop', 'MainPID');
    assert.match(
      await said(s1, 'protect shop cart --dry-run'),
      /lib\/cart[^]*nothing was changed$/,
    );
    assert.match(await said(s1, 'protect shop --dir /var/lib'), /HF-PROTECT-007/);
    assert.match(await said(s1, 'protect shop --ignore /etc/shop.key'), /shop is protected/);
    assert.equal(await s1.property('shop', 'MainPID'), pid);

    assert.match(await said(s1, 'protect shop cart'), /shop is protected/);
    assert.equal(await stateOf(s2, 'cart'), 'disabled inactive');
    await sh(s1, 'holdfast swap shop');
    await world.untilServed('10.50.1.1:8002/v', 's1');
    await world.untilProtected('shop');
    assert.match(await said(s1, `protect shop --dir '/srv/50% more/'`), /shop is protected/);
    const files = await sh(s1, `cd '/srv/50% more'; cat v .holdfast-quarantine/*/files/v`, false);
    assert.equal(files, 's2\ns1', "the secondary's own files must be set aside");
    assert.match(await sh(s1, `cat ${xmlOf('shop')}`), /<!-- mine -->[^]*shop.key/);

    await sh(s1, 'holdfast swap shop');
    assert.match(await said(s2, 'unprotect cart'), /runs on s1/);
    await world.assertAsBefore('shop');
    await world.assertAsBefore('cart');
    assert.equal(await sh(s2, `ls -A '/srv/50% more'`), 'v');
  });

  test('a widened directory moves as a whole, and unprotect gives the other server its own files back', async () => {
    for (const dir of ['/srv/wiki', '/srv/wiki/data']) await fill(dir);
    await world.webServer(
      'wiki',
      8004,
      'ExecStart=',
      `ExecStart=/bin/sh -c 'cd /srv/wiki; exec busybox httpd -f -p 8004'`,
    );
    await world.protect('wiki --dir /srv/wiki/data', 4);
    assert.match(await said(s1, 'protect wiki --dir /srv/wiki'), /wiki is protected/);
    await sh(s1, 'holdfast swap wiki');
    for (const path of ['v', 'data/v']) await world.untilServed(`10.50.1.4:8004/${path}`, 's1');
    await world.untilProtected('wiki');
    await sh(s1, 'holdfast swap wiki; holdfast unprotect wiki');
    await world.assertAsBefore('wiki');
    assert.equal(await sh(s2, 'cat /srv/wiki/v /srv/wiki/data/v'), 's2\ns2');
  });

  test('a mirror gets its first directory, and a failure or a crash leaves it as it was', async () => {
    for (const dir of ['/srv/pages', '/srv/bad', '/srv/slow', '/srv/last']) await fill(dir);
    const picky = `ExecStartPre=/bin/sh -c '! grep "bad fuse" /proc/mounts'`;
    const start = `ExecStart=/bin/sh -c 'cd /srv; exec busybox httpd -f -p 8003'`;
    await world.onBoth(
      `${unitFile('bare.service', '[Service]', picky, holding, start)} systemctl enable --now bare`,
    );
    assert.match(await world.protect('bare', 3), /nothing is replicated/);
    assert.match(await said(s1, 'protect bare --dir /srv/pages'), /bare is protected/);
    const xml = await sh(s1, `cat ${xmlOf('bare')}`);
    const assertUndone = async (dir: string): Promise<void> => {
      for (const host of [s1, s2]) {
        assert.equal(await sh(host, `cat ${xmlOf('bare')}`), xml, 'the change must be undone');
        assert.equal(await sh(host, `cat ${dir}/v; ls -A ${dir}`), `${host.name}\nv`);
      }
    };
    assert.match(await said(s1, 'protect bare --dir /srv/bad'), /HF-PROTECT-062/);
    await assertUndone('/srv/bad');
    await world.untilProtected('bare');

    const crashed = await world.held(() => said(s1, 'protect bare --dir /srv/slow'));
    await sh(s1, `${killAgent}; rm /run/hold`);
    assert.match(await crashed.output, /HF-PROTECT-025/);
    await world.until(() => assertUndone('/srv/slow'), 40_000);
    await world.untilProtected('bare');

    const alone = await world.held(() => said(s1, 'protect bare --dir /srv/last'));
    await s2.power();
    await sh(s1, 'rm /run/hold');
    assert.match(await alone.output, /HF-PROTECT-063/);
    await s2.boot();
    await world.rejoin(s2);
    await world.untilProtected('bare');
    await sh(s1, 'holdfast verify bare; echo newest >/srv/last/v');
    await s1.power();
    await world.untilServed('10.50.1.3:8003/last/v', 'newest');
    await world.untilServed('10.50.1.3:8003/pages/v', 's1');
  });
});
