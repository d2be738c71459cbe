/** Tests the certificate that may only read: what the API allows it, and that every other port refuses it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { copyFileSync, existsSync, readFileSync, statSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { after, before, describe, test } from 'node:test';
import { personHeader, roleHeader } from '../../../../src/contract/caller-headers.ts';
import { specialRoutes } from '../../../../src/api/openapi.ts';
import { openPeers } from '../../../../src/cluster/transport/peer-links.ts';
import { ConsoleStore, StateSchema } from '../../../../src/cluster/users/store.ts';
import {
  clusterKeys,
  keyFiles,
  makeRequest,
  signRequest,
} from '../../../../src/cluster/certificates/pki.ts';
import { forwardedHeader } from '../../../../src/api/proxy.ts';
import { readerPaths } from '../../../../src/cluster/certificates/readers.ts';
import { witnessJoin } from '../../../../src/cluster/membership/witness-join.ts';
import { WitnessRegister } from '../../../../src/arbiter/witness.ts';
import { startWitness } from '../../../support/arbiter/witness-world.ts';
import { cli } from '../../../support/cli/fake.ts';
import { read } from '../../../support/house/source.ts';
import {
  cannotRun,
  Engine,
  endWorld,
  makeWorld,
  until,
} from '../../../support/native/replica-engine.ts';
import { freePort, tableOf, TestCluster, type TestNode } from '../../../support/api/fixture.ts';

/** Connections stay open, as those of Prometheus do. */
const agent = new Agent({ keepAlive: true });
let cluster: TestCluster;
let a: TestNode;
let b: TestNode;
let folder: string;
let files: { readonly caCert: string; readonly cert: string; readonly key: string };
let tls: { readonly ca: string; readonly cert: string; readonly key: string };

const reader = (node: TestNode, ...words: readonly string[]) =>
  cli(node.local, ['cluster', 'reader', ...words]);

before(async () => {
  cluster = await TestCluster.make(['a', 'b']);
  [a, b] = [cluster.node(0), cluster.node(1)];
  // It has the name of a node, which must not make it one.
  folder = join(cluster.root().state, 'reader');
  const { code, err } = await reader(a, 'add', 'b', '--out', folder);
  assert.equal(code, 0, err);
  files = {
    caCert: join(folder, 'ca.crt'),
    cert: join(folder, 'reader.crt'),
    key: join(folder, 'reader.key'),
  };
  const text = (file: string): string => readFileSync(file, 'utf8');
  tls = { ca: text(files.caCert), cert: text(files.cert), key: text(files.key) };
});
after(() => cluster.close());

/** Sends a request as the reader, and returns the status. The headers claim everything that a node could claim. */
function ask(node: TestNode, method: string, path: string, identity = tls): Promise<number> {
  const headers = { [roleHeader]: 'admin', [personHeader]: 'root', [forwardedHeader]: 'a' };
  const options = { host: node.addr, port: cluster.port, method, path, headers, agent };
  return new Promise((resolve, reject) => {
    request({ ...options, ...identity }, (answer) => {
      answer.resume().once('end', () => resolve(answer.statusCode ?? 0));
    })
      .on('error', reject)
      .end();
  });
}

