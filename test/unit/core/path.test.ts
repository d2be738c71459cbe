/** Tests what follows from path probes: for one address, over time, and for the verdict. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { assess, nothingProven, provenAfter } from '../../../src/core/path/assess.ts';
import { evidenceOf, noSeries, seriesAfter } from '../../../src/core/path/evidence.ts';
import type {
  PathState,
  PortResult,
  Round,
  RouterEcho,
  UdpPort,
} from '../../../src/core/path/types.ts';
import type { Condition } from '../../../src/core/protection/types.ts';
import { judge } from '../../../src/core/protection/verdict.ts';

const place = { node: 's1', addr: '10.0.0.9' };
const seen = (
  ports: Record<number, PortResult['outcome']>,
  more = {},
): Pick<Round, 'observation'> => ({
  observation: {
    observer: 's2',
    way: 'direct',
    stranger: null,
    ports: Object.entries(ports).map(([port, outcome]) => ({ port: +port, outcome, detail: '' })),
    ...more,
  },
});
const router = (outcome: RouterEcho['outcome']) => ({
  routers: [{ router: '10.0.0.254', isDefault: true, outcome }],
});
const udp = (outcome: UdpPort['outcome'], hasRightSource: boolean) => ({
  ...seen({ 0: 'accepted' }),
  usesUdp: true,
  udpPorts: [{ port: 123, outcome, hasRightSource }],
});
const mistyped = { router: '10.0.0.245', isDefault: false, outcome: 'unresolved' } as const;
const healthy: Round = {
  ...place,
  farmMac: '5a:fe:0a:00:00:09',
  required: [80],
  seemsServed: false,
  usesUdp: false,
  ...seen({ 80: 'answered', 81: 'accepted' }),
  ...router('answered'),
};

// biome-ignore format: This is a table.
const rows: readonly (readonly [string, Partial<Round>, atFirst: PathState, later: PathState, code: string])[] = [
  ['all is well', {}, 'answered', 'answered', 'probeAnswered'],
  ['no port answers', seen({ 80: 'silent', 81: 'refused' }), 'failed', 'failed', 'HF-PATH-001'],
  ['no port answers, but there are clients', { ...seen({ 80: 'silent' }), seemsServed: true }, 'doubtful', 'failed', 'HF-PATH-001'],
  ['a port that nobody named is closed', seen({ 80: 'answered', 81: 'silent' }), 'answered', 'partial', 'HF-PATH-001'],
  ['the only guessed port is closed', { ...seen({ 81: 'silent' }), required: [] }, 'doubtful', 'failed', 'HF-PATH-001'],
  ['only the address of a UDP service answers', { ...seen({ 0: 'accepted' }), usesUdp: true }, 'unobserved', 'unobserved', 'HF-PATH-013'],
  ['a UDP service replies', udp('answered', false), 'answered', 'answered', 'probeDatagram'],
  ['a UDP service replies from another address', udp('misaddressed', false), 'doubtful', 'doubtful', 'HF-PATH-020'],
  ['a UDP service does not reply', udp('silent', true), 'unobserved', 'unobserved', 'HF-PATH-013'],
  ['an unknown UDP service is bound to the address', udp(null, true), 'answered', 'answered', 'probeListening'],
  ['an unknown UDP service listens on all addresses', udp(null, false), 'unobserved', 'unobserved', 'HF-PATH-013'],
  ['the request fails', seen({ 80: 'failed' }), 'failed', 'failed', 'HF-PATH-002'],
  ['the page is forbidden', seen({ 80: 'declined' }), 'answered', 'failed', 'HF-PATH-002'],
  ['a stranger answers too', seen({ 80: 'answered' }, { stranger: 'x' }), 'partial', 'partial', 'HF-PATH-003'],
  ['the switch does not flood', seen({ 80: 'silent' }, { way: 'undelivered' }), 'failed', 'failed', 'HF-AGENT-026'],
  ['only the router finds the address', seen({}, { way: 'unresolved' }), 'unobserved', 'partial', 'HF-AGENT-027'],
  ['nobody finds the address', { ...seen({}, { way: 'unresolved' }), ...router('unresolved') }, 'failed', 'failed', 'HF-AGENT-027'],
  ['a provider leads here', { carrier: 'provider', hasArrived: true }, 'answered', 'answered', 'probeAnswered'],
  ['a provider leads nowhere', { carrier: 'provider', hasArrived: false, ...seen({ 80: 'silent' }) }, 'failed', 'failed', 'HF-PATH-030'],
  ['a provider leads to another machine', { carrier: 'provider', hasArrived: false }, 'partial', 'partial', 'HF-PATH-031'],
  ['a route leads to a firewall here', { carrier: 'route', hasArrived: true, ...seen({ 80: 'silent' }) }, 'failed', 'failed', 'HF-PATH-001'],
  ['the gateway of a cloud ignores the address', { carrier: 'provider', ...router('misled') }, 'answered', 'partial', 'HF-PATH-030'],
  ['a proxy accepts, and passes nothing on', { carrier: 'proxy', hasArrived: false, ...seen({ 80: 'accepted' }) }, 'doubtful', 'doubtful', 'HF-PATH-031'],
  ['a proxy answers for a farm', { carrier: 'proxy' }, 'answered', 'answered', 'probeProxied'],
  ['a balancer loses some connections of its own targets', { carrier: 'proxy', isErratic: true, ...seen({ 80: 'silent' }) }, 'doubtful', 'doubtful', 'HF-PATH-037'],
  ['a proxy fails for a farm', { carrier: 'proxy', ...seen({ 80: 'failed' }) }, 'failed', 'failed', 'HF-PATH-036'],
  ['a proxy brings a request that fails here', { carrier: 'proxy', hasArrived: true, ...seen({ 80: 'failed' }) }, 'failed', 'failed', 'HF-PATH-002'],
  ['a balancer passes no ping, and no port is known', { carrier: 'balancer', ...seen({ 0: 'silent' }) }, 'unobserved', 'unobserved', 'HF-PATH-033'],
  ['the observer is cut off', seen({}, { way: 'blind' }), 'unobserved', 'unobserved', 'HF-PATH-006'],
  ['there is no observer', { observation: null }, 'unobserved', 'unobserved', 'HF-PATH-006'],
  ['the router is misled', router('misled'), 'partial', 'partial', 'HF-PATH-004'],
  ['the router is misled, and there is no observer', { ...router('misled'), observation: null }, 'failed', 'failed', 'HF-PATH-004'],
  ['the router ignores pings', router('quiet'), 'answered', 'doubtful', 'HF-PATH-005'],
  ['the router is dead', router('unresolved'), 'doubtful', 'partial', 'HF-PATH-005'],
  ['the only route has a mistyped router', { routers: [mistyped] }, 'doubtful', 'partial', 'HF-PATH-005'],
  ['a side route has one', { routers: [...router('answered').routers, mistyped] }, 'doubtful', 'doubtful', 'HF-PATH-005'],
  ['there is no route', { routers: [] }, 'answered', 'partial', 'HF-PATH-005'],
];

describe('a round of probes, before and after all has worked once', () => {
  for (const [name, change, ...expected] of rows) {
    test(name, () => {
      const round = { ...healthy, ...change };
      const { state, reason } = assess(round, provenAfter(nothingProven, healthy));
      assert.deepEqual([assess(round, nothingProven).state, state, reason.code], expected);
    });
  }
});

const result = (state: PathState) => ({ ...place, state, reason: { code: state, values: {} } });

/** Returns the state after rounds that are 4 s apart, of which `+` succeed and `-` fail. */
function stateAfter(rounds: string, pauseMs = 0): PathState {
  const series = rounds
    .split('')
    .reduce(
      (before, one, at) =>
        seriesAfter(before, result(one === '+' ? 'answered' : 'failed'), at * 4000),
      noSeries,
    );
  return evidenceOf(series, place, 4000, (rounds.length - 1) * 4000 + pauseMs).state;
}

