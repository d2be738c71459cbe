/** Protects a running service and adds a floating address in a real browser, which uses the server without the data. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Page } from 'playwright-core';
import type { Invitation } from '../../../src/contract/answers/users.ts';
import { assertLooksWell } from '../../support/console/looks.ts';
import { accept, Visitor } from '../../support/console/visitor.ts';
import { pageAt, startShopAndNginx } from '../../support/lab/shop.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

describe('running services in the console', {
  skip: lacksForSystemd('nginx'),
  timeout: 900_000,
}, () => {
  const world = new World();
  let visitor: Visitor;
  let page: Page;

  before(async () => {
    await world.up();
    const { primary, standby, witness, cluster } = world;
    await Promise.all([primary, standby].map(startShopAndNginx));
    const json = { role: 'admin' };
    const { secret } = await cluster
      .client(standby)
      .ask<Invitation>({ method: 'POST', path: '/people/anna/invitation', json });
    visitor = await Visitor.open(witness);
    page = await (await visitor.newPerson()).newPage();
    page.setDefaultTimeout(60_000);
    await accept(
      page,
      `https://${standby.address()}:9443/#invite=${secret}`,
      'a horse that staples',
    );
  });

  after(async () => {
    await visitor?.close();
    await world.down();
  });

  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const follow = (name: string) => page.getByRole('link', { name }).first().click();
  const visit = (place: string) => page.goto(new URL(`#/${place}`, page.url()).href);
  const shows = (text: string | RegExp, within = page.locator('main')) =>
    within
      .getByText(text)
      .first()
      .waitFor()
      .catch(async () => assert.fail(`there is no "${text}" in: ${await page.innerText('main')}`));

  test('a plan with an obstacle, or for other settings, cannot be confirmed', async () => {
    await visit('new');
    await follow('Protect a service');
    await page.getByRole('combobox', { name: 'Server' }).selectOption('s1');
    await shows('shop.service');
    assert.equal(await page.getByRole('link', { name: /Choose (systemd-|dbus)/ }).count(), 0);
    await follow('Choose shop');
    await button('Show the plan').click();
    await shows('Fill in "Virtual IP"');
    await page.getByLabel('Virtual IP').fill(world.witness.address());
    await button('Show the plan').click();
    await shows('belongs to another machine');
    assert.equal(await button('Protect shop').count(), 0);
    await page.getByLabel('Virtual IP').fill(` ${world.lab.vip(1)} `);
    await button('Show the plan').click();
    await button('Protect shop').waitFor();
    await shows('/var/lib/shop (');
    await page.getByText('More settings').click();
    await assertLooksWell(page, 'protect/plan');
    await page.getByLabel('Timing').selectOption('vm');
    await button('Protect shop').waitFor({ state: 'detached' });
  });

  test('a failed order names its cause, and leads back to the settings', async () => {
    await button('Show the plan').click();
    await button('Protect shop').waitFor();
    await sh(world.standby, 'mv /etc/systemd/system/shop.service /run; systemctl mask shop');
    await button('Protect shop').click();
    await shows('shop could not be protected');
    const said = await page.innerText('main');
    await sh(world.standby, 'mv /run/shop.service /etc/systemd/system; systemctl daemon-reload');
    await follow('Back to the settings');
    assert.match(said, /cannot be used on s2/);
  });

  test('the order outlives a reload and ends with the verdict, and a client gets the data', async () => {
    await button('Show the plan').click();
    await button('Protect shop').click();
    await shows('Protecting shop');
    await page.reload();
    await shows(/Protecting shop|shop is/);
    await assertLooksWell(page, 'protect/progress');
    await shows('shop is protected');
    await assertLooksWell(page, 'protect/verdict');
    assert.equal(await pageAt(world.witness, `${world.lab.vip(1)}:8080`), 's1');
  });

  test('its page shows the proof with its age, the files, and how the standby differs', async () => {
    await follow('Open shop');
    await shows(/Proof: s2 passed a rehearsal \d.* ago\./);
    await button('List the files').click();
    await shows('Replicated: ', page.getByRole('listitem').filter({ hasText: '/var/lib/shop' }));
    await assertLooksWell(page, 'protect/files');
    const client = world.cluster.client(world.primary);
    const xml = await sh(world.primary, 'cat /etc/holdfast/modules/shop/conf/userconfig.xml');
    await client.applyConfig('shop', xml.replace(' follow="on"', ''));
    const unit = '/etc/systemd/system/shop.service';
    await sh(world.primary, `sed -i '/^.Service/a Nice=1' ${unit}; systemctl daemon-reload`);
    await button('Compare the servers').click();
    await shows('s2 differs from s1');
    await assertLooksWell(page, 'protect/differences');
    await button('Make these changes').click();
    await shows('s2 is equal to s1');
    await sh(world.standby, `grep Nice=1 ${unit}`);
  });

  test('a floating address has a holder and a green standby, and moves', async () => {
    const vip = world.lab.vip(2);
    const card = (node: string) => page.getByRole('article', { name: `float on ${node}` });
    await visit('new');
    await follow('Floating address');
    await page.getByLabel(/VIP$/).fill(vip);
    await page.getByLabel(/UNIT$/).fill('nginx');
    await button('Install on s1 and s2').click();
    await button('Start').click();
    await shows('float is running');
    await follow('Open float');
    const holder = await pageAt(world.witness, vip);
    const other = holder === 's1' ? world.standby : world.primary;
    await shows('Holds the address', card(holder));
    await shows('Standby, can take over', card(other.name).and(page.locator('.good')));
    await shows('Priority', card(holder));
    await shows(/Protected\. Is held by/);
    assert.doesNotMatch(await page.innerText('main'), /%|Power|Farm|clients/);
    await assertLooksWell(page, 'float/module');
    await button('Move here').click();
    // A dialog ignores a click that follows its opening at once.
    await page.getByRole('dialog').getByRole('button', { name: 'Move here' }).click({ delay: 600 });
    await shows(`Is held by ${other.name}`);
    assert.equal(await pageAt(world.witness, vip), other.name);
    await sh(other, 'systemctl stop nginx');
    await shows(`Is held by ${holder}, but ${other.name} cannot take over`);
    await visit('');
    await shows('Cannot take over', page.locator('.matrix'));
    await assertLooksWell(page, 'float/overview');
  });

  test('the wizard sets up an address behind a balancer, whose port only the holder opens', async () => {
    await visit('new');
    await follow('Floating address');
    await page.getByLabel('How clients arrive').selectOption('balancer');
    await page.getByLabel('Health port').fill('9011');
    await page.getByLabel(/VIP$/).fill('192.0.2.7');
    await page.getByLabel(/UNIT$/).fill('nginx');
    await assertLooksWell(page, 'float/balancer');
    await world.onBoth('systemctl start nginx');
    await button('Install on s1 and s2').click();
    await button('Start').click();
    const ask = `curl -so /dev/null --noproxy '*' -m 2 -w '%{http_code} ' 'http://10.50.0.[1-2]:9011'`;
    await world.until(async () =>
      assert.match(await sh(world.witness, ask, false), /^(200 000|000 200)$/),
    );
  });
});
