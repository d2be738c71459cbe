/** Tests what is said about an order before it is given, for each kind of module and each order. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { ModuleSummary, ServerView } from '../../../src/contract/answers/overview.ts';
import { preview } from '../../../src/api/preview/effect.ts';
import {
  lastTimes,
  type OtherServer,
  othersWith,
  type PreviewVerb,
  previewVerbs,
  type Situation,
} from '../../../src/api/preview/situation.ts';
import { summarise } from '../../../src/api/overview/summary.ts';
import type {
  AutomaticStatus,
  FarmStatus,
  ModuleStatus,
  ReplicaStatus,
} from '../../../src/contract/agent.ts';
import { moduleStatus } from '../../support/api/fixture.ts';

const farm: FarmStatus = {
  viewEpoch: 1,
  leader: 'a',
  members: ['a'],
  serving: true,
  draining: false,
  groups: [],
  vips: [],
  hook: null,
  device: null,
  hookReasons: [],
};
const stopped = { state: 'STOP', readiness: 'NotReady' } as const;

const replica = (role: 'prim' | 'second', over: Partial<ReplicaStatus> = {}): ReplicaStatus => ({
  role,
  peer: 'b',
  peerState: 'connected',
  peerReason: '',
  alone: false,
  epoch: 1,
  port: 1,
  directories: [],
  distant: [],
  behind: null,
  engine: {},
  verify: null,
  ...over,
});

const pair = (
  phase: string,
  peer: Partial<AutomaticStatus['peer']> = {},
  over: Partial<AutomaticStatus> = {},
): AutomaticStatus => ({
  role: 'none',
  phase,
  record: { incarnation: 1, epoch: 4, primary: 'a', inSync: ['a', 'b'] },
  promised: 4,
  copy: 'inSync',
  arbiter: { text: '', state: 'ok', why: '' },
  lease: { rule: 'off', held: false },
  peer: { node: 'b', reach: 'both', state: 'SECOND', readiness: 'Ready', ...peer },
  failover: true,
  defaultPrim: 'alone',
  home: null,
  vip: null,
  ...over,
});

const shop = (over: Partial<ModuleStatus>): ModuleStatus => moduleStatus('shop', over);
const web = shop({ mode: 'farm', farm });
const cron = shop({ mode: 'light' });
const noPeer = { reach: 'silent', state: null, readiness: null } as const;
const onlyA = { record: { incarnation: 1, epoch: 4, primary: 'a', inSync: ['a'] } };
const onlyB = { record: { incarnation: 1, epoch: 4, primary: 'b', inSync: ['b'] } };
const mirror = (
  state: ModuleStatus['state'],
  readiness: ModuleStatus['readiness'],
  status: AutomaticStatus,
): ModuleStatus => shop({ mode: 'mirror', state, readiness, pair: status });
const prim = mirror('PRIM', 'Ready', pair('prim'));
const alone = mirror('ALONE', 'Ready', pair('prim', noPeer, onlyA));
const lost = mirror('PRIM', 'Transient', pair('prim', noPeer));
/** What the other server said last is still known. */
const remembered = mirror('PRIM', 'Transient', pair('prim', { reach: 'silent' }));
const second = mirror('SECOND', 'Ready', pair('second', { state: 'PRIM' }));
const behind = mirror('SECOND', 'Transient', pair('second', { state: 'ALONE' }, onlyB));
const parked = mirror('WAIT', 'NotReady', pair('waiting', noPeer, onlyB));
const first = mirror('WAIT', 'NotReady', pair('waiting', { state: 'WAIT' }, { record: null }));
const off = mirror('STOP', 'NotReady', pair('stopped', { state: 'ALONE' }, onlyB));
const manual = (
  state: ModuleStatus['state'],
  readiness: ModuleStatus['readiness'],
  status: ReplicaStatus | null,
): ModuleStatus => shop({ mode: 'mirror', state, readiness, replica: status });

