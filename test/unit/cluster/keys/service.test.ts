/** Tests whom the servers admit after joins, removals and renewals, with real keys and TLS. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import {
  clusterKeys,
  keyFiles,
  loadKeys,
  makeRequest,
  type NodeKeys,
  signKeys,
  signRequest,
} from '../../../../src/cluster/certificates/pki.ts';
import { clusterJoin } from '../../../../src/cluster/membership/join.ts';
import { connectNode, dialNode } from '../../../../src/cluster/transport/dial.ts';
import { openPeers } from '../../../../src/cluster/transport/peer-links.ts';
import { HoldfastError } from '../../../../src/errors.ts';
import { coded, freePort, TestCluster, type TestNode } from '../../../support/api/fixture.ts';
import { eventually } from '../../../support/lab/support.ts';

async function three(t: TestContext) {
  const cluster = await TestCluster.make(['a', 'b', 'c']);
  t.after(() => cluster.close());
  const [a, b, c] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  const at = (node: TestNode) => ({
    id: 'abc'.indexOf(node.name),
    name: node.name,
    addrs: [node.addr],
  });
  const join = async (token: string, node: string, addr: string) => {
    const paths = cluster.root();
    const lans = [{ name: 'lan', addr }];
    await clusterJoin({ addr: `${a.addr}:${cluster.port}`, token, node, lans, paths });
    return cluster.serve(paths, addr);
  };
  /** Starts a server again with nothing but its files. */
  const reboot = async (node: TestNode, meanwhile = (): void => undefined) => {
    await node.api.close();
    writeFileSync(node.paths.clusterXml, node.agent.xml);
    meanwhile();
    return cluster.serve(node.paths, node.addr);
  };
  const admits = (node: TestNode, keys: NodeKeys): Promise<boolean> =>
    connectNode(at(node), keys, cluster.port)
      .clusterXml()
      .then(
        () => true,
        (error: unknown) => !coded('HF-API-002')(error),
      );
  const forged = async (node: string): Promise<NodeKeys> => {
    const { key, request } = await makeRequest(node);
    const cert = await signRequest(a.cluster.authority(), request, node, []);
    return { ...loadKeys(a.paths), node, key, cert };
  };
  const assertWhole = async (nodes: readonly TestNode[]) => {
    for (const node of nodes) {
      for (const { keys } of nodes) {
        assert.ok(await admits(node, keys).catch(() => false), 'a member is locked out');
      }
    }
  };
  const replaceC = () => join(a.cluster.issueToken(undefined, 'c').token, 'c', '127.0.0.9');
  return { cluster, a, b, c, at, join, reboot, admits, forged, assertWhole, replaceC };
}

const renew = (node: TestNode) => node.keyService.renew(node.cluster.authority());
const ringOf = (node: TestNode) => node.keyService.keyring;
async function rounds(...nodes: TestNode[]): Promise<void> {
  for (let n = 0; n < 5; n++) for (const node of nodes) await node.keyService.exchange.round();
}

test('a certificate from the CA with the name of a member opens nothing', async (t) => {
  const { a, b, c, admits, forged, assertWhole } = await three(t);
  await assertWhole([a, b, c]);
  for (const node of [a, b, c]) {
    for (const name of ['a', 'b', 'x']) {
      assert.ok(!(await admits(node, await forged(name))), 'an unlisted key is admitted');
    }
  }
});

test('a replaced server loses its access, its streams and the secret', async (t) => {
  const { cluster, a, b, c, at, admits, assertWhole, replaceC } = await three(t);
  const stream = await dialNode(at(b), cluster.port, c.keys);
  const listeners = b.agent.listeners;
  stream.resume().write('GET /api/v1/events/stream HTTP/1.1\r\nhost: b\r\n\r\n');
  await eventually('the stream', async () => b.agent.listeners > listeners || null);
  const fresh = await replaceC();
  await eventually('the end of the stream', async () => stream.destroyed || null);
  await assertWhole([a, b, fresh]);
  await rounds(c, b);
  for (const node of [a, b, fresh]) {
    assert.equal(await admits(node, loadKeys(c.paths)), false);
    assert.notDeepEqual(ringOf(node).sessionKey, ringOf(c).sessionKey);
    assert.notDeepEqual(ringOf(node).beatKeys[0], ringOf(c).beatKeys[0]);
    assert.deepEqual(ringOf(node).beatKeys, [ringOf(a).beatKeys[0], null]);
  }
  await assert.rejects(dialNode(at(c), cluster.port, a.keys), /its key is not the one/);
});

