/** Tests orders that go on without their caller, and what the answers say about their effect. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { after, before, beforeEach, describe, test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Operation } from '../../../src/contract/answers/operation.ts';
import type { ServerSummary } from '../../../src/contract/answers/overview.ts';
import { OperationTable } from '../../../src/agent/operation-table.ts';
import { startApi } from '../../../src/api/server.ts';
import { connectAgent } from '../../../src/client/client.ts';
import { Operations } from '../../../src/api/operations.ts';
import type { Route, RouteRequest } from '../../../src/api/route.ts';
import { HoldfastError } from '../../../src/errors.ts';
import { coded, contextOf, moduleStatus, TestCluster } from '../../support/api/fixture.ts';

let cluster: TestCluster;
before(async () => {
  cluster = await TestCluster.make(['a', 'b']);
});
after(() => cluster.close());
beforeEach(() => {
  for (const { agent } of cluster.nodes) {
    agent.calls.length = 0;
    agent.failure = null;
  }
});

interface Answer<T> {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  readonly body: T;
}

async function ask<T>(
  method: string,
  path: string,
  { body, prefer }: { readonly body?: unknown; readonly prefer?: string } = {},
): Promise<Answer<T>> {
  const outgoing = request({
    socketPath: cluster.node(0).paths.agentSocket,
    method,
    path,
    headers: {
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      ...(prefer === undefined ? {} : { prefer }),
    },
    agent: false,
  });
  outgoing.end(body === undefined ? undefined : JSON.stringify(body));
  const [answer] = (await once(outgoing, 'response')) as [IncomingMessage];
  const chunks: Buffer[] = [];
  for await (const chunk of answer as AsyncIterable<Buffer>) chunks.push(chunk);
  return {
    status: answer.statusCode ?? 0,
    headers: answer.headers,
    body: JSON.parse(Buffer.concat(chunks).toString()) as T,
  };
}

const prefer = 'wait=5, respond-async';
const order = (path: string, body: unknown = {}): Promise<Answer<Operation>> =>
  ask<Operation>('POST', path, { body, prefer });

/** Lets the commands of a server wait until the returned function is called. */
function hold(index = 0): () => void {
  let open: () => void = () => undefined;
  cluster.node(index).agent.gate = new Promise((resolve) => {
    open = resolve;
  });
  return open;
}

describe('an order that goes on without its caller', () => {
  for (const [path, node, index] of [
    ['/api/v1/modules/web/stop', 'a', 0],
    ['/api/v1/nodes/b/modules/web/stop', 'b', 1],
  ] as const) {
    test(`${path} can be followed at its address`, async () => {
      const open = hold(index);
      const { status, headers, body } = await order(path);
      assert.equal(status, 202);
      assert.equal(headers['preference-applied'], 'respond-async');
      assert.deepEqual(
        [body.node, body.module, body.verb, body.state, body.result],
        [node, 'web', 'stop', 'running', null],
      );
      const { pathname } = new URL(headers.location ?? '', `http://agent${path}`);
      assert.equal((await ask<Operation>('GET', pathname)).body.state, 'running');
      const summary = await ask<ServerSummary>('GET', `/api/v1/nodes/${node}/summary`);
      assert.equal(summary.body.operations.at(-1)?.id, body.id);
      const end = ask<Operation>('GET', `${pathname}?waitMs=30000`);
      open();
      const { state, result, endedWallMs } = (await end).body;
      assert.equal(state, 'done');
      assert.ok(endedWallMs !== null);
      assert.deepEqual(result, { ...moduleStatus('web'), changed: false });
    });
  }

  test('fails with the error that the caller would have received', async () => {
    cluster.node(0).agent.failure = new HoldfastError('HF-MODULE-002', { name: 'web' });
    const { body } = await order('/api/v1/modules/web/start');
    const end = await ask<Operation>('GET', `/api/v1/operations/${body.id}?waitMs=30000`);
    assert.equal(end.body.state, 'failed');
    assert.equal(end.body.error?.code, 'HF-MODULE-002');
  });

  test('is not carried out twice after a double click', async () => {
    const open = hold();
    const { agent } = cluster.node(0);
    const first = await order('/api/v1/modules/web/swap', { sync: true });
    const second = await order('/api/v1/modules/web/swap', { sync: true });
    const other = await order('/api/v1/modules/web/swap', { sync: false });
    assert.equal(second.body.id, first.body.id);
    assert.notEqual(other.body.id, first.body.id);
    assert.equal(agent.calls.length, 2);
    open();
    await ask('GET', `/api/v1/operations/${first.body.id}?waitMs=30000`);
    const later = await order('/api/v1/modules/web/swap', { sync: true });
    assert.notEqual(later.body.id, first.body.id);
  });

  test('is an order of its own if each one has another result', async () => {
    const path = '/api/v1/cluster/tokens';
    const ids = [(await order(path)).body.id, (await order(path)).body.id];
    assert.notEqual(ids[0], ids[1]);
  });

  test('is refused by its number if nobody knows it', async () => {
    const answer = await ask<{ error: { code: string } }>('GET', '/api/v1/operations/none');
    assert.deepEqual([answer.status, answer.body.error.code], [404, 'HF-API-020']);
  });
});

