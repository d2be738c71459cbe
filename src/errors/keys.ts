/** Errors about the keys by which the members of a cluster know each other. */
export const keyErrors = {
  'HF-KEYS-001': {
    sentence: 'the machine at the address of {name} uses a key that {node} does not admit',
    hint: 'If it is a machine that was replaced, switch it off. If it really is {name}, for example after a snapshot was restored, check the key there with `holdfast cluster keys`, or with `holdfast-witness list` on a witness. Then run `holdfast cluster keys admit {name} {key}` on {node}. A restored witness also has an outdated list, so delete /var/lib/holdfast-witness/CLUSTER/members there.',
    http: 409,
  },
  'HF-KEYS-002': {
    sentence: 'the keys cannot be renewed now: {reason}',
    hint: 'Nothing was changed. A renewal needs an answer from every server and the witness, and all of them must have finished the update to 0.4.0 or later.',
    http: 409,
  },
  'HF-KEYS-003': {
    sentence: 'the renewal of the keys was interrupted: {reason}',
    hint: 'No member is locked out, but former keys may still be valid. Repeat `holdfast cluster keys renew` when all members answer.',
    http: 409,
  },
  'HF-KEYS-004': {
    sentence: '`{command}` must be run first',
    hint: 'A server cannot change its key during an update or a renaming. Finish that, and repeat the renewal.',
    http: 409,
  },
  'HF-KEYS-005': {
    sentence: 'the keys are already being renewed',
    hint: '`holdfast cluster keys` shows when that has finished.',
    http: 409,
  },
  'HF-KEYS-006': {
    sentence: '{name} does not answer with the key {key}',
    hint: 'Nothing was changed. Only a key that the member uses at its address can be admitted. Start it, and take the key from `holdfast cluster keys` there.',
    http: 409,
  },
  'HF-KEYS-007': {
    sentence: '{file} is damaged, or was written by a later version',
    hint: 'Copy this file from another server of the cluster, or from the archive that `holdfast cluster backup` wrote.',
    http: 500,
  },
  'HF-KEYS-008': {
    sentence: 'this token admits only {purpose}',
    hint: 'The token is still valid. `holdfast cluster token` prints one for a server, and `holdfast cluster token --witness` one for a witness.',
    http: 403,
  },
} as const;
