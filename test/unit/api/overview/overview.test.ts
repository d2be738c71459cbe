/** Tests the summaries of servers, and the overview that one server gives of all, over real TLS connections. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type {
  Overview,
  ServerSummary,
  ServerView,
} from '../../../../src/contract/answers/overview.ts';
import { JoinLimit } from '../../../../src/system/rate-limit.ts';
import { buildApi } from '../../../../src/api/server.ts';
import { StateTimes, summarise, summaryKey } from '../../../../src/api/overview/summary.ts';
import { HoldfastError } from '../../../../src/errors.ts';
import type {
  ModuleState,
  ModuleStatus,
  NodeStatus,
  PeerStatus,
} from '../../../../src/contract/agent.ts';
import { contextOf, moduleStatus, TestCluster } from '../../../support/api/fixture.ts';
import { OverviewReader, read } from '../../../support/api/overview-reader.ts';
import { eventually } from '../../../support/lab/support.ts';
import { EventStreams } from '../../../../src/api/journal-stream.ts';

const statusOf = (modules: ModuleStatus[], over: Partial<NodeStatus> = {}): NodeStatus => ({
  node: 'a',
  id: 0,
  version: '1',
  clusterSignature: '',
  startedWallMs: 5,
  modules,
  peers: [],
  alerts: [],
  ...over,
});

const peer = (node: string, over: Partial<PeerStatus> = {}): PeerStatus => ({
  node,
  id: 1,
  reach: 'both',
  lans: [{ name: 'lan', up: true, rttUs: 100 }],
  connected: true,
  sameConfig: true,
  ...over,
});

describe('the summary of a server', () => {
  const farm = {
    viewEpoch: 1,
    leader: 'a',
    members: ['a', 'b'],
    serving: true,
    draining: false,
    groups: [
      { name: 'one', buckets: 1024, power: 1, holding: 0 },
      { name: 'two', buckets: 3072, power: 1, holding: 0 },
    ],
    vips: [],
    hook: null,
    device: null,
    hookReasons: [],
  };
  const replica = {
    role: 'prim',
    peer: 'b',
    peerState: 'connected',
    peerReason: '',
    alone: true,
    epoch: 3,
    port: 1,
    directories: [],
    distant: [],
    behind: null,
    engine: { resync: '2', resync_sent: '5', resync_left: '4096', resync_seconds_left: '7' },
    verify: null,
  } as const;

  test('has the share of a farm, the copy of a mirror, and a few reasons', () => {
    const modules = [
      moduleStatus('web', { farm, why: ['1', '2', '3', '4', 'x'.repeat(1000)] }),
      moduleStatus('db', { mode: 'mirror', state: 'ALONE', replica }),
      moduleStatus('cron', { mode: 'light' }),
    ];
    const [web, db, cron] = summarise(statusOf(modules), () => 9, []).modules;
    assert.deepEqual(web?.farm, { share: 0.5, serving: true, draining: false });
    assert.deepEqual(web.why, ['1', '2', '3']);
    assert.equal(web.sinceWallMs, 9);
    assert.deepEqual(db?.mirror, {
      copy: null,
      alone: true,
      failover: null,
      resync: { leftBytes: 4096, leftMs: 7000 },
    });
    assert.deepEqual([cron?.farm, cron?.mirror, db.farm], [null, null, null]);
  });

  test('has no resync while the other server is away', () => {
    const away = { ...replica, engine: { ...replica.engine, peer: 'lost' } };
    const modules = [moduleStatus('db', { mode: 'mirror', state: 'ALONE', replica: away })];
    assert.equal(summarise(statusOf(modules), () => 9, []).modules[0]?.mirror?.resync, null);
  });

  test('is the same while only ages and round-trip times change', () => {
    const key = (rttUs: number, leftMs: number, why: string, over: Partial<ModuleStatus> = {}) => {
      const maintenance = { untilWallMs: 7 + leftMs, leftMs, reason: 'disk' };
      const modules = [moduleStatus('web', { maintenance, why: [why], ...over })];
      const peers = [peer('b', { lans: [{ name: 'lan', up: true, rttUs }] })];
      return summaryKey(summarise(statusOf(modules, { peers }), () => null, []));
    };
    assert.equal(key(1, 2, 'b reported 4 s ago'), key(3, 4, 'b reported 5 s ago'));
    assert.notEqual(key(1, 2, 'b reported'), key(1, 2, 'c reported'));
    assert.notEqual(key(1, 2, ''), key(1, 2, '', { state: 'WAIT' }));
  });

  test('knows since when a state lasts', () => {
    const times = new StateTimes();
    times.observe([moduleStatus('web')], () => null);
    assert.equal(times.since('web'), null);
    times.observe([moduleStatus('web', { state: 'STOP' })], () => 7);
    times.observe([moduleStatus('web', { state: 'STOP' })], () => 8);
    assert.equal(times.since('web'), 7);
    times.observe([], () => 9);
    assert.equal(times.since('web'), null);
  });
});

describe('the overview', { timeout: 60_000 }, () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.make(['a', 'b', 'c']);
  });
  after(() => cluster.close());

  const socket = (index: number): string => cluster.node(index).paths.agentSocket;
  const overview = (): Promise<Overview> => read<Overview>(socket(0), '/cluster/overview');
  const follow = (): OverviewReader => new OverviewReader(socket(0));
  const isIn = (state: ModuleState) => (view: ServerView) =>
    view.summary?.modules[0]?.state === state;

  test('has all servers, and follows each of them with one stream for all readers', async () => {
    // An overview does not wait for a slow server, and a busy machine delays the first handshakes.
    const { servers, node } = await eventually('all servers to answer in time', async () => {
      const seen = await overview();
      return seen.servers.some(({ error }) => error?.code === 'HF-API-011') ? null : seen;
    });
    assert.equal(node, 'a');
    assert.deepEqual(
      servers.map((server) => [server.node, server.error, server.summary?.modules[0]?.name]),
      [
        ['a', null, 'web'],
        ['b', null, 'web'],
        ['c', null, 'web'],
      ],
    );
    const readers = [follow(), follow()];
    for (const reader of readers) await reader.until('b', isIn('UP'));
    const b = cluster.node(1);
    assert.equal(b.api.stats()['streams_open'], 1);
    b.agent.modules = [moduleStatus('web', { state: 'STOP', readiness: 'NotReady' })];
    b.agent.emit('UP -> STOP', 'web');
    for (const reader of readers) {
      await reader.until('b', isIn('STOP'));
      reader.end();
    }
    const { modules } = await read<ServerSummary>(socket(1), '/summary');
    assert.equal(modules[0]?.sinceWallMs, b.agent.journal.at(-1)?.wallMs);
  });

  test('shows a server that the heartbeats have lost with what is known of it', async () => {
    const a = cluster.node(0);
    const reader = follow();
    await reader.until('c', ({ summary }) => summary !== null);
    const c = cluster.node(2);
    await c.api.close();
    a.agent.peers = [peer('c', { reach: 'silent' })];
    a.agent.emit('c is silent');
    await reader.until('c', ({ error }) => error?.code === 'HF-PEER-003');
    const lost = (await overview()).servers.find(({ node }) => node === 'c');
    assert.equal(lost?.summary?.modules[0]?.name, 'web');
    assert.ok((lost.ageMs ?? 0) > 0);
    reader.end();
  });

  test('asks a server whose version has no summary for its status', async () => {
    const c = cluster.node(2);
    const app = buildApi({
      ...contextOf(c),
      keys: c.keys,
      socketPath: null,
      streams: new EventStreams(c.agent),
      limit: new JoinLimit(),
      place: 'https',
    });
    app.addHook('onRequest', async ({ url }) => {
      if (!url.startsWith('/api/v1/summary')) return;
      throw new HoldfastError('HF-API-003', { method: 'GET', path: url });
    });
    const a = cluster.node(0);
    a.agent.peers = [peer('c')];
    const reader = follow();
    await app.listen({ host: c.addr, port: cluster.port });
    await reader.until('c', ({ error }) => error === null);
    c.agent.modules = [moduleStatus('web', { state: 'WAIT', readiness: 'NotReady' })];
    await reader.until('c', isIn('WAIT'));
    reader.end();
    await app.close();
  });
});
