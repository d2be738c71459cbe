/** Tests what people order in the console, on a mirror with real agents. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Page } from 'playwright-core';
import { exchange } from '../../../src/client/client.ts';
import type { Invitation } from '../../../src/contract/answers/users.ts';
import type { Role } from '../../../src/api/route.ts';
import { module, Pair } from '../../support/lab/pair-support.ts';
import { skip } from '../../support/lab/support.ts';
import { assertLooksWell } from '../../support/console/looks.ts';
import { accept, proof, Visitor } from '../../support/console/visitor.ts';

const password = 'a horse that staples';

describe('orders in the console', { skip, timeout: 240_000 }, () => {
  let pair: Pair;
  let visitor: Visitor;
  let page: Page;

  /** Opens the console of the first server as a new person. */
  const enter = async (name: string, role: Role): Promise<Page> => {
    const json = { role };
    const path = `/api/v1/people/${name}/invitation`;
    const target = { socketPath: pair.a.agentSocket };
    const answer = await exchange(target, { method: 'POST', path, json });
    const { secret } = JSON.parse(answer.toString('utf8')) as Invitation;
    const own = await (await visitor.newPerson()).newPage();
    await accept(own, `https://${pair.a.address()}:9443/#invite=${secret}`, password);
    return own;
  };

  const card = (host: string) => page.getByRole('article', { name: `${module} on ${host}` });

  before(async () => {
    pair = await Pair.up({ arbiter: 'directory' });
    const [client] = pair.lab.clients;
    assert.ok(client !== undefined);
    visitor = await Visitor.open(client);
    page = await enter('anna', 'admin');
    await page.goto(`${page.url().replace(/#.*/, '')}#/modules/${module}`);
  });

  after(async () => {
    await visitor?.close();
    await pair?.lab.down();
  });

  test('a stopped mirror is started, and begins where somebody says', async () => {
    for (const host of [pair.a, pair.b]) {
      await card(host.name).getByRole('button', { name: 'Start' }).click();
    }
    await card('s1').getByRole('button', { name: 'Begin on this server' }).click();
    const confirm = page.getByRole('dialog').getByRole('button', { name: 'Begin on this server' });
    await confirm.waitFor();
    // The dialog takes no confirmation in its first moment.
    await page.waitForTimeout(600);
    await confirm.click();
    await card('s1').getByText('PRIM', { exact: true }).waitFor();
    await card('s2').getByText('SECOND', { exact: true }).waitFor();
    await page.getByText('Runs on s1.').waitFor();
  });

  test('a double click asks for nothing but a look at the consequence', async () => {
    await card('s1').getByRole('button', { name: 'Stop', exact: true }).dblclick();
    const dialog = page.getByRole('dialog');
    await dialog.getByText(/Clients|clients|users/).waitFor();
    await assertLooksWell(page, 'dialog-stop');
    await page.keyboard.press('Escape');
    await dialog.waitFor({ state: 'detached' });
    assert.ok(await card('s1').getByText('PRIM', { exact: true }).isVisible());
  });

  test('moves the application, and shows it without a reload', async () => {
    await card('s1').getByRole('button', { name: 'Move to the other server' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.waitFor();
    await dialog.getByText(/acknowledged write is lost/).waitFor();
    // The dialog takes no confirmation in its first moment.
    await page.waitForTimeout(600);
    await dialog.getByRole('button', { name: 'Move to the other server' }).click();
    await card('s2').getByText('PRIM', { exact: true }).waitFor();
    await card('s1').getByText('SECOND', { exact: true }).waitFor();
    const events = await pair.cluster.client(pair.a).events({ module });
    const order = events.find(({ kind, text }) => kind === 'command' && text.includes('swap'));
    assert.equal(order?.data['by'], 'anna');
  });

  test('an order that discards data needs the name of the module', async () => {
    await pair.cluster.client(pair.a).command(module, 'stop');
    await card('s1').getByText('STOP', { exact: true }).waitFor();
    await card('s1').getByText('More', { exact: true }).click();
    await page.getByRole('button', { name: 'Replace this copy' }).click();
    const dialog = page.getByRole('dialog');
    const confirm = dialog.getByRole('button', { name: 'Replace this copy' });
    await confirm.waitFor();
    await assertLooksWell(page, 'dialog-replace');
    assert.ok(await confirm.isDisabled());
    await dialog.getByRole('textbox').fill(module);
    assert.ok(await confirm.isEnabled());
    await dialog.getByRole('button', { name: 'Cancel' }).click();
  });

  test('somebody who may only look has no buttons', async () => {
    const mona = await enter('mona', 'monitor');
    await mona.goto(page.url());
    await mona
      .getByRole('article', { name: `${module} on s2` })
      .getByText('ALONE', { exact: true })
      .waitFor();
    assert.equal(await mona.getByRole('button', { name: /Stop|Move|Start|Restart/ }).count(), 0);
    const status = await mona.evaluate(
      `fetch('api/v1/nodes/s2/modules/${module}/stop', { method: 'POST', body: '{}', headers: { 'content-type': 'application/json', ...${proof} } }).then(({ status }) => status)`,
    );
    assert.equal(status, 403);
  });

  test('a test alert of each server arrives on the page', async () => {
    await page.goto(page.url().replace(/#.*/, '#/alerts'));
    await page.getByRole('button', { name: 'Raise a test alert' }).click();
    await page.getByText('This is a test by anna').waitFor();
    await page.getByText(/^s1, s2 · since/).waitFor();
  });

  test('somebody whose session ends in the middle continues where they were', async () => {
    await pair.cluster.cli(pair.a, ['console', 'logout', 'anna']);
    await page.getByText('Your session has ended').waitFor();
    await page.getByLabel('Name').fill('anna');
    await page.getByLabel('Password').fill(password);
    await page.getByRole('button', { name: 'Log in' }).click();
    await page.getByRole('heading', { name: 'Alerts' }).first().waitFor();
  });
});
