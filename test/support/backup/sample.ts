/** States of backups, for tests of how they are shown. */
import type { Backup, BackupProof, BackupStatus } from '../../../src/contract/backup.ts';
import { nowMs } from '../cli/fake.ts';

export const minutesAgo = (minutes: number): number => nowMs - minutes * 60_000;

export const latest: Backup = {
  id: '4f1c09ab'.repeat(8),
  wallMs: minutesAgo(12),
  node: 'db2',
  cluster: 'c1',
  kind: 'regular',
  dirs: [{ dir: '/srv/db', path: '/srv/db' }],
  bytes: 2 ** 32,
};

const passed: BackupProof = {
  backupId: '77d0e215'.repeat(8),
  backupWallMs: minutesAgo(192),
  node: 'db2',
  endedWallMs: minutesAgo(180),
  outcome: 'passed',
  recoveryMs: 900,
  error: null,
};

export const working: BackupStatus = {
  repository: '/mnt/backups/db',
  everyMs: 3600_000,
  keep: 'within=2d daily=14',
  rehearseEveryMs: 86_400_000,
  sinceWallMs: minutesAgo(10_000),
  latest,
  isOverdue: false,
  failure: null,
  lastProof: passed,
  lastPassedProof: passed,
  work: [],
};

export const empty = { ...working, latest: null, lastProof: null, lastPassedProof: null };

const error = (message: string) =>
  ({ code: 'HF-BACKUP-203', message, hint: 'Repair it.' }) as const;

export const troubled = {
  ...working,
  isOverdue: true,
  failure: { node: 'db2', wallMs: minutesAgo(2), error: error('<b>vault</b> is full') },
  lastProof: {
    ...passed,
    backupId: latest.id,
    endedWallMs: minutesAgo(5),
    outcome: 'failed',
    error: error('a table is missing'),
  },
  work: [
    {
      kind: 'backup',
      node: 'db2',
      beganWallMs: minutesAgo(1),
      step: 'saving',
      doneBytes: 2 ** 30,
      totalBytes: 2 ** 32,
    },
  ],
} as const satisfies BackupStatus;
