/** Errors of modules with `<float>`. */
export const floatingErrors = {
  'HF-FLOATING-001': {
    sentence: '<float> needs a <vip> whose addresses are on one server at a time',
    hint: 'Write each address as <virtual_addr> in the <real_interface> of one device, without <virtual_interface>, <loadbalancing_list> or where="alias".',
  },
  'HF-FLOATING-002': {
    sentence: '<track> "{name}" needs exactly one of the attributes unit, exec and interface',
    hint: 'Write one <track> for each thing that is checked.',
  },
  'HF-FLOATING-003': {
    sentence: 'every server has the priority 0, so none could hold the addresses',
    hint: 'Give at least one server a priority from 1 to 255.',
  },
  'HF-FLOATING-004': {
    sentence: 'without preempt="on", a track with a weight never moves the addresses',
    hint: 'Write preempt="on", or remove the weight so that a failure makes the server unfit.',
  },
  'HF-FLOATING-005': {
    sentence: '{addr} is link-local, so it can only be a floating address on a named device',
    hint: 'Name the device, as in `holdfast float {addr}@eth0` or <interface name="eth0">, and leave out `arrival`. Farms, mirrors and light modules need a global or a unique local address.',
  },
  'HF-FLOATING-010': {
    sentence: 'the track {name} of {module} is down: {reason}',
    hint: 'Repair what it checks on this server. Holdfast does not start it, and notices by itself when it works again.',
  },
  'HF-FLOATING-011': {
    sentence: 'a swap of {module} needs this server and another one to be fit for its addresses',
    hint: "`holdfast status -m {module} -H '*'` shows which servers are stopped, drained or unfit, and why.",
    http: 409,
  },
  'HF-FLOATING-012': {
    sentence:
      'after a swap, the addresses of {module} would return to the server with the highest priority',
    hint: 'Keep them away from that server with `holdfast farm drain`, or write preempt="off".',
    http: 409,
  },
  'HF-FLOATING-013': {
    sentence: 'the addresses of {module} have not moved as ordered',
    hint: '`holdfast status` shows their holder, and `holdfast events -m {module}` what has happened.',
    http: 409,
  },
  'HF-FLOATING-014': {
    sentence: '{module} has floating addresses, so its servers have priorities instead of powers',
    hint: 'Move the addresses with `holdfast swap {module}`, or change the priorities in <float>.',
    http: 409,
  },
} as const;
