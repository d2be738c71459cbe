/** Tests when the views of a farm name heirs, and that these delay no client. sim.test.ts tries them under faults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compile } from '../../../src/core/farm/filter-table.ts';
import { type FarmRules, farmRules } from '../../../src/core/farm/rules.ts';
import { withStandby } from '../../../src/core/farm/standby.ts';
import { bucketCount, nobody, tableFlag, type View } from '../../../src/core/farm/types.ts';
import type { SimNode } from '../../../src/sim/node.ts';
import { accepting } from '../../../src/sim/relay.ts';
import { calmFarm } from '../../../src/sim/run.ts';
import type { World } from '../../../src/sim/world.ts';

const timing = {
  heartbeatMs: 50,
  suspectMs: 200,
  leaseMs: 150,
  agentDeadlineMs: 2000,
  drainTimeoutMs: 500,
};

function checkUpdate(rules: FarmRules): void {
  const world = calmFarm(3, 1, rules, { timing: { ...timing, standby: true } });
  const older = world.node(2);
  Object.assign(older.config, { timing });
  const hasHeirsSoon = (): boolean => {
    world.run(world.nowMs + 3000, null);
    return world.node(1).state.view?.heirs !== undefined;
  };
  for (const id of [0, 1]) world.node(id).powerOn();
  assert.equal(hasHeirsSoon(), true);
  older.powerOn();
  assert.equal(hasHeirsSoon(), false, 'heirs beside an older agent');
  older.stopAgent();
  Object.assign(older.config, { timing: { ...timing, standby: true } });
  older.startAgent();
  assert.equal(hasHeirsSoon(), true);
}

test('there are heirs only while no member has an older agent', () => checkUpdate(farmRules));

test('planted bug: heirs beside an older agent are noticed', () => {
  assert.throws(() => checkUpdate({ ...farmRules, expectsHeirs: () => true }), /an older agent/);
});

test('a promise binds until the heir has lost its own buckets, even if it is no member', () => {
  const world = calmFarm(3, 1, farmRules, { timing: { ...timing, standby: true } });
  for (const node of world.nodes) node.powerOn();
  world.run(3000, null);
  const { state } = world.node(0);
  const [owner] = state.pledged?.owners ?? [];
  assert.ok(state.pledged !== null && owner !== undefined);
  const heirs = state.pledged.heirs?.[0];
  const bucket = owner.findIndex((node, b) => node === 2 && heirs?.[b] === 1);
  const isKept = (pledged: View, successor: number): boolean => {
    const owners = [owner.map((node) => (node === 1 ? successor : 0))];
    const view = { ...pledged, epoch: pledged.epoch + 1, members: 1n, owners, heirs: undefined };
    const work = { ...state, pledged, out: { effects: [], rules: farmRules, hearing: null } };
    const [table] = withStandby(work, view, compile(view, 0, true, farmRules));
    return ((table?.flags[bucket] ?? 0) & tableFlag.kept) !== 0;
  };
  assert.equal(isKept(state.pledged, 0), true);
  assert.equal(isKept(state.pledged, nobody), false);
  assert.equal(isKept({ ...state.pledged, heirs: undefined }, 0), false, 'the heirs are unknown');
});

type Strike = (world: World) => void;

/** Returns for how many milliseconds each bucket has no server on the side of node 1, once `strike` has returned. */
function waitsOf(count: number, seed: number, standby: boolean, strike: Strike): Uint16Array {
  const world = calmFarm(count, seed, farmRules, {
    timing: { ...timing, standby, drainTimeoutMs: 2000 },
  });
  // The heartbeats are out of step, so that a survivor votes before it misses a second server.
  for (const node of world.nodes) world.do((node.id * 11 * seed) % 50, '', () => node.powerOn());
  world.run(3000, null);
  // A heartbeat that is on its way might be cut off in only one of two runs.
  while (world.nodes.some((node) => node.nowMs - (node.keeper?.lastSendMs ?? 0) < 3))
    world.run(world.nowMs + 1, null);
  strike(world);
  const waits = new Uint16Array(bucketCount);
  for (let ms = 0; ms < 800; ms++) {
    world.run(world.nowMs + 1, null);
    const maps = world.nodes
      .filter((node) => node.leaseLive && world.side[node.id] === world.side[1])
      .map((node) => accepting(world, node)[0]);
    for (let i = 0; i < bucketCount / 32; i++) {
      let missing = ~maps.reduce((all, map) => all | (map?.[i] ?? 0), 0);
      for (let b = i * 32; missing !== 0; b++, missing >>>= 1)
        waits[b] = (waits[b] ?? 0) + (missing & 1);
    }
  }
  return waits;
}

/** Cuts the power of node 2, and does something to another one `afterMs` later. */
function twice(id: number, afterMs: number, act = (node: SimNode) => node.powerOff()): Strike {
  return (world) => {
    world.node(2).powerOff();
    world.do(world.nowMs + afterMs, '', () => act(world.node(id)));
  };
}

const drain = (node: SimNode) => node.take({ kind: 'drain', nowMs: node.nowMs, on: true });
const fail = (node: SimNode) => node.take({ kind: 'ready', nowMs: node.nowMs, on: false });

const strikes: Record<string, Strike> = {
  'a loss while buckets have a holder': (world) => {
    drain(world.node(0));
    world.run(world.nowMs + 500, null);
    assert.ok(world.node(1).state.view?.holders[0] !== undefined);
    world.node(2).powerOff();
  },
  'a partition': (world) => {
    for (const a of [0, 2]) {
      world.side[a] = 1;
      for (const { id: b } of world.nodes) {
        if (b === 0 || b === 2) continue;
        world.setCut(a, b, true);
        world.setCut(b, a, true);
      }
    }
  },
  'two losses at once': twice(0, 0),
  'a second loss soon after the first': twice(0, 80),
  'an application that fails just after a vote': twice(0, 230, fail),
  'a drain just after a vote': twice(0, 230, drain),
};

/** The two runs draw different delays for their messages. A promise would cost up to 162 ms. */
const noiseMs = 5;

for (const [name, strike] of Object.entries(strikes)) {
  test(`heirs delay no client in ${name}`, () => {
    for (const count of [3, 4, 5]) {
      for (const seed of [1, 2]) {
        const without = waitsOf(count, seed, false, strike).toSorted();
        const waits = waitsOf(count, seed, true, strike).toSorted();
        const addedMs = Math.max(...Array.from(waits, (ms, at) => ms - (without[at] ?? 0)));
        const text = `${count} servers, seed ${seed}: up to ${addedMs} ms longer`;
        assert.ok(addedMs <= noiseMs, text);
      }
    }
  });
}
