/** Errors HF-BACKUP-3xx: choosing a backup, extracting its files, and starting it in a sandbox. */
export const backupRecoveryErrors = {
  'HF-BACKUP-301': {
    sentence: '"{time}" is neither a time with one clear meaning nor the id of a backup',
    hint: 'Write one moment, such as 14:02, "5 min ago", "2 months ago", "yesterday 9:00", 2026-03-04, "2026-03-04 14:02 +01:00" or latest.',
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
    hint: '`holdfast backup list {module}` shows the ids. Write a date as in 2026-03-04.',
    http: 404,
  },
  'HF-BACKUP-307': {
    sentence: 'backup {id} does not contain {path}',
    hint: 'Give the full path, or one below {dirs}, without wildcards. If it had been deleted by then, choose an earlier time with --at.',
  },
  'HF-BACKUP-308': {
    sentence: 'a backup cannot be extracted into {dir}: {reason}',
    hint: 'Choose another directory. That of --into must be new or empty, so that nothing is overwritten.',
  },
  'HF-BACKUP-309': {
    sentence: '{dir} has {free} free, but the backup needs {needed}, and {reserve} must stay free',
    hint: 'Choose a larger disk with --into or --scratch, or for rehearsals with scratch in <drill>.',
  },
  'HF-BACKUP-310': {
    sentence: 'the extracted backup was discarded, because {dir} had less than {reserve} free',
    hint: 'Choose a larger disk with --into or --scratch, or for rehearsals with scratch in <drill>.',
  },
  'HF-BACKUP-311': {
    sentence: 'backup {id} could not be extracted completely: {reason}',
    hint: 'If the cause is not on this server, run `restic check --read-data` on the repository.',
  },
  'HF-BACKUP-312': {
    sentence: 'backup {id} cannot be started, because {dir} was not replicated when it was made',
    hint: 'Use a newer backup, or get the files with `holdfast backup extract {module}`.',
  },
  'HF-BACKUP-313': {
    sentence: 'the application does not run on backup {id}: {reason}',
    hint: 'If `holdfast drill {module}` fails too, repair this server or the data. Otherwise, run `holdfast backup now {module}` and `holdfast backup rehearse {module}`. To get data back, try an earlier backup.',
  },
  'HF-BACKUP-314': {
    sentence: 'the backups of {module} cannot be started in a sandbox: {reason}',
    hint: 'If your own start script runs the application itself, add <drill/> to its <service>. `holdfast backup extract {module}` needs no sandbox.',
    http: 409,
  },
  'HF-BACKUP-315': {
    sentence: 'the sandbox ended before the command had finished',
    hint: 'Its output is incomplete. The server may be short of memory: look at `dmesg`, and at memory in <drill>.',
  },
  'HF-BACKUP-316': {
    sentence: 'the sandbox has no user "{user}"',
    hint: 'Give --user the name or the number of an account in /etc/passwd.',
    exit: 64,
  },
  'HF-BACKUP-317': {
    sentence: 'the work on the backup was ended by {cause}',
    hint: 'The files that had been extracted were removed. You can repeat it.',
  },
  'HF-BACKUP-318': {
    sentence: '{module} has no secondary in sync that could rehearse a backup',
    hint: '`holdfast backup open {module} -- true` starts the latest backup on any server.',
    http: 409,
  },
} as const;
