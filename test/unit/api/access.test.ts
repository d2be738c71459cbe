/** Who may do what, and who has done it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { request as requestTls, type RequestOptions as TlsOptions } from 'node:https';
import { dirname } from 'node:path';
import { after, before, beforeEach, describe, test } from 'node:test';
import type { AuditRecord } from '../../../src/contract/answers/audit.ts';
import { identityOf, tlsIdentity } from '../../../src/cluster/transport/dial.ts';
import { specialRoutes } from '../../../src/api/openapi.ts';
import { mayDo, type Role, roles } from '../../../src/api/route.ts';
import { tableOf, TestCluster, type TestNode } from '../../support/api/fixture.ts';

let cluster: TestCluster;
let a: TestNode;
let b: TestNode;
before(async () => {
  cluster = await TestCluster.make(['a', 'b']);
  [a, b] = [cluster.node(0), cluster.node(1)];
});
after(() => cluster.close());
beforeEach(() => {
  cluster.maxRole = 'admin';
  for (const { agent } of cluster.nodes) agent.calls.length = 0;
});

interface Answer {
  readonly status: number;
  /** The code of the error, or an empty string. */
  readonly code: string;
}

type Headers = Readonly<Record<string, string>>;

/** Returns the headers with which the console's process asks on behalf of somebody. */
function as(role: Role | null, person = 'Jörg'): Headers {
  if (role === null) return {};
  return {
    'holdfast-person': encodeURIComponent(person),
    'holdfast-role': role,
    'holdfast-from': '192.0.2.7',
  };
}

async function ask(
  target: TlsOptions,
  [method, path]: readonly [string, string],
  headers: Headers,
  body: unknown = {},
): Promise<Answer> {
  const json = method === 'GET' ? undefined : JSON.stringify(body);
  const type: Record<string, string> = {};
  if (json !== undefined) {
    type['content-type'] = 'application/json';
    type['content-length'] = String(Buffer.byteLength(json));
  }
  const options = { ...target, method, path, headers: { ...type, ...headers }, agent: false };
  const outgoing = target.port === undefined ? request(options) : requestTls(options);
  outgoing.end(json);
  const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
  const { statusCode: status = 0 } = answer;
  let text = '';
  // The answer of a stream has no end.
  if (status >= 400) for await (const chunk of answer) text += String(chunk);
  outgoing.destroy();
  const isCoded = text.startsWith('{"error"');
  const code = isCoded ? (JSON.parse(text) as { error: { code: string } }).error.code : '';
  return { status, code };
}

const inConsole = (...what: [readonly [string, string], Headers, unknown?]): Promise<Answer> =>
  ask({ socketPath: a.paths.consoleSocket }, ...what);

interface Entry {
  readonly method: string;
  readonly path: string;
  readonly role: Role;
  readonly console: boolean;
}

/** Returns everything below /api/v1, with the role that it declares. */
function entries(): readonly Entry[] {
  const table = [...tableOf(a), ...specialRoutes].map(
    ({ method, path, role = 'admin', console = false }) => ({
      method,
      path: path.replace(':module', 'web').replace(/:\w+/g, '1'),
      role,
      console,
    }),
  );
  return table;
}

