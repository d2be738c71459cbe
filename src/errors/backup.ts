/** Why backups cannot be set up, made or listed. */
export const backupErrors = {
  'HF-BACKUP-201': {
    sentence: '{module} has no repository for backups',
    hint: 'Name one with `holdfast backup set {module} REPOSITORY`.',
    http: 409,
  },
  'HF-BACKUP-202': {
    sentence: 'restic is not installed on {node}',
    hint: 'Run `apt install restic` on both servers.',
    http: 409,
  },
  'HF-BACKUP-203': {
    sentence: '`restic {command}` has failed on {node}: {reason}',
    hint: 'Check that this server reaches {repository}, may write to it, and finds space there.',
    http: 409,
  },
  'HF-BACKUP-204': {
    sentence: 'the password does not open the repository {repository}',
    hint: 'Give the right one with `holdfast backup set {module} REPOSITORY --password-file FILE`.',
    http: 409,
  },
  'HF-BACKUP-205': {
    sentence: '{node} finds no repository at {repository}: {reason}',
    hint: 'Check the mount or the network on that server. `holdfast backup set {module} REPOSITORY --credentials-file FILE` replaces the credentials.',
    http: 409,
  },
  'HF-BACKUP-206': {
    sentence: 'the repository {repository} is locked: {reason}',
    hint: 'Wait for that program. The lock of a server that has failed expires after 30 minutes. If no restic is running anywhere, `restic unlock --remove-all` removes it at once.',
    http: 409,
  },
  'HF-BACKUP-207': {
    sentence: 'the backup was given up, because a file could not be read on {node}: {reason}',
    hint: 'If this happens again, look at that file and at `dmesg`. The earlier backups are not affected.',
    http: 409,
  },
  'HF-BACKUP-208': {
    sentence: '{node} lacks the secret {secret}, which is the password of the repository',
    hint: 'Give it with `holdfast backup set {module} --password-file FILE`.',
    http: 409,
  },
  'HF-BACKUP-209': {
    sentence: 'the {what} cannot be used: {reason}',
    hint: 'A password file contains only the password. Credentials are lines such as AWS_ACCESS_KEY_ID=…, with the variables of restic, or a file of keys from AWS.',
    exit: 64,
  },
  'HF-BACKUP-210': {
    sentence: '{module} has no secondary that is in sync, and only that can make a backup',
    hint: '`holdfast why {module}` shows what is missing. Scheduled backups continue by themselves.',
    http: 409,
  },
  'HF-BACKUP-211': {
    sentence: '{node} runs a version of Holdfast that does not know backups',
    hint: 'Upgrade it first.',
    http: 409,
  },
  'HF-BACKUP-212': {
    sentence: '{module} is not a mirror with replicated directories, so it has no data to back up',
    hint: '`holdfast cluster backup` saves the configuration of all modules.',
    http: 409,
  },
  'HF-BACKUP-213': {
    sentence: '{repository} is not the same place on {node} and {other}',
    hint: 'Both servers make backups, so use storage that both reach: a mounted network file system, or a location such as sftp:HOST:/PATH or s3:HOST/BUCKET.',
    http: 409,
  },
  'HF-BACKUP-214': {
    sentence: '{repository} cannot hold the repository, because {reason}',
    hint: 'Name a new or empty directory on storage that both servers have mounted.',
    http: 409,
  },
  'HF-BACKUP-215': {
    sentence: 'another cluster has made the latest backup of a module {module} in {repository}',
    hint: 'If this cluster replaces that one, repeat the command with --adopt. Otherwise, use another repository, so that a restore cannot bring back the wrong data.',
    http: 409,
  },
  'HF-BACKUP-216': {
    sentence: '"{value}" is not {expected}',
    hint: '`holdfast backup set --help` explains the options.',
    exit: 64,
  },
  'HF-BACKUP-217': {
    sentence: 'the backup on {node} was interrupted, because {reason}',
    hint: 'The earlier backups are not affected. A scheduled backup is repeated by itself, and `holdfast backup now {module}` makes one at once.',
    http: 409,
  },
  'HF-BACKUP-218': {
    sentence: 'the userconfig.xml of {module} on {node} differs from the one in force on {other}',
    hint: "Put the right one in force with `holdfast config {module} -f FILE -H '*'`, and repeat the command.",
    http: 409,
  },
  'HF-BACKUP-219': {
    sentence: 'this server knows no password for that repository',
    hint: 'Write its location as `holdfast backup set` printed it, or name the module.',
  },
  'HF-BACKUP-220': {
    sentence: 'a backup of {module} would not bring its data back: {reason}',
    hint: '`holdfast risk list {module}` shows what to do. The earlier backups are kept meanwhile.',
    http: 409,
  },
} as const;
