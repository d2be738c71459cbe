/** Tests that sentences are only for people: with other words, the alerts, the metrics and the console stay the same. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { buildSync } from 'esbuild';
import { Alerts } from '../../../src/agent/alerts/active-alerts.ts';
import { Noteworthy } from '../../../src/agent/alerts/derived-alerts.ts';
import { FarmNews } from '../../../src/agent/farm/view-events.ts';
import { withoutConfig } from '../../../src/agent/hosted-module.ts';
import { MetricsPage } from '../../../src/system/prometheus-format.ts';
import { TakeoverMetrics } from '../../../src/agent/metrics/takeover-metrics.ts';
import {
  say,
  statusOf,
  summaryOf,
  tellAlerts,
} from '../../../src/agent/mirror/automatic/status.ts';
import { summarise } from '../../../src/api/overview/summary.ts';
import type { ModuleConfig } from '../../../src/config/model.ts';
import type {
  EventRecord,
  ModuleStatus,
  NewEvent,
  NodeStatus,
} from '../../../src/contract/agent.ts';
import type { ModuleSummary } from '../../../src/contract/answers/overview.ts';
import { lastChangeOf } from '../../../src/core/history/role-change.ts';
import { mirrorReasons, type MirrorState } from '../../../src/core/mirror/machine.ts';
import { errorOf } from '../../../src/messages/explain.ts';
import { reason } from '../../../src/messages/reason.ts';
import { wording } from '../../../src/messages/wording.ts';
import { journalOf, modes, monitorStory } from '../../support/agent/monitor-story.ts';
import { Bench } from '../../support/core/farm-bench.ts';
import { type Pair, runningPair } from '../../support/core/mirror-pair.ts';
import { simulatedStates } from '../../support/sim/mirror-states.ts';

const contents = ['words', 'lib/orders', 'lib/events']
  .map((file) => `export * from './${file}.ts';`)
  .join('');
const [bundle] = buildSync({
  stdin: { contents, resolveDir: 'src/web' },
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

/** Returns all that is concluded from the status and the journal of a server, without the sentences. */
function conclusions(
  module: ModuleStatus,
  journal: readonly EventRecord[],
  raised: readonly string[] = [],
) {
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
    isLost: () => module.pair?.peer.reach === 'silent',
    isHeard: () => true,
    notice: ({ id }) => notices.push(id),
  });
  derived.look();
  events.push(...journal);
  for (const event of events) derived.onEvent(event);
  derived.look();
  const page = new MetricsPage();
  metrics.look([module]);
  metrics.write(page);
  const [summary = assert.fail()] = summarise(status, () => null, []).modules;
  return {
    alerts: [...alerts.list().map(({ id }) => id), ...notices, ...raised],
    metrics: page.text(),
    errors: module.reasons?.map((why) => errorOf(why, 'db')?.code),
    change: lastChangeOf(events, { module: 'db', mode: module.mode, node: 'node2', clock: String })
      ?.kind,
    console: [web.meaning(summary), ...web.ordersFor(summary, 'node2').map(({ label }) => label)],
    timeline: events.map((event) => web.tell(event)).map((told) => `${told.tone} ${told.state}`),
  };
}

function mirrorConclusions(state: MirrorState, journal: readonly EventRecord[] = []) {
  const summary = summaryOf(config, state, mirrorReasons(state), {});
  const raised: string[] = [];
  tellAlerts('db', state, state.phase === 'stopped', (id, on) => void (on && raised.push(id)));
  return conclusions(
    { ...summary, replica: null, pair: statusOf(state, 'a witness', null) },
    journal,
    raised,
  );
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
  const events: NewEvent[] = [];
  const record = (...event: NewEvent): void => void events.push(event);
  for (const effect of log) {
    if (effect.kind === 'record') say(effect, { record });
    // The machine claims after the agent has recorded the silence.
    if (effect.kind === 'arbiterSwap' && !pair.at(0).up)
      record('peer', '', { event: 'suspect', node: 'node1' });
  }
  return mirrorConclusions(state, journalOf(events));
}

/** Asserts that the conclusions contain what is wanted, and that no wording changes them. `all` gets the new words. */
async function assertSameReworded(
  all: (words?: string) => Promise<readonly object[]>,
  wanted: readonly string[],
): Promise<void> {
  const before = await all();
  const seen = before.flatMap((one) => Object.values(one)).join('\n');
  for (const one of wanted) assert.ok(seen.includes(one), one);
  const original = [...wording];
  try {
    // The second wording once meant a refused takeover, a failed start and a module that was given up.
    for (const words of [
      'Anders gesagt.',
      'not taking over (x) because waiting for an operator: stop called by x',
    ]) {
      for (const code of wording.keys()) wording.set(code, words);
      assert.deepEqual(await all(words), before);
    }
  } finally {
    for (const [code, sentence] of original) wording.set(code, sentence);
  }
}

/** Also rewords the records whose sentences have no code. */
const reworded = (journal: readonly EventRecord[], words?: string): EventRecord[] =>
  journal.map((record) => ({ ...record, text: words ?? record.text }));

test('with every message reworded, no alert, metric or state of the console changes', async () => {
  const all = async () => [
    ...stories.map(conclusionsAfter),
    ...simulatedStates(30).map((state) => mirrorConclusions(state)),
  ];
  await assertSameReworded(all, [
    ...['takeover', 'handover', 'refused', 'unfit', 'arbiter'].map((id) => `module.db.${id}`),
    ...['kind="failure"} 1', 'kind="handover"} 1', 'action="stop"} 1'],
    ...['Stopped after failures', 'Try again now', 'good ALONE'],
  ]);
});

for (const mode of modes) {
  test(`the wording does not matter to a module without an arbiter (${mode})`, async (t) => {
    const all = async (words?: string) => {
      const seen = Object.values(await monitorStory(t, mode)).map(({ status, journal, alerts }) =>
        conclusions(status, reworded(journal, words), alerts),
      );
      assert.deepEqual(seen.at(-1)?.console, seen.at(-2)?.console, 'the next agent shows the same');
      return seen;
    };
    await assertSameReworded(all, [
      ...['module.db.restarted', 'module.db.ended', 'restarts_total{module="db"} 1'],
      ...['restart', 'wait', 'stop'].map((action) => `action="${action}"} 1`),
      ...(mode === 'mirror'
        ? ['module.db.operator', 'Try again now', 'bad ALONE']
        : ['module.db.stopped', 'Stopped after failures', 'bad WAIT']),
    ]);
  });
}

test('the wording does not matter to a farm that loses a server', async () => {
  const farm = Bench.whole(3);
  const owned = farm.owned(1);
  farm.kill(0);
  farm.advance(2000);
  const news = new FarmNews((node) => `node${node + 1}`);
  const events = (farm.effects.get(1) ?? []).flatMap((effect): NewEvent[] =>
    effect.kind === 'record' ? [[effect.record, effect.text, news.told(effect.data)]] : [],
  );
  const tookOver = news.tookOver(farm.owned(1) - owned, true);
  const journal = journalOf([...events, ['view', '', { event: 'tookOver', tookOver }]]);
  const status = { ...withoutConfig('db', [], ''), state: 'UP', readiness: 'Ready' } as const;
  await assertSameReworded(
    async (words) => [conclusions(status, reworded(journal, words))],
    ['module.db.rebalanced', 'kind="failure"} 1'],
  );
});