const summaryOf = (module: ModuleStatus): ModuleSummary => {
  const status = { node: 'b', id: 1, version: '', clusterSignature: '', startedWallMs: 0 };
  const summary = summarise({ ...status, modules: [module], peers: [], alerts: [] }, () => 0, []);
  return summary.modules[0] as ModuleSummary;
};
const other = (module: ModuleStatus | null, isAnswering = true): OtherServer => ({
  node: 'b',
  isAnswering,
  module: module === null ? null : summaryOf(module),
});
const silent = other(null, false);

type Row = readonly [
  what: string,
  module: ModuleStatus,
  others: readonly OtherServer[],
  verb: PreviewVerb,
  danger: 'none' | 'confirm' | 'name',
  consequence: RegExp,
];

const effects: readonly Row[] = [
  ['farm', shop({ farm: null, ...stopped }), [], 'start', 'none', /receives its share/],
  ['farm', web, [], 'start', 'none', /already running/],
  ['farm with another', web, [other(web)], 'stop', 'confirm', /^The clients of a go to b\./],
  [
    'farm, alone',
    web,
    [],
    'stop',
    'name',
    /^This is the last server that runs shop: its users lose/,
  ],
  ['farm, other silent', web, [silent], 'stop', 'name', /^b does not answer, and no other/],
  ['farm, other was up', web, [other(web, false)], 'stop', 'name', /^b does not answer/],
  ['farm, other stopped', web, [other(shop(stopped))], 'forcestop', 'name', /last server/],
  ['farm, alone', web, [], 'restart', 'confirm', /^Clients wait about 3 s, because no other/],
  ['farm with another', web, [other(web)], 'stopstart', 'confirm', /go to b until/],
  ['farm with another', web, [other(web)], 'drain', 'confirm', /^New clients go to b\./],
  ['farm, alone', web, [], 'drain', 'name', /new clients get no answer/],
  [
    'farm, other drained',
    web,
    [other(shop({ farm: { ...farm, draining: true } }))],
    'drain',
    'name',
    /last/,
  ],
  ['farm', web, [], 'undrain', 'none', /its share of the clients again/],
  ['farm', web, [], 'checker off', 'confirm', /it is not restarted/],
  ['farm', web, [], 'checker on', 'none', /act again/],
  ['farm', shop(stopped), [], 'uninstall', 'name', /are removed from a\.$/],
  ['light', shop({ mode: 'light', ...stopped }), [], 'start', 'none', /starts on a/],
  ['light', cron, [other(cron)], 'stop', 'name', /lose the service until it is started again/],
  ['light', cron, [], 'restart', 'confirm', /^Clients wait about 3 s\.$/],
  ['light', shop({ mode: 'light', ...stopped }), [], 'stop', 'none', /already stopped/],
  [
    'primary',
    prim,
    [],
    'stop',
    'confirm',
    /^Clients wait about 3 s, while b takes over\. No acknowledged write is lost\.$/,
  ],
  ['primary', prim, [], 'stopstart', 'confirm', /while b takes over/],
  ['primary', prim, [], 'restart', 'confirm', /stays on a/],
  [
    'primary',
    prim,
    [],
    'swap',
    'confirm',
    /^The application moves to b\. Clients wait about 3 s, and no/,
  ],
  ['primary', prim, [], 'swap nosync', 'confirm', /The copy on a then stays as it is/],
  ['primary', prim, [], 'prim', 'none', /already the primary/],
  ['primary', prim, [], 'verify', 'none', /Nothing changes/],
  [
    'primary, failover off',
    mirror('PRIM', 'Ready', pair('prim', {}, { failover: false })),
    [],
    'stop',
    'name',
    /lose the service, because failover is off on b/,
  ],
  [
    'primary, other silent',
    lost,
    [silent],
    'stop',
    'name',
    /^b does not answer, so it is unknown whether it can take over\./,
  ],
  ['alone', alone, [silent], 'forcestop', 'name', /the copy on b is not up to date/],
  [
    'alone',
    mirror('ALONE', 'Ready', pair('prim', {}, onlyA)),
    [],
    'stop',
    'name',
    /the copy on b is not up to date/,
  ],
  [
    'primary, other silent',
    remembered,
    [silent],
    'stop',
    'name',
    /^b does not answer, so it is unknown/,
  ],
  ['alone', alone, [silent], 'restart', 'confirm', /^Clients wait about 3 s/],
  ['secondary', second, [], 'stop', 'confirm', /^Users notice nothing, because b serves/],
  ['secondary', second, [], 'swap', 'confirm', /moves to a/],
  ['secondary', second, [], 'swap nosync', 'confirm', /The copy on b then stays/],
  ['secondary', second, [], 'second', 'none', /already the secondary/],
  ['secondary', second, [], 'failover off', 'confirm', /a does not take over/],
  [
    'secondary',
    second,
    [],
    'failover on',
    'none',
    /^If b fails as the primary, a takes over\. Clients then wait about 2 s/,
  ],
  [
    'secondary, primary silent',
    mirror('SECOND', 'NotReady', pair('second', noPeer)),
    [silent],
    'stop',
    'name',
    /^b is not known to serve/,
  ],
  ['waiting', parked, [silent], 'stop', 'confirm', /unknown whether it serves/],
  [
    'waiting',
    parked,
    [silent],
    'prim force',
    'name',
    /are discarded\. b does not answer, so their amount is unknown/,
  ],
  ['waiting for the first start', first, [], 'prim', 'confirm', /^No server has been primary yet/],
  ['stopped', off, [], 'start', 'none', /joins the mirror/],
  ['stopped', off, [], 'second fullsync', 'name', /is replaced with that of b/],
  ['stopped', off, [], 'second discard', 'name', /are rolled back/],
  ['stopped', off, [], 'uninstall', 'name', /The replicated directories remain/],
  [
    'manual primary',
    manual('PRIM', 'Ready', replica('prim')),
    [],
    'stop',
    'name',
    /no server of a manual mirror takes over/,
  ],
  [
    'manual secondary',
    manual('SECOND', 'Ready', replica('second')),
    [other(manual('PRIM', 'Ready', null))],
    'stop',
    'name',
    /^Synchronous writes on b wait/,
  ],
  [
    'manual, stopped',
    manual('STOP', 'NotReady', null),
    [silent],
    'prim',
    'name',
    /make sure that it is not primary/,
  ],
];

