/** What the path probes see of one virtual IP on one server, and what follows from it. */
import type { CodedReason } from '../../messages/reason.ts';

/** Stands for a ping, which is sent if a module has no known TCP port. */
export const pingPort = 0;

/**
 * `answered`: the request has succeeded. `accepted`: there was only a handshake. `declined`: the
 * application has turned this sender away. `failed`: its answer was an error, or did not come.
 */
export const portOutcomes = [
  'answered',
  'accepted',
  'declined',
  'failed',
  'refused',
  'silent',
] as const;

export interface PortResult {
  readonly port: number;
  readonly outcome: (typeof portOutcomes)[number];
  /** The request if it has succeeded, and otherwise what went wrong with it. */
  readonly detail: string;
}

/**
 * `unresolved`: nobody answers ARP for the address, and no router leads to it. `undelivered`: frames
 * for its MAC address get lost. `blind`: the observer itself is cut off from that network.
 */
export const ways = ['direct', 'router', 'unresolved', 'undelivered', 'blind'] as const;

/** `misaddressed`: the reply has come from another address than the one that was asked. */
export const datagramOutcomes = ['answered', 'misaddressed', 'silent'] as const;

export interface DatagramResult {
  readonly port: number;
  readonly outcome: (typeof datagramOutcomes)[number];
}

/** A UDP port of the application that is open at the virtual IP. */
export interface UdpPort {
  readonly port: number;
  /** True if its replies can only come from the virtual IP, or if their source does not matter. */
  readonly hasRightSource: boolean;
  /** Null if no request was sent. */
  readonly outcome: DatagramResult['outcome'] | null;
}

/** What another server has seen. */
export interface Observation {
  readonly way: (typeof ways)[number];
  /** The MAC address of a machine that answers for the address, and should not. */
  readonly stranger: string | null;
  readonly ports: readonly PortResult[];
  /** Missing if the observer cannot send datagrams to the address. */
  readonly datagrams?: readonly DatagramResult[] | undefined;
}

/** The result of pinging a router from the virtual IP. */
export interface RouterEcho {
  readonly router: string;
  readonly isDefault: boolean;
  /** `misled`: only the server's own address gets a reply. `quiet`: it answers nothing but ARP. */
  readonly outcome: 'answered' | 'misled' | 'quiet' | 'unresolved';
}

/** What brings the clients of an address that they do not find by ARP. */
export const carriers = ['proxy', 'balancer', 'provider', 'route'] as const;
export type Carrier = (typeof carriers)[number];

export interface Round {
  /** Absent with ARP. */
  readonly carrier?: Carrier | undefined;
  /** Whether this server has seen packets arrive at the probed ports. Absent if it cannot tell. */
  readonly hasArrived?: boolean | undefined;
  /** True if a proxy accepts some handshakes of a member of its farm, and loses others. */
  readonly isErratic?: boolean;
  readonly node: string;
  readonly addr: string;
  readonly farmMac: string | null;
  /** The ports that the configuration names. The others count once they have answered. */
  readonly required: readonly number[];
  readonly usesUdp: boolean;
  readonly udpPorts?: readonly UdpPort[];
  /** Null if no other server has reported. */
  readonly observation: (Observation & { readonly observer: string }) | null;
  /** Null if they were not asked. */
  readonly routers: readonly RouterEcho[] | null;
  /** True if clients seem to be served, so that what has never worked may only concern probes. */
  readonly seemsServed: boolean;
}

/**
 * `failed`: clients get no answer. `partial`: some get none. `doubtful`: a probe fails, but
 * clients may well be served. `pending`: there is no fresh result.
 */
export const pathStates = [
  'answered',
  'pending',
  'unobserved',
  'doubtful',
  'partial',
  'failed',
] as const;
export type PathState = (typeof pathStates)[number];

export interface PathEvidence {
  readonly addr: string;
  readonly state: PathState;
  readonly reason: CodedReason;
}
