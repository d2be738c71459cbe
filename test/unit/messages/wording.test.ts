/** Tests that sentences are only for people: with other words, the alerts, the metrics and the console stay the same. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { buildSync } from 'esbuild';
import { Alerts } from '../../../src/agent/alerts/active-alerts.ts';
import { Noteworthy } from '../../../src/agent/alerts/derived-alerts.ts';
import { MetricsPage } from '../../../src/agent/metrics/prometheus-format.ts';
import { TakeoverMetrics } from '../../../src/agent/metrics/takeover-metrics.ts';
import {
  say,
  statusOf,
  summaryOf,
  tellAlerts,
} from '../../../src/agent/mirror/automatic/status.ts';
import { summarise } from '../../../src/api/overview/summary.ts';
import type { ModuleConfig } from '../../../src/config/model.ts';
import type { EventRecord, NodeStatus } from '../../../src/contract/agent.ts';
import type { ModuleSummary } from '../../../src/contract/answers/overview.ts';
import { lastChangeOf } from '../../../src/core/history/role-change.ts';
import { mirrorReasons, type MirrorState } from '../../../src/core/mirror/machine.ts';
import { errorOf } from '../../../src/messages/explain.ts';
import { reason } from '../../../src/messages/reason.ts';
import { wording } from '../../../src/messages/wording.ts';
import { type Pair, runningPair } from '../../support/core/mirror-pair.ts';
import { simulatedStates } from '../../support/sim/mirror-states.ts';

const contents = ['words', 'lib/orders', 'lib/events']
  .map((file) => `export * from './${file}.ts';`)
  .join('');
const [bundle] = buildSync({
  stdin: { contents, resolveDir: 'web' },
  bundle: true,
  format: 'esm',
  write: false,
}).outputFiles;
const web = (await import(`data:text/javascript,${encodeURIComponent(bundle?.text ?? '')}`)) as {
  meaning(module: ModuleSummary): string;
  ordersFor(module: ModuleSummary, node: string): readonly { label: string }[];
  tell(event: EventRecord): { tone: string; state?: string };
};

const config = { name: 'db', service: { mode: 'mirror' } } as ModuleConfig;
const nowMs = Date.now();

/** Returns all that is concluded from the state and the journal of a server, without the sentences. */
function conclusions(state: MirrorState, journal: readonly EventRecord[] = []) {
  const reasons = mirrorReasons(state);
  const module = {
    ...summaryOf(config, state, reasons, {}),
    replica: null,
    pair: statusOf(state, 'a witness', null),
  };
  const status: NodeStatus = {
    ...{ node: 'node2', id: 1, version: '', clusterSignature: '', startedWallMs: 0 },
    ...{ modules: [module], peers: [], alerts: [] },
  };
  const events: EventRecord[] = [];
  const agent = { node: status.node, status: () => status, events: () => events };
  const metrics = new TakeoverMetrics(agent);
  const alerts = new Alerts(Date.now, () => {});
  const notices: string[] = [];
  const derived = new Noteworthy({
    agent,
    alerts,
    isLost: () => state.peer.reach === 'silent',
    isHeard: () => true,
    notice: ({ id }) => notices.push(id),
  });
  derived.look();
  events.push(...journal);
  for (const event of events) derived.onEvent(event);
  derived.look();
  tellAlerts('db', state, state.phase === 'stopped', alerts.set.bind(alerts));
  const page = new MetricsPage();
  metrics.look([module]);
  metrics.write(page);
  const [summary = assert.fail()] = summarise(status, () => null, []).modules;
  return {
    alerts: [...alerts.list().map(({ id }) => id), ...notices],
    metrics: page.text(),
    errors: reasons.map((why) => errorOf(why, 'db')?.code),
    change: lastChangeOf(events, { module: 'db', mode: 'mirror', node: 'node2', clock: String })
      ?.kind,
    console: [web.meaning(summary), ...web.ordersFor(summary, 'node2').map(({ label }) => label)],
    timeline: events.map((event) => web.tell(event)).map((told) => `${told.tone} ${told.state}`),
  };
}

const down = (label: string) => reason('rule', { label, reason: 'it is down' });
const stories: readonly ((pair: Pair) => void)[] = [
  (pair) => pair.pull(0),
  (pair) => pair.order(0, 'swap'),
  (pair) => pair.event(1, { kind: 'hold', why: down('p_gateway') }),
  (pair) => pair.event(1, { kind: 'hold', why: down('module_failure') }),
  (pair) => pair.order(1, 'stop', 't_web'),
  (pair) => {
    pair.order(1, 'failoverOff');
    pair.pull(0);
  },
  (pair) => {
    pair.at(1).failing.add('start_prim');
    pair.order(0, 'swap');
  },
];

/** Lets something happen to a running mirror, and looks at its secondary. */
function conclusionsAfter(story: (pair: Pair) => void) {
  const pair = runningPair();
  story(pair);
  pair.pass(10_000);
  const { state, log } = pair.at(1);
  const journal: EventRecord[] = [];
  const record = (kind: EventRecord['kind'], text: string, data: EventRecord['data']): void => {
    const seq = journal.length + 1;
    journal.push({
      seq,
      wallMs: nowMs + seq,
      bootMs: seq,
      node: 'node2',
      module: 'db',
      kind,
      text,
      data,
    });
  };
  for (const effect of log) {
    if (effect.kind === 'record') say(effect, { record });
    // The machine claims after the agent has recorded the silence.
    if (effect.kind === 'arbiterSwap' && !pair.at(0).up)
      record('peer', '', { event: 'suspect', node: 'node1' });
  }
  return conclusions(state, journal);
}

test('with every message reworded, no alert, metric or state of the console changes', () => {
  const all = () => [
    ...stories.map(conclusionsAfter),
    ...simulatedStates(30).map((state) => conclusions(state)),
  ];
  const before = all();
  const seen = before.flatMap((one) => Object.values(one)).join('\n');
  for (const wanted of [
    ...['takeover', 'handover', 'refused', 'unfit', 'arbiter'].map((id) => `module.db.${id}`),
    ...['kind="failure"} 1', 'kind="handover"} 1', 'action="stop"} 1'],
    ...['Stopped after failures', 'Try again now', 'good ALONE'],
  ]) {
    assert.ok(seen.includes(wanted), wanted);
  }
  // The second wording once meant a refused takeover, a failed start and a module that was given up.
  for (const words of [
    'Anders gesagt.',
    'not taking over (x) because waiting for an operator: stop called by x',
  ]) {
    for (const code of wording.keys()) wording.set(code, words);
    assert.deepEqual(all(), before);
  }
});
