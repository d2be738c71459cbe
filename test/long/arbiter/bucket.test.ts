/** Tests the register in a bucket with real stores. A proxy adds the habits of other stores. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, beforeEach, describe, test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { raceForBucket } from '../../../src/arbiter/bucket-race.ts';
import type { AgentClient } from '../../../src/client/client.ts';
import { raceEverywhere } from '../../../src/cluster/membership/bucket-race.ts';
import { BucketStore, ifUnchanged } from '../../../src/arbiter/bucket-store.ts';
import { testBucket } from '../../../src/arbiter/bucket-test.ts';
import type { HttpAnswer } from '../../../src/system/http-client.ts';
import { systemNames } from '../../../src/system/names.ts';
import { BucketWorld } from '../../support/arbiter/bucket-world.ts';
import { checks, first, next } from '../../support/arbiter/contract.ts';
import {
  type Behaviour,
  faults,
  healthy,
  onWrites,
  refusal,
  startProxy,
} from '../../support/arbiter/store-proxy.ts';
import { bucketName, credentials, keyId, noStores } from '../../support/arbiter/stores.ts';
import { freePort } from '../../support/ports.ts';

const won = { outcome: 'won' };
const soon = (): number => performance.now() + 20_000;

/** Matches the outcome of an answer or a test, followed by its reason. */
async function says(asked: Promise<{ outcome: string; why?: string }>, wanted: RegExp) {
  const { outcome, why = '' } = await asked;
  assert.match(`${outcome}: ${why}`, wanted);
}

const adding =
  (more: HttpAnswer['headers']): Behaviour =>
  async ({ pass }) => {
    const answer = await pass();
    return { ...answer, headers: { ...answer.headers, ...more } };
  };

const ignoring = (header: string): Behaviour =>
  onWrites(({ headers, pass }) => (header in headers ? pass({}) : pass()));

/** Checks the condition and writes, but not in one step. */
const racy = onWrites(async ({ headers, pass }) => {
  const { etag } = (await pass({}, 'GET')).headers;
  if (etag !== headers['if-match']) return refusal(412, 'PreconditionFailed');
  return delay(500).then(() => pass({}));
});

function caching(): Behaviour {
  const kept = new Map<string, HttpAnswer>();
  return async ({ method, path, pass }) => {
    if (method !== 'GET') return pass();
    const answer = kept.get(path) ?? (await pass());
    if (answer.status === 200) kept.set(path, answer);
    return answer;
  };
}

const withoutListing: Behaviour = async ({ pass }) => {
  const answer = await pass();
  return answer.status === 404 ? refusal(403, 'AccessDenied') : answer;
};

const moved: Behaviour = () =>
  refusal(301, 'PermanentRedirect', { 'x-amz-bucket-region': 'eu-west-1' });

