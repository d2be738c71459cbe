/** Errors of the area HF-ROUTE: what keeps BIRD or FRR from announcing the right addresses. */
const compare = 'Compare its configuration with the lines of `holdfast route config`.';
const show =
  "Check the router, the cable, and the firewall for TCP port 179 and UDP port 3784. `birdc show protocols all` or `vtysh -c 'show bgp neighbors'` has the details.";

/** What inspections find. */
export const routeRisks = {
  'HF-ROUTE-012': {
    sentence:
      'the routed address {addr} is in a subnet of this server, where neighbours do not use the route, and so may not reach it',
    hint: 'Choose an address outside the subnets of the servers, or arrival="arp". If all clients come through the router, accept this risk.',
  },
  'HF-ROUTE-015': {
    sentence:
      '{unit} is running but not enabled, so this server would announce no routes after a reboot',
    hint: 'Run `systemctl enable {unit}`.',
  },
  'HF-ROUTE-016': {
    sentence: 'systemd could not be asked whether the routing daemon is enabled: {reason}',
    hint: 'Check that `systemctl status` answers. `holdfast risk list` asks again.',
  },
} as const;

export const routeErrors = {
  'HF-ROUTE-001': {
    sentence: 'neither BIRD nor FRR is running, so no routed address can be announced',
    hint: 'Start `bird`, or `frr` with zebra and bgpd. `holdfast route config` prints their lines. Holdfast looks for /run/bird/bird.ctl and /run/frr/bgpd.vty.',
  },
  'HF-ROUTE-002': {
    sentence: 'the routing daemon cannot be asked for its sessions: {reason}',
    hint: 'Look at its log, and restart it.',
  },
  'HF-ROUTE-003': {
    sentence: 'the routing daemon has no BGP session for the IPv{family} addresses of Holdfast',
    hint: 'Add the lines of `holdfast route config` with an IPv{family} neighbour. A session of your own counts if its name or description contains "holdfast".',
  },
  'HF-ROUTE-004': {
    sentence: 'no BGP session for IPv{family} is established ({sessions})',
    hint: show,
  },
  'HF-ROUTE-005': {
    sentence: 'the routing daemon would not export IPv{family} addresses ({sessions})',
    hint: compare,
  },
  'HF-ROUTE-006': {
    sentence: 'only some of the BGP sessions work ({sessions})',
    hint: show,
  },
  'HF-ROUTE-007': {
    sentence: '{addr} is open, but the routing daemon does not export it to {session}',
    hint: compare,
  },
  'HF-ROUTE-008': {
    sentence:
      'the routing daemon exports {addr} to {session}, although this server does not offer it',
    hint: `It must take addresses only from holdfast0. ${compare}`,
  },
  'HF-ROUTE-009': {
    sentence:
      'the BGP session {session} brings clients to {device}, where the farm has no filter, so their connections can break when routes change',
    hint: 'Announce the farm only over the device of its <interface>. To use two cables, bond them.',
  },
  'HF-ROUTE-010': {
    sentence:
      'this server leaves the clients of {module} to others, because it lacks a steady BGP session',
    hint: '`holdfast status` shows the cause. The server is fit again 10 s after its session has returned.',
  },
  'HF-ROUTE-011': {
    sentence: 'no address of this server is certain to be a unique router ID',
    hint: 'Add --router-id with an IPv4 address of this server, or with any other that is unique in your AS.',
    exit: 64,
  },
  'HF-ROUTE-013': {
    sentence:
      'BGP is established, but BFD is down ({sessions}), so the router would keep the routes of a dead server for the hold time',
    hint: 'Open UDP port 3784 in both directions, and enable BFD on the router. FRR also needs bfdd=yes. Strict routers drop the packets of BIRD unless net.ipv4.ip_local_port_range begins at 49152, so set that, and restart BIRD. If the router has no BFD, delete the line `bfd on;` or `neighbor … bfd` on this server.',
  },
  'HF-ROUTE-014': {
    sentence:
      'the neighbour {addr} is in no subnet of this server, so its session would not come up',
    hint: "Name this server's own router, which `ip route` shows, or add multihop settings. If you have already appended these lines, replace them.",
  },
  ...routeRisks,
} as const;
