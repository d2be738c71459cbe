/** Errors of the area HF-BACKUP: why a view of a mirror cannot begin, or has ended early. */
export const backupViewErrors = {
  'HF-BACKUP-101': {
    sentence:
      'this server has no view of {module}, because it is not a standby with a current copy',
    hint: 'Use the server for which `holdfast status {module}` shows SECOND and Ready.',
    http: 409,
  },
  'HF-BACKUP-102': {
    sentence: 'the running replication engine of {module} is too old for a view',
    hint: 'Run `holdfast stop {module}` and `holdfast start {module}` on the standby. Clients are still served meanwhile.',
    http: 409,
  },
  'HF-BACKUP-103': {
    sentence: '{module} already has as many views as it can have at once',
    hint: 'Wait until a backup or a rehearsal has ended. `pgrep -af -- --view` on the standby lists them.',
    http: 409,
  },
  'HF-BACKUP-104': {
    sentence: 'the view of {module} has failed: {reason}',
    hint: 'What was read is incomplete. Look at `dmesg` on the standby, and try again.',
    http: 409,
  },
  'HF-BACKUP-105': {
    sentence: 'the command could not be started on the view of {module}: {reason}',
    hint: 'The program must be installed on both servers. For a pipe or several commands, use `sh -c`.',
    http: 409,
  },
  'HF-BACKUP-106': {
    sentence:
      'the view of {module} ended early, because the standby was taking over, or its replication was stopped or restarted',
    hint: 'What was read is incomplete. Try again when the mirror has a standby.',
    http: 409,
  },
  'HF-BACKUP-107': {
    sentence: 'the view of {module} ended early, because the copy had to be brought up to date',
    hint: 'What was read is incomplete. Try again when `holdfast status {module}` shows SECOND and Ready.',
    http: 409,
  },
  'HF-BACKUP-108': {
    sentence: "the view of {module} ended early, because the standby's disk was filling up",
    hint: 'What was read is incomplete. A view needs room for all that the application overwrites or removes meanwhile, so free some space or choose a quieter time.',
    http: 409,
  },
  'HF-BACKUP-109': {
    sentence: 'the view of {module} ended early, because too much was changed meanwhile: {reason}',
    hint: 'What was read is incomplete. Try again at a quieter time.',
    http: 409,
  },
  'HF-BACKUP-110': {
    sentence: 'only the standby has a view of {module}, and that is {node}',
    hint: 'Run the command there. With --if-standby, both servers can have the same cron job.',
  },
  'HF-BACKUP-111': {
    sentence: '{module} has no view, because it replicates no directories',
    hint: 'Run your backup program directly.',
  },
  'HF-BACKUP-112': {
    sentence:
      'this copy of {module} is a distant one or has lost its primary, so it may lack the latest changes',
    hint: '`holdfast status {module}` shows its state.',
  },
  'HF-BACKUP-113': {
    sentence: 'the view of {module} cannot be mounted: {reason}',
    hint: 'A view needs root, mount namespaces and /dev/fuse.',
    http: 409,
  },
} as const;
