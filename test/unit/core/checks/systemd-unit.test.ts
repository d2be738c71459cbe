import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  judgeUnit,
  noteRestarts,
  type Restarts,
  restartsAlert,
  type UnitState,
} from '../../../../src/core/checks/systemd-unit.ts';

const unit: UnitState = {
  id: 'web.service',
  isOneshot: false,
  workers: [],
  load: 'loaded',
  active: 'active',
  sub: 'running',
  result: 'success',
  job: '',
  restarts: 0,
  startedMs: 0,
  group: '',
};

test('a unit is down only if nothing will start it', () => {
  for (const [change, found] of [
    [{}, null],
    [{ active: 'reloading' }, null],
    [{ active: 'activating' }, undefined],
    [{ active: 'activating', sub: 'auto-restart', result: 'exit-code' }, undefined],
    [{ active: 'deactivating' }, undefined],
    [{ active: 'inactive', job: '17' }, undefined],
    [{ active: 'failed', job: '17' }, undefined],
    [{ active: 'inactive' }, 'it is stopped'],
    [{ active: 'inactive', load: 'masked' }, 'it is masked'],
    [{ active: 'failed', result: 'start-limit-hit' }, 'systemd gave it up (start-limit-hit)'],
    // Its file was removed, for example by an update, but it is still running.
    [{ load: 'not-found' }, null],
  ] as const) {
    assert.equal(
      judgeUnit({ ...unit, ...change }, { isLoop: false }),
      found,
      JSON.stringify(change),
    );
  }
});

test('restarts count for an hour, and not those before the first look', () => {
  const after = (...counts: readonly number[]): Restarts => {
    let known: Restarts = { count: counts[0] ?? 0, atMs: [], isLoop: false };
    for (const [look, n] of counts.entries()) {
      known = noteRestarts(look === 0 ? null : known, n, look * 600_000);
    }
    return known;
  };
  assert.equal(restartsAlert(after(7, 7)), null);
  assert.match(String(restartsAlert(after(7, 8))), / once /);
  assert.match(String(restartsAlert(after(7, 8, 10))), / 3 times /);
  assert.match(String(restartsAlert(after(7, 0, 2))), / 2 times /, 'started anew, then restarted');
  assert.equal(restartsAlert(after(7, 8, 8, 8, 8, 8, 8, 8)), null);
});

test('a unit that systemd restarts again and again is down, until someone starts it', () => {
  const activating = { ...unit, active: 'activating', sub: 'auto-restart' };
  let known: Restarts | null = null;
  const look = (count: number, minute: number): string | null | undefined => {
    known = noteRestarts(known, count, minute * 60_000);
    return judgeUnit(activating, known);
  };
  assert.equal(look(40, 0), undefined, 'these may be old');
  for (const n of [1, 2, 3, 4]) assert.equal(look(40 + n, n / 2), undefined);
  assert.equal(look(45, 2.5), 'systemd keeps restarting it');
  assert.equal(judgeUnit(unit, { isLoop: true }), null, 'nothing that runs is down');
  assert.equal(look(0, 3), undefined, 'started by someone');
  assert.equal(look(1, 3.5), undefined);
  for (const n of [2, 3, 4, 5, 6, 7]) assert.equal(look(n, 10 * n), undefined, 'seldom');
});
