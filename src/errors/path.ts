/** Errors of the area HF-PATH: what the path probes have found, or why they cannot tell. */
const trace = '`holdfast trace {addr}` shows where the packets go.';

export const pathErrors = {
  'HF-PATH-001': {
    sentence: '{observer} cannot connect to port {port} of {addr} on {node}: {reason}',
    hint: `Check that the application listens at that address, and that the firewalls admit {observer}, or name another server in <probe observer>. ${trace} If the application has moved to another port, run \`holdfast protect {module} --port PORT\`. If clients do not use this port, name theirs in <probe ports>; after closing it on purpose, run \`holdfast config {module} -H '*'\`.`,
  },
  'HF-PATH-002': {
    sentence: 'a request from {observer} to port {port} of {addr} fails on {node}: {reason}',
    hint: 'The network works, so look at the application on {node}, and at what it depends on.',
  },
  'HF-PATH-003': {
    sentence: 'another machine, with the MAC address {mac}, answers for {addr}',
    hint: `Take the address away from that machine. ${trace}`,
  },
  'HF-PATH-004': {
    sentence:
      'the router {router} answers the own address of {node}, but its packets for {addr} do not arrive there',
    hint: 'Look for an old or static ARP entry for {addr} on the router. A network that ignores announcements, as clouds do, needs another `arrival` in <interface>; see docs/operate/clouds.md. If the router only refuses pings from that address, set <probe routers="off">.',
  },
  'HF-PATH-005': {
    sentence: '{node} may not reach clients of {addr} behind the router {router}: {reason}',
    hint: "Check the router, and the routes and the switch port of {node}. Remove routes that lead nowhere. After an intended change, `holdfast config {module} -H '*'` makes the probes start afresh.",
  },
  'HF-PATH-006': {
    sentence: 'nobody can observe whether {node} answers at {addr}, because {reason}',
    hint: 'Another server of the cluster must be able to reach the address. <probe observer> names one that stands where the clients are.',
  },
  'HF-PATH-007': {
    sentence: 'no other machine has seen a recent answer of {node} at {addr}',
    hint: 'A probe follows within seconds of a move. `holdfast risk list {module}` sends one now.',
  },
  'HF-PATH-008': {
    sentence: 'the path probes are switched off, so nobody observes whether clients are answered',
    hint: 'Remove enabled="off" from <probe> in userconfig.xml.',
  },
  'HF-PATH-009': {
    sentence: 'the probes of {addr} on {node} fail again and again, most recently because {reason}',
    hint: 'Look for packet loss, and for an application that fails only some of its requests. This ends after a minute without failures.',
  },
  'HF-PATH-010': {
    sentence: '{node} runs an older version of Holdfast, whose answers cannot be observed',
    hint: 'Update Holdfast on {node}.',
  },
  'HF-PATH-011': {
    sentence: 'the application on {node} does not pass its health check',
    hint: '`holdfast why {module} -H {node}` shows the reason. Recovery begins after the configured number of failures.',
  },
  'HF-PATH-012': {
    sentence: '{node} does not answer the pings of {observer} at {addr} any more',
    hint: `Check the firewall of {node}. ${trace} With <probe ports>, the probes connect to the application instead.`,
  },
  'HF-PATH-013': {
    sentence:
      '{addr} leads to {node}, but the probes cannot tell whether a UDP service answers there',
    hint: 'A daemon that listens on all addresses may reply from the wrong one. Configure it to listen on {addr} itself, and to answer the other server. Or try it from a client, and accept this risk.',
  },
  'HF-PATH-020': {
    sentence: '{node} replies to a request for UDP port {port} of {addr} from another address',
    hint: 'Most clients ignore such a reply. Configure the application to listen on {addr} itself.',
  },
  'HF-PATH-030': {
    sentence: 'the {carrier} does not lead {observer} to {node} at {addr}',
    hint: 'Check that it is set up for this address and server, that the firewalls admit {observer}, and that `arrival` in <interface> is right; see docs/operate/clouds.md. If it needs longer after a move, raise <probe settle>. If it has other ports than the application, name them in <probe ports>. A Network Load Balancer of AWS needs cross-zone load balancing, short health checks, and no preservation of client addresses.',
  },
  'HF-PATH-031': {
    sentence: '{observer} can connect to {addr}, but the {carrier} brings nothing to {node}',
    hint: 'It leads to another machine or port, or `arrival` in <interface> is wrong. If clients arrive on another device of {node}, name it in <interface name>. A proxy for HTTP needs <ready kind="http">, so that the probes send a request.',
  },
  'HF-PATH-032': {
    sentence: 'no balancer has been seen to check port {port} of {node}',
    hint: 'With arrival="balancer", every server of {module} must be a target of the balancer, which checks that port at least once a minute. Otherwise, clients do not follow a move.',
  },
  'HF-PATH-033': {
    sentence:
      'the probes cannot tell whether the {carrier} leads to {node} at {addr}, because no TCP port is known, and no ping gets there',
    hint: 'Name the ports of the clients in <probe ports>.',
  },
  'HF-PATH-034': {
    sentence: 'the {carrier} has not yet been seen to lead to {node} at {addr}',
    hint: 'After a start or a move, it gets the time of <probe settle>. docs/operate/clouds.md says how to set it up for each `arrival`.',
  },
  'HF-PATH-035': {
    sentence:
      '{node} runs at {vendor}, whose network may ignore ARP announcements, and has never been seen to answer at {addr}',
    hint: 'Choose another `arrival` in <interface>; see docs/operate/clouds.md. If this network does honour announcements, `holdfast drill --live {module}` proves it.',
  },
  'HF-PATH-036': {
    sentence:
      'a request from {observer} through the proxy at port {port} of {addr} fails: {reason}',
    hint: "Check the address and the application port of {node} and the other members in the proxy's backend, and that the firewalls admit the proxy there. Its checks of the health port show neither. If both are right, look at the application.",
  },
  'HF-PATH-037': {
    sentence:
      'the balancer at {addr} loses some connections from {observer}, which is one of its own targets',
    hint: "If it preserves the addresses of clients, as a Network Load Balancer of AWS does by default, only the farm's own servers are affected: switch that off, or name another machine in <probe observer>. Otherwise, check that the firewall of each member admits the balancer at the application's port.",
  },
} as const;
