/** Tests when a failed check makes a server of a mirror count as the worse one. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import {
  checksDeadline,
  handicapsOf,
  initialChecks,
  stepChecks,
} from '../../../../src/core/checks/machine.ts';

const [resource, skewMs] = ['ping.gw', 15_000];

/** Returns a function that reports a result at a time, or only lets the time pass, and tells whether it is a handicap. */
function server(role: 'prim' | 'second') {
  const when = { is: 'state', resource, state: 'down' } as const;
  const rule = { label: 'p_gw', when, action: 'swap', forMs: 0, skewMs } as const;
  const initial = initialChecks([rule], [{ resource, when: 'pre' }]);
  const module = { ...initial.module, started: true, role };
  let [state] = stepChecks(initial, { kind: 'module', module, nowMs: 0 });
  return (nowMs: number, result?: 'up' | 'down'): boolean => {
    const dueMs = checksDeadline(state) ?? Infinity;
    if (dueMs <= nowMs) [state] = stepChecks(state, { kind: 'tick', nowMs: dueMs });
    if (result !== undefined) {
      const report = { kind: 'report', resource, state: result, reason: '', nowMs } as const;
      const [next, effects] = stepChecks(state, report);
      assert.deepEqual(
        effects.filter(({ kind }) => kind !== 'record'),
        [],
      );
      state = next;
    }
    return handicapsOf(state).includes(resource);
  };
}

it('a primary is the worse one only after the secondary has had time to fail too', () => {
  const at = server('prim');
  assert.deepEqual(
    [at(0), at(1000, 'down'), at(999 + skewMs), at(1000 + skewMs), at(30_000, 'up')],
    [false, false, false, true, false],
  );
});

it('a secondary is the better one only after the primary has had time to recover too', () => {
  const at = server('second');
  assert.deepEqual(
    [at(0), at(10, 'up'), at(1000, 'down'), at(2000, 'up'), at(1999 + skewMs), at(2000 + skewMs)],
    [true, false, true, true, true, false],
  );
});
