/**
 * Tests changes of cluster.xml on all nodes: what is checked first, what is refused, and what stays
 * in force.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { clusterJoin } from '../../../src/cluster/membership/join.ts';
import type { ClusterConfig } from '../../../src/config/model.ts';
import { parseModuleConfig } from '../../../src/config/module.ts';
import { HoldfastError } from '../../../src/errors.ts';
import { coded, moduleStatus, TestCluster, type TestNode } from '../../support/api/fixture.ts';

/**
 * A mirror that needs a network with exactly its two servers, and heartbeats at most a quarter of
 * its detection time apart.
 */
const mirror = `<safe><service mode="mirror">
  <heart timing="fast"><heartbeat name="repl" ident="flow"/></heart>
  <rfs><replicated dir="/srv/db"/></rfs><user/></service></safe>`;

function lossesOf(config: ClusterConfig) {
  return parseModuleConfig(mirror, { name: 'db', cluster: config })
    .errors.slice(0, 1)
    .map((error) => ({ module: 'db', error: error.toRecord() }));
}

const xmlOf = (lans: string, arbiter = '<arbiter type="static" node="a"/>'): string =>
  `<cluster>${lans}${arbiter}</cluster>`;
const node = (name: string, addr: string): string => `<node name="${name}" addr="${addr}"/>`;
const lan = (name: string, ...nodes: readonly string[]): string =>
  `<lan name="${name}">${nodes.join('')}</lan>`;

const front = lan('lan', node('a', '127.0.0.1'), node('b', '127.0.0.2'));
const repl = lan('repl', node('a', '127.0.1.1'), node('b', '127.0.1.2'));
const two = xmlOf(`<lans>${front}${repl}</lans>`);

