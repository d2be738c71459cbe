/** Tests when backups are due or missed, and how two servers agree on what has happened. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  continued,
  type Facts,
  merged,
  newRecord,
  withFacts,
  withRejected,
} from '../../../src/backup/record.ts';
import {
  intervalAfter,
  isDue,
  isOverdue,
  mayStillRun,
  retentionFailure,
} from '../../../src/backup/schedule.ts';
import type { Backup } from '../../../src/contract/backup.ts';

const hourMs = 3_600_000;
const at = (hours: number): number => (1000 + hours) * hourMs;
const recordWith = (facts: Partial<Facts>) => withFacts(newRecord('/b', at(0)), facts, at(0));
const backupAt = (hours: number): Backup => ({
  ...{ id: `${hours}`, wallMs: at(hours), node: 's1', cluster: 'c' },
  ...{ kind: 'regular', dirs: [], bytes: null },
});
const failureAt = (hours: number, code = 'HF-BACKUP-203') => ({
  node: 's1',
  wallMs: at(hours),
  error: { code, message: '', hint: '' },
});

test('a backup is due after its interval, whichever server made the last one', () => {
  for (const [why, facts, node, hours, expected] of [
    ['the first', {}, 's1', 0, true],
    ['after a swap', { latest: backupAt(5) }, 's2', 5.9, false],
    ['on time', { latest: backupAt(5) }, 's2', 6, true],
    ['the clock was ahead', { latest: backupAt(500) }, 's1', 6, true],
    ['just adopted', { latest: backupAt(-50) }, 's1', 0.9, false],
    ['just failed', { failure: failureAt(5) }, 's1', 5.05, false],
    ['failed a while ago', { failure: failureAt(5) }, 's1', 5.1, true],
    ['failed elsewhere', { failure: failureAt(5) }, 's2', 5, true],
  ] as const)
    assert.equal(isDue(recordWith(facts), hourMs, node, at(hours)), expected, why);
});

test('an added directory does not wait for the interval', () => {
  const latest = { ...backupAt(5), dirs: [{ dir: '/link', path: '/data' }] };
  assert.equal(intervalAfter(latest, ['/link'], hourMs), hourMs);
  assert.equal(intervalAfter(latest, ['/link', '/more'], hourMs), 60_000);
});

test('a move of the repository neither puts off a backup nor hides a missed one', () => {
  const former = recordWith({ latest: backupAt(5) });
  const judged = (latest: Backup): boolean[] => {
    const fresh = withFacts(newRecord('/moved', at(50)), { latest }, at(50));
    const record = merged(fresh, continued(fresh, former, [latest]));
    return [isDue(record, hourMs, 's1', at(50)), isOverdue(record, hourMs, at(50))];
  };
  assert.deepEqual(judged(backupAt(5)), [true, true]);
  assert.deepEqual(judged(backupAt(4)), [false, false], 'it is another repository');
});

test('it is missed after half an interval more, or an hour, also if there never was one', () => {
  const missed = (facts: Partial<Facts>, every: number, ...hours: number[]) =>
    hours.map((one) => isOverdue(recordWith(facts), every * hourMs, at(one)));
  assert.deepEqual(missed({}, 1, 1.4, 1.6), [false, true]);
  assert.deepEqual(missed({ latest: backupAt(5) }, 24, 29.9, 30.1), [false, true]);
});

test('a backup that trickles does not hide the delay for ever', () => {
  const record = recordWith({ latest: backupAt(0) });
  assert.ok(mayStillRun(record, hourMs, at(6.9)));
  assert.ok(!mayStillRun(record, hourMs, at(7.1)));
});

test('a lock may delay the removal of old backups for a day', () => {
  const locked = recordWith({ forgetFailure: failureAt(0, 'HF-BACKUP-206') });
  assert.equal(retentionFailure(locked, at(23)), null);
  assert.ok(retentionFailure(locked, at(24)));
  assert.ok(retentionFailure(recordWith({ pruneFailure: failureAt(0) }), at(0)));
});

test('the later outcome wins on both servers, whatever their clocks say', () => {
  const failed = withRejected(withFacts(recordWith({}), { failure: failureAt(9) }, at(9)), ['a']);
  const heard = merged({ ...newRecord('/b', at(1)), open: ['b'] }, failed);
  const repaired = withFacts(heard, { latest: backupAt(2), failure: null }, at(2));
  assert.deepEqual(merged(failed, repaired), { ...repaired, open: [] });
  assert.deepEqual(merged(repaired, failed), repaired);
  assert.deepEqual([repaired.rejected, repaired.sinceWallMs], [['a'], at(0)]);
  assert.equal(merged(newRecord('/other', at(3)), repaired).facts.latest, null);
});
