/** Errors of the area HF-TUNNEL: why the servers of a farm cannot forward packets to each other. */
export const tunnelErrors = {
  'HF-TUNNEL-001': {
    sentence: 'the tunnel to {peers} does not answer on UDP port {port}',
    hint: 'Open that port between the servers, in both directions, in their firewalls and in those of the network. All servers need the same `arrival`.',
  },
  'HF-TUNNEL-002': {
    sentence: 'the tunnel to {peers} carries small packets, but loses those of {bytes} bytes',
    hint: "Lower the MTU of the servers' network cards to what the network between them carries.",
  },
  'HF-TUNNEL-003': {
    sentence: 'the tunnel on UDP port {port} cannot be set up: {reason}',
    hint: 'It is tried again every second. The port follows that of the heartbeats, which `port` in cluster.xml sets.',
  },
  'HF-TUNNEL-004': {
    sentence: 'the firewall drops what the other servers forward to UDP port {port} of {addr}',
    hint: "Run `{command}`, and add the rule to the firewall's configuration.",
  },
  'HF-TUNNEL-005': {
    sentence: 'the tunnel to {peers} has not been tested yet',
    hint: 'That takes a few seconds at most.',
  },
} as const;
