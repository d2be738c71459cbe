/** Errors of `holdfast evacuate`. */
export const evacuationErrors = {
  'HF-EVACUATE-001': {
    sentence: 'evacuating {node} would interrupt a service: {risks}',
    hint: 'Remove the cause, or accept the interruption with `holdfast evacuate --force {node}`.',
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
} as const;
