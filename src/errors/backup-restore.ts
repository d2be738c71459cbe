/** Errors of `holdfast backup restore`. */
export const backupRestoreErrors = {
  'HF-BACKUP-401': {
    sentence: 'the data of {module} is only partly restored',
    hint: 'Wait for the restore to end. If it has failed, `holdfast why {module}` has the cause.',
    http: 409,
  },
  'HF-BACKUP-402': {
    sentence: 'a restore replaces all data of {module}, so it needs a confirmation',
    hint: 'Run the command in a terminal, or add --yes.',
  },
  'HF-BACKUP-403': {
    sentence: '{node} is already restoring {module} from the backup {backup}',
    hint: 'Follow it with `holdfast backup restore {module}`. To choose another backup, first stop the module on the standby and then on the primary.',
    http: 409,
  },
  'HF-BACKUP-404': {
    sentence: '{node} runs an older version, which could start {module} on half-restored data',
    hint: 'Update Holdfast there, and run `holdfast upgrade`.',
    http: 409,
  },
  'HF-BACKUP-405': {
    sentence: 'the backup {backup} does not contain {dirs}',
    hint: 'Choose another one from `holdfast backup list {module}`, or use `holdfast backup extract`.',
  },
  'HF-BACKUP-406': {
    sentence:
      'nothing was restored, because {node} did not become the primary of {module}: {reason}',
    hint: 'Remove the cause, and repeat the command.',
    http: 409,
  },
  'HF-BACKUP-407': {
    sentence: 'the present data of {module} could not be saved: {reason}',
    hint: 'Remove the cause, and repeat the command. If you can do without that data, add --no-save.',
  },
  'HF-BACKUP-408': {
    sentence: '{module} does not start, because its data is only partly restored: {reason}',
    hint: 'Remove the cause, and run `holdfast backup restore {module}`. With --at, it takes another backup instead, such as the one that was saved first.',
  },
  'HF-BACKUP-409': {
    sentence: '{process} still has {path} open for writing',
    hint: 'End that process, and repeat the command.',
  },
  'HF-BACKUP-410': {
    sentence: 'the data of {module} is restored, but its application has not started: {reason}',
    hint: '`holdfast log {module}` has its output. If this backup already contains the damage, restore an earlier one.',
  },
  'HF-BACKUP-411': {
    sentence: 'no server that answers is working on the restore of {module} any more',
    hint: 'If the data is partly restored, the next primary finishes it. Look at `holdfast status`, or repeat the command.',
  },
  'HF-BACKUP-412': {
    sentence: 'no unfinished restore of {module} is known, so a backup must be chosen',
    hint: 'Name a time before the damage, such as --at 14:02, because the latest backup may already contain it. `holdfast backup list {module}` shows them all.',
  },
  'HF-BACKUP-413': {
    sentence: 'the backup needs {needed}, but the directories of {module} can hold only {room}',
    hint: 'Make room on both servers, and repeat the command. Before version 0.15, restic fills the holes of sparse files.',
  },
  'HF-BACKUP-414': {
    sentence: 'nothing of {module} was restored: {reason}',
    hint: 'Remove the cause, and repeat the command.',
  },
  'HF-BACKUP-415': {
    sentence: '{path} marks an unfinished restore, but is damaged or does not belong to root',
    hint: 'If no restore was under way, remove it on the primary, and start {module}. Otherwise, run `holdfast backup restore {module} --at TIME`.',
  },
} as const;
