/**
 * Tests how the mirror failover benchmark evaluates the figures of its clients and the journals.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  answersPerS,
  type Journals,
  type Round,
  stagesOf,
  summaryOf,
} from '../../../bench/takeover/figures.ts';
import { type Row, tablesOf, targetsOf } from '../../../bench/takeover/tables.ts';
import { verdictOf } from '../../../bench/suite/form.ts';
import type { EventRecord } from '../../../src/contract/agent.ts';

function event(
  bootMs: number,
  kind: EventRecord['kind'],
  data: Readonly<Record<string, unknown>>,
): EventRecord {
  return { seq: bootMs, wallMs: 0, bootMs, node: 's2', module: 'db', kind, text: '', data };
}

const rise = [
  event(2330, 'transition', {
    from: 'second',
    to: 'secondStopping',
    why: 'epoch 3 granted, after s1',
  }),
  event(2340, 'transition', { from: 'secondForcing', to: 'primOpening', why: 'failover' }),
  event(2400, 'transition', { from: 'primOpening', to: 'primStarting', why: 'the engine is open' }),
  event(2480, 'transition', { from: 'primStarting', to: 'primGate', why: 'start_prim is done' }),
  event(2565, 'transition', { from: 'primGate', to: 'prim', why: 'the application answers' }),
];
const suspect = event(2005, 'peer', { suspectMs: 1000, heardMs: 1000 });
const lost: Journals = { trigger: 'power', former: [], next: [suspect, ...rise], answeredMs: 2575 };

describe('where the time of a takeover went', () => {
  test('from the last heartbeat to the last client that is answered, without a rest', () => {
    const stages = stagesOf(lost);
    assert.deepEqual(stages, {
      detection: 1005,
      claim: 325,
      application: 150,
      grace: 85,
      address: 10,
    });
    assert.equal(
      Object.values(stages).reduce((sum, ms) => sum + ms),
      2575 - 1000,
    );
  });

  test('a swap begins with its order; the way down of the former primary is its detection', () => {
    const former = [
      event(2100, 'command', { sync: true }),
      event(2110, 'transition', { from: 'prim', to: 'primStopping' }),
      event(2250, 'transition', { from: 'primClosing', to: 'waiting' }),
    ];
    const stages = stagesOf({ ...lost, trigger: 'swap', former });
    assert.deepEqual([stages?.detection, stages?.claim], [150, 80]);
  });

  test('of journals that do not tell of one plain takeover nothing is made', () => {
    assert.equal(stagesOf({ ...lost, next: rise }), null, 'nobody was suspect');
    for (const missing of [0, 3, 4]) {
      const next = [suspect, ...rise.filter((_, index) => index !== missing)];
      assert.equal(stagesOf({ ...lost, next }), null, `without ${rise[missing]?.bootMs}`);
    }
    assert.equal(stagesOf({ ...lost, answeredMs: 2560 }), null, 'answered before it could be');
    assert.equal(stagesOf({ ...lost, trigger: 'swap' }), null, 'nobody ordered it');
  });
});

describe('what a row says', () => {
  const round = (gapMs: number, values: Partial<Round> = {}): Round => ({
    trigger: 'power',
    victim: 's1',
    gapMs,
    quietMs: 1,
    lateMs: 0.5,
    answerers: 1,
    answers: [],
    stages: null,
    ...values,
  });

  test('percentiles of all rounds', () => {
    const summary = summaryOf([
      round(1700),
      round(9000),
      round(1750),
      round(1720, { quietMs: 30 }),
    ]);
    assert.deepEqual([summary.p50Ms, summary.p95Ms, summary.maxMs], [1720, 9000, 9000]);
    assert.deepEqual([summary.rounds, summary.quietMaxMs], [4, 30]);
  });

  test('two servers that answer are counted by rounds', () => {
    assert.equal(summaryOf([round(1, { answerers: 2 }), round(1)]).doubles, 1);
  });

  test('answers over time: 100 ms without any', () => {
    const answers = Array.from({ length: 30 }, (_, at): [number, number] => [
      10 * at,
      at < 10 ? 60 * at : 60 * Math.max(10, at - 10),
    ]);
    assert.deepEqual(
      answersPerS(answers, 50).map(([, perS]) => perS),
      [6000, 6000, 0, 0, 6000],
    );
  });

  test('stands beside keepalived after the same fault, and misses what it misses', () => {
    const row = (title: string, gapMs: number, trigger: Row['trigger'] = 'power'): Row => ({
      title,
      profile: 'fast',
      trigger,
      rounds: [round(gapMs, { trigger }), round(gapMs, { trigger }), round(gapMs, { trigger })],
    });
    const rows = [
      row('Holdfast fast', 270),
      row('keepalived 60 ms', 180),
      row('Holdfast fast', 90, 'kill'),
      row('keepalived 60 ms', 30, 'kill'),
    ];
    const [waits, parts] = tablesOf(rows);
    const ratios = waits?.rows.map(({ cells }) => cells[3]);
    assert.deepEqual(ratios, [
      { value: 1.5, low: 1.5, high: 1.5 },
      null,
      { value: 3, low: 3, high: 3 },
      null,
    ]);
    assert.deepEqual(targetsOf(rows).map(verdictOf), ['met', 'MISSED', 'MISSED', 'met']);
    // Only the rows with journals.
    assert.deepEqual(
      parts?.rows.map(({ name }) => name),
      ['power: Holdfast fast', 'kill: Holdfast fast'],
    );
  });
});