describe('a bucket of MinIO', { skip: noStores }, () => {
  const world = new BucketWorld('minio');
  before(() => world.up());
  beforeEach(() => world.nextCluster());
  after(() => world.end());

  async function proxied(t: TestContext, behaviour = healthy) {
    const port = await freePort();
    const access = world.access({ url: `http://127.0.0.1:${port}/${bucketName}` });
    const proxy = { behaviour, access, open: () => world.open(0, 20_000, access) };
    const server = await startProxy('127.0.0.1', port, world.origin, (one) => proxy.behaviour(one));
    t.after(() => server.close().closeAllConnections());
    return proxy;
  }

  for (const { name, run } of checks) test(name, () => run(world));

  test('passes the tests of several servers at once', async () => {
    const keys = [undefined, '.test-0', '.test-1'];
    await Promise.all(keys.map((key) => says(testBucket(world.access(), key), /^passed/)));
  });

  test('keeps clusters and prefixes apart', async () => {
    const below = world.access({ url: `${world.origin}/${bucketName}/a/b.c` });
    for (const [primary, more] of [{}, below, { clusterId: 'another' }].entries()) {
      const register = world.open(primary, 20_000, more);
      assert.deepEqual(await register.swap('db', null, { ...first, primary }), won);
    }
  });

  test('a deleted record cannot be replaced, and a foreign one is never empty', async () => {
    const [register, store] = [world.open(0), new BucketStore(world.access())];
    const create = (key: string, text: string) =>
      store.put(key, text, ifUnchanged(null, 'quoted'), soon());
    assert.deepEqual(await register.swap('db', null, first), won);
    await create('copy', (await store.get('db', soon()))?.text ?? '');
    await create('junk', '{}');
    await store.delete('db', soon());
    assert.deepEqual(await register.swap('db', first, next(first)), {
      outcome: 'lost',
      record: null,
    });
    await says(register.read('copy'), /^unreachable: .*another cluster or module/);
    await says(register.swap('junk', null, first), /^unreachable: the record is damaged/);
  });

  test('only NoSuchKey means that the register is empty', async (t) => {
    const proxy = await proxied(t);
    const cases: [Behaviour, RegExp][] = [
      [
        () => ({ status: 404, headers: {}, text: 'Not found' }),
        /^unreachable: .*not an answer of S3/,
      ],
      [() => ({ status: 200, headers: {}, text: 'Log in' }), /^unreachable: .*not an answer of S3/],
      [withoutListing, /^unreachable: .*s3:ListBucket/],
      [moved, /^unreachable: .*in the region eu-west-1/],
      [adding({ age: '3' }), /^unreachable: a cache/],
    ];
    for (const [behaviour, wanted] of cases) {
      proxy.behaviour = behaviour;
      await says(proxy.open().read('db'), wanted);
    }
    const missing = world.access({ url: `${world.origin}/missing` });
    await says(world.open(0, 20_000, missing).read('db'), /^unreachable: .*create the bucket/);
  });

  test('says what it knows about a write that has gone wrong', async (t) => {
    const proxy = await proxied(t);
    const register = proxy.open();
    assert.equal(await register.inspect(), null);
    const collisions = [409, 429].map((status) => refusal(status, 'Busy'));
    const cases: [Behaviour, RegExp][] = [
      [faults['loses answers'], /^unknown/],
      [faults['fails after writing'], /^unknown/],
      [onWrites(() => ({ status: 200, headers: {}, text: '' })), /^unknown/],
      [onWrites(faults['denies access']), /^unreachable/],
      [faults['repeats writes'], /^won/],
      [onWrites(({ pass }) => collisions.pop() ?? pass()), /^won/],
    ];
    for (const [at, [behaviour, wanted]] of cases.entries()) {
      proxy.behaviour = behaviour;
      await says(register.swap(`db${at}`, null, first), wanted);
      proxy.behaviour = healthy;
      assert.deepEqual(await register.swap(`db${at}`, null, first), won);
    }
    proxy.behaviour = onWrites(() => new Promise(() => null));
    await says(world.open(0, 2000, proxy.access).swap('db', null, first), /^unknown: no answer/);
  });

  test('a single server error spoils no read', async (t) => {
    const errors = [refusal(500, 'InternalError')];
    const proxy = await proxied(t, ({ pass }) => errors.pop() ?? pass());
    await says(proxy.open().read('db'), /^record/);
  });

  test('a single server error spoils no test', async (t) => {
    for (const failing of [1, 9, 10]) {
      let count = 0;
      const once = onWrites(({ pass }) =>
        ++count === failing ? refusal(503, 'SlowDown') : pass(),
      );
      await world.nextCluster();
      await says(testBucket((await proxied(t, once)).access, '.test-0'), /^passed/);
    }
  });

  test('only a race of two servers shows gateways that each have a lock of their own', async (t) => {
    const gateway = (): Behaviour => {
      let lock: Promise<unknown> = Promise.resolve();
      return onWrites((exchange) => {
        const isNew = exchange.headers['if-match'] === undefined;
        const answer = lock.then(() => (isNew ? exchange.pass() : racy(exchange)));
        lock = answer.catch(() => null);
        return answer;
      });
    };
    const race = async (behaviours: readonly Behaviour[]) => {
      const proxies = await Promise.all(behaviours.map((one) => proxied(t, one)));
      const [own, other] = proxies.map(({ access }) => access);
      assert.ok(own !== undefined && other !== undefined);
      await says(testBucket(own), /^passed/);
      const ask = ({ json }: { json: { id: string } }) => raceForBucket(other, json.id);
      const agent = {
        node: 's1',
        raceForArbiter: (_: string, id: string) => raceForBucket(own, id),
      };
      const others = [
        { name: 's2', client: { ask } as unknown as AgentClient },
        { name: 's3', client: null },
      ];
      const warnings = await raceEverywhere({ xml: '', url: own.config.url, agent, others });
      return warnings.map(({ code }) => code);
    };
    await assert.rejects(race([gateway(), gateway()]), { code: 'HF-BUCKET-001' });
    const slow = gateway();
    assert.deepEqual(await race([slow, slow]), ['HF-BUCKET-006', 'HF-BUCKET-008']);
    assert.ok(
      (await race([adding({ 'x-amz-version-id': '1' }), healthy])).includes('HF-BUCKET-007'),
    );
  });

  test('a write that arrives late fails', async (t) => {
    const proxy = await proxied(t);
    const [slow, other] = [proxy.open(), world.open(1)];
    assert.deepEqual(await slow.swap('db', null, first), won);
    const record = next(first, { primary: 1 });
    proxy.behaviour = onWrites(({ pass }) => other.swap('db', first, record).then(() => pass()));
    assert.deepEqual(await slow.swap('db', first, next(first)), { outcome: 'lost', record });
  });

  const unfit: [string, Behaviour, RegExp][] = [
    ['ignores If-Match', ignoring('if-match'), /^unsafe/],
    ['ignores If-None-Match', ignoring('if-none-match'), /^unsafe/],
    ['fails only in a race', racy, /^unsafe: \d of 4 competing/],
    ['has a silent cache', caching(), /^unsafe: a read/],
    ['hides missing objects', withoutListing, /^failed: .*s3:ListBucket/],
    ['is read-only', onWrites(faults['denies access']), /^failed: .*s3:PutObject/],
    [
      'knows no conditions',
      onWrites(() => refusal(501, 'NotImplemented')),
      /^failed: .*not support/,
    ],
    ['refuses every condition', onWrites(() => refusal(412, '')), /^failed: it refuses/],
    ['lets objects expire', adding({ 'x-amz-expiration': 'rule-id="a"' }), /^failed: a lifecycle/],
    ['is replicated', adding({ 'x-amz-replication-status': 'PENDING' }), /^failed: a replication/],
    ['merely loses answers', faults['loses answers'], /^failed/],
  ];
  for (const [name, behaviour, wanted] of unfit) {
    test(`refuses a store that ${name}`, async (t) => {
      await says(testBucket(world.access(), '.test-0'), /^passed/);
      const { access } = await proxied(t, behaviour);
      for (const key of [undefined, '.test-0']) await says(testBucket(access, key), wanted);
    });
  }

  test('works with a store that rejects quoted tags', async (t) => {
    const proxy = await proxied(t, ({ headers, pass }) =>
      headers['if-match']?.includes('"') ? refusal(412, 'PreconditionFailed') : pass(),
    );
    assert.deepEqual(await proxy.open().swap('db', null, first), won);
    assert.deepEqual(await proxy.open().swap('db', first, next(first)), won);
  });

  test('works with a store that allows one write a second', async (t) => {
    const lastMs = new Map<string, number>();
    const limited = onWrites(({ path, pass }) => {
      if (performance.now() - (lastMs.get(path) ?? -Infinity) < 1000)
        return refusal(429, 'SlowDown');
      lastMs.set(path, performance.now());
      return pass();
    });
    const register = (await proxied(t, limited)).open();
    assert.deepEqual(await register.swap('db', null, first), won);
    assert.deepEqual(await register.swap('db', first, next(first)), won);
  });

  test('a store that turns bad is distrusted until an operator says otherwise', async (t) => {
    const proxy = await proxied(t);
    const register = proxy.open();
    assert.deepEqual(await register.swap('db', null, first), won);
    proxy.behaviour = faults['ignores conditions'];
    await says(register.trust.renew(), /^unsafe/);
    proxy.behaviour = healthy;
    for (const one of [register, proxy.open()]) {
      assert.match((await one.inspect()) ?? 'passed', /no longer trusted/);
      await says(one.swap('db', first, next(first)), /^unreachable: .*no longer trusted/);
      await says(one.read('db'), /^unreachable/);
    }
    await says(register.trust.renew(), /^passed/);
    assert.deepEqual(await proxy.open().swap('db', first, next(first)), won);
  });

  test('a lasting fault is not tested again and again, but delays no swap', async (t) => {
    const proxy = await proxied(t, adding({ 'x-amz-expiration': 'rule-id="a"' }));
    const register = proxy.open();
    for (let count = 0; count < 3; count += 1) await register.inspect();
    proxy.behaviour = healthy;
    assert.match((await register.inspect()) ?? 'tested', /lifecycle/);
    assert.deepEqual(await register.swap('db', null, first), won);
    assert.equal(await register.inspect(), null);
  });

  test('uses new credentials at once, and survives a wrong clock', async (t) => {
    let secret = `${keyId} not-the-right-key`;
    const register = world.open(0, 20_000, { secret: () => secret });
    await says(register.read('db'), /^unreachable: HTTP 403 .*replace the credentials$/);
    secret = credentials;
    for (const hours of [-30, 2, 0]) {
      t.mock.method(Date, 'now', () => new Date().getTime() + hours * 3_600_000);
      assert.deepEqual(await register.swap(`db${hours}`, null, first), won);
    }
  });
});