test('only a replaced key is told to stop serving, and not one that is merely unknown', async (t) => {
  const { a, c, at, forged, replaceC } = await three(t);
  const port = await freePort();
  const open = async (keys: NodeKeys, listenAddr: string, peer: TestNode) => {
    const links = await openPeers({
      keys,
      listenAddr,
      port,
      peers: [at(peer)],
      signature: () => '',
    });
    t.after(() => links.close());
    return links;
  };
  const told: string[] = [];
  const first = await open(a.keys, a.addr, c);
  const old = await open(c.keys, c.addr, a);
  old.onRefusal(() => told.push('old'));
  (await open(await forged('c'), '127.0.0.8', a)).onRefusal(() => told.push('unknown'));
  await eventually('refusals', async () => (first.stats()['refused_unknown'] ?? 0) > 2 || null);
  await eventually('both links', async () => (first.connected(2) && old.connected(0)) || null);
  await replaceC();
  await eventually('the news', async () => told.includes('old') || null);
  assert.ok(!told.includes('unknown'), 'an outdated list would stop a member');
  assert.deepEqual([first.connected(2), old.connected(0)], [false, false]);
});

test('a removed server does not learn the next secret', async (t) => {
  const { a, b, c } = await three(t);
  c.agent.modules = [];
  await a.servers.remove({ node: 'c', force: true, isTrial: false, tell: false });
  await rounds(c, a);
  assert.notDeepEqual(ringOf(b).sessionKey, ringOf(c).sessionKey, 'it can forge sessions');
  assert.deepEqual(ringOf(b).sessionKey, ringOf(a).sessionKey);
  assert.doesNotMatch(readFileSync(`${b.paths.pki}/members`, 'utf8'), / c /);
});

test('heartbeats keep their key while a server is away, which then learns from any member', async (t) => {
  const { a, b, c, admits, reboot, replaceC } = await three(t);
  await b.api.close();
  const fresh = await replaceC();
  await rounds(a);
  assert.deepEqual(ringOf(a).beatKeys[0], ringOf(b).beatKeys[0], 'b would not hear a');
  assert.match((await a.keyService.status()).pending.join(), /b has not confirmed.*former secret/);
  await assert.rejects(renew(a), coded('HF-KEYS-002'));
  const back = await reboot(b);
  await back.keyService.exchange.round();
  assert.equal(await admits(back, fresh.keys), true);
  assert.equal(await admits(back, c.keys), false);
});

test('a cluster without a list migrates while the server with the CA is away', async (t) => {
  const { a, b, c, admits, forged, reboot, assertWhole } = await three(t);
  const update = (node: TestNode) => reboot(node, () => rmSync(keyFiles(node.paths).members));
  await a.api.close();
  const [b2, c2] = [await update(b), await update(c)];
  await rounds(b2, c2);
  assert.equal(await admits(b2, await forged('c')), false);
  const a2 = await update(a);
  await rounds(a2);
  await assertWhole([a2, b2, c2]);
  assert.equal(await admits(b2, await forged('a')), false);
});

test('a renewal retires every key, and keeps what older versions read', async (t) => {
  const { a, b, c, admits, reboot, assertWhole } = await three(t);
  const stolen = [a, b, c].map(({ paths }) => loadKeys(paths));
  const before = clusterKeys(a.keys.secret);
  const renewal = renew(a);
  await assert.rejects(renew(a), coded('HF-KEYS-005'));
  assert.deepEqual((await renewal).pending, []);
  const nodes = [a, b, await reboot(c)];
  await assertWhole(nodes);
  for (const node of nodes) {
    for (const keys of stolen) assert.ok(!(await admits(node, keys)), 'a former key is admitted');
    assert.notDeepEqual(ringOf(node).beatKeys[0], before.beatKey);
    assert.equal(ringOf(node).beatKeys[1], null);
    assert.equal(node.cluster.clusterId, before.clusterId);
  }
});

