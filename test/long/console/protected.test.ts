/**
 * Tests that a new user gets a protected mirror and a delivered test mail in a real browser, without writing XML. The
 * browser uses the server that lacks the key of the cluster CA.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import type { Page } from 'playwright-core';
import type { Invitation } from '../../../src/contract/answers/users.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { pidOf } from '../../../src/lab/tool.ts';
import { startWitness, witnessState } from '../../../src/lab/witness.ts';
import { builtFile } from '../../../src/native/load.ts';
import { makeCertificate, startPostfix } from '../../support/alerts/receivers.ts';
import { assertLooksWell } from '../../support/console/looks.ts';
import { accept, proof, Visitor } from '../../support/console/visitor.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const dir = '/run/data';
const patienceMs = 120_000;
const untold = 'Nobody would be told of a failure';
const isInstalled = ['postgresql', 'postfix'].every((name) => existsSync(`/usr/lib/${name}`));
const lacks = skip || (!isInstalled && 'needs postgresql and postfix');

describe('a new user of the console', { skip: lacks, timeout: 900_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let visitor: Visitor;
  let page: Page;

  async function enter(name: string, role: string): Promise<Page> {
    const server = lab.host('s2');
    const { secret } = await cluster
      .client(server)
      .ask<Invitation>({ method: 'POST', path: `/people/${name}/invitation`, json: { role } });
    const own = await (await visitor.newPerson()).newPage();
    own.setDefaultTimeout(patienceMs);
    await accept(own, `https://${server.address()}:9443/#invite=${secret}`, 'a horse that staples');
    return own;
  }

  const press = (name: string, on = page) => on.getByRole('button', { name, exact: true }).click();
  const visit = (place: string, on = page) => on.goto(new URL(`#/${place}`, on.url()).href);
  const clusterXml = () => lab.host('s1').readFile('/etc/holdfast/cluster.xml');

  async function shows(text: string | RegExp, on = page): Promise<void> {
    await on
      .getByText(text)
      .first()
      .waitFor()
      .catch(async () => assert.fail(`there is no "${text}" in: ${await on.innerText('main')}`));
  }

  function ask(on: Page, method: string, path: string, json?: unknown): Promise<[number, string]> {
    const type = json === undefined ? '' : `'content-type': 'application/json'`;
    const options = `{ method: '${method}', body: JSON.stringify(${JSON.stringify(json)}), headers: { ...${proof}, ${type} } }`;
    return on.evaluate(
      `fetch('api/v1/${path}', ${options}).then(async (answer) => [answer.status, await answer.text()])`,
    );
  }

  before(async () => {
    lab = await Lab.up({ hosts: ['s1', 's2', 'third'], lans: 2 });
    cluster = await LabCluster.start(lab, {}, ['s1', 's2']);
    for (const host of cluster.hosts) {
      await host.keep(dir);
      // The servers must not inherit a PostgreSQL that is enabled on this machine.
      await host.keep('/etc/systemd/system');
    }
    visitor = await Visitor.open(lab.host('clients'));
    page = await enter('anna', 'admin');
  });

  after(async () => {
    await visitor?.close();
    await lab?.down();
  });

  test('is offered the network without clients for the copy', async () => {
    await page.getByRole('link', { name: 'Add a module' }).first().click();
    await page.getByRole('link', { name: /^PostgreSQL/ }).click();
    const network = page.getByLabel('Network for the copy');
    assert.equal(await network.inputValue(), 'net2');
    const behind = lab.host('third').address(1);
    for (const [name, vip] of Object.entries({ net1: behind, net2: lab.vip() })) {
      await page.getByLabel('Virtual IP').fill(vip);
      await eventually(name, async () => (await network.inputValue()) === name || null, patienceMs);
    }
    await page.getByLabel('Directory of the data').fill(dir);
  });

  test('cannot install with a witness that does not answer', async () => {
    await page.getByLabel('Address of the witness').fill(lab.host('third').address());
    await press('Install on s1 and s2');
    await shows('The arbiter could not be set');
    await shows(/The test from s1 has failed.*ECONNREFUSED/);
    assert.doesNotMatch(clusterXml(), /<arbiter/);
    await assertLooksWell(page, 'new-witness-silent');
  });

  test('finds the choice again after another page and a reload, and lets the witness join', async () => {
    const third = lab.host('third');
    await visit('cluster');
    await press('Get the command');
    await shows('holdfast cluster join');
    await press('Choose another arbiter');
    await assertLooksWell(page, 'cluster-witness');
    await page.goBack();
    await page.reload();
    assert.equal(await page.getByLabel('Address of the witness').inputValue(), third.address());
    await press('Show the join command');
    const [, ...words] = (await page.getByText(/^holdfast-witness join/).innerText()).split(' ');
    // The lab has no systemd to start the witness.
    await third.exec([
      builtFile('holdfast-witness'),
      ...words,
      '--no-start',
      '--state',
      witnessState,
    ]);
    await startWitness(third);
    await press('Test the witness');
    for (const { name } of cluster.hosts) await shows(`${name} reaches the witness`);
    await assertLooksWell(page, 'new-witness');
  });

  test('starts the mirror, and learns that nobody would be told of its failure', async () => {
    await press('Install on s1 and s2');
    await press('Start');
    await shows('postgresql is running');
    assert.match(clusterXml(), /<arbiter type="witness"/);
    await shows(untold);
    await assertLooksWell(page, 'new-untold');
  });

  test('gets a test mail from each server, and never sees the password again', async (t) => {
    const third = lab.host('third');
    const addr = third.address();
    const tls = makeCertificate(t, `IP:${addr}`);
    const postfix = await startPostfix(t, tls, {
      addr,
      enter: ['nsenter', `--target=${pidOf(third.process)}`, '--net'],
    });
    const ca = '/run/mail-ca.pem';
    for (const host of cluster.hosts) host.writeFile(ca, readFileSync(tls.cert, 'utf8'));
    await page.getByRole('link', { name: 'Set up alerts' }).click();
    await shows('Nothing is silenced');
    await assertLooksWell(page, 'alerts-untold');
    await press('Add a channel');
    const typed = {
      Recipients: 'ops',
      Sender: 'holdfast@example.org',
      'Mail server': addr,
      Port: String(postfix.ports.starttls),
      'Certificate authority': ca,
      User: postfix.login.user,
      Password: 'the wrong horse',
    };
    for (const [label, text] of Object.entries(typed))
      await page.getByRole('dialog').getByLabel(label).fill(text);
    await press('Save on all servers');
    await shows('is not a mail address');
    await assertLooksWell(page, 'alerts-channel');
    await page.getByLabel('Recipients').fill('ops@example.org');
    await press('Save on all servers');
    await press('Send a test');
    await shows('The test from s1 was not delivered');
    await shows('Nothing can be delivered through mail');
    await assertLooksWell(page, 'alerts-failing');

    await press('Replace the secret mail');
    await page.getByLabel('New value').fill(postfix.login.password);
    await press('Save on all servers');
    await press('Edit mail');
    assert.equal(await page.getByLabel('Password').inputValue(), '');
    await page.getByLabel('What it gets').selectOption('warning');
    await press('Save on all servers');
    await press('Send a test');
    for (const { name } of cluster.hosts) {
      await shows(`The test from ${name} was delivered`);
      const mail = await eventually(
        `the mail from ${name}`,
        async () =>
          postfix.mails().find(({ text }) => text.includes(`by anna, sent from ${name}`)) ?? null,
      );
      assert.equal(mail.headers['delivered-to'], 'ops@example.org');
    }
    await page.getByText(untold).waitFor({ state: 'detached' });
    await assertLooksWell(page, 'alerts-delivered');
    for (const path of ['alerts', 'alerts/channels', 'alerts/log', 'cluster/config', 'audit']) {
      const [status, text] = await ask(page, 'GET', path);
      assert.deepEqual([status, text.includes('horse')], [200, false], path);
    }
  });

  test('sees that the mirror is protected', async () => {
    await visit('');
    await shows('Everything is protected');
    await assertLooksWell(page, 'overview-protected');
  });

  test('an operator silences alerts, but only an administrator changes channels', async () => {
    const [otto, mona] = [await enter('otto', 'control'), await enter('mona', 'monitor')];
    for (const one of [otto, mona]) await visit('alerts', one);
    await press('Add a silence', otto);
    await otto.getByLabel('What to silence').selectOption('All alerts');
    await otto.getByLabel('Reason').fill('new switches');
    await assertLooksWell(otto, 'alerts-silence');
    await press('Silence', otto);
    for (const one of [otto, mona]) {
      await shows('by otto · new switches', one);
      await shows('All alerts are silenced', one);
      const answers = [
        await ask(one, 'GET', 'alerts/channels'),
        await ask(one, 'PUT', 'nodes/s1/alerts/channels/test', { kind: 'journald' }),
        await ask(one, 'DELETE', 'alerts/channels/mail'),
        await ask(one, 'POST', 'cluster/witness/test', {}),
      ];
      assert.deepEqual(
        answers.map(([status]) => status),
        [403, 403, 403, 403],
      );
    }
    const buttons = (one: Page) => one.locator('main button').allInnerTexts();
    assert.deepEqual(await buttons(otto), [
      'Raise a test alert',
      'Send a test',
      'Add a silence',
      'End now',
    ]);
    assert.deepEqual(await buttons(mona), []);
    await assertLooksWell(otto, 'alerts-operator');
    await press('End now', otto);
    await shows('Nothing is silenced', otto);
    for (const one of [otto, mona]) await one.close();

    await visit('alerts');
    for (const name of ['Remove mail', 'Remove', 'Remove the secret mail', 'Remove'])
      await press(name);
    await shows('There is no channel for alerts');
    await page.getByRole('heading', { name: 'Secrets' }).waitFor({ state: 'detached' });
  });

  test('each other kind of channel can be added with its required fields', async () => {
    const addr = lab.host('third').address();
    const forms = {
      journald: {},
      webhook: { URL: `http://${addr}/` },
      snmp: { Receiver: addr, Community: 'public' },
      exec: { Path: '/bin/true' },
    };
    for (const [kind, typed] of Object.entries<Record<string, string>>(forms)) {
      await press('Add a channel');
      await page.getByLabel('Kind').selectOption(kind);
      for (const [label, text] of Object.entries(typed)) await page.getByLabel(label).fill(text);
      await press('Save on all servers');
      for (const name of [`Remove ${kind}`, 'Remove']) await press(name);
    }
    await shows('There is no channel for alerts');
  });

  test('the page goes live on a line with 1.7 s of latency', async () => {
    const tools = await page.context().newCDPSession(page);
    await tools.send('Network.enable');
    await tools.send('Network.emulateNetworkConditions', {
      offline: false,
      latency: 1700,
      downloadThroughput: -1,
      uploadThroughput: -1,
    });
    await page.reload();
    await press('Raise a test alert');
    // The open alerts arrive only through the stream.
    await page
      .getByRole('region', { name: 'Open alerts' })
      .getByText('This is a test by anna')
      .waitFor();
    await page.locator('.silence').waitFor({ state: 'detached' });
  });

  test('the database answers again after its server has lost its power', async () => {
    await lab.host('s1').power();
    await shows(/s1 (does not answer|is silent)/);
    const probe = () => lab.host('clients').exec(['pg_isready', '--host', lab.vip()]);
    await eventually('the database', () => probe().catch(() => null), patienceMs);
  });
});
