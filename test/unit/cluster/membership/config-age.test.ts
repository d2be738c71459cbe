/**
 * Tests a cluster.xml that was edited on one server while its agent was stopped, against the older
 * files of the others.
 */
import assert from 'node:assert/strict';
import { utimesSync, writeFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { connectNode, otherNodes } from '../../../../src/cluster/transport/dial.ts';
import type { PeerStatus } from '../../../../src/contract/agent.ts';
import { coded, TestCluster, type TestNode } from '../../../support/api/fixture.ts';

/** `holder` is the server that has the register. */
const xmlOf = (holder: string, pulse = '50ms'): string =>
  `<cluster><lans pulse="${pulse}"><lan name="lan">
<node name="a" addr="127.0.0.1"/><node name="b" addr="127.0.0.2"/>
</lan></lans><arbiter type="static" node="${holder}"/></cluster>`;

describe('a cluster.xml that was set by hand', () => {
  let cluster: TestCluster;
  /** The server with the key of the cluster CA. */
  let a: TestNode;
  let b: TestNode;

  before(async () => {
    cluster = await TestCluster.make(['a', 'b']);
    [a, b] = [cluster.node(0), cluster.node(1)];
    await a.local.applyClusterXml(xmlOf('a'));
  });
  after(() => cluster.close());

  /**
   * Stops the agent of a server, writes its file and starts the agent again. `agoMs` is the
   * apparent age of the file.
   */
  const edit = async (node: TestNode, xml: string, agoMs = -1000): Promise<TestNode> => {
    await node.api.close();
    writeFileSync(node.paths.clusterXml, xml);
    const at = (Date.now() - agoMs) / 1000;
    utimesSync(node.paths.clusterXml, at, at);
    return await cluster.serve(node.paths, node.addr);
  };
  /**
   * Connects the servers. The one with the key of the cluster CA then learns the other one's
   * signature.
   */
  const meet = async (): Promise<void> => {
    const peer = otherNodes(a.agent.cluster().config, 'a').find(({ name }) => name === 'b');
    assert.ok(peer !== undefined);
    await a.cluster.onSignature(peer, b.agent.cluster().config.signature);
  };
  const holders = (): readonly (string | undefined)[] =>
    [a, b].map(({ agent }) => /type="static" node="(\w)"/.exec(agent.xml)?.[1]);

  test('keeps its time if an order repeats it, unless a server may have another one', async () => {
    const repeated = async (connected: boolean, sameConfig: boolean) => {
      a.agent.peers = [{ node: 'b', connected, sameConfig } as PeerStatus];
      await a.local.applyClusterXml(xmlOf('a'));
      a.agent.peers = [];
      return b.cluster.status().setMs ?? 0;
    };
    const { setMs: first = 0 } = b.cluster.status();
    assert.equal(await repeated(true, true), first);
    const second = await repeated(false, true);
    assert.ok(second > first);
    assert.ok((await repeated(true, false)) > second);
  });

  test('takes the place of an older one on the server that returns', async () => {
    b = await edit(b, xmlOf('b'));
    await meet();
    assert.deepEqual(holders(), ['b', 'b']);
    assert.equal(b.agent.applied.length, 0);
  });

  test('is not replaced by an older one, also if its sender does not say how old that is', async () => {
    const [peer] = otherNodes(a.agent.cluster().config, 'a');
    assert.ok(peer !== undefined);
    const client = connectNode(peer, a.keys, cluster.port);
    const refused = coded('HF-CLUSTER-024');
    await assert.rejects(client.applyClusterXml(xmlOf('a'), 'node'), refused);
    await assert.rejects(client.applyClusterXml(xmlOf('a', '60ms'), 'node', false, 1), refused);
    assert.deepEqual(holders(), ['b', 'b']);
  });

  test('may be the former one again, after the loss of the other server', async () => {
    a = await edit(a, xmlOf('a'), -2000);
    await meet();
    assert.deepEqual(holders(), ['a', 'a']);
  });

  test('does not count if a backup was put back with its old time', async () => {
    b = await edit(b, xmlOf('b'), 3600_000);
    await meet();
    assert.deepEqual(holders(), ['a', 'a']);
  });

  test('is reported if the other server cannot take it, and an order ends that whatever the clocks say', async () => {
    b = await edit(b, xmlOf('b'), -3600_000);
    const error = { code: 'HF-CONFIG-123', message: 'too slow', hint: '' };
    a.agent.lossesIn = () => [{ module: 'db', error }];
    await meet();
    assert.deepEqual(holders(), ['a', 'b']);
    const [conflict] = a.conflicts;
    assert.match(conflict?.line() ?? '', /HF-CLUSTER-025.* on b more recently than on a/);
    a.agent.lossesIn = () => [];
    await a.local.applyClusterXml(xmlOf('a', '70ms'));
    assert.deepEqual(holders(), ['a', 'a']);
    assert.deepEqual(a.conflicts, []);
  });

  test('is reported no more once the other server has the same file again', async () => {
    const { xml } = b.agent;
    b = await edit(b, xmlOf('b'), -7200_000);
    a.agent.lossesIn = () => [
      { module: 'db', error: { code: 'HF-CONFIG-123', message: '', hint: '' } },
    ];
    await meet();
    assert.equal(a.conflicts.length, 1);
    b = await edit(b, xml, -7300_000);
    await meet();
    assert.deepEqual(a.conflicts, []);
  });
});
