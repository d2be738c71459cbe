/** Tests what `status` and the metrics say about backups. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { writeBackup } from '../../../src/agent/metrics/backup-metrics.ts';
import { MetricsPage } from '../../../src/system/prometheus-format.ts';
import { moduleText, nodeText } from '../../../src/cli/status-text.ts';
import type { BackupStatus } from '../../../src/contract/backup.ts';
import { backupFacts, backupWorkText } from '../../../src/contract/backup-facts.ts';
import { empty, latest, minutesAgo, troubled, working } from '../../support/backup/sample.ts';
import { moduleStatus, nodeStatus, nowMs } from '../../support/cli/fake.ts';
import { read } from '../../support/house/source.ts';

function shown(backup: BackupStatus): string {
  const text = nodeText(nodeStatus('db1', [moduleStatus({ name: 'db', backup })]), nowMs, false);
  return /^backups of .*\n(?: .*\n)+/m.exec(text)?.[0] ?? assert.fail(text);
}

function metric(backup: BackupStatus, name: string, labels = ''): number | undefined {
  const page = new MetricsPage();
  writeBackup(page, 'db', backup);
  const line = new RegExp(`^holdfast_backup_${name}{module="db"${labels}} (.*)`, 'm');
  const value = line.exec(page.text())?.[1];
  return value === undefined ? undefined : Number(value);
}

test('the status has the age of the latest backup and its last start, as in the manual', () => {
  assert.match(shown(working), /12 min old\n.*3 h ago/);
  assert.ok(read('docs/operate/data-backup.md').includes(shown(working)), shown(working));
  assert.doesNotMatch(moduleText(moduleStatus(), false), /backup/);
});

test('the status names each failure, and that of one module adds the remedy', () => {
  assert.match(shown(troubled), /missed\n.*2 min ago on db2: .*full\n.*4f1c09ab failed.*missing\n/);
  assert.match(shown(troubled), /db2 is making a backup.*25 %/);
  assert.match(moduleText(moduleStatus({ backup: troubled }), false), /HF-BACKUP-203: Repair it/);
});

test('nothing is green without evidence', () => {
  const tones = (status: BackupStatus) => backupFacts(status, nowMs, String).map((one) => one.tone);
  assert.deepEqual(tones(working), ['good', 'good']);
  assert.deepEqual(tones({ ...working, rehearseEveryMs: 3600_000 }), ['good', 'idle']);
  assert.deepEqual(tones(empty), ['warn']);
  assert.deepEqual(tones(troubled), ['bad', 'bad', 'bad', 'idle']);
  const lastProof = { ...troubled.lastProof, outcome: 'interrupted' } as const;
  assert.deepEqual(tones({ ...empty, latest, lastProof }), ['good', 'idle', 'warn']);
});

test('a clock that is ahead gives no negative age', () => {
  assert.match(shown({ ...working, latest: { ...latest, wallMs: minutesAgo(-3) } }), /is 1 s old/);
});

test('progress has a percentage only if the total is known, and 100 only at the end', () => {
  const text = (doneBytes: number, totalBytes: number | null) =>
    backupWorkText({ ...troubled.work[0], doneBytes, totalBytes }, String).split(': ')[1];
  assert.equal(text(0, 0), 'saving');
  assert.equal(text(5, null), 'saving, 5');
  assert.equal(text(999, 1000), 'saving, 999 of 1000 (99 %)');
});

test('the metrics count only a rehearsal that has passed, and report "never" as 0', () => {
  assert.equal(metric(troubled, 'latest_timestamp_seconds'), minutesAgo(12) / 1000);
  assert.equal(metric(troubled, 'rehearsal_passed_timestamp_seconds'), minutesAgo(180) / 1000);
  assert.equal(metric(empty, 'latest_timestamp_seconds'), 0);
  assert.equal(metric(empty, 'rehearsal_passed_timestamp_seconds'), 0);
  for (const name of ['overdue', 'failed', 'rehearsal_failed']) {
    assert.deepEqual([metric(working, name), metric(troubled, name)], [0, 1], name);
  }
  assert.equal(metric(troubled, 'running', ',kind="backup"'), 1);
  assert.equal(metric(troubled, 'running', ',kind="restore"'), 0);
  assert.equal(metric(working, 'interval_seconds'), 3600);
  assert.equal(metric({ ...working, everyMs: null }, 'interval_seconds'), undefined);
});
