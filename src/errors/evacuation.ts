/** Errors of `holdfast evacuate` and `holdfast offline`. */
export const evacuationErrors = {
  'HF-EVACUATE-001': {
    sentence: 'evacuating {node} would interrupt a service: {risks}',
    hint: 'Remove the cause, or accept the interruption with `holdfast evacuate --force {node}`. `offline` has the same option.',
    http: 409,
  },
  'HF-EVACUATE-002': {
    sentence: 'the evacuation of {node} was given up and undone: {reason}',
    hint: 'Mirrors that had already moved stay where they are. Remove the cause, and repeat the command.',
    http: 409,
  },
  'HF-EVACUATE-003': {
    sentence: '{node} has not got all of its work back: {reason}',
    hint: '`holdfast why -H {node}` has the cause. Remove it, and start the module there.',
    http: 409,
  },
  'HF-EVACUATE-010': {
    sentence:
      'no other server runs {module} without {node}, so changes to its directories here could become its data',
    hint: 'Start {module} on the other server first. If it is stopped on purpose, `holdfast offline --force` accepts this.',
    http: 409,
  },
  'HF-EVACUATE-011': {
    sentence: 'the command "{file}" cannot be run: {reason}',
    hint: "Give the program and its arguments as separate words. For several commands, use `holdfast offline sh -c '…'`.",
  },
  'HF-EVACUATE-012': {
    sentence: 'another `holdfast offline` is running on {node}',
    hint: 'Wait until it has ended.',
  },
  'HF-EVACUATE-013': {
    sentence: '{node} stays evacuated, because its agent does not answer',
    hint: 'Run `systemctl start holdfast`, and then `holdfast evacuate --undo`.',
  },
} as const;
