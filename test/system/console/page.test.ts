/**
 * Tests how the page looks and sounds: every page in both colour modes and two widths, with the rules
 * of axe-core, and with the largest cluster and the strangest names.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type Browser, chromium, type Page } from 'playwright-core';
import { packageRoot } from '../../../src/system/version.ts';
import { assertLooksWell } from '../../support/console/looks.ts';
import {
  largeOverview,
  moduleOf,
  overviewOf,
  sampleAnswers,
  smallOverview,
  summaryOf,
  viewOf,
} from '../../support/console/sample.ts';
import { openStand, type Stand } from '../../support/console/stand.ts';

/** Places that need nothing but the sample answers, each with a text that appears when the last answer is there. */
const places = {
  '': null,
  'modules/crm': null,
  'servers/db2': 'Watched by',
  'new/watch': 'port 25',
  alerts: 'It is stored for',
  cluster: null,
  detection: 'Most in a row',
  people: null,
  account: null,
  wall: null,
};

describe('the page of the console', { timeout: 600_000 }, () => {
  let browser: Browser;
  let stand: Stand;

  before(async () => {
    browser = await chromium.launch({ executablePath: '/usr/bin/chromium' });
    stand = await openStand(smallOverview(false), sampleAnswers);
  });
  after(async () => {
    await browser.close();
    stand.close();
  });

  const open = async (page: Page, place: string): Promise<void> => {
    await page.goto(`${stand.url}#/${place}`);
    await page.getByRole('heading', { level: 1 }).waitFor();
    await page.locator('.loading').waitFor({ state: 'detached' });
  };

  for (const [place, lastText] of Object.entries(places)) {
    test(`#/${place} has no serious fault for people who see or hear it differently`, async () => {
      const page = await browser.newPage();
      const thrown: string[] = [];
      page.on('pageerror', (error) => thrown.push(String(error)));
      await open(page, place);
      if (lastText !== null) await page.getByText(lastText).first().waitFor();
      await assertLooksWell(page, place || 'overview');
      assert.deepEqual(thrown, []);
      await page.close();
    });
  }

  test('shows 64 servers with 32 modules, and draws only what an event has changed', async (t) => {
    const page = await browser.newPage();
    const overview = largeOverview();
    stand.showAll(overview);
    await open(page, '');
    assert.equal(await page.locator('.matrix').getByRole('row').count(), 33);
    await page.evaluate(`
      window.changed = 0;
      new MutationObserver((records) => { window.changed += records.length; })
        .observe(document.querySelector('.matrix'), { subtree: true, childList: true, characterData: true, attributes: true });
    `);
    const [, second] = overview.servers;
    assert.ok(second !== undefined && second.summary !== null);
    const [first, ...others] = second.summary.modules;
    assert.ok(first !== undefined);
    const stopped = moduleOf(first.name, { mode: 'farm', state: 'STOP', readiness: 'NotReady' });
    // The longest time for which the page was busy since the event.
    await page.evaluate(`
      window.busyMs = 0;
      new PerformanceObserver((list) => {
        for (const { duration } of list.getEntries()) window.busyMs = Math.max(window.busyMs, duration);
      }).observe({ type: 'longtask' });
    `);
    stand.show({ ...second, summary: { ...second.summary, modules: [stopped, ...others] } });
    await page.getByRole('link', { name: `${first.name} on ${second.node}: STOP` }).waitFor();
    t.diagnostic(`longest task: ${String(await page.evaluate('window.busyMs || "below 50"'))} ms`);
    const changed = (await page.evaluate('window.changed')) as number;
    assert.ok(changed > 0 && changed < 30, `${changed} changes for one module`);
    await page.close();
    stand.showAll(smallOverview(false));
  });

  test('shows what is under way on any server, with its progress', async () => {
    const known = smallOverview(true);
    const about = { by: 'ann', startedWallMs: Date.now() - 600_000 };
    const step = 'copying to db2: 12 GiB sent, 36 GiB to go, 110 MiB/s';
    const running = [
      {
        kind: 'protect',
        title: 'the order protect',
        modules: ['crm'],
        ...about,
        progress: { step, doneBytes: 12, totalBytes: 48 },
      },
      {
        kind: 'liveDrill',
        title: 'a live drill',
        modules: ['shop'],
        ...about,
        progress: { step: 'db1 is drained', doneBytes: 0, totalBytes: null },
      },
    ] as const;
    const servers = known.servers.map((view) =>
      view.node === 'db1' && view.summary
        ? { ...view, summary: { ...view.summary, running } }
        : view,
    );
    stand.showAll({ ...known, servers });
    const page = await browser.newPage();
    await open(page, '');
    const shown = page.getByRole('region', { name: 'Under way' });
    await shown.getByText('copying to db2: 12 GiB sent, 36 GiB to go, 110 MiB/s (25 %)').waitFor();
    assert.equal(await shown.getByRole('listitem').count(), 2);
    await assertLooksWell(page, 'running');
    await open(page, 'modules/crm');
    await page.getByRole('heading', { level: 1, name: 'crm' }).waitFor();
    await shown.getByRole('progressbar', { name: 'The order protect for crm on db1' }).waitFor();
    assert.equal(await shown.getByRole('listitem').count(), 1);
    await page.close();
    stand.showAll(smallOverview(false));
  });

  test('keeps what it knew of a dead server when another server answers that never heard it', async () => {
    const page = await browser.newPage();
    await open(page, '');
    const known = smallOverview(false);
    const servers = known.servers.map((view) =>
      view.node === 'db1' ? { ...view, ageMs: null, summary: null } : view,
    );
    stand.showAll({ ...known, node: 'db2', servers });
    await page.getByText('Last known: PRIM').waitFor();
    await page.getByText(/^Last report \d/).waitFor();
    // A visitor who comes later must not take it for a server without modules.
    await page.reload();
    await page.getByRole('cell', { name: 'unknown' }).nth(2).waitFor();
    assert.equal(await page.getByRole('cell', { name: 'unknown' }).count(), 3);
    await page.close();
    stand.showAll(known);
  });

  test('does not call a floating address healthy while no server holds it, or two do', async () => {
    const page = await browser.newPage();
    await open(page, '');
    const cases = [
      ['standby', 'is held by no server that answers'],
      ['holder', 'is held by db1 and db2 at the same time'],
    ] as const;
    for (const [role, text] of cases) {
      const modules = [moduleOf('front', { mode: 'farm', float: { role } })];
      const nodes = ['db1', 'db2'];
      stand.showAll(
        overviewOf(nodes.map((node, id) => viewOf(node, id, summaryOf(node, modules, nodes)))),
      );
      await page.locator('.headline:not(.good)').getByText(text).waitFor();
    }
    await page.close();
    stand.showAll(smallOverview(false));
  });

  test('folds the consequences of an incident, and still shows the alerts of an older server', async () => {
    const nodes = ['db1', 'db2'];
    const alert = (id: string, message: string) =>
      ({ id, message, severity: 'warning', sinceWallMs: 1 }) as const;
    const reported = ({ message: text, ...one }: ReturnType<typeof alert>, node: string) => ({
      ...one,
      text,
      node,
      key: `${node}/${one.id}`,
      code: 'HF-ALERT-224',
      module: null,
    });
    const [cause, effect] = [alert('link', 'eth0 has no link'), alert('lan', 'front is down')];
    const incident = {
      ...reported(cause, 'db1'),
      impact: 'Clients notice nothing.',
      hint: 'Check the cable.',
      consequences: [reported(effect, 'db2')],
    };
    const modules = [moduleOf('mail', {})];
    const planned = alert('module.mail.maintenance', 'this was planned');
    const newer = { alerts: [cause, planned], incidents: [incident] };
    const older = { alerts: [effect, alert('clock', 'the clock is wrong')] };
    stand.showAll(
      overviewOf(
        [newer, older].map((own, id) =>
          viewOf(`db${id + 1}`, id, summaryOf(`db${id + 1}`, modules, nodes, own)),
        ),
      ),
    );
    const page = await browser.newPage();
    await open(page, '');
    assert.deepEqual(await page.locator('.cause').allInnerTexts(), [
      'Eth0 has no link.',
      'The clock is wrong.',
    ]);
    assert.equal(await page.getByText('front is down').isVisible(), false);
    await page.getByText('1 consequence').click();
    await page.getByText('front is down').waitFor();
    // The module works, but its servers have faults.
    assert.equal(await page.locator('.matrix .mark.good').count(), 2);
    assert.equal(await page.locator(':is(.headline, .servers) .mark.good').count(), 0);
    await assertLooksWell(page, 'incident');
    await page.close();
    stand.showAll(smallOverview(false));
  });

  test('shows how far the first copy of a service is, and admits it if the order is forgotten', async (t) => {
    const copy = { sentBytes: 1, leftBytes: 3 };
    const own = await openStand(smallOverview(true), {
      'api/v1/operations/7': { state: 'running', error: null },
      'api/v1/protect': [{ module: 'mail', step: 'copy', text: 'copying to db2', copy }],
    });
    t.after(() => own.close());
    const page = await browser.newPage();
    await page.goto(`${own.url}#/new/protect/db1/postfix/mail/7`);
    await page.getByText('Copying to db2').waitFor();
    assert.equal(await page.evaluate(`document.querySelector('progress').position`), 0.25);
    await page.goto(`${own.url}#/new/protect/db1/postfix/mail/8`);
    await page.getByText('db1 no longer knows how this order ended').waitFor();
    await page.close();
  });

  test('keeps modules apart when somebody goes from one to the next', async (t) => {
    const config = (xml: string) => ({
      ...{ xml, form: [], errors: [], warnings: [], versions: [] },
      isApplied: true,
    });
    const own = await openStand(smallOverview(false), {
      ...sampleAnswers,
      'api/v1/modules/crm/config': config('<safe><!-- of crm --></safe>'),
      'api/v1/modules/shop/config': config('<safe><!-- of shop --></safe>'),
    });
    t.after(() => own.close());
    const page = await browser.newPage();
    const editor = page.getByRole('textbox', { name: 'userconfig.xml' });
    for (const module of ['crm', 'shop']) {
      await page.goto(`${own.url}#/modules/${module}/config`);
      await page.getByRole('heading', { name: module, level: 1 }).waitFor();
      await editor.waitFor();
      assert.match(await editor.inputValue(), new RegExp(`of ${module}`));
    }
    await page.close();
  });

  test('names, reasons and alerts with markup in them stay text', async () => {
    const evil = '<img src=x onerror="window.hacked=1">';
    const alert = {
      id: 'x',
      severity: 'critical',
      message: `${evil} is full`,
      sinceWallMs: 0,
    } as const;
    const module = moduleOf(evil, { readiness: 'NotReady', why: [`HF-MODULE-001: ${evil}`] });
    stand.showAll(
      overviewOf([viewOf('db1', 0, summaryOf('db1', [module], [], { alerts: [alert] }))]),
    );
    const page = await browser.newPage();
    for (const place of [
      '',
      `modules/${encodeURIComponent(evil)}`,
      'alerts',
      'wall',
      'servers/db1',
    ]) {
      await open(page, place);
      await page.locator('main').getByText(evil).first().waitFor();
    }
    assert.equal(await page.evaluate('window.hacked'), undefined);
    await page.close();
    stand.showAll(smallOverview(false));
  });

  test('does not call an order failed whose server was restarted in the meantime', async (t) => {
    const own = await openStand(smallOverview(false), {
      ...sampleAnswers,
      'api/v1/modules/crm/preview': { consequence: '', danger: 'none', refusal: null },
      'api/v1/modules/crm/stop': { id: 'forgotten', state: 'running', error: null, result: null },
    });
    t.after(() => own.close());
    const page = await browser.newPage();
    await page.goto(`${own.url}#/modules/crm`);
    await page.getByRole('button', { name: 'Stop', exact: true }).first().click();
    const orders = page.getByRole('region', { name: 'Orders' });
    await orders.getByText('it is not known how this ended').waitFor();
    await orders.getByText('or Holdfast was restarted on this server').waitFor();
    assert.equal(await orders.getByText('failed').count(), 0);
    await orders.getByRole('button', { name: 'Close' }).click();
    await page.close();
  });

  test('is used with the keyboard alone', async () => {
    const page = await browser.newPage();
    await open(page, '');
    await page.keyboard.press('j');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'crm', level: 1 }).waitFor();
    await page.keyboard.press('/');
    await page.keyboard.type('shop');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'shop', level: 1 }).waitFor();
    await page.keyboard.press('g');
    await page.keyboard.press('a');
    await page.getByRole('heading', { name: 'Alerts', level: 1 }).waitFor();
    await page.close();
  });
});

describe('the files of the page', () => {
  const folder = join(packageRoot, 'dist/page');
  const sizeOf = (names: readonly string[]): number =>
    names.reduce((sum, name) => sum + statSync(join(folder, `${name}.gz`)).size, 0);

  test('are small enough for a slow line: 45 KB for the first view, 145 KB in all', () => {
    const all = readdirSync(folder).filter((name) => !/\.(br|gz)$/.test(name));
    const html = readFileSync(join(folder, 'index.html'), 'utf8');
    const first = new Set(['index.html', ...all.filter((name) => html.includes(name))]);
    // A script loads those that it imports statically.
    for (const name of first) {
      if (!name.endsWith('.js')) continue;
      const text = readFileSync(join(folder, name), 'utf8');
      for (const [, other = ''] of text.matchAll(/(?:from|import)"\.\/([^"]+)"/g)) first.add(other);
    }
    assert.ok(first.size > 2, [...first].join());
    assert.ok(sizeOf([...first]) < 45 * 1024, `first view: ${sizeOf([...first])} bytes`);
    assert.ok(sizeOf(all) < 145 * 1024, `all: ${sizeOf(all)} bytes`);
  });
});
