/** Errors of the area HF-RISK: why a module is not protected, and what is refused because of that. */
export const riskErrors = {
  'HF-RISK-001': {
    sentence: 'no server is known to answer its clients, because {reason}',
    hint: "`holdfast why {module} -H '*'` shows the reason. `holdfast start {module} -H '*'` starts a stopped module.",
  },
  'HF-RISK-002': {
    sentence: '{node} does not answer',
    hint: 'Check the power, the networks and `systemctl status holdfast` of {node}.',
  },
  'HF-RISK-003': {
    sentence: '{node} runs an older version of Holdfast, which cannot inspect it',
    hint: 'Update Holdfast on {node}.',
  },
  'HF-RISK-004': {
    sentence: '{node} has not reported on this module',
    hint: '`holdfast sync {module}` installs the module on {node}. If it is there, check in `holdfast status` that the channel to {node} is open.',
  },
  'HF-RISK-005': {
    sentence: 'no other server takes over a light module if {node} fails',
    hint: 'Use a mirror or a farm if the service must survive the loss of its server.',
  },
  'HF-RISK-006': {
    sentence: 'fewer than two servers are ready to serve',
    hint: 'Start the module on another server, repair what has failed there, or end its drain or evacuation.',
  },
  'HF-RISK-007': {
    sentence: 'only one running server has power in the group {name}',
    hint: 'Give another server power in that group, or start the module on one that has.',
  },
  'HF-RISK-008': {
    sentence: 'the module is stopped on {node}, which therefore cannot take over',
    hint: 'Run `holdfast start {module} -H {node}`, or `holdfast second {module}` there if the cluster has no arbiter. After an evacuation, run `holdfast evacuate {node} --undo` instead.',
  },
  'HF-RISK-009': {
    sentence: '{node} may be unable to take over: {reason}',
    hint: '`holdfast why {module} -H {node}` shows the reason and the next step.',
  },
  'HF-RISK-010': {
    sentence: '{node} is {state} ({readiness}), and not a secondary with an up-to-date copy',
    hint: 'A resynchronisation ends by itself, if the firewalls admit the port of the replication, which `holdfast status {module} --detail` shows. Otherwise, `holdfast why {module} -H {node}` shows the reason and the next step.',
  },
  'HF-RISK-011': {
    sentence: '{node} serves without a secondary that is known to be up to date',
    hint: '`holdfast why {module} -H {node}` shows the reason and the next step.',
  },
  'HF-RISK-012': {
    sentence: 'the cluster has no arbiter, so a takeover needs an operator',
    hint: 'Add a witness or a bucket (docs/operate/arbiter.md), or accept this risk with `holdfast risk accept`.',
  },
  'HF-RISK-013': {
    sentence:
      'the arbiter is on the disk of {node}, so the service would stop if that server failed',
    hint: 'Use a witness or a bucket on another machine (docs/operate/arbiter.md), or accept this risk with `holdfast risk accept`.',
  },
  'HF-RISK-014': {
    sentence: '{node} cannot use the arbiter: {reason}',
    hint: 'Repair the arbiter, or the network and the firewalls between it and {node}. If a witness lists the key of no server, delete /var/lib/holdfast-witness/CLUSTER/members there.',
  },
  'HF-RISK-015': {
    sentence: 'the last drill on {node} has failed: {reason}',
    hint: 'Remove the cause, and repeat the same kind of drill. `holdfast drill --reports {module}` shows which one has failed.',
  },
  'HF-RISK-016': {
    sentence: 'automatic takeovers are switched off on {node}',
    hint: 'Run `holdfast failover on {module}`.',
  },
  'HF-RISK-017': {
    sentence: 'the module is in maintenance on {node}, so its checks lead to no action',
    hint: '`holdfast maintenance off {module} -H {node}` ends the maintenance.',
  },
  'HF-RISK-018': {
    sentence: '{node} has an alert: {reason}',
    hint: '`holdfast alert list -H {node}` shows the next step.',
  },
  'HF-RISK-019': {
    sentence: '{node} has not been inspected in its present role yet',
    hint: 'This happens a few seconds after the module has settled. `holdfast risk list {module}` inspects it now.',
  },
  'HF-RISK-020': {
    sentence: 'the last inspection of {node} is too old, or the application has changed since',
    hint: '`holdfast risk list {module}` inspects it now. If this lasts, look at the load of {node}.',
  },
  'HF-RISK-021': {
    sentence: 'the inspection of {node} has failed: {reason}',
    hint: 'Look for a disk or a program that hangs on {node}. `holdfast risk list {module}` tries again.',
  },
  'HF-RISK-022': {
    sentence: 'the servers differ in {name}: {value} on {one}, but {otherValue} on {other}',
    hint: '`holdfast sync {module}` makes configuration, units and users equal, and --install adds packages. `holdfast module copy --replace` copies scripts. Anything else needs the same change on each server. If the difference is intended, accept this risk, or leave the file out with <ignore> in <inspect>.',
  },
  'HF-RISK-023': {
    sentence: 'a newer version of Holdfast reports the risk {code}',
    hint: '`holdfast status` on the server with the newer version explains it.',
  },
  'HF-RISK-024': {
    sentence: 'the check {name} fails on {node}',
    hint: '`holdfast why {module} -H {node}` shows the reason. Repair what it checks, or correct the check.',
  },
  'HF-RISK-120': {
    sentence: '{node} is not yet proven: {reason}',
    hint: 'A rehearsal follows by itself. `holdfast drill {module}` runs one now, and `holdfast drill --live {module}` proves it with a real move.',
  },
  'HF-RISK-121': {
    sentence:
      '{node} is not yet proven, and the application cannot be confined for a rehearsal: {reason}',
    hint: 'Run `holdfast drill --live {module}` at a quiet time, once no risk names data outside the mirror. It moves the service there and back.',
  },
  'HF-RISK-122': {
    sentence:
      '{node} does not serve the data that {other} served: the application uses {path} instead of {original}',
    hint: 'The former data is still there, but what clients write now is kept apart from it. Move back with `holdfast swap {module}`, or configure the application to use that data. If this is intended, move {original} away.',
  },
  'HF-RISK-040': {
    sentence:
      '{module} is not moved, because it would fail or lack data on the other server: {reason}',
    hint: '{remedy} `holdfast risk list {module}` shows all risks, and `holdfast swap --force {module}` moves it nevertheless.',
    http: 409,
  },
  'HF-RISK-041': {
    sentence:
      '{module} is not moved, because the roles of its servers changed while they were being inspected',
    hint: 'Look at `holdfast status`, and repeat the command if you still want the swap.',
    http: 409,
  },
  'HF-RISK-042': {
    sentence: '{module} has no risk {risk} that could be accepted',
    hint: '`holdfast risk list {module}` shows the ids of its risks. That a module is down cannot be accepted.',
    http: 404,
  },
  'HF-RISK-043': {
    sentence: 'no risk {risk} of {module} has been accepted',
    hint: '`holdfast risk list {module}` shows the accepted risks.',
    http: 404,
  },
  'HF-RISK-044': {
    sentence: 'a cluster can have at most {max} accepted risks',
    hint: 'Take some back with `holdfast risk revoke`.',
    http: 409,
  },
  'HF-RISK-045': {
    sentence: 'this agent does not judge whether its modules are protected',
    hint: 'Ask the agent of a server.',
    http: 501,
  },
} as const;