describe('the socket of the console', () => {
  test('can be used by one account only', () => {
    const { consoleSocket } = a.paths;
    assert.equal(statSync(consoleSocket).mode & 0o777, 0o600);
    assert.equal(statSync(dirname(consoleSocket)).mode & 0o777, 0o710);
  });

  test('answers each role with what the routes declare for it, and nobody with nothing', async () => {
    const others = ['/metrics', '/var/modules/web/ready.txt'].map((path) => ({
      method: 'GET',
      path,
      role: 'monitor' as const,
      console: false,
    }));
    const own = entries().map((entry) => ({ ...entry, path: `/api/v1${entry.path}` }));
    for (const { method, path, role, console } of [...own, ...others]) {
      for (const asking of [null, ...roles]) {
        const { status, code } = await inConsole([method, path], as(asking));
        const isAllowed = console ? asking === null : asking !== null && mayDo(asking, role);
        const wanted = isAllowed ? 'allowed' : 'refused';
        const refusal = console ? 'HF-API-003' : 'HF-API-014';
        const got = code === refusal ? 'refused' : 'allowed';
        assert.equal(got, wanted, `${method} ${path} as ${asking}: ${status} ${code}`);
      }
    }
  });

  test('asks more of orders that discard data', async () => {
    for (const [verb, body, least] of [
      ['prim', { alone: true }, 'control'],
      ['prim', { force: true }, 'admin'],
      ['second', { way: 'plain' }, 'control'],
      ['second', { way: 'fullsync' }, 'admin'],
      ['second', { way: 'discard' }, 'admin'],
    ] as const) {
      for (const node of ['', '/nodes/b']) {
        for (const role of roles) {
          const order = ['POST', `/api/v1${node}/modules/web/${verb}`] as const;
          const { status } = await inConsole(order, as(role), body);
          const wanted = mayDo(role, least) ? 200 : 403;
          assert.equal(status, wanted, `${node} ${verb} ${JSON.stringify(body)} as ${role}`);
        }
      }
    }
    const calls = [...a.agent.calls, ...b.agent.calls].map(([name]) => name);
    assert.equal(calls.length, 2 * (2 + 1 + 2 + 1 + 1));
  });

  test('gives nobody more than maxrole', async () => {
    const order = ['POST', '/api/v1/shutdown'] as const;
    cluster.maxRole = 'control';
    assert.equal((await inConsole(order, as('admin'))).code, 'HF-API-014');
    assert.equal((await inConsole(['POST', '/api/v1/modules/web/stop'], as('admin'))).status, 200);
    cluster.maxRole = 'monitor';
    assert.equal((await inConsole(['POST', '/api/v1/modules/web/stop'], as('admin'))).status, 403);
    assert.equal((await ask({ socketPath: a.paths.agentSocket }, order, {})).status, 200);
  });

  test('refuses names and roles that it cannot read', async () => {
    const order = ['GET', '/api/v1/status'] as const;
    const good = as('admin');
    assert.equal((await inConsole(order, good)).status, 200);
    for (const bad of [
      { 'holdfast-person': '' },
      { 'holdfast-person': '%' },
      { 'holdfast-person': 'ann%1b[2J' },
      { 'holdfast-person': 'a'.repeat(1000) },
      { 'holdfast-role': 'root' },
      { 'holdfast-role': 'admin, admin' },
    ] as Headers[]) {
      const { code } = await inConsole(order, { ...good, ...bad });
      assert.equal(code, 'HF-API-014', JSON.stringify(bad));
    }
  });
});

describe('requests for another server', () => {
  test('need the role that they would need here', async () => {
    for (const { method, path, ...declared } of entries()) {
      const needed = declared.console ? 'admin' : declared.role;
      const below = roles[roles.indexOf(needed) - 1] ?? null;
      for (const asking of [below, needed]) {
        const order = [method, `/api/v1/nodes/b${path}`] as const;
        const { status } = await inConsole(order, as(asking));
        assert.equal(status !== 403, asking === needed, `${order.join(' ')} as ${asking}`);
      }
    }
  });

  // The server that is asked for does not exist, so the answer shows what this one has decided.
  test('are refused before they are forwarded, however their path is written', async () => {
    const code = async (path: string, role: Role, body: unknown = {}): Promise<string> =>
      (await inConsole(['POST', `/api/v1/nodes/nobody/${path}`], as(role), body)).code;
    const prim = (force: boolean) => code('modules/web/prim', 'control', { force });
    assert.deepEqual([await prim(false), await prim(true)], ['HF-API-007', 'HF-API-014']);
    assert.equal(await code('modules/web/stop', 'control'), 'HF-API-007');
    assert.equal(await code('modules/web/stop?a=/cluster/tokens', 'control'), 'HF-API-007');
    assert.equal(await code('modules/web/stop', 'monitor'), 'HF-API-014');
    for (const path of [
      'cluster/tokens',
      'cluster/%74okens',
      'cluster//tokens',
      'cluster/tokens/',
      '/cluster/tokens',
      'Cluster/tokens',
      './cluster/tokens',
      'modules/../cluster/tokens',
      'modules/web%2fstop',
      'modules/web/stop%3f',
      'modules/web/stop#',
      'modules/web/stop;a',
      'modules/%77eb/stop',
      'modules/web#/stop',
      'modules/web/added-later',
      '',
    ]) {
      assert.equal(await code(path, 'control'), 'HF-API-014', path);
      assert.equal(await code(path, 'admin'), 'HF-API-007', path);
    }
  });
});

