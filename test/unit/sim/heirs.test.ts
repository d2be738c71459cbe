/** Tests when the views of a farm name heirs. sim.test.ts tries them under faults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { farmRules } from '../../../src/core/farm/rules.ts';
import { calmFarm } from '../../../src/sim/run.ts';

const timing = {
  heartbeatMs: 50,
  suspectMs: 200,
  leaseMs: 150,
  agentDeadlineMs: 2000,
  drainTimeoutMs: 500,
};

test('there are heirs only while no member has an older agent', () => {
  const world = calmFarm(3, 1, farmRules, { timing: { ...timing, standby: true } });
  const older = world.node(2);
  Object.assign(older.config, { timing });
  const hasHeirsSoon = (): boolean => {
    world.run(world.nowMs + 3000, null);
    return world.node(1).state.view?.heirs !== undefined;
  };
  for (const id of [0, 1]) world.node(id).powerOn();
  assert.equal(hasHeirsSoon(), true);
  older.powerOn();
  assert.equal(hasHeirsSoon(), false);
  older.stopAgent();
  Object.assign(older.config, { timing: { ...timing, standby: true } });
  older.startAgent();
  assert.equal(hasHeirsSoon(), true);
});
