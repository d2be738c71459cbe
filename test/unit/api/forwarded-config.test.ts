import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { readAudit } from '../../../src/api/audit.ts';
import { readBody, send } from '../../../src/client/transport.ts';
import { ordererHeaders, roleHeader } from '../../../src/contract/caller-headers.ts';
import { coded, TestCluster } from '../../support/api/fixture.ts';

describe('a cluster.xml that is given to a server without the key of the cluster CA', () => {
  let cluster: TestCluster;
  let original: string;
  before(async () => {
    cluster = await TestCluster.make(['a', 'b', 'c']);
    original = cluster.node(0).agent.xml;
  });
  after(() => cluster.close());

  const withChannel = (name: string): string =>
    original.replace('</cluster>', `<alerts><journald name="${name}"/></alerts></cluster>`);
  const having = (name: string): string[] =>
    cluster.nodes.filter(({ agent }) => agent.xml.includes(`"${name}"`)).map((one) => one.name);

  async function fromConsole(role: string, xml: string) {
    const headers = { ...ordererHeaders({ person: 'Ann', from: '192.0.2.7' }), [roleHeader]: role };
    const request = { method: 'PUT', path: '/api/v1/cluster/config', headers, json: { xml } };
    const answer = await send(cluster.node(1).paths.consoleSocket, request);
    return JSON.parse(String(await readBody(answer, 1 << 20)));
  }

  test('reaches all servers in the name of its author', async () => {
    const { node, changed, unchecked } = await fromConsole('admin', withChannel('first'));
    assert.deepEqual([node, changed, unchecked], ['b', true, []]);
    assert.deepEqual(having('first'), ['a', 'b', 'c']);
    for (const { audit } of cluster.nodes) {
      const [last] = readAudit(audit, 0, 1);
      assert.deepEqual(
        [last?.order, last?.by, last?.from],
        ['PUT /cluster/config', 'Ann', '192.0.2.7'],
      );
    }
    assert.equal((await fromConsole('admin', withChannel('first'))).changed, false);
  });

  test('needs an administrator', async () => {
    assert.equal((await fromConsole('control', withChannel('second'))).error.code, 'HF-API-014');
    assert.deepEqual(having('second'), []);
  });

  test('needs force if a module would lose its configuration', async () => {
    const error = { code: 'HF-CONFIG-001', message: 'bad', hint: '' };
    cluster.node(2).agent.lossesIn = () => [{ module: 'web', error }];
    const { local } = cluster.node(1);
    await assert.rejects(local.applyClusterXml(withChannel('third')), coded('HF-CLUSTER-020'));
    await local.applyClusterXml(withChannel('third'), 'cluster', true);
    assert.deepEqual(having('third'), ['a', 'b', 'c']);
  });

  test('changes nothing while the server with the key is away', async () => {
    await cluster.node(0).api.close();
    assert.equal((await fromConsole('admin', withChannel('last'))).error.code, 'HF-CLUSTER-056');
    assert.deepEqual(having('last'), []);
  });
});
