/** Tests which load-balancing rules conflict, and which server gives way then. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type BalancingRule,
  balancingRival,
  isConflict,
} from '../../../../src/core/farm/balancing.ts';
import { Bench } from '../../../support/core/farm-bench.ts';

function rule(portLow: number, change: Partial<BalancingRule> = {}): BalancingRule {
  const plain = { group: 0, virtualAddr: null, proto: 'tcp', filter: 'on_addr' } as const;
  return { ...plain, portLow, portHigh: portLow, ...change };
}

describe('two lists of rules', () => {
  const byPort = { filter: 'on_port' } as const;
  const range = { portHigh: 8099 };
  const [one, two] = [{ virtualAddr: '10.0.0.1' }, { virtualAddr: '10.0.0.2' }];
  const exception = [rule(8000, { ...byPort, portHigh: 8010 }), rule(8000, range)];
  for (const [name, a, b, conflicts] of [
    ['another filter', [rule(80)], [rule(80, byPort)], true],
    ['another group', [rule(80)], [rule(80, { group: 1 })], true],
    ['another filter within a range', [rule(8000, range)], [rule(8050, byPort)], true],
    ['another filter for one address', [rule(80)], [rule(80, { ...one, ...byPort })], true],
    ['a difference after an exception', exception, [rule(8000, { ...range, ...byPort })], true],
    ['overlapping rules in another order', exception, exception.toReversed(), true],
    ['the same overlapping rules', exception, exception, false],
    ['a further port', [rule(80)], [rule(443, byPort), rule(80)], false],
    ['another protocol', [rule(53)], [rule(53, { ...byPort, proto: 'udp' })], false],
    ['different addresses', [rule(80, one)], [rule(80, { ...two, ...byPort })], false],
  ] as const) {
    it(`${name}: ${conflicts ? 'a conflict' : 'no conflict'}`, () => {
      assert.equal(isConflict(a, b), conflicts);
      assert.equal(isConflict(b, a), conflicts);
    });
  }
});

describe('two servers with conflicting rules', () => {
  /** Returns to whom node 0 and node 1 give way. */
  const rivals = (bench: Bench) => [
    balancingRival(bench.state(0), [1]),
    balancingRival(bench.state(1), [0]),
  ];

  it('if both serve, the higher one gives way', () => {
    assert.deepEqual(rivals(Bench.whole(2)), [null, 0]);
  });

  it('one that does not serve gives way to one that does, until that one is lost', () => {
    const bench = Bench.whole(2);
    bench.give(0, { kind: 'ready', on: false });
    assert.deepEqual(rivals(bench), [1, null]);
    bench.kill(1);
    assert.equal(balancingRival(bench.state(0), [1]), null);
  });

  function starting(powers: Record<number, number> = {}): Bench {
    const bench = new Bench(2, [{ name: 'web', powers }]);
    for (const node of [0, 1]) bench.start(node);
    bench.connectAll();
    return bench;
  }

  it('if they start together, the higher one waits', () => {
    assert.deepEqual(rivals(starting()), [null, 0]);
  });

  it('nobody waits for a server that is drained or has no power', () => {
    assert.deepEqual(rivals(starting({ 0: 0 })), [null, null]);
    const bench = starting();
    bench.give(0, { kind: 'drain', on: true });
    assert.deepEqual(rivals(bench), [null, null]);
  });
});
