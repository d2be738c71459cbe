/** How the page shows the past: the timeline, the logs, the charts and the activity. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { type Browser, chromium, type Page } from 'playwright-core';
import type { EventRecord } from '../../../src/contract/agent.ts';
import { assertLooksWell } from '../../support/console/looks.ts';
import { audit, eventsOf, newest, past, second } from '../../support/console/past.ts';
import { smallOverview } from '../../support/console/sample.ts';
import { openStand, type Stand } from '../../support/console/stand.ts';

describe('the past in the console', { timeout: 300_000 }, () => {
  let browser: Browser;
  let stand: Stand;
  let page: Page;
  const failures: string[] = [];
  /** What happened on db2. Tests add to it. */
  let events: readonly EventRecord[] = second;

  before(async () => {
    const answers = { ...past, 'api/v1/nodes/db2/events': newest(() => events) };
    stand = await openStand(smallOverview(true), answers);
    browser = await chromium.launch({ executablePath: '/usr/bin/chromium' });
    page = await browser.newPage({ viewport: { width: 1280, height: 700 } });
    page.setDefaultTimeout(15_000);
    page.on('pageerror', (error) => failures.push(error.message));
  });
  after(async () => {
    await browser?.close();
    stand?.close();
  });

  async function open(place: string): Promise<void> {
    // Otherwise, the page would keep its filters.
    await page.goto('about:blank');
    await page.goto(`${stand.url}#/${place}`);
  }

  /** No text has become markup, and nothing was thrown. */
  async function assertSound(): Promise<void> {
    assert.equal(await page.title(), 'Holdfast');
    assert.equal(await page.locator('main img, main script').count(), 0);
    assert.deepEqual(failures, []);
  }

  test('the timeline shows takeovers with their parts, and entries of all servers by time', async () => {
    await open('modules/crm/timeline');
    const lost = page.locator('.takeover.failure');
    await lost.waitFor();
    assert.match(await lost.innerText(), /Silence 1,203 ms/);
    assert.match(await page.locator('.takeover.handover').innerText(), /Planned move/);
    const lines = page.locator('.day li');
    await page.getByRole('button', { name: 'Observations' }).click();
    await page.getByText('The check "http" failed').waitFor();
    await page.getByText('start_prim failed after 2.3 s').waitFor();
    const times = await lines
      .locator('time')
      .evaluateAll((all) => all.map((one) => one.getAttribute('datetime') ?? ''));
    assert.deepEqual(
      times,
      times.toSorted((a, b) => b.localeCompare(a)),
    );
    assert.ok((await lines.allInnerTexts()).some((text) => text.includes('By anna from 10.0.0.7')));
    await assertLooksWell(page, 'timeline');
    await page.getByRole('button', { name: 'Scripts' }).click();
    assert.equal(await page.getByText('start_prim failed').count(), 0);
    await page.getByLabel('Server').selectOption('db1');
    assert.deepEqual([...new Set(await page.locator('.day .server').allInnerTexts())], ['db1']);
    await assertSound();
  });

  test('new entries do not move what somebody reads', async () => {
    await open('modules/crm/timeline');
    const line = page.getByText('start_prim failed after 2.3 s');
    await line.hover();
    const before = await line.boundingBox();
    const [fresh] = eventsOf('db2', [['transition', 'a new entry', 0]]);
    assert.ok(fresh !== undefined);
    events = [...second, { ...fresh, seq: second.length + 1 }];
    const show = page.getByRole('button', { name: 'Show 1 new entry' });
    await show.waitFor();
    assert.deepEqual(await line.boundingBox(), before);
    await show.click();
    await page.getByText('A new entry').waitFor();
  });

  test('a silent server is named, and older entries are read on demand', async () => {
    events = eventsOf(
      'db2',
      Array.from({ length: 350 }, (_, at) => ['refusal', `entry ${at}`, 400 - at] as const),
    );
    await open('modules/crm/timeline');
    await page.getByText('Entry 349.').waitFor();
    assert.equal(await page.getByText('Entry 100.').count(), 0);
    // The entries of db1 from before are hidden until those of db2 from the same time are here.
    assert.equal(await page.getByText('By otto').count(), 0);
    await page.getByRole('button', { name: 'Show older entries' }).click();
    await page.getByText('Entry 100.').waitFor();
    await page.getByText('By otto').waitFor();
    const [db1] = smallOverview(false).servers;
    assert.ok(db1 !== undefined);
    stand.show(db1);
    await page.getByText(/db1 does not answer\. The entries of this server are missing/).waitFor();
    stand.showAll(smallOverview(true));
    await assertSound();
  });

  test('the log names runs that failed, and shows what they printed as text', async () => {
    await open('modules/crm/log');
    const failed = page.getByRole('button', { name: /start_prim on db2 Failed after 2.3 s: exit/ });
    await failed.click();
    const output = page.getByRole('log', { name: 'Output of start_prim' });
    await output.getByText('cannot open /srv/crm/data').waitFor();
    assert.match((await output.textContent()) ?? '', /<img src=x onerror=.* null\u2400/);
    assert.match(page.url(), /log\/db2\/2$/);
    await assertLooksWell(page, 'log');
    await assertSound();
    // The timeline only knows when a run ended.
    const [, , script] = second;
    await open(`modules/crm/log/db2/at-${script?.wallMs}`);
    await page.getByRole('heading', { name: /start_prim on db2/ }).waitFor();
  });

  test('a log of 10,000 lines can be searched, and stands still while somebody reads', async () => {
    await open('modules/crm/log/db2/all');
    const log = page.getByRole('log');
    await log.getByText('line 9999 of').waitFor();
    await page.getByRole('button', { name: 'Read 10,000 lines' }).click();
    const search = page.getByLabel('Search these lines');
    await search.fill('LINE 12 OF');
    await page.getByText('1 line', { exact: true }).waitFor();
    // A log's lines have no `innerText` until the browser's next frame has found them on the screen.
    await log.locator('mark').waitFor();
    assert.equal(await log.locator('mark').textContent(), 'line 12 of');
    await search.fill('onerror');
    await page.getByText('200 lines').waitFor();
    await search.fill('');
    await log.evaluate((box) => box.scrollTo(0, -2000));
    await page.getByText('Stands still while you read').waitFor();
    await log.evaluate((box) => box.scrollTo(0, 0));
    await page.getByText('Live', { exact: true }).waitFor();
    await page.getByRole('button', { name: 'Pause' }).click();
    await page.getByText('Paused').waitFor();
    await assertSound();
  });

  test('the log of an agent is shown like that of a module', async () => {
    await open('servers/db2/log');
    await page.getByRole('log').getByText('line 9999 of').waitFor();
    await assertLooksWell(page, 'server-log');
    await assertSound();
  });

  test('charts can be read by keyboard, with the same time in all of them', async () => {
    await open('modules/crm/charts');
    const share = page.getByRole('slider', { name: 'Share of all clients' });
    const written = page.getByRole('slider', { name: 'Changes sent to the secondary' });
    await share.press('Home');
    await page.locator('[aria-label^="Changes sent"][aria-valuenow="0"]').waitFor();
    await share.press('ArrowRight');
    await page.locator('[aria-label^="Changes sent"][aria-valuenow="1"]').waitFor();
    const text = (await share.getAttribute('aria-valuetext')) ?? '';
    assert.match(text, /: db1 [\d.]+ %, db2 [\d.]+ %$/);
    const other = (await written.getAttribute('aria-valuetext')) ?? '';
    assert.equal(other.slice(0, 19), text.slice(0, 19));
    const chart = page.locator('.chart', { hasText: 'Changes sent' });
    await chart.getByText('Show as a table').click();
    // A gap stays a gap.
    await chart.getByRole('cell', { name: 'no value' }).first().waitFor();
    await assertLooksWell(page, 'charts');
    await page.getByRole('button', { name: 'Last 7 days' }).click();
    await page.getByRole('slider', { name: 'Share of all clients' }).waitFor();
    await assertSound();
  });

  test('the activity says who ordered what, and how it ended', async () => {
    await open('activity');
    const lines = page.locator('.day li');
    await page.getByText('Move to the other server').waitFor();
    assert.equal(await lines.count(), audit.db1.length + audit.db2.length);
    const refused = lines.filter({ hasText: 'Move to the other server' });
    assert.match(
      await refused.innerText(),
      /anna, from 10\.0\.0\.7\s+db2 is not in sync.* HF-MIRROR-004/,
    );
    await assertLooksWell(page, 'activity');
    await page.getByLabel('Person').selectOption('otto');
    assert.match(await lines.innerText(), /Start: crm\s+otto, on the command line/);
    await assertSound();
  });
});
