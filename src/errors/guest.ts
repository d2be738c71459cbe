/** Errors of the area HF-GUEST: virtual machines that cannot be protected, started or stopped. */
export const guestErrors = {
  'HF-GUEST-001': {
    sentence: 'no guest with the name {guest} runs on this server',
    hint: 'Start it, and repeat the command on its host. The guests that run here are: {running}.',
    http: 409,
  },
  'HF-GUEST-002': {
    sentence: 'the guest {guest} cannot be protected: {problem}',
    hint: '{remedy}',
    http: 409,
  },
  'HF-GUEST-003': {
    sentence: '`virsh {command}` has failed: {reason}',
    hint: "`journalctl -u libvirtd` and the guest's log in /var/log/libvirt/qemu may say more.",
    http: 409,
  },
  'HF-GUEST-004': {
    sentence: 'the guest {guest} may run only on the primary of an automatic mirror',
    hint: '`holdfast status` names that server. If the module is stopped, start it with `holdfast start`.',
  },
  'HF-GUEST-005': {
    sentence: 'the guest {guest} has not shut down within {limit}',
    hint: 'Make it react to its power button, or install qemu-guest-agent in it.',
    http: 409,
  },
  'HF-GUEST-006': {
    sentence: 'the guest {guest} does not start from {file}: {reason}',
    hint: 'Provide what it lacks, or correct that file on the primary, whose libvirt does not know the guest meanwhile. Then run `holdfast start`.',
  },
} as const;
