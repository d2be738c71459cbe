/** Makes a PostgreSQL mirror from two empty servers with the API alone, as the console does it for somebody who is new to Holdfast. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import type {
  ArbiterAnswer,
  FilledForm,
  ModuleConfiguration,
  NextStep,
  PrerequisitesAnswer,
  Template,
  TogetherAnswer,
} from '../../../src/contract/answers/configuration.ts';
import { type Call, exchange } from '../../../src/client/client.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { packageFolder } from '../../../src/module/package.ts';
import { ApiDocument } from '../../support/api/document.ts';
import { skip } from '../../support/lab/support.ts';

const absent = existsSync('/usr/lib/postgresql')
  ? skip
  : 'needs PostgreSQL (apt install postgresql)';

const at = 'cluster/modules/db';
const byHand = `<safe><service mode="mirror"><heart><heartbeat name="net1" ident="flow"/></heart>
  <rfs><replicated dir="/run/disk/by-hand"/></rfs><user/></service></safe>`;

describe('a first mirror, made with the API alone', { skip: absent, timeout: 240_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let document: ApiDocument;
  before(async () => {
    lab = await Lab.up({ hosts: 2 });
    cluster = await LabCluster.start(lab);
    for (const host of cluster.hosts) await host.keep('/run/disk');
    document = await ApiDocument.of(lab.host('s1').agentSocket);
  });
  after(() => lab?.down());

  const ask = async <T>(method: Call['method'], path: string, json?: unknown): Promise<T> => {
    const { agentSocket: socketPath } = lab.host('s1');
    const call = { method, path: `/api/v1/${path}`, timeoutMs: 120_000 };
    const answer = await exchange({ socketPath }, json === undefined ? call : { ...call, json });
    const body = answer.toString();
    document.check(method, `/${path}`, { status: 200, type: 'application/json', body });
    return JSON.parse(body) as T;
  };
  const next = (): Promise<NextStep> => ask('GET', 'cluster/modules/db/next');
  const errorsOf = ({ servers }: TogetherAnswer): string[][] =>
    servers.map(({ node, errors }) => [node, ...errors.map(({ code }) => code)]);

  test('without an arbiter, each server is told its role', async () => {
    const order = { template: 'mirror', xml: byHand };
    const { cluster: common } = await ask<PrerequisitesAnswer>('POST', `${at}/check`, order);
    assert.deepEqual(
      common.map(({ state, topic }) => [state, topic]),
      [['advice', 'arbiter']],
    );
    const done = await ask<TogetherAnswer>('POST', at, order);
    assert.equal(done.applied, true, JSON.stringify(errorsOf(done)));
    await give(await next(), 's2');
    await cluster.until('the manual mirror to serve', (statuses) =>
      statuses.every(({ modules }) => modules[0]?.readiness === 'Ready'),
    );
    assert.equal((await next()).step, 'none');
    for (const host of cluster.hosts.toReversed()) {
      await cluster.client(host).command('db', 'stop');
      await cluster.client(host).uninstallModule('db');
    }
  });

  let xml = '';

  test('the arbiter is chosen from a form, and the rest of cluster.xml stays', async () => {
    const { type, kinds } = await ask<ArbiterAnswer>('GET', 'cluster/arbiter');
    assert.equal(type, 'operator');
    const needless = kinds.find(({ type: kind }) => kind === 'static');
    assert.deepEqual(needless?.fields[0]?.suggestions, ['s1', 's2']);
    await ask('PUT', 'cluster/arbiter', { type: 'static', values: { node: 's1' } });
    const { type: now, values } = await ask<ArbiterAnswer>('GET', 'cluster/arbiter');
    assert.deepEqual([now, values], ['static', { node: 's1' }]);
  });

  test('a form tells what is missing, and at which value', async () => {
    const templates = await ask<Template[]>('GET', 'templates');
    const template = templates.find(({ name }) => name === 'postgresql');
    const path = 'modules/db/config/form';
    const empty = await ask<FilledForm>('POST', path, { xml: template?.xml });
    const vip = empty.form.find(({ name }) => name === 'VIP');
    assert.ok((vip?.errors.length ?? 0) > 0);
    assert.match(vip?.need ?? '', /No machine may have it/);

    const typo = await ask<FilledForm>('POST', path, {
      xml: template?.xml,
      values: { PORT: '543x' },
    });
    const doubts = typo.form.filter(({ warnings }) => warnings.length > 0);
    assert.deepEqual(
      doubts.map(({ name, warnings: [first] }) => [name, first?.code]),
      [['PORT', 'HF-CONFIG-016']],
    );

    const values = { VIP: lab.vip(), DIR: '/run/disk/db' };
    const filled = await ask<FilledForm>('POST', path, { xml: template?.xml, values });
    const wrong = filled.form.filter(({ errors }) => errors.length > 0);
    assert.deepEqual([filled.errors, wrong], [[], []]);
    ({ xml } = filled);
  });

  test('what the servers lack is told before the installation, which then does what it can', async () => {
    const order = { template: 'postgresql', xml };
    const { servers } = await ask<PrerequisitesAnswer>('POST', 'cluster/modules/db/check', order);
    for (const { node, errors, prerequisites } of servers) {
      assert.deepEqual(errors, [], node);
      const states = prerequisites.map(({ state, text }) => [state, text.split(' ')[0]]);
      assert.deepEqual(states[0], ['automatic', '/run/disk/db']);
    }
  });

  test('an address that another machine has is found before it is used twice', async () => {
    const taken = xml.replace(lab.vip(), lab.clients[0]?.address() ?? '');
    const order = { template: 'postgresql', xml: taken, nodes: ['s1'] };
    const { isReady, servers } = await ask<PrerequisitesAnswer>('POST', `${at}/check`, order);
    const missing = servers[0]?.prerequisites.filter(({ state }) => state === 'missing') ?? [];
    assert.match(missing.map(({ text }) => text).join(' '), /belongs to another machine/);
    assert.equal(isReady, false);
  });

  test('a module is installed nowhere if one server refuses it', async () => {
    await cluster
      .client(lab.host('s2'))
      .installModule('db', await packageFolder('db', 'modules/postgresql'), false);
    const order = { template: 'postgresql', xml };
    const refused = await ask<TogetherAnswer>('POST', 'cluster/modules/db', order);
    assert.equal(refused.applied, false);
    assert.deepEqual(errorsOf(refused), [['s1'], ['s2', 'HF-MODULE-003']]);
    assert.deepEqual(await cluster.client(lab.host('s1')).modules(), []);
    await cluster.client(lab.host('s2')).uninstallModule('db');

    const done = await ask<TogetherAnswer>('POST', 'cluster/modules/db', order);
    assert.equal(done.applied, true, JSON.stringify(errorsOf(done)));
  });

  test('the next order is known at each step, until the mirror serves', async () => {
    const started = await next();
    assert.equal(started.step, 'start');
    await give(started, '');
    await cluster.until('both servers to wait for a choice', (statuses) =>
      statuses.every(({ modules }) => modules[0]?.state === 'WAIT'),
    );
    let choice = await next();
    while (choice.step === 'wait') choice = await next();
    assert.equal(choice.step, 'choose');
    assert.equal(choice.text, 'Both copies are empty: choose the server that begins.');
    await give(choice, 's2');
    await cluster.until('the mirror to serve', (statuses) =>
      statuses.every(({ modules }) => ['PRIM', 'SECOND'].includes(modules[0]?.state ?? '')),
    );
    const states = await Promise.all(
      ['s1', 's2'].map((name) => cluster.client(lab.host(name)).module('db')),
    );
    assert.deepEqual(
      states.map(({ state }) => state),
      ['SECOND', 'PRIM'],
    );
  });

  test('a configuration is applied on all servers or on none, and the former ones are kept', async () => {
    const path = 'cluster/modules/db/config';
    const other = xml.replace('<service ', '<service maxloop="4" ');
    const first = await ask<TogetherAnswer>('PUT', path, { xml: other });
    assert.equal(first.applied, true, JSON.stringify(errorsOf(first)));
    const moved = other.replace('/run/disk/db', '/run/disk/other');
    const refused = await ask<TogetherAnswer>('PUT', path, { xml: moved });
    assert.equal(refused.applied, false);
    assert.deepEqual(errorsOf(refused), [
      ['s1', 'HF-AGENT-006'],
      ['s2', 'HF-AGENT-006'],
    ]);
    for (const node of ['s1', 's2']) {
      const at = `nodes/${node}/modules/db/config`;
      const now = await ask<ModuleConfiguration>('GET', at);
      assert.deepEqual([now.xml, now.isApplied, now.versions.length], [other, true, 1]);
      const former = await ask<{ xml: string }>('GET', `${at}/versions/${now.versions[0]?.id}`);
      assert.equal(former.xml, xml);
    }
  });

  /** Gives the orders of a choice, as a button of the console does. */
  async function give({ choices }: NextStep, node: string): Promise<void> {
    const chosen = choices.find((choice) => choice.node === node);
    assert.ok(chosen !== undefined);
    for (const { path } of chosen.orders) await ask('POST', path, {});
  }
});
