/** Errors of the area HF-DRILL: why a rehearsal cannot begin, has failed, or has given way. */
export const rehearsalErrors = {
  'HF-DRILL-001': {
    sentence: '{module} cannot be rehearsed, because it names no systemd units to start',
    hint: '`holdfast drill {module} --live` tries a real move instead. If you have written a start script that runs the application itself, add <drill/> to its <service>.',
    http: 409,
  },
  'HF-DRILL-002': {
    sentence:
      '{module} cannot be rehearsed on {node}, which is not a secondary with a current copy',
    hint: 'Wait until `holdfast status` shows SECOND and Ready.',
    http: 409,
  },
  'HF-DRILL-003': {
    sentence: 'the running replication engine of {module} on {node} is too old for a rehearsal',
    hint: 'Run `holdfast stop {module}` and `holdfast start {module}` on that secondary. Clients are still served meanwhile.',
    http: 409,
  },
  'HF-DRILL-004': {
    sentence: 'a rehearsal of {module} is already running on {node}',
    hint: 'Wait until it has ended.',
    http: 409,
  },
  'HF-DRILL-005': {
    sentence: 'the rehearsal of {module} could not be set up: {reason}',
    hint: 'This says nothing about the application. The kernel must allow namespaces and overlay mounts, and a scratch folder of <drill> must exist on a file system of its own.',
    http: 409,
  },
  'HF-DRILL-006': {
    sentence: 'the application did not start on the copy: {reason}',
    hint: 'A takeover would probably fail in the same way. Read the log in the report, repair the secondary, and repeat the drill.',
  },
  'HF-DRILL-007': {
    sentence: 'the application was not ready within {limit}: {reason}',
    hint: 'Read the log in the report. If its recovery merely takes longer, raise timeout in <drill> or start_timeout in <ready>.',
  },
  'HF-DRILL-008': {
    sentence: 'the application started on the copy, but its probe failed: {reason}',
    hint: 'After a takeover, clients would probably get the same error. Repair the secondary, and repeat the drill.',
  },
  'HF-DRILL-009': {
    sentence:
      'the rehearsal gave way because the server was taking over, or its replication was stopped or restarted',
    hint: 'Repeat the drill when the mirror has a secondary again.',
  },
  'HF-DRILL-010': {
    sentence: 'the rehearsal gave way because too much was changed on the primary meanwhile',
    hint: "Repeat the drill when the application writes less. The secondary's disk needs room for all that is overwritten or removed during a rehearsal.",
  },
  'HF-DRILL-011': {
    sentence: 'the rehearsal gave way because the copy had to be brought up to date',
    hint: 'Repeat the drill when `holdfast status` shows SECOND and Ready.',
  },
  'HF-DRILL-012': {
    sentence: 'the rehearsal ran out of space for the files that the application changes',
    hint: 'Set scratch in <drill> to a folder on another disk that has room for all replicated files.',
  },
  'HF-DRILL-013': {
    sentence: 'the rehearsal ended without a result',
    hint: 'The secondary may be short of memory, or its disk may hang. Look at `dmesg` there, and repeat the drill.',
  },
  'HF-DRILL-014': {
    sentence: 'the application cannot be confined for a rehearsal: {reason}',
    hint: 'Run `holdfast drill --live {module}` at a quiet time. It moves the service to the secondary and back.',
  },
  'HF-DRILL-015': {
    sentence:
      'the application answers, but not with the data that {other} uses: it has {path} instead of {original}',
    hint: 'After a takeover, clients would miss their data. If the configuration differs, run `holdfast sync {module}`. If the path contains the host name, give the application a name that is the same on both servers.',
  },
  'HF-DRILL-016': {
    sentence: 'the rehearsal needed more than its {limit} of memory',
    hint: 'Raise memory in <drill> if the secondary can spare it, or run `holdfast drill --live {module}`.',
  },
  'HF-DRILL-017': {
    sentence: 'the primary has not reported which data the application uses',
    hint: 'Repeat the drill when the application answers there. `holdfast risk list {module}` shows what is in the way.',
  },
  'HF-DRILL-018': {
    sentence: 'the rehearsal gave way to an order of an operator',
    hint: 'It is repeated by itself.',
  },
  'HF-DRILL-019': {
    sentence: 'the application uses {unit}, whose data in {path} is not replicated',
    hint: 'Run `holdfast protect {module} {unit}`, so that both move together. If each server may have its own data there, run `holdfast protect {module} --ignore {path}`.',
  },
  'HF-DRILL-020': {
    sentence: 'the application starts, but reports an error in {path}: {reason}',
    hint: 'It probably runs without what that file provides. Correct the file on the primary. If it was denied, compare the rights, the ACLs and the AppArmor profiles of the servers.',
  },
  'HF-DRILL-021': {
    sentence: 'the rehearsal could not begin yet: {reason}',
    hint: 'Repeat the drill when that has ended.',
  },
} as const;
