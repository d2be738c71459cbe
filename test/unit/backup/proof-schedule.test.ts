/** Tests when the latest backup is rehearsed, and when that raises an alert. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isProofDue, proofTrouble, replaces } from '../../../src/backup/proof-schedule.ts';
import type { BackupProof, BackupStatus } from '../../../src/contract/backup.ts';
import { empty, minutesAgo, troubled, working } from '../../support/backup/sample.ts';

const nowMs = minutesAgo(0);
const proof = (outcome: BackupProof['outcome'], hours: number, code = ''): BackupProof => ({
  ...troubled.lastProof,
  outcome,
  endedWallMs: minutesAgo(60 * hours),
  error: outcome === 'passed' ? null : { code, message: 'the cause', hint: '' },
});
const unconfined = proof('interrupted', 2, 'HF-BACKUP-314');

test('a rehearsal is due at first, after its interval, and an hour after one that did not pass', () => {
  const isDue = (lastProof: BackupProof | null, more: Partial<BackupStatus> = {}) =>
    isProofDue({ ...working, lastProof, ...more }, nowMs);
  const due = [null, proof('passed', 24), proof('passed', -99), proof('interrupted', 1)];
  for (const last of due) assert.ok(isDue(last), JSON.stringify(last));
  for (const last of [proof('passed', 23), proof('failed', 0.5), unconfined])
    assert.ok(!isDue(last), JSON.stringify(last));
  const restoring = { work: [{ ...troubled.work[0], kind: 'restore' as const }] };
  for (const more of [empty, { rehearseEveryMs: null }, restoring]) assert.ok(!isDue(null, more));
});

test('a failure alerts at once, and a lack of results after two intervals', () => {
  const trouble = (lastProof: BackupProof | null, lastPassedProof: BackupProof | null) =>
    proofTrouble('db', { ...working, lastProof, lastPassedProof }, nowMs) ?? '';
  assert.match(trouble(proof('failed', 0), proof('passed', 1)), /failed.*the cause/);
  assert.equal(trouble(proof('interrupted', 0), proof('passed', 47)), '');
  assert.match(trouble(proof('interrupted', 0), proof('passed', 49)), /2 d 1 h: the cause/);
  assert.match(trouble(null, null), /no backup of db has been started/);
  assert.equal(trouble(unconfined, null), '');
});

test('an interruption does not hide a failure', () => {
  assert.equal(replaces(proof('interrupted', 0), proof('failed', 1)), false);
  assert.equal(replaces(proof('passed', 0), proof('failed', 1)), true);
});
