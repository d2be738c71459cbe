/** Tests who holds floating addresses after single events. sim.test.ts tries random series of faults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { calmFarm, startClients } from '../../../src/sim/run.ts';
import { swapPower } from '../../../src/core/farm/float.ts';
import { farmRules } from '../../../src/core/farm/rules.ts';

function floating(priorities: readonly number[], preemptDelayMs?: number, rules = farmRules) {
  const world = calmFarm(priorities.length, 1, rules, {
    groups: [{ name: 'float', powers: Object.fromEntries(priorities.entries()) }],
    float: { preempt: preemptDelayMs !== undefined, preemptDelayMs: preemptDelayMs ?? 0 },
  });
  world.clients.checkHolders = false;
  startClients(world);
  for (const node of world.nodes) node.powerOn();
  /** Lets time pass, and returns the holders in the order in which they followed each other. */
  const during = (ms: number): readonly string[] => {
    const seen: string[] = [];
    for (let left = ms; left > 0; left -= 5) {
      world.run(world.nowMs + 5, null);
      const open = world.nodes.filter((node) => node.leaseLive && node.filter.countOwn(0) > 0);
      const now = open.map(({ id }) => id).join('+');
      if (now !== seen.at(-1)) seen.push(now);
    }
    return seen;
  };
  const rank = (id: number, power: number | null): void =>
    world.node(id).take({ kind: 'power', nowMs: world.node(id).nowMs, group: null, power });
  return { world, during, rank, first: during(2000) };
}

test('the highest priority holds first, the lowest id among equals, and never a priority of 0', () => {
  const { world, during, first } = floating([0, 100, 150, 150]);
  assert.deepEqual(first, ['', '2']);
  for (const [lost, next] of [
    [2, '3'],
    [3, '1'],
    [1, ''],
  ] as const) {
    world.node(lost).powerOff();
    assert.equal(during(220).at(-1), next);
  }
});

test('a preferred server that returns takes the addresses only with preemption, after the delay', () => {
  for (const delayMs of [undefined, 3000]) {
    const { world, during } = floating([150, 100], delayMs);
    world.node(0).powerOff();
    during(1000);
    world.node(0).powerOn();
    assert.deepEqual(during(3000), ['1']);
    assert.equal(during(1500).at(-1), delayMs === undefined ? '1' : '0');
  }
});

test('the delay begins again after a relapse, and does not apply if the holder fails', () => {
  const { world, during, rank } = floating([100, 90], 2000);
  for (const power of [110, 100, 110]) {
    rank(1, power);
    assert.deepEqual(during(1500), ['0']);
  }
  world.node(0).powerOff();
  assert.equal(during(220).at(-1), '1');
});

test('a swap outlasts the restart of every agent', () => {
  const { world, during, rank } = floating([150, 100, 120]);
  rank(1, swapPower);
  assert.equal(during(100).at(-1), '1');
  rank(1, null);
  for (const node of world.nodes) {
    node.stopAgent();
    assert.deepEqual(during(800), ['1']);
    node.startAgent();
    assert.deepEqual(during(1500), ['1']);
  }
});

function afterPartition(priorities: readonly number[], rules = farmRules) {
  const { world, during } = floating(priorities, undefined, rules);
  return [true, false].flatMap((on) => {
    world.setCut(0, 1, on);
    world.setCut(1, 0, on);
    return during(2000).slice(1);
  });
}

test('after a partition, the first holder continues without a gap', () => {
  assert.deepEqual(afterPartition([150, 100]), ['0+1', '0']);
  assert.deepEqual(afterPartition([100, 150]), ['0+1', '1']);
});

test('planted bug: without skipped epochs, a standby that was cut off displaces the holder', () => {
  assert.equal(afterPartition([100, 150], { ...farmRules, skippedEpochs: () => 0 }).at(-1), '0');
});
