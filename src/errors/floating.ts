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
} as const;
