/** Why `protect` and `unprotect` refuse or fail. */
export const protectErrors = {
  'HF-PROTECT-001': {
    sentence: '{unit} cannot be used on {node}: its state is "{state}"',
    hint: 'Install the same package or unit file on every server, and unmask it. `holdfast watch` lists the services that run.',
  },
  'HF-PROTECT-002': {
    sentence: '{units} does not run on this server, so its ports and files cannot be found',
    hint: 'Run this command on the server that has the data, after `systemctl start {units}`.',
  },
  'HF-PROTECT-003': {
    sentence: 'every server needs {unit} for itself',
    hint: 'Name only the units of the application. `holdfast watch` restarts a service without moving it.',
  },
  'HF-PROTECT-004': {
    sentence: 'a {mode} needs {count} servers, but would have these: {servers}',
    hint: 'Choose among the servers of the cluster with --servers; this one always counts. `holdfast cluster token` lets another one join.',
  },
  'HF-PROTECT-005': {
    sentence: 'the cluster has no arbiter, without which a mirror cannot move its virtual IP',
    hint: 'Set up a witness, a bucket or another arbiter, as docs/operate/arbiter.md describes. A service without data needs none with --farm, or with `holdfast float`.',
  },
  'HF-PROTECT-006': {
    sentence: '"{value}" is not {expected}',
    hint: '`holdfast protect --help` explains the options.',
    exit: 64,
  },
  'HF-PROTECT-007': {
    sentence: '{dir} cannot be replicated, because it contains files that belong to each server',
    hint: "Name only the application's own directory with --dir, or leave this one out with --ignore.",
  },
  'HF-PROTECT-008': {
    sentence: 'the application listens only on {places}, so it would not answer at the virtual IP',
    hint: 'Let it listen on all addresses, or on its whole network device, instead of single ones, and restart it. If it has served only this server so far, check first who may then use it.',
  },
  'HF-PROTECT-009': {
    sentence: 'the {kind} {name} has the number {number} here, but {other} on {node}',
    hint: 'Replicated files keep the numbers of their owners. Update Holdfast on {node} and repeat the command, which then changes the number there.',
  },
  'HF-PROTECT-010': { sentence: '{node} is not ready: {problem}', hint: '{remedy}' },
  'HF-PROTECT-011': {
    sentence: '{unit} already belongs to the module {module} on {node}, which has other settings',
    hint: 'Change that module with `holdfast config {module}`, or remove it first with `holdfast unprotect {module}`.',
    http: 409,
  },
  'HF-PROTECT-012': {
    sentence: '{dir} leads to {path} here, but to {other} on {node}',
    hint: 'Give both servers the same directories and symbolic links.',
  },
  'HF-PROTECT-013': {
    sentence: '{dir} needs {needed} on {node}, where only {free} are free',
    hint: 'Make room on that server. Its own files keep their space in the quarantine.',
  },
  'HF-PROTECT-014': {
    sentence: '{program} already listens on port {port} of {node}',
    hint: 'Stop and disable it there, or give it another port.',
  },
  'HF-PROTECT-015': {
    sentence: '{path}, which the application needs, is missing on {node}',
    hint: 'Install its package there. Other files are copied unless they are ignored, or contain the name or the address of this server.',
  },
  'HF-PROTECT-016': {
    sentence: '{node} runs a version of Holdfast that does not know `protect`',
    hint: 'Upgrade it first.',
  },
  'HF-PROTECT-017': {
    sentence: 'the {kind} {name} does not exist on {node}',
    hint: 'Update Holdfast on {node} and repeat the command, which then creates it there.',
  },
  'HF-PROTECT-018': {
    sentence: '{unit} may keep its data in {dir} too, which is read-only on the secondary',
    hint: "Name both units in one command, so that they move together. Or use `--ignore {dir}` and name only the application's own directory with --dir. If {unit} writes nothing there, confirm that with `--dir {dir}`.",
  },
  'HF-PROTECT-019': {
    sentence:
      '{dir} could not be measured in time, and may need {needed} on {node}, where only {free} are free',
    hint: 'Run `du -sx {dir}`, which makes the next measurement faster, and repeat the command. Or make that much room on that server.',
  },
  'HF-PROTECT-020': {
    sentence: '{module} could not be protected, and all changes have been undone: {reason}',
    hint: 'Remove the cause, and repeat the command. The output of the scripts is in /var/log/holdfast/modules/{module} on each server.',
    http: 409,
  },
  'HF-PROTECT-021': {
    sentence: '{module} could not be protected: {reason}. Not everything is undone yet: {rest}',
    hint: 'The servers keep trying to undo it. Check with `systemctl status` that the service runs.',
    http: 409,
  },
  'HF-PROTECT-022': {
    sentence: '`{command}` has failed: {reason}',
    hint: 'Remove the cause, and repeat the order, which continues where it has stopped.',
    http: 409,
  },
  'HF-PROTECT-023': {
    sentence: 'the module does not become ready on {node}: {reason}',
    hint: 'The journal of that server may show more.',
    http: 409,
  },
  'HF-PROTECT-024': {
    sentence: 'an earlier order for {module} has not been completed',
    hint: 'Wait for its end, or undo it with `holdfast unprotect {module}`.',
    http: 409,
  },
  'HF-PROTECT-025': {
    sentence: 'the agent has ended while it was protecting {module}',
    hint: 'The next agent undoes the order unless it was complete. `holdfast events` shows which; you can then repeat the command.',
    exit: 69,
  },
  'HF-PROTECT-030': {
    sentence: '{module} was not made by `holdfast protect`, so there is no former state to restore',
    hint: 'Run `holdfast stop {module}` on each server, the primary last, and then `holdfast module uninstall {module}`. The newest data stays in the directories of the last primary. For a module of `watch`, use `holdfast unwatch`.',
    http: 409,
  },
  'HF-PROTECT-031': {
    sentence: '{node}, which also has {module}, does not answer',
    hint: 'Repeat the command when it is back, or continue without it with --force.',
    http: 409,
  },
  'HF-PROTECT-032': {
    sentence: '{node} does not answer, and may have newer data of {module}',
    hint: 'Bring it back, or repeat the command when this server is ALONE. `holdfast why {module}` shows what prevents that.',
    http: 409,
  },
  'HF-PROTECT-040': {
    sentence: 'the preset {folder} cannot be used: {reason}',
    hint: 'Correct it on every server, as docs/operate/own-preset.md describes.',
  },
  'HF-PROTECT-041': {
    sentence: '{unit} fails the check that would prove it healthy: {reason}',
    hint: 'Make sure that it works. If it does, name another port with --port, a page with --health, or a command with --check.',
  },
  'HF-PROTECT-042': {
    sentence: 'the application needs {what}, which {node} lacks',
    hint: 'Repeat the command with --install, or install it there as on this server.',
  },
  'HF-PROTECT-043': {
    sentence:
      'the application keeps data in {dir}, and home directories are not replicated unasked',
    hint: "Move the data elsewhere, or confirm with `--dir {dir}`, which also replaces the other server's files and SSH keys there. `--ignore {dir}` leaves it out.",
  },
  'HF-PROTECT-044': {
    sentence: '{unit} cannot be protected in this way, because its images would not be replicated',
    hint: 'For Docker, run `holdfast protect docker --vip ADDRESS` without --farm, --preset or --ignore for its data. For another engine, protect the units that start the containers.',
  },
  'HF-PROTECT-049': {
    sentence: 'the command of --check does not succeed on this server: {reason}',
    hint: 'It must exit with 0 within 5 s while the application works. It runs as root in /bin/sh, without your directory and variables, so write full paths. The virtual IP does not exist yet, so ask 127.0.0.1.',
  },
  'HF-PROTECT-060': {
    sentence:
      '{path} is named after the host, and the host name {name} cannot move with the application, because {reason}',
    hint: "Set {name} as a fixed name in the application's own configuration, so that it finds its data on both servers. Then repeat the command with `--ignore {path}`; the data is still replicated.",
  },
  'HF-PROTECT-061': {
    sentence: '{units} is not protected on this server yet, so the option --vip is required',
    hint: 'Name a free address for the clients. To add to a module instead, name one of its units first. For a virtual machine, use --vm.',
    exit: 64,
  },
  'HF-PROTECT-062': {
    sentence: 'nothing was added to {module}, which has its former settings again: {reason}',
    hint: 'Remove the cause, and repeat the command. `holdfast log {module}` shows the output of the scripts.',
    http: 409,
  },
  'HF-PROTECT-063': {
    sentence: '{module} has the additions on {node}, but not on all its servers yet: {reason}',
    hint: '{node} keeps trying, also after a restart. `holdfast why {module}` shows what is missing.',
    http: 409,
  },
  'HF-PROTECT-064': {
    sentence:
      '{dir} cannot take the place of {inner}, because <notreplicated> would then mean other files',
    hint: 'Name the other directories in it instead, or remove these elements from {module} first.',
  },
  'HF-PROTECT-065': {
    sentence: 'nothing can be added to {module}, because {reason}',
    hint: "Nothing was changed. `holdfast status {module} -H '*'` shows its state on all servers.",
    http: 409,
  },
  'HF-PROTECT-066': {
    sentence: '{module} cannot change to port {port}, because {reason}',
    hint: "Nothing was changed. Run `holdfast maintenance on {module} -H '*'`, set the port in the application's own settings, and restart its unit wherever it runs. Then repeat this command, and end the maintenance.",
    http: 409,
  },
  'HF-PROTECT-067': {
    sentence: '{module} has no TCP port that --port could replace',
    hint: 'Nothing was changed. Edit its userconfig.xml, and apply that with `holdfast config {module}`.',
    http: 409,
  },
} as const;