test('a renewal that loses a server locks nobody out, and can be repeated', async (t) => {
  const { a, b, c, reboot, assertWhole } = await three(t);
  // The second server is lost when the first one has listed the next keys, and before it has heard of them.
  const forget = ringOf(a).onChange(async () => {
    if (ringOf(a).state.members.some(({ keys }) => keys.length > 1)) await b.api.close();
  });
  await assert.rejects(renew(a), coded('HF-KEYS-003'));
  forget();
  const nodes = [await reboot(a), await reboot(b), c] as const;
  await assertWhole(nodes);
  assert.match((await c.keyService.status()).pending.join(), /a renewal has not finished/);
  assert.deepEqual((await renew(nodes[0])).pending, []);
  await assertWhole(nodes);
});

test('a server that crashes while it exchanges its key and certificate has the new pair', async (t) => {
  const { a, b, reboot } = await three(t);
  const files = keyFiles(b.paths);
  const crashes = [
    () => undefined,
    () => renameSync(files.newCert, files.cert),
    () => renameSync(files.newKey, files.key),
  ];
  let node = b;
  for (const crash of crashes) {
    const { next: key } = await node.keyService.prepare();
    const keys = [{ kind: 'server', name: 'b', addrs: [], key }] as const;
    const [cert = ''] = await signKeys({ ca: a.cluster.authority(), keys });
    writeFileSync(files.newCert, cert, { mode: 0o600 });
    node = await reboot(node, crash);
    assert.equal(node.keys.cert, cert);
  }
});

test('a server from a snapshot returns by the commands in the alerts', async (t) => {
  const { a, b, c, reboot, assertWhole } = await three(t);
  cpSync(b.paths.pki, `${b.paths.pki}.snapshot`, { recursive: true });
  await renew(a);
  const back = await reboot(b, () =>
    cpSync(`${b.paths.pki}.snapshot`, b.paths.pki, { recursive: true }),
  );
  await assert.rejects(a.keyService.admit('c', '0'.repeat(64)), coded('HF-KEYS-006'));
  for (const node of [a, back]) {
    await node.keyService.exchange.round();
    const [, name = '', key = ''] =
      /keys admit (\w+) (\w+)/.exec(node.keyTroubles[0]?.hint ?? '') ?? [];
    await node.keyService.admit(name, key);
  }
  await rounds(a, back);
  await assertWhole([a, back, c]);
  assert.deepEqual([...a.keyTroubles, ...back.keyTroubles], []);
  assert.deepEqual(ringOf(back).beatKeys, ringOf(a).beatKeys);
});

test('a token for a witness admits no server, and stays valid', async (t) => {
  const { a, join } = await three(t);
  const { token, joinLine } = await a.local.issueToken({ witness: true });
  assert.match(joinLine, /^holdfast-witness join /);
  await assert.rejects(join(token, 'd', '127.0.0.4'), coded('HF-KEYS-008'));
  const { request } = await makeRequest('w', 'witness');
  const { members = '' } = await a.cluster.admitWitness({ token, name: 'w', request, addrs: [] });
  assert.ok(members.includes(`server a ${ringOf(a).ownKey}\n`));
});

test('heartbeats return to the first secret as long as an older server is a member', async (t) => {
  const { a, b, c } = await three(t);
  await renew(a);
  const present = ringOf(a).beatKeys;
  const unknown = new HoldfastError('HF-API-003', { method: 'PUT', path: '/cluster/keys/state' });
  const older = t.mock.method(c.keyService.exchange, 'answer', () => Promise.reject(unknown));
  await rounds(b);
  assert.deepEqual(ringOf(a).beatKeys, [clusterKeys(c.keys.secret).beatKey, null]);
  await assert.rejects(renew(a), /c: it runs a version before 0\.4\.0/);
  // When its agent is updated again, it still has the renewed secret and the older holdfastd.
  assert.deepEqual(ringOf(c).beatKeysFor(false), ringOf(a).beatKeys);
  older.mock.restore();
  await rounds(c);
  assert.deepEqual(ringOf(a).beatKeys, present);
});
