/** Tests that a module is installed or configured on all servers or on none, whatever one of them does. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, test } from 'node:test';
import type { TogetherAnswer } from '../../../../src/contract/answers/configuration.ts';
import { type Call, exchange } from '../../../../src/client/client.ts';
import { HoldfastError } from '../../../../src/errors.ts';
import { moduleStatus, TestCluster } from '../../../support/api/fixture.ts';

describe('a module on several servers', () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.make(['a', 'b', 'c']);
    // The agent of the third server does not answer.
    await cluster.node(2).api.close();
    for (const { agent } of cluster.nodes) {
      const install = agent.installModule.bind(agent);
      agent.installModule = async (name, archive, replace) => {
        const status = await install(name, archive, replace);
        agent.modules = [status];
        agent.packageModule = async () => archive;
        return status;
      };
    }
  });
  after(() => cluster.close());
  beforeEach(() => {
    for (const { agent } of cluster.nodes) {
      agent.calls.length = 0;
      agent.failure = null;
      agent.modules = [];
      agent.reviewConfig = async () => ({ errors: [], warnings: [] });
    }
  });

  const order = async (method: Call['method'], path: string, json: object) => {
    const { agentSocket: socketPath } = cluster.node(0).paths;
    const answer = await exchange(
      { socketPath },
      { method, path: `/api/v1/cluster/${path}`, json },
    );
    const { applied, servers } = JSON.parse(answer.toString()) as TogetherAnswer;
    const errors = servers.map(({ node, errors: list }) => [node, ...list.map(({ code }) => code)]);
    const changed = servers.filter(({ status }) => status !== null).map(({ node }) => node);
    return { applied, errors, changed };
  };
  const calls = (name: string): string[] =>
    cluster.nodes.flatMap(({ agent }) =>
      agent.calls.filter(([call]) => call === name).map(() => agent.node),
    );
  const template = { template: 'postgresql', xml: '<safe/>' };

  test('is installed on the named ones, with its directories', async () => {
    const done = await order('POST', 'modules/db', { ...template, nodes: ['a', 'b'] });
    assert.deepEqual(done, { applied: true, errors: [['a'], ['b']], changed: ['a', 'b'] });
    assert.deepEqual(calls('installModule'), ['a', 'b']);
    assert.deepEqual(calls('prerequisites'), ['a', 'b']);
  });

  test('is installed nowhere if one refuses it or does not answer', async () => {
    const silent = await order('POST', 'modules/db', template);
    assert.deepEqual(silent.errors, [['a'], ['b'], ['c', 'HF-PEER-001']]);
    cluster.node(1).agent.modules = [moduleStatus('db')];
    const refused = await order('POST', 'modules/db', { ...template, nodes: ['a', 'b'] });
    assert.deepEqual(refused.errors, [['a'], ['b', 'HF-MODULE-003']]);
    assert.deepEqual([silent.applied, refused.applied], [false, false]);
    assert.deepEqual(calls('installModule'), []);
  });

  test('is removed again if one server fails during the installation', async () => {
    cluster.node(1).agent.failure = new HoldfastError('HF-MODULE-020', {
      name: 'db',
      reason: 'EIO',
    });
    const failed = await order('POST', 'modules/db', { ...template, nodes: ['a', 'b'] });
    const errors = [['a'], ['b', 'HF-MODULE-020']];
    assert.deepEqual(failed, { applied: false, errors, changed: [] });
    assert.deepEqual(calls('uninstallModule'), ['a']);
  });

  test('is removed again from a server that cannot prepare it', async () => {
    const { agent } = cluster.node(1);
    agent.prerequisites = () => Promise.reject(new HoldfastError('HF-API-005', { reason: 'EIO' }));
    const failed = await order('POST', 'modules/db', { ...template, nodes: ['a', 'b'] });
    Reflect.deleteProperty(agent, 'prerequisites');
    assert.deepEqual(failed.errors, [['a'], ['b', 'HF-API-005']]);
    assert.deepEqual(calls('uninstallModule'), ['a', 'b']);
  });

  test('is configured by one administrator after the other', async () => {
    const { agent } = cluster.node(0);
    agent.reviewConfig = async (...what) => {
      agent.calls.push(['reviewConfig', ...what]);
      return { errors: [], warnings: [] };
    };
    const nodes = ['a', 'b'];
    const orders = ['<safe a="1"/>', '<safe a="2"/>'].map((xml) =>
      order('PUT', 'modules/db/config', { xml, nodes }),
    );
    await Promise.all(orders);
    const [first, second] = agent.calls
      .filter(([call]) => call === 'reviewConfig')
      .map(([, , xml]) => xml);
    assert.deepEqual(
      agent.calls.map(([call, , xml]) => [call, xml]),
      [first, second].flatMap((xml) => [
        ['reviewConfig', xml],
        ['applyConfig', xml],
      ]),
    );
    assert.equal(cluster.node(1).agent.calls.at(-1)?.[2], second);
  });

  test('is configured without a silent server only by force', async () => {
    const body = { xml: '<safe/>' };
    const refused = await order('PUT', 'modules/db/config', body);
    assert.deepEqual([refused.applied, refused.changed], [false, []]);
    assert.deepEqual(calls('applyConfig'), []);
    const forced = await order('PUT', 'modules/db/config', { ...body, force: true });
    assert.deepEqual([forced.applied, forced.changed], [true, ['a', 'b']]);
  });

  test('is configured nowhere if one refuses it, even by force, and only where it is installed', async () => {
    const { agent } = cluster.node(1);
    const error = new HoldfastError('HF-CONFIG-004', { root: 'safe' }).toRecord();
    agent.reviewConfig = async () => ({ errors: [error], warnings: [] });
    const body = { xml: '<safe/>', force: true };
    const refused = await order('PUT', 'modules/db/config', body);
    assert.deepEqual([refused.applied, calls('applyConfig')], [false, []]);
    agent.reviewConfig = async () => {
      throw new HoldfastError('HF-AGENT-003', { module: 'db', node: 'b' });
    };
    const done = await order('PUT', 'modules/db/config', body);
    assert.deepEqual([done.applied, done.changed], [true, ['a']]);
  });
});
