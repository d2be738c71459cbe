/** Tests the verdict, risks, drills and evacuations in a real browser, on a mirror with real agents. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Page } from 'playwright-core';
import type { Invitation } from '../../../src/contract/answers/users.ts';
import { assertLooksWell } from '../../support/console/looks.ts';
import { accept, Visitor } from '../../support/console/visitor.ts';
import { module, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

describe('protection in the console', { skip, timeout: 600_000 }, () => {
  let pair: Pair;
  let visitor: Visitor;
  let page: Page;

  const go = (place: string) => page.goto(`https://${pair.a.address()}:9443/#/${place}`);
  const click = (name: string) => page.getByRole('button', { name, exact: true }).first().click();
  const region = (name: string) => page.getByRole('region', { name, exact: true });
  const headline = (name: string) => page.getByRole('heading', { name, level: 1 }).waitFor();
  const confirm = async (name: string, picture: string): Promise<void> => {
    const button = page.getByRole('dialog').getByRole('button', { name, exact: true });
    await button.waitFor();
    await assertLooksWell(page, picture);
    // The dialog takes no confirmation in its first moment.
    await eventually('the dialog to close', async () => {
      await button.click();
      return (await button.count()) === 0 || null;
    });
  };

  before(async () => {
    pair = await Pair.up({ edit: (xml) => xml.replace('</service>', '<drill/></service>') });
    await pair.ready();
    const [client] = pair.lab.clients;
    assert.ok(client !== undefined);
    const { secret } = await pair.cluster.client(pair.a).ask<Invitation>({
      method: 'POST',
      path: '/people/anna/invitation',
      json: { role: 'admin' },
    });
    visitor = await Visitor.open(client);
    page = await (await visitor.newPerson()).newPage();
    page.setDefaultTimeout(90_000);
    await accept(
      page,
      `https://${pair.a.address()}:9443/#invite=${secret}`,
      'a horse that staples',
    );
  });
  after(async () => {
    await visitor?.close();
    await pair?.down();
  });

  test('starts both kinds of drill, and shows the evidence in the overview', async () => {
    await go(`modules/${module}`);
    await click('Rehearse');
    await region('Drills').getByText('Rehearsal passed').click();
    await click('Live drill');
    await confirm('Run a live drill', 'dialog-drill');
    await region('Drills').getByText('Live drill passed').waitFor();
    await go('');
    await headline('Everything is protected');
    for (const text of [pair.lab.vip(1), 'witness w1', 'Planned move to s1', 'Live drill passed']) {
      await region('Protection').getByText(text).waitFor();
    }
    await assertLooksWell(page, 'overview-protected');
  });

  test('shows a risk with its remedy, and lets an administrator accept it', async () => {
    await pair.cluster.client(pair.b).failover(module, false);
    await go('');
    await headline('All services run, but db is at risk');
    await page.getByRole('link', { name: 'At risk', exact: true }).click();
    await region('Risks').getByText('holdfast failover on').waitFor();
    await assertLooksWell(page, 'module-at-risk');
    await click('Accept');
    await confirm('Accept the risk', 'dialog-accept');
    await go('');
    await headline('All services run, with accepted risks');
    await go(`modules/${module}`);
    await click('Revoke');
    await region('Risks').getByRole('button', { name: 'Accept' }).waitFor();
    await pair.cluster.client(pair.b).failover(module, true);
    await region('Risks').getByText('None was found').waitFor();
  });

  test('evacuates a server, guards the last one, and brings the first back', async () => {
    await go('');
    await click('Evacuate s1');
    await confirm('Evacuate', 'dialog-evacuate');
    await region('Servers').getByText('Evacuated', { exact: true }).waitFor();
    assert.equal(await pair.shown(pair.b), 'ALONE Ready');
    await assertLooksWell(page, 'overview-evacuated');
    await click('Evacuate s2');
    assert.ok(await page.getByRole('button', { name: 'Evacuate anyway' }).isDisabled());
    await assertLooksWell(page, 'dialog-evacuate-last');
    await click('Cancel');
    await go('servers/s1');
    await headline('s1');
    await assertLooksWell(page, 'server-evacuated');
    await click('Bring back s1');
    await pair.becomes(pair.a, 'SECOND Ready');
  });

  test('is not green with a dead witness', async () => {
    pair.stopWitness();
    await go('');
    await region('Protection').getByText('cannot use it').waitFor();
    await headline('All services run, but db is at risk');
    await page.getByText('a takeover may fail').waitFor();
    await assertLooksWell(page, 'overview-at-risk');
    await go('wall');
    await page.getByText('Leave the wall display').waitFor();
    await assertLooksWell(page, 'wall-at-risk');
  });
});
