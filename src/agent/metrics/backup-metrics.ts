/** The metrics of a mirror's backups. Its servers report the same values. */
import { type BackupStatus, backupWorkKinds } from '../../contract/backup.ts';
import type { MetricsPage } from '../../system/prometheus-format.ts';

export function writeBackup(page: MetricsPage, module: string, status: BackupStatus): void {
  const { latest, everyMs, isOverdue, failure, lastProof, lastPassedProof, work } = status;
  const gauge = (name: string, help: string, value: number | boolean | null, labels = {}): void => {
    if (value === null) return;
    page.gauge(`holdfast_backup_${name}`, help, Number(value), { module, ...labels });
  };
  // "Never" is 0, because a rule about the age would stay silent if the metric were absent.
  gauge(
    'latest_timestamp_seconds',
    'The moment of the latest backup; 0 if there is none.',
    (latest?.wallMs ?? 0) / 1000,
  );
  gauge(
    'rehearsal_passed_timestamp_seconds',
    'When the application last started on a backup; 0 if it never has.',
    (lastPassedProof?.endedWallMs ?? 0) / 1000,
  );
  gauge('latest_size_bytes', 'Size of the files in the latest backup.', latest?.bytes ?? null);
  gauge('interval_seconds', 'Time between scheduled backups.', everyMs && everyMs / 1000);
  gauge('overdue', '1 if a scheduled backup has been missed.', isOverdue);
  gauge('failed', '1 if the last attempt has failed.', failure !== null);
  const hasFailed = lastProof?.outcome === 'failed';
  gauge('rehearsal_failed', '1 if the last rehearsal of a backup has failed.', hasFailed);
  for (const kind of backupWorkKinds) {
    const isRunning = work.some((one) => one.kind === kind);
    gauge('running', '1 while any server runs a backup, prune, rehearsal or restore.', isRunning, {
      kind,
    });
  }
}
