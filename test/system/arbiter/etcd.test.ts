import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createServer, type Server } from 'node:http';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer as createRelay } from 'node:net';
import { pipeline } from 'node:stream';
import { text } from 'node:stream/consumers';
import { describe, it, type TestContext } from 'node:test';
import { EtcdRegister } from '../../../src/arbiter/etcd.ts';
import type { Register } from '../../../src/arbiter/register.ts';
import { checks, first, next } from '../../support/arbiter/contract.ts';
import { clusterId, EtcdWorld, noEtcd } from '../../support/arbiter/etcd-world.ts';
import { makeAuthority, writeKeyFiles } from '../../support/arbiter/witness-world.ts';
import { skip } from '../../support/lab/support.ts';

describe('a register in etcd', { skip: noEtcd }, () => {
  for (const { name, run } of checks) {
    it(name, async (t) => await run(await EtcdWorld.make(t)));
  }

  it('goes on to the next member', async (t) => {
    const world = await EtcdWorld.make(t);
    const away = 'http://127.0.0.1:1';
    const register = world.client({ endpoints: [away, world.endpoint] });
    assert.deepEqual(await register.swap('db', null, first), { outcome: 'won' });
    assert.deepEqual(await register.read('db'), { outcome: 'record', record: first });
    const both = await world.client({ endpoints: [away, 'http://127.0.0.1:2'] }).read('db');
    assert.ok(both.outcome === 'unreachable');
    assert.match(both.why, /127\.0\.0\.1:1: .*ECONNREFUSED.*; .*127\.0\.0\.1:2: .*ECONNREFUSED/);
  });

  it('gives up its connection when this server loses the address', async (t) => {
    const world = await EtcdWorld.make(t);
    let connections = 0;
    const relay = createRelay((near) => {
      connections += 1;
      const far = connect(Number(new URL(world.endpoint).port), '127.0.0.1');
      pipeline(near, far, near, () => undefined);
    }).listen(0, '127.0.0.1');
    t.after(() => relay.close());
    await once(relay, 'listening');
    const { port } = relay.address() as AddressInfo;
    const register = world.client({ endpoints: [`http://127.0.0.1:${port}`] });
    const counts = [];
    for (const lost of ['192.0.2.1', '192.0.2.1', '127.0.0.1']) {
      register.leaveAddress?.(lost);
      assert.deepEqual(await register.read('db'), { outcome: 'record', record: null });
      counts.push(connections);
    }
    assert.deepEqual(counts, [1, 1, 2]);
  });

  it('says that the JSON gateway is off', async (t) => {
    const world = await EtcdWorld.make(t);
    world.options = ['--enable-grpc-gateway=false'];
    await world.crash();
    const answer = await world.open(0).read('db');
    assert.ok(answer.outcome === 'unreachable');
    assert.match(answer.why, /JSON gateway is off: set enable-grpc-gateway: true/);
  });

  it('asks the next member what became of a swap, and that answer holds', async (t) => {
    const world = await EtcdWorld.make(t);
    const alone = world.open(0);
    assert.deepEqual(await alone.swap('db', null, first), { outcome: 'won' });
    // A server that carries out the request, but dies before it answers.
    const mute = await pretend(t, (path, body) => {
      const done = fetch(`${world.endpoint}${path}`, { method: 'POST', body });
      return done.then(() => null);
    });
    const to = next(first);
    const answer = await world
      .client({ endpoints: [mute.endpoint, world.endpoint] })
      .swap('db', first, to);
    assert.deepEqual(answer, { outcome: 'won' }, 'it was done when it was asked first');
    const lonely = await world.client({ endpoints: [mute.endpoint] }).swap('db', to, next(to));
    assert.equal(lonely.outcome, 'unknown');
    assert.deepEqual(await alone.read('db'), { outcome: 'record', record: next(to) });
  });

  it('takes no value for a record that it did not write', async (t) => {
    const world = await EtcdWorld.make(t);
    const register = world.open(0);
    const strange = [
      '',
      'x',
      '{}',
      JSON.stringify({ ...first, epoch: '1' }),
      JSON.stringify({ ...first, more: 1 }),
      ` ${JSON.stringify(first)}`,
      JSON.stringify({ epoch: 1, incarnation: 1, primary: 0, inSync: [0], leaseMs: 1500 }),
    ];
    for (const value of strange) {
      await world.put(`/holdfast/${clusterId}/db`, value);
      for (const ask of [() => register.read('db'), () => register.swap('db', null, first)]) {
        const answer = await ask();
        assert.ok(answer.outcome === 'unreachable', `${value}: ${JSON.stringify(answer)}`);
        assert.match(answer.why, /not the record of a mirror/);
      }
    }
    await world.put(`/holdfast/${clusterId}/db`, JSON.stringify(first));
    assert.deepEqual(await register.swap('db', first, next(first)), { outcome: 'won' });
  });

  it('shows its certificate and checks that of etcd', async (t) => {
    const ours = await makeAuthority('aaaaaaaaaaaaaaaa');
    const strangers = await makeAuthority('bbbbbbbbbbbbbbbb');
    const made: { caFile: string; certFile: string; keyFile: string }[] = [];
    for (const [index, authority] of [ours, strangers].entries()) {
      const folder = `${(await folderOf(t)).path}/${index}`;
      const files = await writeKeyFiles(folder, authority, 'etcd', 'node');
      made.push({ caFile: files.caCert, certFile: files.cert, keyFile: files.key });
    }
    const [good, bad] = made;
    assert.ok(good !== undefined && bad !== undefined);
    const world = await EtcdWorld.make(t, () => good);
    assert.deepEqual(await world.open(0).swap('db', null, first), { outcome: 'won' });
    const wrongs = [
      { caFile: bad.caFile },
      { certFile: bad.certFile, keyFile: bad.keyFile },
      { certFile: null, keyFile: null },
      { caFile: '/nonexistent/ca.pem' },
    ];
    for (const wrong of wrongs) {
      const answer = await world.client(wrong).read('db');
      assert.equal(answer.outcome, 'unreachable', JSON.stringify(wrong));
    }
  });

  it('trusts the authorities of the system, wherever that keeps them, and no others', {
    skip,
  }, async (t) => {
    const files = selfSigned((await folderOf(t)).path, 'serverAuth,clientAuth');
    const world = await EtcdWorld.make(t, () => files);
    assert.equal((await world.client({ caFile: null }).read('db')).outcome, 'unreachable');
    const config = { ...files, caFile: null, endpoints: [world.endpoint], prefix: '/' };
    const program = `import('${new URL('../../../src/arbiter/etcd.js', import.meta.url).href}').then(async ({ EtcdRegister }) => {
      const register = new EtcdRegister(${JSON.stringify({ config, clusterId, timeLimitMs: 20_000 })});
      console.log((await register.read('db')).outcome);
      await register.close();
    })`;
    for (const bundle of [
      'ssl/certs/ca-certificates.crt',
      'ssl/ca-bundle.pem',
      'pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
    ]) {
      const script = `mount -t tmpfs none /etc && install -D ${files.caFile} /etc/${bundle} && exec env -i "$@"`;
      const said = execFileSync('unshare', [
        '-m',
        'sh',
        '-c',
        script,
        'sh',
        process.execPath,
        '-e',
        program,
      ]);
      assert.equal(String(said), 'record\n', bundle);
    }
  });

  it('names the usage that the gateway misses in the certificate of etcd', async (t) => {
    const server = selfSigned((await folderOf(t)).path, 'serverAuth');
    const client = selfSigned((await folderOf(t)).path, 'clientAuth');
    const world = await EtcdWorld.make(t, () => ({ ...server, caFile: client.caFile }));
    const answer = await world.client({ ...client, caFile: server.caFile }).read('db');
    assert.match(JSON.stringify(answer), /usage clientAuth/);
  });

  it('says that users and roles are not supported', async (t) => {
    const files = selfSigned((await folderOf(t)).path, 'serverAuth,clientAuth');
    const world = await EtcdWorld.make(t, () => files);
    const curl = [
      '-sSf',
      '--cacert',
      files.caFile,
      '--cert',
      files.certFile,
      '--key',
      files.keyFile,
    ];
    for (const [path, body] of Object.entries({
      'user/add': { name: 'root', password: 'secret' },
      'role/add': { name: 'root' },
      'user/grant': { user: 'root', role: 'root' },
      enable: {},
    })) {
      execFileSync('curl', [
        ...curl,
        '-d',
        JSON.stringify(body),
        `${world.endpoint}/v3/auth/${path}`,
      ]);
    }
    assert.match(JSON.stringify(await world.open(0).read('db')), /has users and roles/);
  });
});