test('an order whose caller waits keeps the agent from being replaced until it has ended', async () => {
  const { views: _views, limitJoin: _limit, ...context } = contextOf(cluster.node(0));
  const { agent, keys, paths } = cluster.node(0);
  const [operations, socketPath] = [new OperationTable('a'), `${paths.agentSocket}2`];
  const where = { keys, socketPath, port: 0, listenAddr: '127.0.0.1' };
  const api = await startApi(agent, { ...context, ...where, operations });
  const open = hold();
  try {
    const stopped = connectAgent({ socketPath }).command('web', 'stop');
    while (agent.calls.length === 0) await new Promise((resolve) => setImmediate(resolve));
    assert.deepEqual(
      [operations.needsAgent, operations.list('web')[0]?.title],
      [true, 'the order stop'],
    );
    open();
    await stopped;
    assert.equal(operations.needsAgent, false);
  } finally {
    open();
    await api.close();
  }
});

describe('the kept operations', () => {
  const route = (verb: string): Route => ({
    method: 'POST',
    path: `/modules/:module/${verb}`,
    summary: '',
    answer: 'null',
    handle: () => ({ body: null }),
  });
  const of = (module: string): RouteRequest => ({
    params: { module },
    query: null,
    body: {},
    archive: new Uint8Array(),
    from: '',
    caller: { person: '', from: '', role: 'admin' },
  });
  const never = (): Promise<never> => new Promise<never>(() => undefined);
  const make = (): Operations => new Operations({ node: 'a', changed: () => undefined });

  test('a second restart is passed on, unless it is a double click', (t) => {
    t.mock.timers.enable({ apis: ['Date'] });
    const operations = make();
    const begin = (verb: string): string => operations.begin(route(verb), of('web'), '', never).id;
    const [restart, swap] = [begin('restart'), begin('swap')];
    t.mock.timers.tick(1000);
    assert.equal(begin('restart'), restart);
    t.mock.timers.tick(60_000);
    assert.notEqual(begin('restart'), restart);
    assert.equal(begin('swap'), swap);
  });

  test('do not keep what was sent with the orders', async () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    const usedBytes = (): number => {
      collect();
      return process.memoryUsage().heapUsed;
    };
    const operations = make();
    const beforeBytes = usedBytes();
    for (let n = 0; n < 100; n += 1) {
      const request = { ...of('web'), body: { xml: `${n}${'x'.repeat(500_000)}` } };
      operations.begin(route('config'), request, '', () => Promise.resolve(null));
    }
    await new Promise((resolve) => setImmediate(resolve));
    assert.ok(usedBytes() - beforeBytes < 10_000_000);
    assert.equal(operations.list().length, 100);
  });

  test('are at most 200, of which those that ended first are forgotten', async () => {
    const operations = make();
    const done = operations.begin(route('stop'), of('old'), '', () => Promise.resolve(1));
    assert.equal((await operations.read(done.id, 1000, 'admin')).result, 1);
    assert.equal((await operations.read(done.id, 0, 'control')).result, null);
    for (let n = 0; n < 200; n += 1) operations.begin(route('stop'), of(`m${n}`), '', never);
    await assert.rejects(operations.read(done.id, 0, 'admin'), coded('HF-API-020'));
    assert.throws(() => operations.begin(route('stop'), of('one'), '', never), coded('HF-API-021'));
  });
});

describe('the answer to an order', () => {
  test('says whether it has changed anything', async () => {
    const { agent } = cluster.node(0);
    const path = '/api/v1/modules/web';
    const changed = async (verb: string, body: unknown = {}): Promise<boolean> =>
      (await ask<{ changed: boolean }>('POST', `${path}/${verb}`, { body })).body.changed;
    assert.equal(await changed('start'), false);
    const open = hold();
    const stop = changed('stop');
    while (agent.calls.length < 2) await new Promise((resolve) => setImmediate(resolve));
    agent.emit('UP -> STOP', 'web');
    open();
    assert.equal(await stop, true);
    assert.equal(await changed('restart'), true);
    assert.equal(await changed('checker', { on: true }), false);
    assert.equal(await changed('checker', { on: false }), true);
    const deleted = await ask('DELETE', path);
    // Programs that were written for earlier versions may compare the answer with null.
    assert.equal(deleted.body, null);
  });
});