const refusals: readonly (readonly [
  string,
  ModuleStatus,
  readonly OtherServer[],
  PreviewVerb,
  string,
])[] = [
  ['farm', web, [], 'swap', 'HF-MIRROR-004'],
  ['farm', web, [], 'uninstall', 'HF-AGENT-029'],
  ['farm, stopped', shop(stopped), [], 'restart', 'HF-AGENT-005'],
  ['farm, stopped', shop(stopped), [], 'drain', 'HF-AGENT-005'],
  [
    'farm without a configuration',
    shop({ ...stopped, signature: '' }),
    [],
    'start',
    'HF-AGENT-004',
  ],
  ['light', cron, [], 'drain', 'HF-AGENT-007'],
  ['primary', prim, [], 'second', 'HF-MIRROR-135'],
  ['primary', prim, [], 'second discard', 'HF-MIRROR-135'],
  ['primary', prim, [], 'drain', 'HF-AGENT-007'],
  ['alone', alone, [silent], 'swap', 'HF-MIRROR-131'],
  ['alone', mirror('ALONE', 'Ready', pair('prim', {}, onlyA)), [], 'swap', 'HF-MIRROR-130'],
  ['primary, other silent', remembered, [silent], 'swap', 'HF-MIRROR-131'],
  [
    'primary without its arbiter',
    {
      ...prim,
      pair: { ...pair('prim'), arbiter: { text: 'witness', state: 'silent', why: 'timeout' } },
    },
    [],
    'swap',
    'HF-MIRROR-137',
  ],
  ['secondary', second, [], 'prim', 'HF-MIRROR-136'],
  ['secondary, behind', behind, [], 'swap', 'HF-MIRROR-130'],
  ['secondary', second, [], 'verify', 'HF-MIRROR-011'],
  ['waiting', parked, [silent], 'prim', 'HF-MIRROR-118'],
  ['waiting', parked, [silent], 'restart', 'HF-MIRROR-134'],
  ['stopped', off, [], 'prim force', 'HF-MIRROR-123'],
  ['stopped', off, [], 'swap', 'HF-AGENT-005'],
  ['manual', manual('PRIM', 'Ready', replica('prim')), [], 'swap', 'HF-MIRROR-005'],
  ['manual', manual('PRIM', 'Ready', replica('prim')), [], 'second', 'HF-MIRROR-006'],
  ['manual, waiting', manual('WAIT', 'NotReady', replica('prim')), [], 'prim', 'HF-MIRROR-008'],
  [
    'manual, stopped',
    manual('STOP', 'NotReady', null),
    [other(manual('PRIM', 'Ready', null))],
    'prim',
    'HF-MIRROR-007',
  ],
];