test('a private authority, a region and a virtual host', { skip: noStores }, async (t) => {
  const world = new BucketWorld('minio');
  t.after(() => world.end());
  const cwd = join(world.folder, 'certs');
  mkdirSync(cwd);
  const host = `${bucketName}.store.test`;
  const words = `req -x509 -newkey rsa:2048 -nodes -subj /CN=store -keyout private.key -out public.crt`;
  const names = ['-addext', `subjectAltName=IP:127.0.0.1,DNS:${host}`];
  execFileSync('openssl', [...words.split(' '), ...names], { cwd, stdio: 'ignore' });
  t.mock.method(systemNames, 'find', async () => ['127.0.0.1']);
  world.variables = ['MINIO_DOMAIN=store.test', 'MINIO_SITE_REGION=eu-test-1'];
  world.settings = { caFile: join(cwd, 'public.crt'), region: 'eu-test-1' };
  await world.up();
  const hosted = world.access({ url: `https://${host}:${world.port}` });
  assert.deepEqual(await world.open(0, 20_000, hosted).swap('db', null, first), won);
  assert.deepEqual(await world.open(1).read('db'), { outcome: 'record', record: first });
  await says(testBucket(world.access({ caFile: null })), /^failed: .*certificate/);
  await says(testBucket(world.access({ url: `https://other.test:${world.port}` })), /altnames/);
  await says(testBucket(world.access({ region: 'us-east-1' })), /^failed: .*region="eu-test-1"/);
});

test('rclone is refused, also by a server that has missed the set-up', {
  skip: noStores,
}, async (t) => {
  const world = new BucketWorld('rclone');
  t.after(() => world.end());
  await world.up();
  await says(testBucket(world.access()), /^unsafe/);
  await says(world.open(0).swap('db', null, first), /^unreachable: .*no longer trusted/);
});
