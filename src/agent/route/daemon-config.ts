/** Writes the lines with which BIRD or FRR announces the addresses that this server offers. */
import { familyOf } from './session.ts';

export const daemons = ['bird', 'frr'] as const;
export type Daemon = (typeof daemons)[number];

export interface Peering {
  readonly localAs: number;
  /** Each session carries the address family of its neighbour. */
  readonly neighbours: readonly { readonly addr: string; readonly as: number }[];
  readonly routerId: string;
  readonly bfdIntervalMs?: number | undefined;
}

export const configFiles = { bird: '/etc/bird/bird.conf', frr: '/etc/frr/frr.conf' } as const;
export const bfdIntervalMsDefault = 100;

/** The tables are separate, because Debian's configuration copies the main ones into the kernel. */
function birdConfig({ localAs, neighbours, routerId, bfdIntervalMs }: Peering): string {
  const sessions = neighbours.map(
    ({ addr, as }, at) => `protocol bgp holdfast_${at + 1} from holdfast_uplink {
  neighbor ${addr} as ${as};
  ipv${familyOf(addr)} { table holdfast_v${familyOf(addr)}; import none; export all; next hop self; };
}
`,
  );
  return `# Append this to ${configFiles.bird}, and run: birdc configure
# Strict routers accept BFD only if BIRD was started with net.ipv4.ip_local_port_range = 49152 65535.
router id ${routerId};
ipv4 table holdfast_v4;
ipv6 table holdfast_v6;
protocol direct holdfast_offers {
  interface "holdfast0";
  ipv4 { table holdfast_v4; };
  ipv6 { table holdfast_v6; };
}
protocol bfd holdfast_bfd {
  interface "*" { interval ${bfdIntervalMs ?? bfdIntervalMsDefault} ms; multiplier 3; };
}
template bgp holdfast_uplink {
  local as ${localAs};
  direct;
  bfd on;
  graceful restart off;
  hold time 9;
  connect delay time 1;
  connect retry time 2;
  error wait time 1, 4;
}
${sessions.join('')}`;
}

/** The tag keeps all other routes of the daemon out of these sessions. */
function frrConfig({ localAs, neighbours, routerId, bfdIntervalMs }: Peering): string {
  const intervalMs = bfdIntervalMs ?? bfdIntervalMsDefault;
  const sessions = neighbours.map(
    ({ addr, as }) => ` neighbor ${addr} remote-as ${as}
 neighbor ${addr} description holdfast
 neighbor ${addr} bfd profile holdfast
 neighbor ${addr} graceful-restart-disable
 neighbor ${addr} timers 3 9
 neighbor ${addr} timers connect 2
 address-family ipv${familyOf(addr)} unicast
  redistribute connected route-map holdfast-offers
  neighbor ${addr} activate
  neighbor ${addr} route-map holdfast-in in
  neighbor ${addr} route-map holdfast-out out
 exit-address-family
`,
  );
  return `! Append this to ${configFiles.frr}, set bgpd=yes and bfdd=yes in /etc/frr/daemons,
! and run: systemctl restart frr
route-map holdfast-offers permit 10
 match interface holdfast0
 set tag 9453
route-map holdfast-out permit 10
 match tag 9453
route-map holdfast-in deny 10
bfd
 profile holdfast
  receive-interval ${intervalMs}
  transmit-interval ${intervalMs}
 exit
exit
router bgp ${localAs}
 bgp router-id ${routerId}
 no bgp default ipv4-unicast
${sessions.join('')}exit
`;
}

/** Returns what is to be appended to the configuration that Debian's package installs. */
export function daemonConfig(daemon: Daemon, peering: Peering): string {
  return daemon === 'bird' ? birdConfig(peering) : frrConfig(peering);
}