function selfSigned(folder: string, usages: string) {
  const [certFile, keyFile] = [`${folder}/cert.pem`, `${folder}/key.pem`];
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=etcd';
  const extensions = `-addext subjectAltName=IP:127.0.0.1 -addext extendedKeyUsage=${usages}`;
  execFileSync(
    'openssl',
    `${request} ${extensions} -out ${certFile} -keyout ${keyFile}`.split(' '),
    { stdio: 'pipe' },
  );
  return { caFile: certFile, certFile, keyFile };
}

async function folderOf(t: TestContext): Promise<{ readonly path: string }> {
  const { mkdtemp, rm } = await import('node:fs/promises');
  const path = await mkdtemp('/tmp/holdfast-etcd-keys-');
  t.after(() => rm(path, { recursive: true }));
  return { path };
}

/** Null if the connection ends without an answer. */
type Said = { readonly status: number; readonly body: string } | null;

/** Starts a server that gives the answers of the test in place of etcd. */
async function pretend(
  t: TestContext,
  answer: (path: string, body: string) => Said | Promise<Said>,
): Promise<{ readonly register: Register; readonly server: Server; readonly endpoint: string }> {
  const server = createServer((incoming, outgoing) => {
    void text(incoming).then(async (body) => {
      const said = await answer(incoming.url ?? '', body);
      if (said === null) incoming.socket.destroy();
      else outgoing.writeHead(said.status).end(said.body);
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const files = { caFile: null, certFile: null, keyFile: null };
  const register = new EtcdRegister({
    config: { type: 'etcd', endpoints: [endpoint], prefix: '/', ...files },
    clusterId,
    timeLimitMs: 5000,
  });
  t.after(async () => {
    await register.close();
    server.closeAllConnections();
    server.close();
  });
  return { register, server, endpoint };
}

describe('what etcd may answer', () => {
  const header = '"header":{"cluster_id":"1","revision":"2"}';
  const cases: readonly (readonly [string, number, string, string])[] = [
    ['a server error after which the change may come', 503, '{"message":"timed out"}', 'unknown'],
    ['no leader', 500, '', 'unknown'],
    ['not allowed', 403, '{"message":"permission denied"}', 'unreachable'],
    ['not that API', 404, 'Not Found', 'unreachable'],
    ['no JSON', 200, '<html>', 'unknown'],
    ['another form', 200, '{"succeeded":"yes"}', 'unknown'],
    ['of a proxy, say', 200, '{}', 'unknown'],
    ['far too much', 200, `"${'x'.repeat(100_000)}"`, 'unknown'],
    ['a transaction that failed on an empty key', 200, `{${header},"responses":[{}]}`, 'lost'],
  ];
  for (const [name, status, body, outcome] of cases) {
    it(`${name}: ${outcome}`, async (t) => {
      const { register } = await pretend(t, () => ({ status, body }));
      const answer = await register.swap('db', first, next(first));
      assert.equal(answer.outcome, outcome, JSON.stringify(answer));
      if (outcome !== 'lost') assert.equal((await register.read('db')).outcome, 'unreachable');
    });
  }

  it('a connection that ends without an answer: unknown, as the question has left', async (t) => {
    const { register } = await pretend(t, () => null);
    assert.equal((await register.swap('db', first, next(first))).outcome, 'unknown');
  });

  it('nobody listens: unreachable, as nothing has left', async (t) => {
    const { register, server } = await pretend(t, () => ({ status: 200, body: '{}' }));
    server.close();
    await once(server, 'close');
    assert.equal((await register.swap('db', first, next(first))).outcome, 'unreachable');
  });
});
