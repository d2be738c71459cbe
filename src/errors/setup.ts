/** Errors of the area HF-SETUP: getting an installation to run on a server. */
export const setupErrors = {
  'HF-SETUP-001': {
    sentence: 'this server is now in the cluster, but its agent did not start: {reason}',
    hint: '`journalctl -u holdfast` shows more. Remove the cause, and run `systemctl restart holdfast`. Do not repeat this command.',
    exit: 69,
  },
  'HF-SETUP-002': {
    sentence: 'this machine is now a witness of the cluster, but its unit did not start: {reason}',
    hint: '`journalctl -u holdfast-witness` shows more. Remove the cause, and run `systemctl restart holdfast-witness`. Do not repeat this command.',
    exit: 69,
  },
  'HF-SETUP-003': {
    sentence: 'invalid command line: {reason}',
    hint: 'See `holdfast-witness --help`.',
    exit: 64,
  },
  'HF-SETUP-004': {
    sentence: 'this Holdfast was built for Node.js {built}, but {node} is Node.js {running}',
    hint: 'Use Node.js {built}, or take the .deb, which brings its own. To keep Node.js {running}, run `apt install g++ make python3` and install Holdfast again; in a checkout, run `npm run build`.',
    exit: 64,
  },
  'HF-SETUP-005': {
    sentence: 'Holdfast needs Node.js 26 or newer, but {node} is Node.js {running}',
    hint: 'Use the Node.js with which Holdfast was built, or take the .deb, which brings its own.',
    exit: 64,
  },
  'HF-SETUP-006': {
    sentence: 'module {module} needs a value for {macro}',
    hint: 'Add `--set {macro}=VALUE`. {help}',
    exit: 2,
  },
  'HF-SETUP-007': {
    sentence: 'module {module} cannot start on {node}: {text}',
    hint: '{remedy}, and repeat this command.',
  },
  'HF-SETUP-008': {
    sentence: 'module {module} is installed, but both {nodes} have files in its directories',
    hint: 'Run `holdfast prim {module}` on the server with the right files, and `holdfast second fullsync {module}` on the other one, whose files go to the quarantine.',
  },
  'HF-SETUP-009': {
    sentence: 'module {module} did not start on {node}: {reason}',
    hint: 'Remove the cause, and repeat this command. The output of the scripts is in /var/log/holdfast/modules/{module} on that server.',
    http: 409,
  },
  'HF-SETUP-010': {
    sentence: 'the change of {module} could not be undone on {node} yet: {reason}',
    hint: 'The agent of this server keeps trying, and `holdfast events` shows when it has succeeded.',
  },
  'HF-SETUP-011': {
    sentence: 'the agent has ended while it was setting up {module}',
    hint: 'The next agent undoes the order unless it was complete. `holdfast events` shows which; you can then repeat the command.',
    exit: 69,
  },
  'HF-SETUP-012': {
    sentence: '--arrival "{option}" cannot be used: {reason}',
    hint: 'Write, for example, route, balancer:9010, aws:eu-central-1 or hetzner. Further settings follow after commas, as in balancer:9010,mode=passthrough.',
    exit: 64,
    http: 400,
  },
  'HF-SETUP-013': {
    sentence: '--timing applies only to a mirror',
    hint: 'Leave it out. Farms and floating addresses follow the timeouts in cluster.xml; see docs/operate/timeouts.md.',
    exit: 64,
    http: 400,
  },
} as const;
