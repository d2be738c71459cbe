/** Tests what `protect` and `status` print first, and that `--port` moves a mirror and a farm to another port. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import { clientAddresses, fromAllAddresses } from '../../support/lab/contract/row.ts';
import { ProtectWorld, said, unitFile } from '../../support/lab/protect.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const world = new ProtectWorld();

/** Changes the port in a unit, as an administrator would. */
const moveUnit = (host: Host, unit: string, port: number) =>
  sh(
    host,
    `sed -i 's/-p [0-9]*/-p ${port}/' /etc/systemd/system/${unit}.service
    systemctl daemon-reload; systemctl restart ${unit}`,
  );

describe('protect --port', { skip: lacksForSystemd('busybox-static') }, () => {
  before(() => world.up({ front: true }));
  after(() => world.down());

  test('a mirror answers at the new port, also after a swap', async () => {
    const { primary: s1, standby: s2 } = world;
    await world.webServer('shop', 8001);
    const plan = await world.protect('shop --health /v', 1);
    assert.match(plan, /^shop: .*\n {2}interruption +Restart the application .*\n +Clients lose/);
    assert.match(plan, /\n {2}not protected +If the application confirms data/);
    assert.doesNotMatch(plan, /Disable shop|Rehearse a takeover|observes which files/);
    await world.untilProtected('shop');
    const status = await said(s2, 'status shop');
    assert.match(status, /^shop is protected\n[^]*runs on +s1\n[^]*in sync on both servers/);
    assert.doesNotMatch(status, /epoch|lease|register|ordered|FAILING/);

    assert.match(await said(s1, 'protect shop --port 8011'), /HF-PROTECT-066.*does not listen/);
    await sh(s1, `holdfast maintenance on shop -H '*'`);
    await moveUnit(s1, 'shop', 8011);
    await world.until(async () => assert.match(await said(s1, 'status shop'), /^shop is down/));
    const pid = await s1.property('shop', 'MainPID');
    assert.match(await said(s2, 'protect shop --port 8011'), /interruption +none\n[^]*port 8011/);
    await world.untilServed('10.50.1.1:8011/v', 's1');
    assert.equal(await s1.property('shop', 'MainPID'), pid);
    await sh(s1, `holdfast maintenance off shop -H '*'; holdfast sync shop`);
    assert.match(await said(s1, 'protect shop --port 8011'), /already exists/);
    await world.untilProtected('shop');

    await sh(s1, 'holdfast swap shop');
    await sh(s2, 'echo moved >/var/lib/shop/w');
    await world.untilServed('10.50.1.1:8011/w', 'moved');
    await world.untilProtected('shop');
    assert.match(await said(s1, 'status shop'), /runs on +s2\n[^]*last change +s1 handed/);
  });

  test('a port that was changed without a maintenance is followed too', async () => {
    const { standby: s2 } = world;
    await moveUnit(s2, 'shop', 8021);
    await world.until(async () => assert.match(await said(s2, 'status shop'), /^shop is down/));
    assert.doesNotMatch(await said(s2, 'status shop'), /passing/);
    await sh(s2, 'holdfast protect shop --port 8021');
    await sh(s2, 'holdfast sync shop');
    await world.untilProtected('shop');
    await world.untilServed('10.50.1.1:8021/w', 'moved');
  });

  test('a farm balances the new port once all its members listen there', async () => {
    const { primary: s1, standby: s2, witness } = world;
    await sh(witness, `for one in ${clientAddresses}; do ip addr add $one/16 dev eth0; done`);
    const start = 'ExecStart=/bin/busybox httpd -f -p 802 -h /etc';
    await world.onBoth(`${unitFile('web.service', '[Service]', start)} systemctl enable --now web`);
    const plan = await world.protect('web --farm', 2);
    assert.match(plan, /not protected .*nothing is replicated[^]*web is [^]*nothing is replicated/);
    await sh(s1, `holdfast maintenance on web -H '*'`);
    await moveUnit(s1, 'web', 812);
    assert.match(await said(s1, 'protect web --port 812'), /HF-PROTECT-066.*listen there on s2/);
    await moveUnit(s2, 'web', 812);
    assert.match(await said(s1, 'protect web --port 812'), /Balance port 812 instead of port 802/);
    await sh(s1, `holdfast maintenance off web -H '*'`);
    await world.until(async () => {
      const pages = await sh(witness, fromAllAddresses('-m 3 http://10.50.1.2:812/hostname'));
      assert.deepEqual([...new Set(pages.split('\n'))].sort(), ['s1', 's2']);
    });
    await world.untilProtected('web');
  });
});