describe('a series of rounds', () => {
  test('a failure counts when it repeats itself', () => {
    const states = ['', '-', '+-', '+--', '+--+'].map((one) => stateAfter(one));
    assert.deepEqual(states, ['pending', 'pending', 'answered', 'failed', 'answered']);
  });

  test('an answer counts for 12 s', () => {
    assert.deepEqual([stateAfter('+', 12_000), stateAfter('+', 12_001)], ['answered', 'pending']);
  });

  test('failures that alternate with answers count until they cease', () => {
    assert.equal(stateAfter('+-+-+-+'), 'partial');
    assert.equal(stateAfter(`+-+-+-${'+'.repeat(16)}`), 'answered');
  });
});

function verdictOf(...servers: readonly (PathState | Partial<Condition>)[]): string {
  const reporting = servers.map((one, at) => ({
    node: `s${at}`,
    condition: {
      state: 'UP',
      readiness: 'Ready',
      serves: true,
      draining: false,
      groups: [],
      failover: true,
      maintenance: false,
      obstacle: null,
      arbiterFault: null,
      probeFailed: false,
      alerts: [],
      ...(typeof one === 'string' ? { paths: [result(one)] } : one),
    },
    inspection: { wallMs: 1, findings: [], traits: [], failure: null },
    isOutdated: false,
    drillFailure: null,
  }));
  const rest = { pair: [], arbiter: null, unknown: [], accepted: new Set<string>() };
  return judge({ mode: 'farm', probes: 'on', reporting, ...rest }).verdict;
}

describe('the verdict', () => {
  test('needs an answer from every server that has clients', () => {
    assert.equal(verdictOf('answered', 'answered', { paths: [] }), 'protected');
    for (const other of ['pending', 'unobserved', 'doubtful', 'partial', 'failed', {}] as const)
      assert.equal(verdictOf('answered', 'answered', other), 'atRisk');
  });

  test('is down only if all of them are known to fail', () => {
    assert.equal(verdictOf('failed', 'failed'), 'down');
    assert.equal(verdictOf({ paths: [] }, { paths: [] }), 'down');
    assert.equal(verdictOf('failed', {}), 'atRisk');
  });

  test('counts a failed check, also on a server that a farm leaves out', () => {
    for (const serves of [true, false]) {
      const failing = { serves, paths: [], failedChecks: ['alive'] };
      assert.equal(verdictOf('answered', 'answered', failing), 'atRisk');
    }
  });
});
