/** What two servers could have in their journals and logs, for tests of how the page draws it. */
import type { AuditRecord } from '../../../src/contract/answers/audit.ts';
import type { History, ScriptRun, Takeover } from '../../../src/api/history-answers.ts';
import type { EventRecord } from '../../../src/contract/agent.ts';
import type { Answer, Answers } from './stand.ts';

/** Nobody would print this by accident, but every program can print what others have sent to it. */
export const hostile = [
  '<img src=x onerror="document.title=1">',
  '</script><script>document.title=1</script>',
  '\u202egnorts\u202c \u200fleft',
  '\u001b[31mred\u001b[0m \u001b]0;title\u0007bell\u0007 null\u0000',
].join(' ');

const nowMs = Date.now();
const minuteMs = 60_000;

/** Returns records as the agent does: the newest `limit` with a number above `after`. */
export function newest<R extends { readonly seq: number }>(records: () => readonly R[]): Answer {
  return (query) =>
    records()
      .filter(({ seq }) => seq > Number(query.get('after') ?? 0))
      .slice(-Number(query.get('limit') ?? 100));
}

type Entry = readonly [
  kind: EventRecord['kind'],
  text: string,
  agoMinutes: number,
  data?: Readonly<Record<string, unknown>>,
];

export function eventsOf(node: string, entries: readonly Entry[]): EventRecord[] {
  return entries.map(([kind, text, ago, data = {}], at) => ({
    seq: at + 1,
    wallMs: nowMs - ago * minuteMs,
    bootMs: 0,
    node,
    module: 'crm',
    kind,
    text,
    data,
  }));
}

export const first = eventsOf('db1', [
  ['command', 'start', 3000, { verb: 'start', by: 'otto', from: '10.0.0.8' }],
  ['transition', 'STOP (NotReady) stopped -> WAIT (Transient) prestart: start', 2999.9],
  ['script', 'prestart done after 48 ms', 2999.8],
  ['transition', 'ALONE (Transient) primStarting -> PRIM (Ready) prim: start_prim is done', 2999],
  ['config', 'configuration applied', 300, { by: 'anna', from: '10.0.0.7' }],
  ['refusal', 'HF-MIRROR-004: db2 is not in sync, so it cannot become the primary', 40],
  ['check', `the check "http" failed: ${hostile}`, 8],
]);
export const second = eventsOf('db2', [
  ['transition', 'WAIT (Transient) secondStarting -> SECOND (Ready) second: in sync', 2980],
  [
    'transition',
    'SECOND (Ready) second -> ALONE (Transient) primOpening: epoch 4 granted, after db1',
    5,
  ],
  ['script', 'start_prim failed: exit code 1 after 2310 ms', 4.96],
  ['script', 'start_prim done after 1804 ms', 4.92],
  ['transition', 'ALONE (Transient) primGate -> ALONE (Ready) prim: start_prim is done', 4.9],
]);

function takeover(
  kind: Takeover['kind'],
  from: string,
  node: string,
  agoMinutes: number,
  text: string,
  parts: Takeover['parts'],
): Takeover {
  const endedWallMs = nowMs - agoMinutes * minuteMs;
  const ms = parts.reduce((sum, part) => sum + part.ms, 0);
  return { kind, from, node, endedWallMs, beganWallMs: endedWallMs - ms, text, parts };
}

const lost = takeover(
  'failure',
  'db1',
  'db2',
  4.9,
  'db2 took over from db1 at 14:03:07: db1 stopped answering, which was noticed after 1.2 s; clients waited 3.4 s',
  [
    { kind: 'silence', text: 'db1 was silent', ms: 1203 },
    { kind: 'decision', text: 'the arbiter was asked for its decision', ms: 38 },
    { kind: 'data', text: 'the replicated directories were opened', ms: 212 },
    { kind: 'application', text: 'the application started', ms: 1804 },
    { kind: 'address', text: 'the virtual IP was opened', ms: 121 },
  ],
);
const planned = takeover(
  'handover',
  'db2',
  'db1',
  1500,
  'db2 handed the service over to db1 at 09:12:44; clients waited 2.1 s',
  [
    { kind: 'application', text: 'db2 stopped the application', ms: 640 },
    { kind: 'decision', text: 'the arbiter named the server', ms: 12 },
    { kind: 'application', text: 'the application started', ms: 1390 },
    { kind: 'address', text: 'the virtual IP was opened', ms: 61 },
  ],
);

