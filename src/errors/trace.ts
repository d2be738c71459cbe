/** Errors of the area HF-TRACE: why `holdfast trace` cannot capture, and what it concludes. */
export const traceErrors = {
  'HF-TRACE-001': {
    sentence: '{addr} is not the virtual IP of a module',
    hint: 'Name the address to which clients connect, and give that of a client with `--client`. The virtual IPs of {node} are: {known}.',
    http: 404,
  },
  'HF-TRACE-002': {
    sentence: 'packets cannot be captured, because libpcap is not installed',
    hint: 'Run `apt install libpcap0.8` on that server. Nothing has to be restarted.',
    http: 503,
  },
  'HF-TRACE-003': {
    sentence: 'the capture failed: {reason}',
    hint: 'Check with `ip link` that the device of the virtual IP exists and is up, and try again.',
    http: 503,
  },
  'HF-TRACE-004': {
    sentence: '{count} traces are already running',
    hint: 'Try again when one has ended, which takes about a minute at most.',
    http: 409,
  },
  'HF-TRACE-005': {
    sentence: 'its version of Holdfast is too old for a trace',
    hint: 'Update it, or run `tcpdump -pen host {addr}` there.',
  },
  'HF-TRACE-009': {
    sentence: '{addr} belongs to a proxy, so no packet for it comes to the servers',
    hint: "`holdfast risk list {module}` probes the way through the proxy. For a single client, see the proxy's log.",
  },
  'HF-TRACE-010': {
    sentence: '{node} answers {who} on {service}',
    hint: 'If users still see errors, look at what the application answers, and at its log.',
  },
  'HF-TRACE-011': {
    sentence: '{node} refuses {who} on {service}',
    hint: 'Check there with `ss -tulpn` that the application listens on this port and address, and with `nft list ruleset` that no firewall rejects it.',
  },
  'HF-TRACE-012': {
    sentence: '{node} accepts the packets of {who} for {service}, but no answer leaves',
    hint: 'Check its firewall (`nft list ruleset`), its route to the client (`ip route get`), and that the application does not hang. Some UDP services, such as syslog, never answer, and others must be bound to the virtual IP to answer from it.',
  },
  'HF-TRACE-013': {
    sentence: '{node} answers {who} on {service}, but the answers are not acknowledged',
    hint: 'They are probably lost on the way back. Check the route from that server to the client, the firewalls on it, and its MTU.',
  },
  'HF-TRACE-014': {
    sentence: '{node} receives data from {who} on {service}, but the application does not answer',
    hint: 'The network works. Unless this is an upload or a slow request, the application hangs: read its log, or run `holdfast restart {module}` there.',
  },
  'HF-TRACE-015': {
    sentence: '{node} answers {who} on {service} through another device, which was not traced',
    hint: 'The connection was established. `ip route get` with the address of the client shows the device.',
  },
  'HF-TRACE-016': {
    sentence: 'the packets of {who} go to {node}, which does not have the address',
    hint: "The client or its router remembers a former server. Clear that machine's ARP or neighbour entry, and let it accept gratuitous ARP. In a cloud, correct the route.",
  },
  'HF-TRACE-017': {
    sentence: 'the filter drops the packets of {who}, because {module} has no rule for {service}',
    hint: 'If this port should be served, add a `<rule>` for it to the module; see docs/operate/farm.md.',
  },
  'HF-TRACE-018': {
    sentence: 'the packets of {who} for {service} reach {node}, and are {reason}',
    hint: '`holdfast why {module}` on that server says why it does not serve.',
  },
  'HF-TRACE-019': {
    sentence:
      'the packets of {who} for {service} reach {node}, but not {missing}, which should answer',
    hint: "Check that server's switch port and VLAN, and that the router has no static ARP entry for the address. If the switch does not flood the farm's MAC address to all servers, use vmac_directed; see docs/concepts/farm.md. In a farm without ARP, check that the firewalls admit its tunnel.",
  },
  'HF-TRACE-020': {
    sentence: '{node} leaves {who} on {service} to a server whose packets could not be seen',
    hint: 'Remove what kept that server from being traced completely, and try again.',
  },
  'HF-TRACE-021': {
    sentence: 'the packets of {who} are sent to {mac}, which belongs to no serving server',
    hint: 'Clear the ARP or neighbour entry of the client or its router, and let it accept gratuitous ARP.',
  },
  'HF-TRACE-030': {
    sentence: 'a stranger with the MAC address {mac} answers for {addr}',
    hint: "Find it in the switch's MAC table, and take the address from it. A router with proxy ARP, as in a cloud, looks the same.",
  },
  'HF-TRACE-031': {
    sentence: 'several servers answer for {addr}: {nodes}',
    hint: 'Only one should. Run `holdfast why {module}` on each, and check that keepalived no longer runs there.',
  },
  'HF-TRACE-032': {
    sentence: 'none of the traced servers has {addr}',
    hint: "`holdfast why {module} -H '*'` says why.",
  },
  'HF-TRACE-033': {
    sentence: '{node} has {addr}, but {askers} asked for it and got no answer from there',
    hint: 'Check the switch ports and VLANs of these servers. `holdfast why {module}` shows whether the address is closed on purpose.',
  },
  'HF-TRACE-034': {
    sentence: '{device} of {node} has no link',
    hint: 'Check its cable and its switch port.',
  },
  'HF-TRACE-035': {
    sentence: 'no packet from {who} was seen',
    hint: 'Let the client try while the trace runs, or name a probing server with --client. Behind NAT or a proxy, it has another address. If it did try, its packets are lost before the servers: check its DNS, the firewalls, and the ARP entry of its router.{flooding}',
  },
  'HF-TRACE-036': {
    sentence: 'packets were seen, but too few to tell whether requests are answered',
    hint: 'Trace one client with `--client` and more `--seconds`, and let it open a new connection meanwhile.',
  },
  'HF-TRACE-037': {
    sentence: 'the filter of {node} has counted {count} {reason}, from clients that it cannot name',
    hint: 'Check that the port of the client has a `<rule>`, and what `holdfast why {module}` says there.',
  },
  'HF-TRACE-038': {
    sentence:
      'other servers receive packets for the farm, but the filter of {node} has counted none',
    hint: "Check its switch port and VLAN. If the switch does not flood the farm's MAC address to all servers, use vmac_directed; see docs/concepts/farm.md.",
  },
  'HF-TRACE-040': {
    sentence:
      'the filter of {node} runs in XDP, so what it drops, forwards or answers cannot be captured',
    hint: 'Its counters include these packets, but for all clients together. With `hook="tc"` in `<interface>`, a trace sees everything.',
  },
  'HF-TRACE-041': {
    sentence: '{node} had more traffic than a trace can hold: {reason}',
    hint: 'Trace a single client with `--client`.',
  },
  'HF-TRACE-042': {
    sentence: 'the decisions of the filter on {node} are unknown: {reason}',
    hint: 'Run `holdfast doctor`, and finish any update with `holdfast upgrade`.',
  },
  'HF-TRACE-043': {
    sentence: '{node} gained or lost the address during the trace',
    hint: 'Trace again to see the present state.',
  },
} as const;
