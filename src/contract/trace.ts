/** What `holdfast trace` asks of each server, and what it reports. */
import type { ErrorRecord } from '../errors.ts';

export const traceSeconds = { least: 2, preset: 5, most: 60 } as const;
/** The time that a busy server may need to start a capture and to end it. */
export const overheadMs = 20_000;

export interface TraceRequest {
  readonly addr: string;
  /** Null for all clients. */
  readonly client: string | null;
  readonly seconds: number;
  /** Whether to return the frames. */
  readonly frames: boolean;
}

/** The packets of a flow in one direction. */
export interface FlowCounts {
  packets: number;
  /** TCP segments with SYN. */
  syns: number;
  /** TCP segments with data, and packets of other protocols. */
  data: number;
  /** TCP segments with FIN. */
  fins: number;
  /** TCP resets and ICMP errors. */
  refusals: number;
}

/** A TCP connection, an exchange over UDP or a series of pings, as one server saw it. */
export interface TracedFlow {
  readonly peer: string;
  /** `tcp`, `udp`, `icmp`, or the number of another protocol. */
  readonly proto: string;
  /** For pings, their identifier. */
  readonly peerPort: number;
  /** The port of the virtual IP, or 0. */
  readonly port: number;
  /** True if the virtual IP began the flow. */
  isOutgoing: boolean;
  /** When the first packet was seen. Times count from the moment at which the server was asked. */
  readonly firstMs: number;
  /** When the last packet arrived. */
  lastMs: number;
  /** Since when a SYN or data has been waiting for the same in return; null if nothing waits. */
  waitingMs: number | null;
  /** The MAC address to which the last arriving frame was sent. */
  toMac: string | null;
  /** The MAC address to which the filter forwarded it. */
  forwardedTo: string | null;
  /** Arriving packets by the filter's reason, or by `unfiltered` or `unknown`. */
  readonly decisions: Record<string, number>;
  readonly arrived: FlowCounts;
  readonly left: FlowCounts;
  /** How often the last TCP data that left has been repeated. */
  retransmissions: number;
}

/** A machine that has answered for the address, or announced it, by ARP or neighbour discovery. */
export interface NeighbourAnswer {
  readonly fromMac: string;
  /** Where it says that the address is. */
  readonly mac: string;
  /** Its name, if it is a server of the cluster. */
  readonly node: string | null;
}

/** What a server has captured. */
export interface Capture {
  readonly fromMs: number;
  readonly toMs: number;
  /** True if the capture ended early, because it had reached its limit of frames or flows. */
  readonly isCut: boolean;
  /** The number of frames that came faster than they could be read. */
  readonly lost: number;
  readonly flows: readonly TracedFlow[];
  /** Whether this server has asked for the address itself. */
  readonly hasAsked: boolean;
  /** The addresses whose ARP requests or neighbour solicitations have arrived. */
  readonly askers: readonly string[];
  readonly answers: readonly NeighbourAnswer[];
  /** Why the decisions of the filter are unknown, if they are. */
  readonly replayError: string | null;
  /** The frames as records of a pcap file, in Base64, if they were requested. */
  readonly frames?: string;
  /** The number of frames for which those had no room. */
  readonly unsaved: number;
}

/** The part of one server in a trace. */
export interface ServerTrace {
  readonly node: string;
  readonly module: string;
  /** How a farm receives its packets, or `single` if only one server should have the address. */
  readonly mode: 'single' | 'vmac_invisible' | 'vmac_directed';
  readonly device: string;
  readonly mac: string;
  /** The MAC address to which others forward instead, if the farm uses the tunnel. */
  readonly tunnelMac?: string;
  /** The addresses of the server. */
  readonly addrs: readonly string[];
  /** Whether it had the virtual IP at the beginning or at the end. */
  readonly hasAddress: boolean;
  /** True if it had it at only one of these times. */
  readonly hasMoved: boolean;
  /** Null if the device has no filter. */
  readonly hook: string | null;
  /** What the filter has counted meanwhile, for all clients and virtual IPs of the device. */
  readonly counters: Readonly<Record<string, number>>;
  /** Null if the device has no link. */
  readonly capture: Capture | null;
}

export interface TraceFinding extends ErrorRecord {
  readonly level: 'fault' | 'unknown' | 'answered' | 'note';
}

/** What all servers have seen. */
export interface TraceEvidence {
  readonly addr: string;
  readonly client: string | null;
  /** Traffic from these addresses is the cluster's own. */
  readonly clusterAddrs: readonly string[];
  readonly servers: readonly ServerTrace[];
  readonly untraced: readonly { readonly node: string; readonly error: ErrorRecord }[];
}

/** The output of `holdfast trace --json`. */
export interface TraceReport extends TraceEvidence {
  readonly outcome: 'fault' | 'unknown' | 'answered';
  readonly findings: readonly TraceFinding[];
}
