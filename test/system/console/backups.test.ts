/** Tests how the console draws backups. test/long/lab/backup-database.test.ts has real ones. */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import { type Browser, chromium } from 'playwright-core';
import type { BackupStatus } from '../../../src/contract/backup.ts';
import { latest, minutesAgo, troubled, working } from '../../support/backup/sample.ts';
import { assertLooksWell } from '../../support/console/looks.ts';
import { moduleOf, overviewOf, summaryOf, viewOf } from '../../support/console/sample.ts';
import { type Answers, openStand } from '../../support/console/stand.ts';

const listPath = 'api/v1/modules/db/backups';

function serverWith(backup?: BackupStatus) {
  const db = moduleOf('db', { mode: 'mirror', state: 'PRIM', ...(backup && { backup }) });
  return viewOf('db1', 0, summaryOf('db1', [db], []));
}

describe('backups in the console', { timeout: 120_000 }, () => {
  let browser: Browser;
  before(async () => {
    browser = await chromium.launch({ executablePath: '/usr/bin/chromium' });
  });
  after(() => browser.close());

  async function open(t: TestContext, backup?: BackupStatus, answers: Answers = {}) {
    const stand = await openStand(overviewOf([serverWith(backup)]), answers);
    t.after(() => stand.close());
    const page = await browser.newPage();
    t.after(() => page.close());
    await page.addInitScript(`Date.now = () => ${minutesAgo(0)}`);
    await page.goto(stand.url);
    return { page, stand, button: (name: string) => page.getByRole('button', { name }) };
  }

  test('a mirror without backups says how to get them', async (t) => {
    const { page } = await open(t);
    await page.getByRole('link', { name: 'Not set up' }).click();
    await page.getByText('holdfast backup set db REPOSITORY').waitFor();
  });

  test('failures and progress are shown, and only the end of the work reads the list again', async (t) => {
    const saved = { ...latest, id: 'ab'.repeat(32), kind: 'beforeRestore', bytes: null };
    const list = t.mock.fn(() => [latest, saved]);
    const { page, stand, button } = await open(t, troubled, { [listPath]: list });
    await page.getByRole('cell', { name: /Overdue.*attempt failed.*Rehearsal failed/ }).waitFor();
    await page.getByRole('link', { name: '12 min ago' }).click();
    await page.getByText('<b>vault</b> is full').waitFor();
    await page.getByRole('row', { name: /4f1c09ab.*4.0 GiB Rehearsal failed/ }).waitFor();
    await page.getByRole('row', { name: /abababab.*Saved before a restore/ }).waitFor();
    assert.ok(await button('Back up now').isDisabled());
    stand.show(serverWith({ ...troubled, work: [{ ...troubled.work[0], doneBytes: 2 ** 31 }] }));
    await page.getByText('2.0 GiB of 4.0 GiB (50 %)').waitFor();
    assert.equal(await page.getByRole('progressbar').getAttribute('value'), String(2 ** 31));
    await assertLooksWell(page, 'backups');
    assert.equal(list.mock.callCount(), 1);

    list.mock.mockImplementation(() =>
      Array.from({ length: 60 }, (_, at) => ({ ...latest, id: String(at).padStart(8, '0') })),
    );
    stand.show(serverWith(working));
    await button('Show older ones (10)').click();
    await button('Get data back from 00000059').click();
    await page.getByRole('dialog').getByText('holdfast backup restore db --at 00000059').waitFor();
    await assertLooksWell(page, 'dialog-backup');
  });

  test('an unreadable repository does not look empty, and a monitor gives no orders', async (t) => {
    const list = t.mock.fn((): unknown => undefined);
    const session = { person: 'anna', role: 'monitor', node: 'db1' };
    const answers = { [listPath]: list, 'console/session': session };
    const { page, button } = await open(t, working, answers);
    await page.getByText('Rehearsed 3 h ago').waitFor();
    await page.getByRole('link', { name: '12 min ago' }).click();
    await page.getByRole('alert').getByText('HF-API-003').waitFor();
    assert.equal(await button('Back up now').count(), 0);
    list.mock.mockImplementation(() => []);
    await button('Try again').click();
    await page.getByText('The repository has no backup').waitFor();
  });
});
