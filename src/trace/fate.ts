/**
 * Decides what became of one flow, from what all servers saw of it. That a packet is missing counts
 * only if a capture was running long enough, and lost nothing.
 */
import type { ServerTrace, TracedFlow, TraceEvidence } from '../contract/trace.ts';
import { decisionText } from './words.ts';

export interface Sighting {
  readonly server: ServerTrace;
  readonly flow: TracedFlow;
}

export type Fate =
  | {
      readonly kind: 'answered' | 'refused' | 'silent' | 'unacknowledged' | 'stalled';
      readonly node: string;
    }
  | { readonly kind: 'asymmetric' | 'misdirected' | 'unseen'; readonly node: string }
  | { readonly kind: 'dropped'; readonly node: string; readonly reason: string }
  | { readonly kind: 'undelivered'; readonly node: string; readonly missing: string }
  | { readonly kind: 'wrongMac'; readonly mac: string }
  | { readonly kind: 'noRule' };

/** An answer is overdue after this time. */
export const answerMs = 1000;
/** The servers are not asked at exactly the same moment, so their times may differ by this much. */
const skewMs = 500;

export const usesXdp = ({ hook }: ServerTrace): boolean => hook?.startsWith('xdp') === true;

/** Returns whether a server has captured every frame between two times. */
export function hasWatched({ capture }: ServerTrace, fromMs: number, toMs: number): boolean {
  return capture !== null && capture.lost === 0 && capture.fromMs <= fromMs && toMs <= capture.toMs;
}

function isAccepted({ server, flow }: Sighting): boolean {
  const isOpen = server.hasAddress && flow.toMac === server.mac;
  return Object.keys(flow.decisions).some(
    (reason) => reason.startsWith('accepted_') || (reason === 'unfiltered' && isOpen),
  );
}

/** Returns null if the packets allow no conclusion. */
export function fateOf(sightings: readonly Sighting[], evidence: TraceEvidence): Fate | null {
  const taker = sightings.find(({ flow }) => flow.left.packets > 0) ?? sightings.find(isAccepted);
  if (taker !== undefined) {
    const kind = answerOf(taker);
    return kind && { kind, node: taker.server.node };
  }
  // Stray ends of closed connections are dropped all the time, and nobody waits for them.
  const requests = sightings.filter(({ flow }) => flow.waitingMs !== null);
  if (requests.some(({ flow }) => 'unknown' in flow.decisions)) return null;
  return refusalOf(requests) ?? lossOf(requests, evidence);
}

function answerOf({ server, flow }: Sighting) {
  const { arrived, left } = flow;
  const isOverdue = (sinceMs: number | null): boolean =>
    sinceMs !== null && hasWatched(server, sinceMs, sinceMs + answerMs);
  const isEstablished = arrived.packets > arrived.syns;
  if (left.packets === 0) {
    if (!isOverdue(flow.waitingMs)) return null;
    return arrived.syns > 0 && arrived.packets > arrived.syns + arrived.refusals
      ? 'asymmetric'
      : 'silent';
  }
  if (flow.retransmissions >= 2 && arrived.fins === 0) return 'unacknowledged';
  if (left.data > 0) return arrived.packets > 0 ? 'answered' : null;
  if (left.refusals > 0 && flow.waitingMs !== null) return 'refused';
  if (left.syns > 0 && !isEstablished) return isOverdue(flow.firstMs) ? 'unacknowledged' : null;
  if (arrived.data > 0) return left.fins === 0 && isOverdue(flow.waitingMs) ? 'stalled' : null;
  // The kernel completes a handshake even for an application that hangs, but does not close.
  return left.syns > 0 && left.fins > 0 ? 'answered' : null;
}

/** Finds a server that should have taken the packets, or to which they were sent, but did not. */
function refusalOf(sightings: readonly Sighting[]): Fate | null {
  for (const { server, flow } of sightings) {
    const { node, hasAddress, mac } = server;
    if (!hasAddress && flow.toMac === mac && flow.forwardedTo === null) {
      return { kind: 'misdirected', node };
    }
    if (!hasAddress) continue;
    if ('dropped_no_rule' in flow.decisions) return { kind: 'noRule' };
    const reason = ['dropped_lease', 'dropped_malformed', 'dropped_no_mac'].find(
      (one) => one in flow.decisions,
    );
    if (reason !== undefined) return { kind: 'dropped', node, reason: decisionText(reason) };
  }
  return null;
}

/** Explains packets that every server which saw them has left to another. */
function lossOf(sightings: readonly Sighting[], { servers, untraced }: TraceEvidence): Fate | null {
  const first = sightings.find(({ flow }) => flow.forwardedTo !== null) ?? sightings[0];
  if (first === undefined) return null;
  const { server, flow } = first;
  const node = sightings.map((one) => one.server.node).join(', ');
  const isFlooded = server.mode === 'vmac_invisible' && flow.forwardedTo === null;
  const mac = flow.forwardedTo ?? flow.toMac ?? '';
  const owners = servers.filter((one) =>
    isFlooded ? one.hasAddress : [one.mac, one.tunnelMac].includes(mac),
  );
  const missing = owners.filter((one) => !sightings.some((seen) => seen.server === one));
  const mayBeUntraced = untraced.length > 0 && (isFlooded || owners.length === 0);
  const wouldHaveSeen = (one: ServerTrace): boolean =>
    one.capture === null ||
    [flow.firstMs, flow.lastMs].some((atMs) => hasWatched(one, atMs - skewMs, atMs + skewMs));
  if (!owners.every(wouldHaveSeen)) return null;
  if (mayBeUntraced || missing.some(usesXdp)) return { kind: 'unseen', node };
  if (owners.length === 0) return { kind: 'wrongMac', mac };
  if (missing.length === 0) return { kind: 'dropped', node, reason: 'dropped (no owner)' };
  return { kind: 'undelivered', node, missing: missing.map((one) => one.node).join(' or ') };
}
