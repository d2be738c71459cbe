/** What the agents of a mirror tell each other. src/agent/mirror/automatic/wire.ts checks it on arrival. */
import type { ArbiterRecord, CopyState, Readiness, ShownState } from './types.ts';
import { reason, type Why } from '../../messages/reason.ts';

/** The links of a server to the clients (links.ts). */
export interface Links {
  /** The device of each watched `<interface>` that has no link. */
  readonly down: readonly string[];
  /** Those of them whose link is up, but whose switch port is dead. Absent if there are none. */
  readonly dead?: readonly string[] | undefined;
  /** The device of the replication has no link either. */
  readonly cutsStream: boolean;
  readonly inMaintenance: boolean;
}

export const allLinked: Links = { down: [], cutsStream: false, inMaintenance: false };

export const hasOnlyDeadPorts = (links: Links): boolean =>
  links.dead?.length === withoutMonitors(links).down.length;

/** Stands in `down` for a missing BGP session. No device has a blank in its name. */
export const bgpLink = 'BGP session';
/** The same for a health port or a route that cannot be offered. */
export const offerLink = 'an offer';
/** The same for a full disk, if the other server has room. */
export const spaceLink = 'disk space';
/** The same for a monitor with the action `swap` that fails. */
export const monitorLink = (resource: string): string => `monitor ${resource}`;

const isDevice = (name: string): boolean => !name.includes(' ');

export const withoutMonitors = (links: Links): Links => ({
  ...links,
  down: links.down.filter((name) => !name.startsWith(monitorLink(''))),
});

export const lacksNoDevice = ({ down }: Links): boolean => down.length > 0 && !down.some(isDevice);

export const lacksOnlySpace = ({ down }: Links): boolean =>
  down.length === 1 && down[0] === spaceLink;

export function noLink(all: Links): Why {
  const links = withoutMonitors(all);
  if (links.down.length === 0 && all.down.length > 0) {
    return reason('failedMonitors', { monitors: all.down.join(', ') });
  }
  if (lacksOnlySpace(links)) return reason('noSpace');
  if (lacksNoDevice(links)) return reason(links.down.includes(bgpLink) ? 'noSession' : 'noOffer');
  const devices = [...new Set(links.down)].filter(isDevice).join(', ');
  return reason(hasOnlyDeadPorts(links) ? 'deadPort' : 'noLink', { devices });
}

/**
 * The complete state of a server, sent on each change, every statusMs, and when the peer says hello. A message that
 * arrives late costs time, but does no other harm.
 */
export interface StatusMessage {
  readonly kind: 'status';
  readonly state: ShownState;
  readonly readiness: Readiness;
  /** primary: the server holds the epoch of `record`, or is about to serve under it. */
  readonly role: 'none' | 'primary' | 'secondary';
  readonly record: ArbiterRecord | null;
  readonly promised: number;
  /** As in Durable. A primary that recreates the register raises its own first, and then waits for the peer's. */
  readonly incarnation: number;
  readonly copy: CopyState;
  readonly files: boolean | null;
  /**
   * The epoch under which this server was primary and will never again serve or acknowledge anything: its
   * application is stopped and its engine is closed. 0 means none.
   */
  readonly released: number;
  /** The secondary is about to leave, and the primary may continue alone before it does. */
  readonly leaving: boolean;
  /** This server is handing the service over. The other one is to take over even if its `failover` is off. */
  readonly handOver: boolean;
  /** Why this server would refuse to become primary; null if it would not. */
  readonly refuses: Why | null;
  /** Present if it refuses only because the mirror with which it runs does not serve there. */
  readonly awaitsLeader?: boolean | undefined;
  /** Present if it refuses only because it lacks data, which an operator's swap overrides. */
  readonly awaitsOrder?: boolean | undefined;
  /** Why a primary cannot write, if its disk does not respond. The other server may then take over, if it can. */
  readonly stalled: Why | null;
  readonly links: Links;
  /** The secondary has more links than the primary and reaches the arbiter, so it offers to take over. */
  readonly offers: boolean;
  /** Present if the primary needs to know whether the secondary reaches the arbiter. */
  readonly doubtsArbiter?: boolean | undefined;
  /** Present if the secondary has just read the register for that reason. */
  readonly reachesArbiter?: boolean | undefined;
  /** The incarnation under which the sender wants to serve without the arbiter (agreement.ts). */
  readonly proposes?: number | undefined;
  /** The proposal that the sender has durably accepted. */
  readonly accepts?: number | undefined;
  readonly home: number | null;
  readonly failover: boolean;
  /** Why the application did not run when this server was last primary; null if nothing is known against it. */
  readonly failure: Why | null;
  /** Length of the sender's lease of the virtual IP. The two configurations may differ for a while. */
  readonly leaseMs: number;
  /** Asks the receiver for its status, because the sender does not know it. */
  readonly hello: boolean;
}

export type Message =
  | StatusMessage
  /** An operator requested a swap on the secondary, but only the primary can carry it out. */
  | { readonly kind: 'swap'; readonly sync: boolean };