const run = (
  id: number,
  script: string,
  ago: number,
  ms: number | null,
  code: number | null,
  note = '',
): ScriptRun => ({
  id,
  script,
  startedWallMs: nowMs - ago * minuteMs,
  ms,
  code,
  note,
});
const runs = [
  run(4, 'transition', 0.2, null, null),
  run(3, 'start_prim', 4.95, 1804, 0),
  run(2, 'start_prim', 5, 2310, 1),
  run(1, 'prestart', 3000, 60_000, null, 'time limit of 60 s'),
];
const output = [
  ...Array.from({ length: 30 }, (_, at) => `step ${at}: done`),
  hostile,
  'cannot open /srv/crm/data',
];

/** `lines` long, and different in each line. */
export const longLog = (lines: number): string[] =>
  Array.from({ length: lines }, (_, at) =>
    at % 50 === 7 ? `start_prim: ${hostile}` : `start_prim: line ${at} of the application's output`,
  );

function history(query: URLSearchParams, phase: number): History {
  const isWeek = query.get('span') === '7d';
  const [stepMs, count] = isWeek ? [300_000, 2016] : [5000, 720];
  const fromWallMs = (Math.floor(nowMs / stepMs) - count + 1) * stepMs;
  const wave = (size: number, gap = true) =>
    Array.from({ length: count }, (_, at) =>
      gap && at > count * 0.4 && at < count * 0.5
        ? null
        : Number(
            (size * (1 + 0.4 * Math.sin(at / 25 + phase) + 0.1 * Math.sin(at * phase))).toPrecision(
              4,
            ),
          ),
    );
  return {
    stepMs,
    fromWallMs,
    series: [
      { name: 'syncP50', title: 'Wait for a synced write, median', unit: 'ms', values: wave(0.9) },
      {
        name: 'written',
        title: 'Changes sent to the secondary',
        unit: 'bytes per s',
        values: wave(4e6),
      },
      { name: 'share', title: 'Share of all clients', unit: '%', values: wave(50, false) },
    ],
  };
}

const order = (
  seq: number,
  node: string,
  ago: number,
  change: Partial<AuditRecord>,
): AuditRecord => ({
  seq,
  wallMs: nowMs - ago * minuteMs,
  node,
  module: 'crm',
  order: 'POST /modules/crm/start',
  details: {},
  by: 'anna',
  from: '10.0.0.7',
  error: null,
  ...change,
});
const refused = {
  code: 'HF-MIRROR-004',
  message: 'db2 is not in sync, so it cannot become the primary',
};
export const audit = {
  db1: [
    order(1, 'db1', 3000, { by: 'otto', from: '' }),
    order(2, 'db1', 300, { order: 'PUT /modules/crm/config' }),
    order(3, 'db1', 40, {
      order: 'POST /modules/crm/swap',
      details: { sync: true },
      error: refused,
    }),
  ],
  db2: [
    order(1, 'db2', 35, {
      order: 'POST /modules/shop/drain',
      module: 'shop',
      details: { on: true },
    }),
    order(2, 'db2', 3, { order: 'PUT /cluster/config', module: null, by: '', from: '' }),
  ],
};

/** Answers for all pages that show the past. */
export const past: Answers = {
  'api/v1/nodes/db1/events': newest(() => first),
  'api/v1/nodes/db2/events': newest(() => second),
  'api/v1/nodes/db1/modules/crm/takeovers': [planned],
  'api/v1/nodes/db2/modules/crm/takeovers': [lost],
  'api/v1/nodes/db1/modules/crm/runs': [
    { ...runs[1], id: 1, startedWallMs: nowMs - 1501 * minuteMs },
  ],
  'api/v1/nodes/db2/modules/crm/runs': runs,
  ...Object.fromEntries(
    runs.map((one) => [`api/v1/modules/crm/runs/${one.id}`, { ...one, output: output.join('\n') }]),
  ),
  'api/v1/nodes/db1/modules/crm/runs/1': { ...runs[1], id: 1, output: 'started\n' },
  'api/v1/log': (query: URLSearchParams) => longLog(10_000).slice(-Number(query.get('lines'))),
  'api/v1/nodes/db1/modules/crm/history': (query: URLSearchParams) => history(query, 1),
  'api/v1/nodes/db2/modules/crm/history': (query: URLSearchParams) => history(query, 2),
  'api/v1/nodes/db1/audit': newest(() => audit.db1),
  'api/v1/nodes/db2/audit': newest(() => audit.db2),
};
