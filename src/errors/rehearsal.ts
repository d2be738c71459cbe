/** Errors of the area HF-DRILL: why a rehearsal cannot begin, has failed, or has given way. */
export const rehearsalErrors = {
  'HF-DRILL-001': {
    sentence: '{module} does not declare itself fit for rehearsals',
    hint: 'A rehearsal needs a mirror with <rfs> and a start script that runs the application without systemd. Add <drill/> to the <service> of such a module, or use `holdfast drill {module} --live`.',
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
    sentence: 'the rehearsal gave way because too many changes were waiting in the journal',
    hint: 'Repeat the drill when the application writes less. Or raise backlog in <drill>, and journal in <rfs> to twice that; a takeover during a rehearsal may then take longer.',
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
} as const;
