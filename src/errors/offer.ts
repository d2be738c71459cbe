/** Errors of health ports, and of the entries that a routing daemon announces. */
export const offerErrors = {
  'HF-CONFIG-500': {
    sentence: 'the health port {port} is also the port that <ready> checks',
    hint: 'Holdfast itself listens on the port of <balancer>, so choose a free one, such as 9010.',
  },
  'HF-OFFER-001': {
    sentence: 'the health port {port} of {module} cannot be opened: {reason}',
    hint: '`ss -tanp sport = :{port}` shows who has it. Free it, or choose another port in <balancer>. It is tried again twice a second.',
  },
  'HF-OFFER-002': {
    sentence: 'the route to {addr} of {module} cannot be offered on holdfast0: {reason}',
    hint: 'holdfastd needs /dev/net/tun (`modprobe tun`), and no other device may have that name. It is tried again twice a second.',
  },
  'HF-OFFER-003': {
    sentence:
      'the running holdfastd is too old for the health port or the routes of {module}, so this server gets no clients through them',
    hint: 'Restart it with `holdfast upgrade`.',
  },
  'HF-OFFER-004': {
    sentence:
      'with {module}, this server would have more than {max} health ports and routed addresses',
    hint: 'Use fewer addresses, or move some modules to other servers.',
  },
  'HF-OFFER-005': {
    sentence:
      'this server leaves the clients of {module} to others, because its health port or its routes do not work',
    hint: '`holdfast status` shows an alert with the cause. If there is none, check that the firewall admits the port of <balancer>, and that this server has its address.',
  },
} as const;
