/**
 * Errors of mirrors: of commands for them, and of the replication engine as reported to the agent.
 */
/** Other servers repeat these alerts, so a choice between copies never says "here". */
const manualChoice =
  'Neither copy is overwritten until you choose. First run `holdfast stop -m {module}` on both servers. To keep the data of {node}, run `holdfast second fullsync -m {module}` on {self}, then `holdfast prim -m {module} --force` on {node}. To keep the data of {self}, run `holdfast second fullsync -m {module}` on {node}, then `holdfast prim -m {module}` on {self}.';

export const lostJournalHint =
  'Mount the device that had the journal. If it is lost or was restored, create the folder on its replacement, and run `holdfast second fullsync -m {module}` here while the other server is primary. If no other copy is left, `holdfast primforce -m {module}` (for a manual mirror `holdfast prim -m {module} --force`) gives up the changes that were only in the journal.';
export const journalFolderHint =
  'Mount its device, create the folder, and make room for the journal, or change journaldir of <rfs>. Then repeat the command that was refused, such as `holdfast start -m {module}`.';

export const mirrorErrors = {
  'HF-MIRROR-001': {
    sentence: 'the replication engine of {module} did not start: {reason}',
    hint: 'See its log, {log}.',
    http: 500,
  },
  'HF-MIRROR-002': {
    sentence: 'the replication engine of {module} does not answer',
    hint: 'It is restarted automatically; `holdfast status -m {module}` shows when it is back.',
    http: 503,
  },
  'HF-MIRROR-003': {
    sentence: 'the replication engine of {module} refused {verb}: {reason} ({code})',
    hint: '`holdfast log` and `holdfast why -m {module}` show what happened before.',
    http: 409,
  },
  'HF-MIRROR-004': {
    sentence: '{verb} is only for mirrors, and module {module} is not one',
    hint: 'prim, second, resync and verify are for modules with mode="mirror". Use `holdfast start -m {module}`.',
    http: 409,
  },
  'HF-MIRROR-005': {
    sentence:
      '{verb} is not for manual mirrors, and module {module} is one, because cluster.xml has no <arbiter>',
    hint: 'Run `holdfast prim -m {module}` on the server with the newer data, and `holdfast second -m {module}` on the other.',
    http: 409,
  },
  'HF-MIRROR-006': {
    sentence: 'module {module} is {state} here: {verb} is not possible now',
    hint: 'Run `holdfast stop -m {module}` first; `holdfast status -m {module}` shows both servers.',
    http: 409,
  },
  'HF-MIRROR-007': {
    sentence: 'module {module} is already {state} on {node}, so it cannot be {verb} here',
    hint: 'A mirror has one primary and one secondary server. Run `holdfast stop -m {module} -H {node}` first.',
    http: 409,
  },
  'HF-MIRROR-008': {
    sentence:
      'module {module} is waiting for {node}; if it continues alone, new changes will exist only on this server',
    hint: 'Make sure that {node} is not the primary server of {module}, then run `holdfast prim -m {module} --alone`. {node} must not become primary until it has all data again.',
    http: 409,
  },
  'HF-MIRROR-009': {
    sentence: 'this server ({node}) is not on network "{lan}", on which {module} is replicated',
    hint: 'Run the module on the two servers of that network, or select another network with <heartbeat ident="flow">. Name a further server in <distant>.',
    http: 409,
  },
  'HF-MIRROR-010': {
    sentence: '{path} does not exist, but <tocheck> requires it',
    hint: 'Mount the file system of {dir}, or copy the data there first.',
    http: 409,
  },
  'HF-MIRROR-011': {
    sentence:
      'verify must run on the primary server while the secondary is connected, but {module} is {state} here',
    hint: 'Run it on the server where the module is PRIM: `holdfast verify -m {module} -H NODE`. If the primary is ALONE, first bring the secondary back, and wait until it is in sync.',
    http: 409,
  },
  'HF-MIRROR-012': {
    sentence: 'a comparison of {module} is already running',
    hint: 'Wait until it ends; `holdfast status -m {module} --detail` shows its progress.',
    http: 409,
  },
  'HF-MIRROR-013': {
    sentence: 'the comparison of {module} was interrupted: {reason}',
    hint: 'Run it again when both servers are connected.',
    http: 409,
  },
  'HF-MIRROR-014': {
    sentence: '{module} uses port {own} here, but port {other} on {node}',
    hint: 'The numbers of the module differ, because modules were installed in a different order. Set <rfs port="…"> in userconfig.xml to the same value on all servers of the mirror.',
    http: 409,
  },
  'HF-MIRROR-015': {
    sentence: '{module} did not become {role}: {reason}',
    hint: '`holdfast why -m {module}` and `holdfast log -m {module}` show more.',
    http: 409,
  },
  'HF-MIRROR-016': {
    sentence:
      'both servers of {module} accepted changes while they were disconnected: {own} here, {other} on {node}, after change {common}',
    hint: 'Both copies are unchanged. Decide whose changes to keep, and run `holdfast stop -m {module}` on the other server. If the server to keep is not primary, run `holdfast primforce -m {module}` there. Then run `holdfast second discard -m {module}` on the other server: its changes are rolled back, and its files are kept in the quarantine.',
    http: 409,
  },
  'HF-MIRROR-017': {
    sentence:
      '{node} has {other} changes of {module} that this server lacks, and this server has none of its own',
    hint: 'Stop the module on both servers, then run `holdfast prim -m {module}` on {node} and `holdfast second -m {module}` here.',
    http: 409,
  },
  'HF-MIRROR-018': {
    sentence: 'the copies of {module} here and on {node} have no common history',
    hint: 'On the server whose content is to be replaced, run `holdfast stop -m {module}`, then `holdfast second fullsync -m {module}`. Its files are kept in the quarantine.',
    http: 409,
  },
  'HF-MIRROR-019': {
    sentence:
      '{module}: {files} files had content that only this server had; it is kept in the quarantine {folder}',
    hint: 'You need not do anything. `holdfast quarantine list -m {module}` shows the files, and they stay until you remove them.',
    http: 409,
  },
  'HF-MIRROR-020': {
    sentence:
      '{module}: the copy on this server was taken back to change {lsn} of epoch {epoch}, because its resynchronisation did not finish',
    hint: 'It is consistent, but older than the copy on the other server; `holdfast second -m {module}` brings it up to date.',
    http: 409,
  },
  'HF-MIRROR-021': {
    sentence: '{module} has no quarantine {folder} on this server',
    hint: '`holdfast quarantine list -m {module}` shows the existing ones.',
    http: 404,
  },
  'HF-MIRROR-022': {
    sentence: '{path} is not in the quarantine {folder} of {module}',
    hint: '`holdfast quarantine list {folder} -m {module}` shows its contents.',
    http: 404,
  },
  'HF-MIRROR-023': {
    sentence:
      'files can be restored into {module} only on its primary server, but it is {state} here',
    hint: 'Restore them to another directory with `holdfast quarantine restore … --to DIRECTORY`, or make this server primary first.',
    http: 409,
  },
  'HF-MIRROR-024': {
    sentence: 'cannot restore {path}: {reason}',
    hint: 'Nothing was overwritten. Move the existing file away, or restore to another directory with `--to DIRECTORY`.',
    http: 409,
  },
  'HF-MIRROR-025': {
    sentence: 'cannot access the directories of {module}: {reason}',
    hint: 'Run the command as root on the server itself; `holdfast status -m {module}` shows the module.',
    http: 409,
  },
  'HF-MIRROR-026': {
    sentence:
      'the copy of {module} on this server ({node}) is a distant one, which may lack the latest changes: {behind}',
    hint: 'Make sure that {module} does not run on {servers}, and that they will not come back first. Then run `holdfast stop -m {module}` and `holdfast prim -m {module} --force` here. The changes that this copy lacks are lost.',
    http: 409,
  },
  'HF-MIRROR-027': {
    sentence: 'the distant copy of {module} on {node} has changes of its own',
    hint: 'Nothing was changed. To replace it with the content of the primary server, run `holdfast stop -m {module}` on {node}, then `holdfast second discard -m {module}`. If that does not help, use `second fullsync`. Files that exist only there are kept in the quarantine.',
    http: 409,
  },
  'HF-MIRROR-028': {
    sentence:
      'the distant copy of {module} on {node} has a newer epoch than this server, because it was primary itself or this server was restored from a snapshot',
    hint: 'Nothing was changed. To keep this server as the primary, run `holdfast stop -m {module}` and `holdfast prim -m {module}` here, which begins a newer epoch. Then `holdfast second discard -m {module}` there discards what only the copy has. To keep the copy instead, stop the module on all servers, and run `holdfast prim -m {module} --force` on {node}.',
    http: 409,
  },
  'HF-MIRROR-029': {
    sentence: '{module} cannot use its directories: {reason}',
    hint: 'Mount the file system of the directory, and try again. If the data was moved to another disk or restored, run `holdfast second fullsync -m {module}` here while the other server is primary: it compares the data and fetches what differs. If no other server has the data, `holdfast primforce -m {module}` (for a manual mirror `holdfast prim -m {module} --force`) accepts the data that is there.',
    http: 409,
  },
  'HF-MIRROR-030': {
    sentence: 'the secondary of {module} is not connected',
    hint: 'Try again when it is SECOND; `holdfast why -m {module}` on that server shows what prevents this.',
    http: 409,
  },
  'HF-MIRROR-031': {
    sentence: 'the replication engine of {module} refused {verb}: {reason} (CONTENT)',
    hint: 'If this server has the right data, run `holdfast prim -m {module}` here; the other server then begins with empty directories. If the other server has the data, run `holdfast second fullsync -m {module}` here, which makes these files equal to those of the primary, or move them elsewhere and start the module again.',
    http: 409,
  },
  'HF-MIRROR-040': {
    sentence: '{module} did not carry out {verb}: {reason}',
    hint: '`holdfast why -m {module}` on both servers shows what prevents it.',
    http: 409,
  },
  'HF-MIRROR-041': {
    sentence: '{module} has no resource {resource} that can be set now',
    hint: 'Only resources of `<custom>` and `<splitbrain exec>` can be set, and only while their monitor runs; `holdfast status -m {module} --json` shows all resources.',
    http: 409,
  },
  'HF-MIRROR-042': {
    sentence: '{module} does not start: {who}',
    hint: 'What is written there bypasses the mirror and would exist only on this server. Stop the process or the container, start {module}, then start the other one again. `holdfast primforce -m {module}` starts the module anyway, with an alert.',
    http: 409,
  },
  'HF-MIRROR-195': {
    sentence:
      '{module} does not become primary here, because {units} is already running and cannot be stopped',
    hint: 'It would serve outdated data. `systemctl status {units}` shows what is left of it.',
    http: 409,
  },
  'HF-MIRROR-043': {
    sentence:
      'a newer version of Holdfast wrote the state of the copy of {module}, which this version cannot read',
    hint: 'Nothing was changed. Install the newer version on this server again.',
    http: 409,
  },
  'HF-MIRROR-044': {
    sentence: '{module} cannot keep a copy on this server: {reason}',
    hint: 'Put the directory on a suitable file system (see docs/operate/install.md#platforms), and start {module} again.',
    http: 409,
  },
  'HF-MIRROR-045': {
    sentence: 'the SELinux policy does not know {context}, the context of {dir}',
    hint: 'Correct `<replicated context>` in userconfig.xml, or install the policy that defines it.',
    http: 409,
  },
  'HF-MIRROR-046': {
    sentence: 'the application of {module} did not start on {node} ({outcome}): {reason}',
    hint: '`holdfast log -m {module} -H {node}` shows all output of the scripts. Remove the cause, run `holdfast start -m {module} -H {node}`, and swap again.',
    http: 409,
  },
  'HF-MIRROR-047': {
    sentence:
      'only the primary sets the speed of a resynchronisation, and this server is not the primary of {module}',
    hint: 'Run the command on the server where `holdfast status {module}` shows ALONE or PRIM.',
    http: 409,
  },
  'HF-MIRROR-048': {
    sentence: 'no copy of {module} needs a resynchronisation',
    hint: 'Set the speed once a copy lacks changes. For a lasting limit, use reiallowedbw of <rfs>.',
    http: 409,
  },
  'HF-MIRROR-049': {
    sentence:
      'the replication engine of {module} is too old to change the speed of a resynchronisation',
    hint: 'Wait until the resynchronisation has ended. The engine is replaced when the module next starts on this server.',
    http: 409,
  },
  'HF-MIRROR-050': {
    sentence:
      'the copies of {module} cannot be compared while the secondary is being resynchronised',
    hint: 'Run the command again when `holdfast status {module}` shows PRIM.',
    http: 409,
  },
  'HF-MIRROR-055': {
    sentence:
      '{module} is not moved, because its clients would have to wait for the secondary: {reason}',
    hint: 'The application still serves. Try again when `holdfast status {module}` shows a smaller backlog, or accept the outage with `holdfast swap --force {module}`.',
    http: 409,
  },
  'HF-MIRROR-056': {
    sentence: '{module} cannot replicate its directories: {reason}',
    hint: 'Replace one of the two names with a copy, or replicate one directory that contains both. `find DIR -type f -links +1` lists such files.',
    http: 409,
  },
  'HF-MIRROR-057': {
    sentence:
      'the {verb} of {module} was cancelled, because a {later} was ordered while it waited for the secondary',
    hint: '`holdfast events {module}` shows both commands. Repeat yours if it is still wanted.',
    http: 409,
  },
  'HF-MIRROR-051': {
    sentence: 'the journal of this copy cannot be used: {reason}',
    hint: lostJournalHint,
    http: 409,
  },
  'HF-MIRROR-052': {
    sentence: 'the folder for the journal cannot be used: {reason}',
    hint: journalFolderHint,
    http: 409,
  },
  'HF-MIRROR-060': {
    sentence:
      '{node} has confirmed changes of {module} that {self} has lost, probably by being restored from a snapshot',
    hint: 'Neither copy is overwritten until you choose. To keep the data of {node}, run `holdfast stop -m {module}` on both servers, `holdfast primforce -m {module}` on {node}, then `holdfast second fullsync -m {module}` on {self}. To keep the data of {self}, run `holdfast stop -m {module}` on {node}, then `holdfast second fullsync -m {module}` on {node}.',
    http: 409,
  },
  'HF-MIRROR-061': {
    sentence:
      '{node} has confirmed changes of the manual mirror {module} that {self} has lost, probably by being restored from a snapshot',
    hint: manualChoice,
    http: 409,
  },
  'HF-MIRROR-062': {
    sentence:
      '{node} knows a newer epoch of {module}, and may have confirmed changes that {self} lacks',
    hint: manualChoice,
    http: 409,
  },
  'HF-MIRROR-063': {
    sentence:
      'the distant copy of {module} on {node} has changes that the primary has lost, probably because a server was restored from a snapshot',
    hint: 'It is not overwritten until you choose. If the other server of the mirror has these changes too, keep its data, and the distant copy follows. To keep the data of {node}, run `holdfast stop -m {module}` on all servers, then `holdfast prim -m {module} --force` on {node}. To keep the data of {self}, run `holdfast stop -m {module}` on {node}, then `holdfast second fullsync -m {module}` on {node}.',
    http: 409,
  },
  'HF-MIRROR-064': {
    sentence:
      'the copy of {module} on {self} has confirmed changes that the primary has lost, probably because a server was restored from a snapshot',
    hint: 'It is not overwritten, and waiting does not help. `holdfast status` on the primary gives the commands for keeping either copy.',
    http: 409,
  },
} as const;
