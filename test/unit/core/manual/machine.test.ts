/** Tests the decisions of a manual mirror that its simulator does not reach. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ManualRules, manualRules } from '../../../../src/core/manual/rules.ts';
import type { ManualEvent, ManualFacts, ManualOrder } from '../../../../src/core/manual/types.ts';
import { manualDeadline, manualStart, manualStep } from '../../../../src/core/manual/machine.ts';

const quiet: ManualFacts = {
  nowMs: 0,
  settings: {
    maxloop: 3,
    loopIntervalMs: 0,
    hasHealth: true,
    healthAction: 'restart',
    startMs: 5000,
  },
  stalled: false,
  isDistant: false,
  port: 5600,
  epoch: 0,
  connected: false,
  peerConnected: false,
  ready: false,
  alone: false,
  failed: false,
  waits: false,
};

const prim = { verb: 'prim', alone: true, force: false, lacks: '' } as const;
const second = { verb: 'second', way: 'plain' } as const;

/** The events from an order to the end of `open`, while no other server answers. */
const opening = (order: ManualOrder): ManualEvent[] => [
  { kind: 'order', id: 1, order },
  { kind: 'answers', id: 1, others: [] },
  { kind: 'ran', why: null },
  { kind: 'opened', why: null },
];

function after(events: readonly ManualEvent[], facts = quiet, rules: ManualRules = manualRules) {
  let step: ReturnType<typeof manualStep> = [manualStart, []];
  for (const event of events) step = manualStep(Object.freeze(step[0]), event, facts, rules);
  return step;
}

test('a distant copy becomes primary only by force, and would without its guard', () => {
  const far = { ...quiet, isDistant: true };
  const asked = opening(prim).slice(0, 2);
  assert.deepEqual(after(asked.slice(0, 1), far)[1], [
    { kind: 'answer', id: 1, refusal: { reason: 'needsForce' } },
  ]);
  assert.equal(after(asked, far)[0].phase, 'stopped');
  const planted = { ...manualRules, distantNeedsForce: false };
  assert.equal(after(asked, far, planted)[0].phase, 'prestart');
  const [, effects] = after(opening({ ...prim, alone: false, force: true }), far);
  assert.deepEqual(effects.at(-1), { kind: 'ask', id: 1 }, 'it continues alone by the same order');
});

test('a start that takes long is answered after its deadline, which then ends', () => {
  const [starting] = after([...opening(second), { kind: 'addressed' }]);
  assert.equal(manualDeadline(starting, 0), 60_000);
  assert.deepEqual(manualStep(starting, { kind: 'tick' }, { ...quiet, nowMs: 60_000 })[1], []);
  const [late, effects] = manualStep(starting, { kind: 'tick' }, { ...quiet, nowMs: 60_001 });
  assert.deepEqual(effects, [{ kind: 'answer', id: 1, refusal: null }]);
  assert.equal(manualDeadline(late, 0), null);
});

test('an agent that ends answers its orders, and begins nothing more', () => {
  const [, begun] = after([...opening(second), { kind: 'abandon' }]);
  assert.deepEqual(begun, [{ kind: 'answer', id: 1, refusal: null }]);
  assert.deepEqual(after([...opening(second), { kind: 'abandon' }, { kind: 'addressed' }])[1], []);
  const order: ManualEvent = { kind: 'order', id: 1, order: prim };
  const refusal = { reason: 'impossible', state: 'STOP (NotReady)', verb: 'prim' };
  for (const events of [
    [order, { kind: 'abandon' }],
    [{ kind: 'abandon' }, order],
  ] as const) {
    assert.deepEqual(after(events)[1], [{ kind: 'answer', id: 1, refusal }]);
  }
});

test('the end of an effect that was never begun is a programming error', () => {
  assert.throws(() => after([{ kind: 'ran', why: null }]), /did not expect ran/);
});

test('the health gate acts only once it has succeeded, and then limits the time for an answer', () => {
  const facts = { ...quiet, ready: true };
  const script: ManualEvent[] = [{ kind: 'addressed' }, { kind: 'ran', why: null }];
  const start: ManualEvent[] = [...script, { kind: 'addressed' }];
  const health = (up: boolean): ManualEvent => ({ kind: 'health', up, why: '' });
  const untried = [...opening(prim), ...start, health(false)];
  const [serving] = after(untried, facts);
  assert.deepEqual([serving.phase, manualDeadline(serving, 1)], ['serving', null]);
  const failed = [...untried, health(true), health(false)];
  assert.equal(after(failed, { ...facts, stalled: true })[0].phase, 'serving');
  const [again] = after([...failed, ...script, ...script, ...start, health(false)], facts);
  assert.deepEqual([again.phase, manualDeadline(again, 1)], ['serving', 5000]);
  assert.equal(manualStep(again, { kind: 'tick' }, { ...facts, nowMs: 5000 })[0].phase, 'stopping');
});