describe('a reader', () => {
  test('has a private key that nobody else can read, and is known on all servers', async () => {
    assert.equal(statSync(files.key).mode & 0o777, 0o600);
    for (const node of [a, b]) {
      assert.match((await reader(node, 'list')).out, /^b +\S+/m);
      assert.equal(await ask(node, 'GET', '/metrics'), 200);
    }
  });

  test('can use the routes in the manual, and no others', async () => {
    const routes = [...tableOf(b), ...specialRoutes].filter(
      (one) => one.open !== true && one.console !== true,
    );
    const allowed: string[] = [];
    const audited = b.audit.query({ after: 0, limit: 1000, module: null }).length;
    for (const { method, path } of routes) {
      const status = await ask(b, method, `/api/v1${path.replace(/:\w+/g, 'web')}`);
      if (status === 200) allowed.push(`${method} ${path}`);
      else assert.equal(status, 403, `${method} ${path}`);
    }
    assert.deepEqual(new Set(allowed), new Set([...readerPaths].map((path) => `GET ${path}`)));
    assert.equal(await ask(b, 'GET', '/api/v1/nodes/a/status'), 403);
    assert.equal(await ask(b, 'GET', '/api/v1/nodes/b/cluster/config'), 403);
    assert.deepEqual([...a.agent.calls, ...b.agent.calls], []);
    assert.equal(b.audit.query({ after: 0, limit: 1000, module: null }).length, audited);
    const manual = read('docs/operate/prometheus.md');
    for (const path of readerPaths)
      assert.ok(manual.includes(`\`${path.replace(':module', 'MODULE')}\``), path);
  });

  test('is a stranger to a server that does not know its certificate, as an older one', async () => {
    const { key, request: signed } = await makeRequest('b', 'reader');
    const cert = await signRequest(a.cluster.authority(), signed, 'b', [], 'reader');
    assert.equal(await ask(a, 'GET', '/metrics', { ...tls, cert, key }), 401);
  });

  test('is refused by the peer channel', async (t) => {
    const port = await freePort();
    const peers = [{ id: 1, name: 'b', addrs: [] }];
    const channel = await openPeers({
      keys: a.keys,
      peers,
      port,
      listenAddr: a.addr,
      signature: () => '',
    });
    t.after(() => channel.close());
    const socket = connect({ host: a.addr, port, ...tls, ALPNProtocols: ['holdfast-peer/1'] });
    let received = '';
    socket.on('error', () => undefined).on('data', (bytes) => (received += String(bytes)));
    await new Promise((resolve) => socket.once('close', resolve));
    assert.equal(received, '');
    assert.equal(channel.stats()['incoming'], 0);
  });

  test('is refused by the witness', async (t) => {
    const state = cluster.root().witness;
    const { token } = a.cluster.issueToken();
    const clusterId = await witnessJoin({
      addr: `${a.addr}:${cluster.port}`,
      token,
      name: 'w',
      state,
    });
    const { child, port } = await startWitness(state);
    t.after(() => (child.kill('SIGTERM'), once(child, 'exit')));
    const isAnswered = async (own: typeof files): Promise<boolean> => {
      const options = { name: 'w', addr: '127.0.0.1', port, clusterId, timeLimitMs: 20_000 };
      const register = new WitnessRegister({ ...options, keyFiles: own });
      const { outcome } = await register.read('db');
      await register.close();
      return outcome !== 'unreachable';
    };
    assert.deepEqual([await isAnswered(keyFiles(a.paths)), await isAnswered(files)], [true, false]);
  });

  for (const role of ['prim', 'second']) {
    test(`is refused by the replication engine as ${role}`, { skip: cannotRun }, async (t) => {
      const world = await makeWorld();
      t.after(() => endWorld(world));
      const own = keyFiles(a.paths);
      for (const [from, to] of [
        [own.caCert, 'ca'],
        [own.cert, 'cert'],
        [own.key, 'key'],
      ] as const) {
        copyFileSync(from, join(world.folder, `${to}.pem`));
      }
      const [prim, second] = [await Engine.start(world, 'a'), await Engine.start(world, 'b')];
      const asReader = { cert: files.cert, key: files.key };
      await second.open({ role: 'second', ...(role === 'second' ? asReader : {}) });
      await prim.open({ role: 'prim', ...(role === 'prim' ? asReader : {}) });
      const count = async (name: string) => Number((await prim.request('status'))[name]);
      await until('a connection has failed', async () => (await count('failed_connects')) > 0);
      assert.equal(await count('connects'), 0);
    });
  }

  test('is not issued twice, without the key of the CA, under a bad name, or over other files', async () => {
    const out = join(folder, 'other');
    assert.match((await reader(a, 'add', 'b', '--out', out)).err, /HF-CLUSTER-041/);
    assert.match((await reader(b, 'add', 'c', '--out', out)).err, /HF-CLUSTER-010/);
    assert.match((await reader(a, 'add', 'c d', '--out', out)).err, /HF-CLUSTER-040/);
    assert.ok(!existsSync(join(out, 'reader.key')));
    assert.match((await reader(a, 'add', 'c', '--out', folder)).err, /HF-CLUSTER-044/);
    assert.match((await reader(a, 'remove', 'c')).err, /HF-CLUSTER-042/);
  });

  test('is withdrawn on all servers from any of them, and an old state does not bring it back', async () => {
    const former = a.people.store.state;
    assert.equal(await ask(a, 'GET', '/metrics'), 200);
    assert.equal((await reader(b, 'remove', 'b')).code, 0);
    const { readers: _readers, ...ofOlderVersion } = former;
    await a.people.store.take(StateSchema.parse(ofOlderVersion));
    await a.people.store.take(former);
    for (const node of [a, b]) assert.equal(await ask(node, 'GET', '/metrics'), 401);
    assert.equal((await reader(a, 'list', '--json')).out.trim(), '[]');
    const stored = await ConsoleStore.open(a.paths.state, clusterKeys(a.keys.secret).clusterId);
    assert.deepEqual(
      stored.state.readers.map(({ isWithdrawn }) => isWithdrawn),
      [true],
    );
  });
});
