/** Removes and renames servers with the real commands, API and keys. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import type { AgentClient } from '../../../../src/client/client.ts';
import { keyFiles, loadCa, loadKeys } from '../../../../src/cluster/certificates/pki.ts';
import { Authority } from '../../../../src/cluster/certificates/authority.ts';
import { followRename } from '../../../../src/cluster/membership/rename-files.ts';
import { chosenLan } from '../../../../src/cli/commands/cluster-readdress.ts';
import { renamedCluster } from '../../../../src/config/renamed.ts';
import { HoldfastError } from '../../../../src/errors.ts';
import type { FarmStatus, ReplicaStatus } from '../../../../src/contract/agent.ts';
import { AlertSettings } from '../../../../src/agent/alerts/settings.ts';
import { cli } from '../../../support/cli/fake.ts';
import { coded, moduleStatus, TestCluster, type TestNode } from '../../../support/api/fixture.ts';

const serving = { serving: true, draining: false } as FarmStatus;

async function three(t: TestContext) {
  const cluster = await TestCluster.make(['a', 'b', 'c']);
  t.after(() => cluster.close());
  for (const { agent } of cluster.nodes) agent.modules = [moduleStatus('web', { farm: serving })];
  return { cluster, a: cluster.node(0), b: cluster.node(1), c: cluster.node(2) };
}

const on = (node: TestNode, ...words: string[]) =>
  cli(node.local, ['cluster', ...words], { root: join(node.paths.etc, '../..') });
const leave = ({ local }: TestNode) =>
  local.ask({ method: 'POST', path: '/cluster/leave', json: {} });
const names = ({ agent }: TestNode) => agent.cluster().config.nodes.map(({ name }) => name);

async function refused(code: string, node: TestNode, ...words: string[]): Promise<void> {
  const former = node.agent.xml;
  const { err } = await on(node, ...words);
  assert.match(err, new RegExp(`^error\\[${code}\\]`));
  assert.equal(node.agent.xml, former);
}

test('cluster remove', async (t) => {
  const { cluster, a, b, c } = await three(t);

  await t.test('what needs the server prevents it, even with --force', async () => {
    const web = a.agent.modules;
    const replica = { peer: 'c', distant: [] } as unknown as ReplicaStatus;
    b.agent.modules = [...web, moduleStatus('db', { mode: 'mirror', replica })];
    await refused('HF-CLUSTER-050', a, 'remove', 'c', '--force');
    b.agent.modules = web;
    b.agent.lossesIn = () => [{ module: 'web', error: { code: '', message: 'no c', hint: '' } }];
    await refused('HF-CLUSTER-052', a, 'remove', 'c', '--force');
    b.agent.lossesIn = () => [];
    c.agent.modules = [moduleStatus('shop', { mode: 'light' })];
    await refused('HF-CLUSTER-053', a, 'remove', 'c', '--force');
    c.agent.modules = web;
    const { xml } = a.agent;
    a.agent.xml = xml.replace('</cluster>', '<arbiter type="static" node="c"/></cluster>');
    await refused('HF-CLUSTER-051', a, 'remove', 'c', '--force');
    a.agent.xml = xml;
  });

  await t.test('a server refuses by itself to leave a mirror or to delete the key', async () => {
    await assert.rejects(leave(a), coded('HF-CLUSTER-059'));
    const web = c.agent.modules;
    c.agent.modules = [moduleStatus('db', { mode: 'mirror', state: 'PRIM' })];
    await assert.rejects(leave(c), coded('HF-CLUSTER-050'));
    c.agent.modules = web;
    const replica = { peer: 'c', distant: [] } as unknown as ReplicaStatus;
    b.agent.modules = [moduleStatus('db', { mode: 'mirror', replica })];
    await assert.rejects(leave(c), coded('HF-CLUSTER-050'));
    b.agent.modules = web;
    const { xml } = c.agent;
    c.agent.xml = xml.replace('</cluster>', '<arbiter type="static" node="c"/></cluster>');
    await assert.rejects(leave(c), coded('HF-CLUSTER-051'));
    c.agent.xml = xml;
    assert.notEqual(loadCa(a.paths), null);
    for (const { agent } of [a, c]) assert.ok(!agent.calls.some(([name]) => name === 'command'));
  });

  await t.test('a handover of the key that fails leaves nobody with it', async () => {
    await a.api.close();
    const broken = { ...b.local, ask: () => Promise.reject(new Error('the cable is cut')) };
    await assert.rejects(new Authority(a.paths).handOver('b', broken));
    assert.equal(loadCa(a.paths), null);
    await refused('HF-CLUSTER-056', b, 'remove', 'a', '--force');
  });

  await t.test(
    'the key goes to the same server next time; the farm is drained, and data stays',
    async () => {
      writeFileSync(a.paths.clusterXml, a.agent.xml);
      const again = await cluster.serve(a.paths, a.addr);
      await assert.rejects(leave(again), coded('HF-CLUSTER-059'));
      const { agent } = again;
      agent.modules = b.agent.modules;
      const data = join(a.paths.state, 'modules/web/var/data');
      mkdirSync(join(data, '..'), { recursive: true });
      writeFileSync(data, 'orders');
      const { code, out, err } = await on(c, 'remove', ' A');
      assert.equal(code, 0, err);
      assert.match(out, /^b has the key.*a is removed.*can join a cluster again/s);
      for (const node of [b, c]) assert.deepEqual(names(node), ['b', 'c']);
      assert.deepEqual(
        c.agent.calls.find(([name]) => name === 'drain'),
        ['drain', 'web', 'a', true],
      );
      assert.deepEqual(
        agent.calls.find(([name]) => name === 'command'),
        ['command', 'web', 'stop'],
      );
      assert.deepEqual(
        [b, c].map(({ paths }) => loadCa(paths) !== null),
        [true, false],
      );
      assert.ok(!existsSync(a.paths.pki) && !existsSync(a.paths.clusterXml));
      assert.equal(readFileSync(data, 'utf8'), 'orders');
    },
  );

  await t.test('a silent server needs --force, and so does the last one', async () => {
    await c.api.close();
    await refused('HF-CLUSTER-060', b, 'rename', 'b', 'd');
    await refused('HF-CLUSTER-054', b, 'remove', 'c');
    assert.match((await on(b, 'token', '--replace', 'C')).out, /cluster join/);
    assert.match((await on(b, 'remove', 'c', '--force')).out, /it still has its keys/);
    assert.deepEqual(names(b), ['b']);
    await refused('HF-CLUSTER-057', b, 'remove', 'b');
    await assert.rejects(leave(b), coded('HF-CLUSTER-057'));
    assert.equal((await on(b, 'remove', 'b', '--force')).code, 0);
    assert.ok(!existsSync(b.paths.pki));
  });

  await t.test('an agent that does not know `force` is told to leave without it', async () => {
    const bodies: unknown[] = [];
    const ask: AgentClient['ask'] = async <T>({ json }: { json?: unknown }) => {
      bodies.push(json);
      if (bodies.length > 1) return null as T;
      throw new HoldfastError('HF-API-001', { where: 'body', problem: 'unknown key' });
    };
    const older = { ...b.local, ask };
    assert.equal((await cli(older, ['cluster', 'remove', 'b', '--force'])).code, 0);
    assert.deepEqual(bodies, [{ force: true }, {}]);
  });
});

test('cluster readdress takes the network of the subnet, and refuses another one', () => {
  const [front, back] = [
    { lan: 'front', addr: '10.0.0.2' },
    { lan: 'back', addr: '10.1.0.2' },
  ];
  const refusal = (reason: string) =>
    new HoldfastError('HF-CLUSTER-065', { node: 'b', addr: '10.1.0.22', reason });
  const both = [front, back];
  assert.equal(chosenLan(both, [back], undefined, refusal), back);
  assert.equal(chosenLan(both, [], 'Front', refusal), front);
  assert.throws(() => chosenLan(both, [back], 'front', refusal), /subnet of back, not of front/);
  assert.throws(() => chosenLan(both, [], undefined, refusal), /several networks/);
});

describe('cluster rename', () => {
  test('servers work together in the middle of it, and each start completes it', async (t) => {
    const { cluster, a, b, c } = await three(t);
    await refused('HF-CLUSTER-063', b, 'rename', 'b', 'C');
    await refused('HF-CLUSTER-008', b, 'rename', 'b', '../x');
    await refused('HF-API-007', b, 'rename', 'x', 'y');
    const silences = () => AlertSettings.open(b.paths.state, () => undefined);
    const silence = {
      kind: 'silence',
      value: 'why',
      untilWallMs: Date.now() + 3600_000,
      by: '',
    } as const;
    await (await silences()).set({ ...silence, name: 'b/*' });
    const former = b.agent.xml;
    await assert.rejects(a.servers.renamer.advance('b', 'd', false), /the agent ends/);
    // The power failed between the two copies of cluster.xml.
    writeFileSync(b.paths.clusterXml, former);
    const start = async (node: TestNode): Promise<TestNode> => {
      await node.api.close();
      await followRename(node.paths);
      return cluster.serve(node.paths, node.addr);
    };
    const d = await start(b);
    assert.equal(d.agent.xml, renamedCluster(former, 'b', 'd'));
    assert.deepEqual(
      (await silences()).inForce('silence').map(({ name }) => name),
      ['d/*'],
    );
    assert.equal((await c.local.onNode('b').status()).node, 'd');
    assert.equal((await d.local.onNode('c').status()).node, 'c');
    assert.equal((await a.servers.renamer.advance('b', 'd', false)).stage, 'begun');

    await a.cluster.onSignature({ id: 1, name: 'b', addrs: [b.addr] }, 'another', 1);
    const first = await start(a);
    await assert.rejects(c.cluster.apply(first.agent.xml, 'node', false, first.cluster.nextMs));
    const last = await start(c);
    const { code, out, err } = await on(last, 'rename', 'b', 'd');
    assert.equal(code, 0, err);
    assert.match(out, /begun earlier.*b is called d now/s);
    assert.equal(loadKeys(b.paths).node, 'd');
    assert.notEqual(readFileSync(keyFiles(b.paths).cert, 'utf8'), d.keys.cert);
    await assert.rejects(last.local.onNode('b').status(), coded('HF-API-007'));
  });
});