const situation = (module: ModuleStatus, others: readonly OtherServer[]): Situation => ({
  node: 'a',
  module,
  others,
  stopMs: 900,
  startMs: 1800,
  lostMs: 1600,
});

describe('the preview of an order', () => {
  for (const [what, module, others, verb, danger, consequence] of effects) {
    test(`${verb} of a ${what}: ${consequence.source}`, () => {
      const told = preview(verb, situation(module, others));
      assert.equal(told.refusal, null, JSON.stringify(told.refusal));
      assert.match(told.consequence, consequence);
      assert.equal(told.danger, danger);
    });
  }

  for (const [what, module, others, verb, code] of refusals) {
    test(`${verb} of a ${what} is refused with ${code}`, () => {
      assert.equal(preview(verb, situation(module, others)).refusal?.code, code);
    });
  }

  test('a refused drain names the state that the module is in', () => {
    const { refusal } = preview('drain', situation(shop({ ...stopped, state: 'WAIT' }), []));
    assert.match(refusal?.message ?? '', / is WAIT: /);
  });

  test('promises nothing about a server that does not answer', () => {
    const modules = [
      remembered,
      web,
      lost,
      alone,
      parked,
      mirror('SECOND', 'NotReady', pair('second', noPeer)),
    ];
    for (const module of modules) {
      for (const verb of previewVerbs) {
        const { consequence } = preview(verb, situation(module, [silent]));
        assert.doesNotMatch(consequence, /is lost\.|notice nothing|while b takes over/, verb);
      }
    }
  });
});

test('only servers that may have the module count', () => {
  const view = (node: string, over: Partial<ServerView>): ServerView => ({
    node,
    id: 0,
    ageMs: 0,
    error: null,
    summary: null,
    ...over,
  });
  const summary = summarise(
    {
      node: 'b',
      id: 1,
      version: '',
      clusterSignature: '',
      startedWallMs: 0,
      modules: [web],
      peers: [],
      alerts: [],
    },
    () => 0,
    [],
  );
  const error = { code: 'HF-PEER-003', message: '', hint: '' };
  const servers = [
    view('a', { summary }),
    view('b', { summary }),
    view('c', { summary: { ...summary, modules: [] } }),
    view('d', { error }),
    view('e', { error, summary }),
  ];
  assert.deepEqual(
    othersWith('shop', 'a', servers).map(({ node, isAnswering, module }) => [
      node,
      isAnswering,
      module?.name,
    ]),
    [
      ['b', true, 'shop'],
      ['d', false, undefined],
      ['e', false, 'shop'],
    ],
  );
});

test('the last start and the last stop tell how long clients wait', () => {
  const event = (bootMs: number, to: string) => ({
    seq: bootMs,
    wallMs: 0,
    bootMs,
    node: 'a',
    module: 'shop',
    kind: 'transition' as const,
    text: '',
    data: { to },
  });
  const phases = [
    event(0, 'primStarting'),
    event(9000, 'prim'),
    event(20_000, 'primStopping'),
    event(20_400, 'primForcing'),
    event(20_500, 'primStarting'),
    event(21_000, 'primGate'),
    event(21_500, 'prim'),
  ];
  assert.deepEqual(lastTimes(phases), { startMs: 1000, stopMs: 500 });
  assert.deepEqual(lastTimes([]), { startMs: null, stopMs: null });
});
