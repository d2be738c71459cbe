/** The decisions about modules that run after or with others, and about a server that goes offline. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { swapOrder } from '../../../src/agent/dependencies/plan.ts';
import { Offline } from '../../../src/agent/planned/offline.ts';
import { dependencyFaults } from '../../../src/config/dependencies.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import type { ModuleStatus } from '../../../src/contract/agent.ts';
import { causeToMove, type Member } from '../../../src/core/mirror/group.ts';
import { allLinked } from '../../../src/core/mirror/messages.ts';
import type { MirrorState } from '../../../src/core/mirror/types.ts';

const { config: cluster } = parseClusterConfig(
  '<cluster><lans><lan name="net"><node name="a" addr="10.0.0.1"/><node name="b" addr="10.0.0.2"/></lan></lans><arbiter type="static" node="b"/></cluster>',
);

function parse(name: string, checks: string, mode = 'mirror') {
  assert.ok(cluster);
  const xml = `<safe><service mode="${mode}"><check>${checks}</check></service></safe>`;
  return parseModuleConfig(xml, { name, cluster, env: {} });
}

const needs = (name: string, run: string): string => `<module name="${name}" run="${run}"/>`;

test('dependencies that could never be met are refused', () => {
  const others = [
    parse('db', ''),
    parse('queue', needs('db', 'with')),
    parse('job', '<module name="app"/>', 'light'),
    parse('cache', '<module name="app" when="prim"/>', 'light'),
  ].map(({ config, errors }) => config ?? assert.fail(errors[0]));
  const cases: readonly (readonly [string, RegExp])[] = [
    [needs('queue', 'with') + needs('db', 'after') + needs('cache', 'after'), /^$/],
    [needs('elsewhere', 'after'), /^$/],
    [needs('app', 'with'), /circle: app -> app$/],
    [needs('job', 'after'), /circle: app -> job -> app$/],
    [needs('cache', 'with'), /not mirrors/],
    [needs('bd', 'with'), /bd, which is not configured/],
    [needs('db', 'with') + needs('queue', 'with'), /already runs with db/],
    [needs('db', 'before'), /after.*with/],
    ['<module name="db" run="with" when="prim"><to/></module>', /<to>.*when="prim"/],
  ];
  for (const [checks, expected] of cases) {
    const { config, errors } = parse('app', checks);
    const found = config === null ? errors : dependencyFaults(config, others, 'userconfig.xml');
    assert.match(found.map(({ message }) => message).join('; '), expected);
  }
});

test('a mirror moves before those that its start needs, and a follower needs no order', () => {
  const modules: Partial<ModuleStatus>[] = [
    { name: 'ldap' },
    { name: 'db' },
    { name: 'app', runsWith: 'db', runsAfter: ['ldap'] },
    { name: 'web', runsAfter: ['app'] },
  ];
  const swaps = modules.map(({ name = '' }) => ({ module: name }));
  const order = swapOrder(swaps, modules as ModuleStatus[]).map(({ module }) => module);
  assert.deepEqual(order, ['web', 'db', 'ldap']);
});

/** Returns a primary whose secondary is in sync, with changes to its own state and to what the secondary says. */
function member(own: object = {}, said: object = {}): Member {
  const willing = { refuses: null, failure: null, failover: true, awaitsLeader: true };
  const state = {
    ...{ phase: 'prim', hold: null, links: allLinked, arbiterBad: null, arbiterWhy: null },
    config: { me: 0, peer: 1, names: ['a', 'b'] },
    durable: { failover: true, record: { inSync: [0, 1] } },
    ladder: { setback: null },
    peer: { reach: 'both', status: { state: 'SECOND', role: 'secondary', ...willing, ...said } },
    ...own,
  };
  return { name: 'app', state: state as unknown as MirrorState, inMaintenance: false };
}

const failed = (kind: string, count: number, untilMs = 200) => ({
  ladder: { setback: { kind, count, untilMs, why: 'broken' } },
});

test('a leader moves if its follower does not start, crashes again, or is held', () => {
  for (const own of [failed('start', 1), failed('crash', 2), { hold: 'broken' }])
    assert.deepEqual(causeToMove(member(), [member(own)], 100), { follower: 'app', why: 'broken' });
});

test('a leader stays unless moving would help its follower and harm nothing', () => {
  const broken = failed('start', 1);
  const cases: Record<string, readonly [Member, ...Member[]]> = {
    'it has crashed only once': [member(), member(failed('crash', 1))],
    'it failed before the leader came': [member(), member(failed('start', 1, 50))],
    'it has failed there too': [member(), member(broken, { failure: 'broken' })],
    'it waits for a module': [member(), member({ hold: 'runs_after' })],
    'the leader has failed there': [member({}, { failure: 'broken' }), member(broken)],
    'the leader is in maintenance': [{ ...member(), inMaintenance: true }, member(broken)],
    'the arbiter is silent': [member({ arbiterWhy: 'silent' }), member(broken)],
    'another one could not follow': [member(), member(broken), member({}, { awaitsLeader: false })],
  };
  for (const [why, [leader, ...followers]] of Object.entries(cases))
    assert.equal(causeToMove(leader, followers, 100), null, why);
});

test('a server does not go offline while the record of the primary still names this copy', async () => {
  const begin = (state: string): Promise<void> => {
    let nowMs = 0;
    const ports = {
      nowMs: () => (nowMs += 60_000),
      table: { allHosted: () => [] },
      agent: { node: 'b', status: () => ({ peers: [{ node: 'a', reach: 'both' }] }) },
      other: () => ({
        ask: async () => ({ modules: [{ name: 'db', state, readiness: 'Ready' }] }),
      }),
    };
    return new Offline(ports as never).begin([
      { name: 'db', state: 'SECOND', pair: {} } as ModuleStatus,
    ]);
  };
  await begin('ALONE');
  await assert.rejects(begin('PRIM'), { code: 'HF-EVACUATE-010' });
});