describe('the HTTPS port', () => {
  const tls = (): TlsOptions => ({
    host: a.addr,
    port: cluster.port,
    checkServerIdentity: identityOf('a'),
  });

  test('believes no stranger who claims a role', async () => {
    const target = { ...tls(), ca: a.keys.caCert };
    for (const { method, path } of entries()) {
      const isOpen = tableOf(a).some((route) => route.open === true && route.path === path);
      const { status } = await ask(target, [method, `/api/v1${path}`], as('admin'));
      if (!isOpen) assert.match(String(status), /^40[14]$/, `${method} ${path}`);
    }
    assert.deepEqual(a.agent.calls, []);
  });

  test('gives a server all rights, or those of the person for whom it asks', async () => {
    const target = { ...tls(), ...tlsIdentity(b.keys) };
    const order = ['POST', '/api/v1/shutdown'] as const;
    assert.equal((await ask(target, order, {})).status, 200);
    assert.equal((await ask(target, order, as('admin'))).status, 200);
    assert.equal((await ask(target, order, as('control'))).code, 'HF-API-014');
  });

  test('has no routes of the console', async () => {
    const target = { ...tls(), ...tlsIdentity(b.keys) };
    for (const { method, path } of entries().filter((entry) => entry.console)) {
      assert.equal((await ask(target, [method, `/api/v1${path}`], {})).status, 404, path);
      const root = { socketPath: a.paths.agentSocket };
      assert.equal((await ask(root, [method, `/api/v1${path}`], {})).status, 404, path);
    }
  });
});

describe('the audit', () => {
  const newest = async (node: TestNode): Promise<Partial<AuditRecord>> => {
    const outgoing = request({
      socketPath: node.paths.agentSocket,
      path: '/api/v1/audit?limit=1',
      agent: false,
    }).end();
    const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
    let text = '';
    for await (const chunk of answer) text += String(chunk);
    const { seq: _seq, wallMs: _wallMs, ...rest } = (JSON.parse(text) as [AuditRecord])[0];
    return rest;
  };

  test('says who ordered what from where, on the server that did it', async () => {
    const stop = ['POST', '/api/v1/nodes/b/modules/web/drain'] as const;
    await inConsole(stop, as('control'), { node: 'b', on: true });
    assert.deepEqual(await newest(b), {
      node: 'b',
      module: 'web',
      order: 'POST /modules/web/drain',
      details: { node: 'b', on: true },
      by: 'Jörg',
      from: '192.0.2.7',
      error: null,
    });
  });

  test('lists refused and failed orders with their codes', async () => {
    await inConsole(['POST', '/api/v1/nodes/b/modules/web/stop'], as('monitor'));
    const { order, module, by, error } = await newest(a);
    assert.deepEqual(
      [order, module, by, error?.code],
      ['POST /nodes/b/modules/web/stop', 'web', 'Jörg', 'HF-API-014'],
    );
    a.agent.failure = new Error('no luck');
    await inConsole(['POST', '/api/v1/modules/web/stop'], as('control'));
    a.agent.failure = null;
    assert.deepEqual((await newest(a)).error, { code: 'HF-API-005', message: 'no luck' });
  });

  test('lists every route that changes something, and none that only reads', async () => {
    for (const { method, path, audit, console } of tableOf(a)) {
      if (console === true) continue;
      const before = a.audit.lastSeq;
      const url = path.replace(':module', 'web').replace(/:\w+/g, '1');
      const { status, code } = await inConsole([method, `/api/v1${url}`], as('monitor'));
      const isListed = a.audit.lastSeq > before;
      if (status === 403) assert.equal(isListed, method !== 'GET', `${method} ${path} ${code}`);
      else assert.ok(method === 'GET' || audit === 'never' || isListed, `${method} ${path}`);
    }
  });

  test('contains no strangers who fail', async () => {
    const before = a.audit.lastSeq;
    const target = { host: a.addr, port: cluster.port, ca: a.keys.caCert };
    const body = { token: 'x', node: 'n', request: 'x', lans: [], addrs: [] };
    const options = { ...target, checkServerIdentity: identityOf('a') };
    const { code } = await ask(options, ['POST', '/api/v1/cluster/join'], {}, body);
    assert.equal(code, 'HF-CLUSTER-003');
    assert.equal(a.audit.lastSeq, before);
  });
});
