/** Why a live drill has not passed. */
export const liveDrillReasons = {
  'HF-DRILL-060': {
    sentence: 'the service did not move to {node}: {reason}',
    hint: '`holdfast log {module} -H {node}` shows what the scripts printed. Remove the cause, and repeat the drill.',
  },
  'HF-DRILL-061': {
    sentence: 'the service did not return to {node}: {reason}',
    hint: '`holdfast status` shows where it runs, and `holdfast why {module} -H {node}` what is missing.',
  },
  'HF-DRILL-062': {
    sentence: 'the other servers did not take all clients of {node}',
    hint: 'Run `holdfast why {module}` on the other servers, and repeat the drill when they serve.',
  },
  'HF-DRILL-063': {
    sentence: 'the drill gave way to another order on {node}',
    hint: 'Check with `holdfast status` where the service runs, and repeat the drill.',
  },
  'HF-DRILL-064': {
    sentence: 'the agent of {node} ended during the drill',
    hint: 'Check with `holdfast status` where the service runs, and repeat the drill.',
  },
  'HF-DRILL-069': {
    sentence: 'the service moved, but its virtual IP did not answer there: {reason}',
    hint: 'Clients would not be served after a takeover. Check the firewalls, and whether the network follows gratuitous ARP, or whatever `arrival` in <interface> says. Then repeat the drill.',
  },
  'HF-DRILL-070': {
    sentence: 'the service moved to {node}, but did not pass its checks there: {reason}',
    hint: '`holdfast events -H {node}` shows what happened. Remove the cause, and repeat the drill.',
  },
  'HF-DRILL-065': {
    sentence: 'the drill could not continue on {node}: {reason}',
    hint: 'Remove the cause, and repeat the drill.',
  },
} as const;

/** Errors of `holdfast drill`. */
export const drillErrors = {
  'HF-DRILL-050': {
    sentence: '{what} is under way for {module} on {node}',
    hint: 'Wait for its end. `holdfast status -H {node}` shows its progress.',
    http: 409,
  },
  'HF-DRILL-051': {
    sentence: '{module} is a farm, which has no secondary to rehearse on',
    hint: '`holdfast drill --live {module}` drains each of its servers in turn.',
    http: 409,
  },
  'HF-DRILL-052': {
    sentence: '{module} cannot be drilled, because no other server would take it over by itself',
    hint: 'Drills are for farms, and for mirrors with an arbiter.',
    http: 409,
  },
  'HF-DRILL-053': {
    sentence: '{module} has no secondary that answers and is up to date',
    hint: 'Start it on both servers, and wait until `holdfast status` shows one of them as SECOND (Ready).',
    http: 409,
  },
  'HF-DRILL-054': {
    sentence: 'a live drill of {module} would not be safe: {reason}',
    hint: 'Remove the cause first. `holdfast status {module}` shows the state and the risks.',
    http: 409,
  },
  'HF-DRILL-055': {
    sentence:
      'a live drill moves real clients, and there is no terminal on which to ask for confirmation',
    hint: 'Repeat the command with --yes.',
  },
  'HF-DRILL-056': {
    sentence: 'the agent of {node} has a version without drills and evacuations',
    hint: 'Install the new version on {node} first. See docs/operate/update.md.',
    http: 409,
  },
  'HF-DRILL-057': {
    sentence: 'a live drill of {module} needs two servers that serve it',
    hint: 'Start or undrain it on another server first.',
    http: 409,
  },
  ...liveDrillReasons,
} as const;