describe('a change of cluster.xml', () => {
  let cluster: TestCluster;
  let a: TestNode;
  let b: TestNode;

  before(async () => {
    cluster = await TestCluster.make(['a', 'b']);
    [a, b] = [cluster.node(0), cluster.node(1)];
    await a.local.applyClusterXml(two);
    // The module is installed on the other server only.
    b.agent.lossesIn = lossesOf;
  });
  after(() => cluster.close());

  const idsOf = (of: TestNode): Record<string, number> =>
    Object.fromEntries(of.agent.cluster().config.nodes.map(({ name, id }) => [name, id]));

  test('is refused with the module that it breaks on any node, and forced all the same', async () => {
    const slow = two.replace('<lans>', '<lans slost_count="10">');
    const check = await a.local.checkClusterXml(slow);
    assert.deepEqual(
      check.losses.map(({ node: on, module, error }) => [on, module, error.code]),
      [['b', 'db', 'HF-CONFIG-123']],
    );
    await assert.rejects(a.local.applyClusterXml(slow), (error: Error) => {
      assert.match(error.message, /would leave module db on b without a valid configuration/);
      return coded('HF-CLUSTER-020')(error);
    });
    for (const { agent } of [a, b]) assert.equal(agent.cluster().config.lostCount, 4);
    await a.local.applyClusterXml(slow, 'cluster', true);
    for (const { agent } of [a, b]) assert.equal(agent.cluster().config.lostCount, 10);
    await a.local.applyClusterXml(two);
  });

  test('names the node whose older version does not know an element', async () => {
    b.agent.lossesIn = () => {
      const values = { element: 'console', parent: 'cluster', suggestion: '', allowed: '' };
      throw new HoldfastError('HF-CONFIG-010', values);
    };
    const wall = two.replace('</cluster>', '<console maxrole="monitor"/></cluster>');
    await assert.rejects(a.local.applyClusterXml(wall), (error: Error) => {
      assert.match(error.message, /^b does not accept this cluster.xml: unknown element <console>/);
      return coded('HF-CLUSTER-027')(error);
    });
    assert.equal(a.agent.xml, two);
    b.agent.lossesIn = lossesOf;
  });

  test('names the nodes that could not be asked, and is made without them', async () => {
    const far = two.replace('</lan>', `${node('c', '127.0.0.77')}</lan>`);
    const { nodes, unchecked } = await a.local.applyClusterXml(far);
    assert.deepEqual(unchecked, ['c']);
    // A server that has accepted the file has the same configuration, even before it has reported
    // that itself.
    assert.deepEqual(
      nodes.map(({ node: name, sameConfig }) => [name, sameConfig]),
      [
        ['a', true],
        ['b', true],
        ['c', null],
      ],
    );
    // If a server is removed while it is off, it would serve again when it returns. The operator
    // must know that.
    await assert.rejects(a.local.applyClusterXml(two), (error: Error) => {
      assert.match(error.message, /^cannot stop the modules of c before it leaves the cluster/);
      return coded('HF-CLUSTER-023')(error);
    });
    assert.ok(a.agent.xml.includes('"c"'));
    assert.deepEqual((await a.local.applyClusterXml(two, 'cluster', true)).unchecked, []);
  });

  test('keeps the ids of all nodes, in whatever order they stand', async () => {
    const turned = two
      .replace(front, lan('lan', node('b', '127.0.0.2'), node('a', '127.0.0.1')))
      .replace('<lans>', '<!-- <node name="b"/> --><lans>');
    await a.local.applyClusterXml(turned);
    for (const one of [a, b]) assert.deepEqual(idsOf(one), { a: 0, b: 1 });
    assert.ok(a.agent.xml.includes('<!-- <node name="b"/> -->'));
    await a.local.applyClusterXml(two);
    assert.equal(a.agent.xml, two);
  });

  test('is not undone by somebody who sets the arbiter at the same time', async () => {
    for (const { local } of [a, b]) {
      await a.local.applyClusterXml(two);
      const json = { type: 'static', values: { node: 'b' } };
      const others: Promise<unknown>[] = [];
      // The first change is being checked.
      a.agent.lossesIn = () => {
        if (others.length === 0) {
          others.push(local.ask({ method: 'PUT', path: '/cluster/arbiter', json }));
        }
        return [];
      };
      await a.local.applyClusterXml(two.replace('<lans>', '<lans slost_count="3">'));
      await Promise.all(others);
      for (const { agent } of [a, b]) {
        const { lostCount, arbiter } = agent.cluster().config;
        assert.deepEqual([lostCount, arbiter], [3, { type: 'static', node: 1 }]);
      }
    }
    a.agent.lossesIn = () => [];
    await a.local.applyClusterXml(two);
  });

  test('cannot rename a node', async () => {
    await assert.rejects(
      a.local.applyClusterXml(two.replaceAll('name="b"', 'name="c"')),
      coded('HF-CLUSTER-021'),
    );
    assert.deepEqual(idsOf(a), { a: 0, b: 1 });
  });

  test('reaches a node whose address it changes by the former one', async () => {
    const moved = two.replace('127.0.0.2', '127.0.0.98').replace('127.0.1.2', '127.0.1.98');
    await a.local.applyClusterXml(moved);
    assert.equal(b.agent.xml, moved);
    // Changes the address back. The only known address is now one that nobody has.
    await a.local.applyClusterXml(two);
    assert.equal(b.agent.xml, two);
  });

  test('stops the modules of a node that it takes out, before anybody forgets it', async () => {
    const alone = xmlOf(`<lans>${lan('lan', node('a', '127.0.0.1'))}</lans>`);
    b.agent.modules = [moduleStatus('web'), moduleStatus('old', { state: 'STOP' })];
    b.agent.calls.length = 0;
    await a.local.applyClusterXml(alone);
    assert.deepEqual(
      b.agent.calls.filter(([what]) => what === 'command'),
      [['command', 'web', 'stop']],
    );
    assert.equal(b.agent.xml, two);
    // 1 and 2 belonged to servers that may not know yet that they were removed.
    await a.local.applyClusterXml(two);
    assert.deepEqual(idsOf(a), { a: 0, b: 3 });
  });

  describe('by a server that joins', () => {
    /** A server accepts a few requests at once from an address, then one every two seconds. */
    const patiently = async <T>(ask: () => Promise<T>): Promise<T> => {
      for (;;) {
        try {
          return await ask();
        } catch (error) {
          if (!coded('HF-CLUSTER-013')(error)) throw error;
          await setTimeout(500);
        }
      }
    };
    const join = (name: string, on?: readonly string[]) => {
      const { token } = a.cluster.issueToken();
      const lans = [{ name: 'lan', addr: '127.0.0.3' }];
      if (on === undefined) lans.push({ name: 'repl', addr: '127.0.1.3' });
      const chosen = on === undefined ? {} : { on };
      const addr = `${a.addr}:${cluster.port}`;
      const options = { addr, token, node: name, lans, paths: cluster.root(), ...chosen };
      return patiently(() => clusterJoin(options));
    };

    test('the network of a mirror is not for a third server, and it is told what to do', async () => {
      a.agent.lossesIn = lossesOf;
      await assert.rejects(join('c'), (error: Error & { hint?: string }) => {
        assert.match(error.message, /on network repl, module db on a would have no valid conf/);
        assert.match(error.hint ?? '', /--on lan\./);
        return coded('HF-CLUSTER-022')(error);
      });
      assert.deepEqual(idsOf(a), { a: 0, b: 3 });
      const joined = await join('c', ['lan']);
      assert.deepEqual(joined.lans, ['lan']);
      for (const one of [a, b]) {
        const { lans } = one.agent.cluster().config;
        assert.deepEqual(
          lans.map(({ nodes }) => nodes.length),
          [3, 2],
        );
      }
    });

    test('the network of commands holds all servers; others must exist', async () => {
      await assert.rejects(join('d', ['repl']), coded('HF-CLUSTER-012'));
      await assert.rejects(join('d', ['lan', 'back']), coded('HF-CLUSTER-012'));
    });

    test('one that takes the place of another is on its networks', async () => {
      const { token } = a.cluster.issueToken(60_000, 'c');
      const addr = `${a.addr}:${cluster.port}`;
      const lans = [{ name: 'lan', addr: '127.0.0.4' }];
      const options = { addr, token, node: 'c', lans, paths: cluster.root() };
      const joined = await patiently(() => clusterJoin(options));
      assert.deepEqual(joined.lans, ['lan']);
      assert.equal(idsOf(a)['c'], 4);
    });

    test('the id of a node that was taken out is not given to the next one', async () => {
      const three = (last: string): string =>
        xmlOf(`<lans>${lan('lan', node('a', '127.0.0.1'), node('c', '127.0.0.4'), last)}</lans>`);
      await a.local.applyClusterXml(three(''), 'cluster', true);
      assert.deepEqual(idsOf(a), { a: 0, c: 4 });
      await a.local.applyClusterXml(three(node('d', '127.0.0.5')), 'cluster', true);
      assert.deepEqual(idsOf(a), { a: 0, c: 4, d: 5 });
      // The removed server had the highest id. It may still use that id, and also after a restart
      // of this agent.
      await a.local.applyClusterXml(three(''), 'cluster', true);
      await a.api.close();
      writeFileSync(a.paths.clusterXml, a.agent.xml);
      a = await cluster.serve(a.paths, a.addr);
      await a.local.applyClusterXml(three(node('e', '127.0.0.6')), 'cluster', true);
      assert.deepEqual(idsOf(a), { a: 0, c: 4, e: 6 });
      await a.local.applyClusterXml(three(''), 'cluster', true);
      await join('f', ['lan']);
      assert.equal(idsOf(a)['f'], 7);
    });
  });
});
