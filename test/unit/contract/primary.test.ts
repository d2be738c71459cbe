/** Tests the three questions about the primary of a mirror. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ModuleStatus } from '../../../src/contract/agent.ts';
import { hasPrimaryRole, isAutomaticPrimary, isPrimary } from '../../../src/contract/primary.ts';

const automatic = (state: string, role: string) => ({ state, pair: { role }, replica: null });
const manual = (state: string, role: string) => ({ state, pair: null, replica: { role } });
const answers = (status: object): boolean[] =>
  [isPrimary, isAutomaticPrimary, hasPrimaryRole].map((ask) => ask(status as ModuleStatus));

test('the answers agree for an automatic mirror', () => {
  assert.deepEqual(answers(automatic('PRIM', 'primary')), [true, true, true]);
  assert.deepEqual(answers(automatic('ALONE', 'primary')), [true, true, true]);
  assert.deepEqual(answers(automatic('SECOND', 'secondary')), [false, false, false]);
  assert.deepEqual(answers(automatic('WAIT', 'none')), [false, false, false]);
});

test('a manual mirror has its role before it shows it, and is never an automatic primary', () => {
  assert.deepEqual(answers(manual('WAIT', 'prim')), [false, false, true]);
  assert.deepEqual(answers(manual('ALONE', 'prim')), [true, false, true]);
  assert.deepEqual(answers(manual('SECOND', 'second')), [false, false, false]);
});

test('a farm and a module that is not installed have no primary', () => {
  assert.deepEqual(answers({ state: 'UP', pair: null, replica: null }), [false, false, false]);
  assert.deepEqual([isPrimary(null), isAutomaticPrimary(null)], [false, false]);
});
