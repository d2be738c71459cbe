/** Errors HF-BACKUP-3xx: choosing a backup, extracting its files, and starting it in a sandbox. */
export const backupRecoveryErrors = {
  'HF-BACKUP-301': {
    sentence: '"{time}" is neither a time with one clear meaning nor the id of a backup',
    hint: 'Write 14:02, "2h ago", "yesterday 9:00", 2026-03-04, "2026-03-04 14:02 +01:00" or latest.',
    exit: 64,
  },
  'HF-BACKUP-302': {
    sentence: 'the time "{time}" was skipped when the clocks were put forward',
    hint: 'Choose a time before or after the change, or add an offset such as +01:00.',
    exit: 64,
  },
  'HF-BACKUP-303': {
    sentence: '"{time}" is in the future: it is now {now}',
    hint: 'If you mean another time zone, add it, as in "14:02 Europe/Paris".',
    exit: 64,
  },
  'HF-BACKUP-304': {
    sentence: 'the repository has no backup of {module}',
    hint: '`holdfast backup now {module}` makes one.',
    http: 409,
  },
  'HF-BACKUP-305': {
    sentence: '{module} has no backup as old as {time}: the oldest is from {oldest}',
    hint: '`holdfast backup list {module}` shows all of them.',
    http: 404,
  },
  'HF-BACKUP-306': {
    sentence: 'the id {id} does not identify a backup of {module}',
    hint: '`holdfast backup list {module}` shows the ids. Write a date with hyphens, as in 2026-03-04.',
    http: 404,
  },
} as const;
