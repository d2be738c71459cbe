/**
 * Tests that the console agrees with itself during real faults, in a cluster with a mirror, a floating address and a
 * farm. With HOLDFAST_PICTURES, it stores a picture of each page.
 */
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, test } from 'node:test';
import type { Page } from 'playwright-core';
import type { Invitation } from '../../../src/contract/answers/users.ts';
import { setMacros } from '../../../src/lab/cluster.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { assertLooksWell } from '../../support/console/looks.ts';
import { accept, Visitor } from '../../support/console/visitor.ts';
import { dir, Pair } from '../../support/lab/pair-support.ts';
import { mountDisk } from '../../support/lab/rows/disks.ts';
import { eventually, onAll, skip } from '../../support/lab/support.ts';

/** The farm starts its application through this link, so that a test can take it away from one server. */
const farmTool = '/run/farm-tool';
const monitor =
  '<check><tcp ident="app" when="prim"><to addr="127.0.0.1" port="1080"/></tcp></check>';

describe('the console during faults', { skip, timeout: 900_000 }, () => {
  let pair: Pair;
  let visitor: Visitor;
  let page: Page;
  const thrown: string[] = [];

  const go = (place: string) => page.goto(`https://${pair.b.address()}:9443/#/${place}`);
  const card = (name: string) => page.getByRole('article', { name, exact: true });
  const cell = (module: string, node: string) =>
    page
      .locator(`.matrix a[href$="/${module}"]`)
      .filter({ has: page.getByText(node, { exact: true }) });
  const server = (node: string) => page.locator(`.servers a[href$="/${node}"]`);
  const marked = (where: ReturnType<typeof card>, tones: string) =>
    where.locator(`.mark:is(${tones})`).first().waitFor();
  const incidents = () => page.locator('.alerts > li');
  const fault = '.warn, .bad';

  async function allIsWell(): Promise<void> {
    await go('');
    await page.getByRole('heading', { name: 'Everything is protected', exact: true }).waitFor();
  }

  /** Waits for the cause among at most `most` incidents, and looks at the overview and at the page of a module. */
  async function look(name: string, cause: RegExp, module: string, most = 1): Promise<void> {
    await page.locator('.cause').filter({ hasText: cause }).first().waitFor();
    await eventually(
      'the alerts to be folded',
      async () => (await incidents().count()) <= most || null,
      90_000,
    );
    assert.match(await incidents().first().innerText(), /Next step: \S/);
    // The modules begin on the first screen of a desktop.
    assert.ok(((await page.locator('.matrix').boundingBox())?.y ?? Infinity) < 640);
    assert.equal(await page.locator('.headline > .mark.good').count(), 0);
    await assertLooksWell(page, `${name}-overview`);
    await go(`modules/${module}`);
    await card(`${module} on s2`).getByText('Space', { exact: true }).waitFor();
    if (name !== 'server')
      await card(`${module} on s1`).getByText('Space', { exact: true }).waitFor();
    await page.locator('.last-move', { hasText: '…' }).waitFor({ state: 'detached' });
    assert.equal(await page.locator('.headline > .mark.good').count(), 0);
    await assertLooksWell(page, `${name}-${module}`);
  }

  before(async () => {
    pair = await Pair.up({
      lans: 2,
      // The disks differ in size, so that a page that showed one for both servers would be noticed.
      mount: (own, host) => mountDisk(own, host, host.name === 's1' ? '400M' : '200M'),
      edit: (xml) =>
        setMacros(xml, { TIMING: 'vm' })
          .replace('net1', 'net2')
          .replace('</service>', `${monitor}</service>`),
    });
    const { lab, cluster, a, b } = pair;
    await pair.ready();
    await onAll(cluster.hosts, (host) => host.exec(['ln', '-s', toolPath(), farmTool]));
    await cluster.install('web', 'test/fixtures/modules/lab_farm', (xml) =>
      setMacros(xml, { VIP4: lab.vip(3), VIP6: lab.vip(3, 6), PORTS: '30', TOOL: farmTool })
        .replaceAll(/<host name="s3".*/g, '')
        .replace('<interface>', '<interface name="eth0">'),
    );
    await cluster.startModule('web');
    await cluster.cli(a, ['float', lab.vip(2), '-m', 'front']);
    const { secret } = await cluster.client(b).ask<Invitation>({
      method: 'POST',
      path: '/people/anna/invitation',
      json: { role: 'admin' },
    });
    visitor = await Visitor.open(lab.host('clients'));
    page = await (await visitor.newPerson()).newPage();
    page.setDefaultTimeout(90_000);
    page.on('pageerror', (error) => thrown.push(String(error)));
    await accept(page, `https://${b.address()}:9443/#invite=${secret}`, 'a horse that staples');
  });
  afterEach(() => assert.deepEqual(thrown, []));
  after(async () => {
    await visitor?.close();
    await pair?.down();
  });

  test('without a fault, all is green, and a mirror shows its monitors and both disks', async () => {
    await allIsWell();
    await page.getByText('Nobody would be told of a failure').waitFor();
    await server('s1')
      .locator('..')
      .getByText(/^Processor \d+ %, memory \d+ %/)
      .waitFor();
    await onAll(['s1', 's2'], (node) => marked(server(node), '.good'));
    await assertLooksWell(page, 'well-overview');
    await go('modules/db');
    await card('db on s1')
      .getByText(/tcp\.app succeeds/)
      .waitFor();
    await card('db on s1')
      .getByText(/used, 3\d\d MiB free/)
      .waitFor();
    await card('db on s2')
      .getByText(/used, 1\d\d MiB free/)
      .waitFor();
    await page.getByText('Last move: none is known').waitFor();
    await assertLooksWell(page, 'well-db');
  });

  test('nothing of a server with a pulled cable is green, and the moves are shown', async (t) => {
    await allIsWell();
    if ((await pair.cluster.client(pair.a).module('front')).float?.role !== 'holder')
      await pair.cluster.client(pair.a).swap('front', true);
    await pair.lab.unplug('s1', 0);
    t.after(() => pair.lab.heal());
    await cell('db', 's2').getByText('PRIM').waitFor();
    await cell('db', 's1').getByText('a takeover may fail').waitFor();
    for (const module of ['db', 'front', 'web']) await marked(cell(module, 's1'), fault);
    await marked(server('s1'), '.bad');
    await page.getByText('Moved from s1 to s2').waitFor();
    await incidents().locator('details', { hasText: 'the arbiter cannot be used' }).waitFor();
    assert.doesNotMatch(await page.innerText('main > .headline'), /arbiter/);
    await look('cable', /link/, 'front');
    await page.getByText(/\d+ consequences/).click();
    await page.getByText('the arbiter cannot be used').first().waitFor();
    await page.locator('.last-move').getByText('moved from s1 to s2').waitFor();
    await go('modules/db');
    await page.locator('.last-move').getByText('s2 took over from s1').waitFor();
  });

  test('a lost arbiter leaves no green cell of the mirror', async (t) => {
    await allIsWell();
    pair.stopWitness();
    t.after(() => pair.startWitness());
    await onAll(['s1', 's2'], (node) => marked(cell('db', node), fault));
    await marked(cell('web', 's1'), '.good');
    await look('arbiter', /arbiter/, 'db');
    const code = page.getByRole('link', { name: 'HF-RISK-014' }).first();
    assert.equal(await code.getAttribute('href'), 'manual/reference/errors.html#hf-risk-014');
    const [manual] = await Promise.all([page.context().waitForEvent('page'), code.click()]);
    await manual.locator('#hf-risk-014').waitFor();
    await manual.close();
  });

  test('a farm that no client reaches has no green share', async (t) => {
    await allIsWell();
    const drop = `ip daddr ${pair.lab.vip(3)} drop; ip6 daddr ${pair.lab.vip(3, 6)} drop`;
    const nft = (line: string) => onAll(pair.cluster.hosts, (host) => host.exec(['nft', line]));
    await nft(`table inet shut { chain one { type filter hook input priority 0; ${drop}; }; }`);
    t.after(() => nft('delete table inet shut'));
    await page.getByRole('heading', { name: 'web serves nobody' }).waitFor();
    await onAll(['s1', 's2'], (node) => marked(cell('web', node), '.bad'));
    // Each server also warns of a rule that its firewall lacks.
    await look('firewall', /cannot connect to port 3080/, 'web', 3);
  });

  test('an application that fails on one server is red there', async (t) => {
    await allIsWell();
    await pair.a.exec(['rm', farmTool]);
    t.after(async () => {
      await pair.a.exec(['ln', '-s', toolPath(), farmTool]);
      await pair.cluster.client(pair.a).command('web', 'start');
    });
    pair.a.kill(/tcp=3080/);
    await marked(cell('web', 's1'), '.bad');
    await marked(server('s1'), '.bad');
    await marked(cell('web', 's2'), '.good');
    await look('application', /web/, 'web');
  });

  test('a full disk is shown on the server that has it', async (t) => {
    await allIsWell();
    if ((await pair.status(pair.b)).state !== 'PRIM')
      await pair.cluster.client(pair.b).swap('db', true);
    await pair.sh(pair.b, `cat /dev/zero >/run/disk/filler; head -c 1m /dev/zero >${dir}/more`);
    t.after(() => pair.sh(pair.b, 'rm /run/disk/filler'));
    await marked(cell('db', 's2'), fault);
    await marked(server('s2'), fault);
    await page.locator('.servers .space.short').waitFor();
    await look('disk', /space|full/, 'db');
    await card('db on s1')
      .getByText(/used, 3\d\d MiB free/)
      .waitFor();
  });

  test('a lost server is red, and its modules are not shown as running', async () => {
    await go('');
    await pair.settled(120_000);
    await pair.a.power();
    await cell('db', 's2').getByText('Serves, without a second copy').waitFor();
    await marked(cell('db', 's2'), '.warn');
    await marked(server('s1'), '.bad');
    for (const module of ['db', 'front', 'web']) await marked(cell(module, 's1'), '.idle');
    await look('server', /s1/, 'db');
  });
});
