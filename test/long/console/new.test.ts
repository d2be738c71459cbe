/**
 * Tests how somebody who has never seen Holdfast makes a PostgreSQL mirror from two empty servers, in a real browser
 * and without a mouse, and changes it afterwards.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import type { BrowserContext, Page } from 'playwright-core';
import type { Invitation } from '../../../src/contract/answers/users.ts';
import { exchange } from '../../../src/client/client.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { skip } from '../../support/lab/support.ts';
import { until } from '../../support/console/fixture.ts';
import { assertLooksWell } from '../../support/console/looks.ts';
import { accept, Visitor } from '../../support/console/visitor.ts';

const password = 'a horse that staples';
const dir = '/run/data';
const lacks =
  skip !== false ? skip : existsSync('/usr/lib/postgresql') ? false : 'needs postgresql';

describe('a first mirror in the browser', { skip: lacks, timeout: 600_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let first: Host;
  let visitor: Visitor;
  let anna: BrowserContext;
  let page: Page;

  const invite = async (name: string): Promise<string> => {
    const answer = await exchange(
      { socketPath: first.agentSocket },
      { method: 'POST', path: `/api/v1/people/${name}/invitation`, json: { role: 'admin' } },
    );
    const { secret } = JSON.parse(answer.toString('utf8')) as Invitation;
    return `https://${first.address()}:9443/#invite=${secret}`;
  };

  before(async () => {
    lab = await Lab.up({ hosts: 2 });
    cluster = await LabCluster.start(lab);
    for (const host of cluster.hosts) await host.keep(dir);
    first = cluster.hosts[0] as Host;
    visitor = await Visitor.open(lab.clients[0] as Host);
    anna = await visitor.newPerson();
    page = await anna.newPage();
    const link = await invite('anna');
    // The first invitation starts the console.
    await until(async () => (await page.goto(new URL('.', link).href)) !== null);
    await page.goto(link);
    await page.getByLabel('Choose a password').waitFor();
    await assertLooksWell(page, 'invitation');
    await accept(page, link, password);
  });

  after(async () => {
    await visitor?.close();
    await lab?.down();
  });

  /** Presses Tab until an element with this role and name has the focus. */
  async function tabTo(
    role: Parameters<Page['getByRole']>[0],
    name: string | RegExp,
  ): Promise<void> {
    const wanted = page.getByRole(role, { name }).first();
    await wanted.waitFor().catch(async () => {
      assert.fail(`there is no ${role} ${String(name)} in: ${await page.innerText('main')}`);
    });
    for (let count = 0; count < 80; count++) {
      await page.keyboard.press('Tab');
      if (await wanted.evaluate((element) => element === element.ownerDocument.activeElement))
        return;
    }
    assert.fail(`the keyboard does not reach ${role} ${String(name)}`);
  }

  async function shows(text: string): Promise<void> {
    await page
      .getByText(text)
      .first()
      .waitFor({ timeout: 90_000 })
      .catch(async () => {
        assert.fail(`there is no "${text}" in: ${await page.innerText('body')}`);
      });
  }

  async function type(label: string, text: string): Promise<void> {
    await tabTo('textbox', label);
    // The browser has selected the former value, which the text replaces.
    await page.keyboard.type(text);
  }

  test('is made with the keyboard alone', async () => {
    await tabTo('link', 'Add a module');
    await assertLooksWell(page, 'empty');
    await page.keyboard.press('Enter');
    await tabTo('link', /^PostgreSQL/);
    await assertLooksWell(page, 'new-choice');
    await page.keyboard.press('Enter');
    await type('Virtual IP', 'nowhere');
    await page.keyboard.press('Enter');
    await shows('This is not an IP address');
    assert.equal(await page.evaluate('document.activeElement.name'), 'VIP');
    await assertLooksWell(page, 'new-settings');

    await tabTo('radio', /^A witness/);
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('ArrowDown');

    // What was typed and chosen is still there after a look at another page.
    await page.goto(new URL('#/alerts', page.url()).href);
    await shows('Nobody would be told');
    await page.goBack();
    assert.ok(await page.getByRole('radio', { name: /^One of the two servers/ }).isChecked());
    assert.equal(await page.getByLabel('Virtual IP').inputValue(), 'nowhere');
    await type('Virtual IP', lab.vip());
    await type('Directory of the data', dir);
    await page.keyboard.press('Enter');

    // The distribution of this machine may start a PostgreSQL of its own, which the page reports.
    const anyway = page.getByRole('checkbox', { name: /^Install the module all the same/ });
    const start = page.getByRole('button', { name: 'Start' });
    await start.or(anyway).first().waitFor();
    if (await anyway.isVisible()) {
      // What is missing is shown for the settings as they are now.
      await page.getByRole('button', { name: 'Check again' }).waitFor();
      assert.equal(await page.getByText('as soon as the settings are complete').count(), 0);
      await assertLooksWell(page, 'new-needs');
      await tabTo('checkbox', /^Install the module all the same/);
      await page.keyboard.press('Space');
      await page.keyboard.press('Enter');
    }
    await tabTo('button', 'Start');
    await assertLooksWell(page, 'new-start');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'postgresql is running' }).waitFor({ timeout: 90_000 });
    await page.getByText(`Clients connect to ${lab.vip()}, port 5432`).waitFor();
    // The arbiter of this choice is one of the two servers.
    await page.getByText('If s1 fails, postgresql is away until s1 is back.').waitFor();
    await assertLooksWell(page, 'new-running');
  });

  test('its settings, the dialogs and the login look well', async () => {
    await page.goto(new URL('#/modules/postgresql/config', page.url()).href);
    await page.getByLabel('Virtual IP').waitFor();
    await assertLooksWell(page, 'config-easy');
    for (const [name, key] of Object.entries({ search: '/', keys: '?' })) {
      await page.keyboard.press(key);
      await page.getByRole('dialog').waitFor();
      await assertLooksWell(page, `dialog-${name}`);
      await page.keyboard.press('Escape');
    }
    const stranger = await (await visitor.newPerson()).newPage();
    await stranger.goto(page.url());
    await stranger.getByLabel('Password').waitFor();
    await assertLooksWell(stranger, 'login');
    await stranger.close();
  });

  const open = async (one: Page): Promise<void> => {
    await one.goto(new URL('#/modules/postgresql/config', page.url()).href);
    await one.getByRole('button', { name: 'Detailed' }).click();
  };
  const editor = (one: Page) => one.getByRole('textbox', { name: 'userconfig.xml' });
  const edit = async (one: Page, before: string, after: string): Promise<void> => {
    const text = await editor(one).inputValue();
    assert.ok(text.includes(before), text);
    await editor(one).fill(text.replace(before, after));
  };

  test('a mistake is marked at its line, beside help for the element', async () => {
    await open(page);
    await edit(page, 'boot="auto"', 'boot="many"');
    const jump = page.getByRole('list', { name: 'Errors' }).getByRole('button');
    const line = /\d+/.exec((await jump.textContent()) ?? '')?.[0];
    await jump.click();
    const lines = (await editor(page).inputValue()).split('\n');
    assert.match(lines[Number(line) - 1] ?? '', /boot="many"/);
    await page.getByRole('complementary', { name: 'Help' }).getByText('<service>').waitFor();
    assert.ok(await page.getByRole('button', { name: 'Show the changes' }).isDisabled());
    await assertLooksWell(page, 'config-detailed');

    // Tab belongs to the text until Escape has been pressed.
    await page.keyboard.press('End');
    await page.keyboard.press('Tab');
    assert.match(await editor(page).inputValue(), /> {2}\n/);
    await page.keyboard.press('Escape');
    await page.keyboard.press('Tab');
    assert.notEqual(await page.evaluate('document.activeElement.tagName'), 'TEXTAREA');
    await page.getByRole('button', { name: 'Discard my changes' }).click();
  });

  test('the second of two administrators sees what the first one has applied', async () => {
    const other = await anna.newPage();
    await open(other);
    await edit(other, '<service ', '<service loop_interval="12h" ');
    await edit(page, 'boot="auto"', 'boot="on"');
    await page.getByRole('button', { name: 'Show the changes' }).click();
    await page.getByRole('button', { name: 'Apply on s1 and s2, or on none' }).click();
    await page.getByText('Applied on s1 and s2').waitFor();

    await other.getByRole('button', { name: 'Show the changes' }).click();
    const theirs = other.getByRole('region', { name: 'What was changed in the meantime' });
    await theirs.getByText('boot="on"').waitFor();
    assert.match(await editor(other).inputValue(), /loop_interval="12h"/);
    await assertLooksWell(other, 'config-conflict');
    for (const host of cluster.hosts) {
      assert.match(
        host.readFile('/etc/holdfast/modules/postgresql/conf/userconfig.xml'),
        /boot="on"/,
      );
    }
    await other.close();
  });

  test('a former version comes back as a draft', async () => {
    await page
      .getByRole('button', { name: /^Open as a draft/ })
      .first()
      .click();
    await until(async () => (await editor(page).inputValue()).includes('boot="auto"'));
    await page.getByRole('button', { name: 'Show the changes' }).click();
    await page
      .getByRole('region', { name: /^Difference/ })
      .getByText('boot="auto"')
      .waitFor();
    await assertLooksWell(page, 'config-changes');
  });

  test('a name that another module has is refused at its field', async () => {
    await page.goto(new URL('#/new/postgresql', page.url()).href);
    const name = page.getByLabel('Name of the module');
    assert.equal(await name.inputValue(), 'postgresql-2');
    await name.fill('postgresql');
    await page.getByText('There is a module with this name').waitFor();
    assert.equal(await name.getAttribute('aria-invalid'), 'true');
  });

  const onBoth = (line: string) =>
    Promise.all(cluster.hosts.map((host) => host.exec(['sh', '-ec', line])));

  /** Returns the button that starts the new module. */
  async function installRedis(name: string, number: number) {
    for (const host of cluster.hosts) await host.keep(`/run/${name}`);
    await page.goto(new URL('#/new/redis', page.url()).href);
    await page.getByLabel('Name of the module').fill(name);
    await page.locator('[name=VIP]').fill(lab.vip(number));
    await page.locator('[name=PORT]').fill(`700${number}`);
    await page.locator('[name=DIR]').fill(`/run/${name}`);
    await page.getByRole('button', { name: 'Install on s1 and s2' }).click();
    await shows('Start the module on s1 and s2');
    return page.getByRole('button', { name: 'Start', exact: true });
  }

  test('a failed start is undone, and succeeds once its cause is gone', async () => {
    const start = await installRedis('shop', 2);
    const script = '/etc/holdfast/modules/shop/bin/start_prim';
    await onBoth(`sed -i '1a echo the till is jammed; exit 1' ${script}`);
    await start.click();
    await shows('The start has been undone');
    assert.match(await page.innerText('body'), /did not start on s.: .*the till is jammed/);
    for (const host of cluster.hosts)
      assert.equal((await cluster.client(host).module('shop')).state, 'STOP');
    await onBoth(`sed -i 2d ${script}`);
    await start.click();
    await shows('shop is running');
  });

  test('if both servers have files, a person chooses which of them count', async () => {
    const start = await installRedis('stock', 3);
    await onBoth('mkdir /run/stock/data; cd /run/stock/data; :>appendonly.aof; hostname >origin');
    await start.click();
    await tabTo('radio', /^s1 begins/);
    await assertLooksWell(page, 'new-first-primary');
    await page.getByRole('radio', { name: /^s2 begins/ }).check();
    await page.getByRole('button', { name: 'Begin on s2' }).click();
    await shows('stock is running');
    assert.equal(first.readFile('/run/stock/data/origin'), 's2\n');
  });

  test('a page whose server has lost its power links to the other server', async () => {
    await first.power();
    const link = page.locator('.silence').getByRole('link', { name: 's2' });
    await link.waitFor();
    const other = cluster.hosts[1]?.address();
    const place = '#/new/redis/stock';
    assert.equal(await link.getAttribute('href'), `https://${other}:9443/${place}`);
  });
});
