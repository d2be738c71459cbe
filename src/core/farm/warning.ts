/**
 * Warnings about a server that serves but cannot be told anything. A node that hears such a server gives way by
 * itself. A node that is cut off from it can learn of it only from a third one, which may have no view, another view,
 * or a leader whose agent hangs. A warning therefore goes straight to every node, whatever its view.
 *
 * A node warns only of what it hears itself, so warnings cannot circulate.
 */
import { bitOf, lowestOf, maskHas } from './bits.ts';
import { letsGo } from './deaf.ts';
import {
  freshStatus,
  isBetter,
  isBoth,
  isRunning,
  oneWayBeats,
  ownHearing,
  peerOf,
  type Work,
} from './state.ts';
import type { ViewName, Warning } from './types.ts';

/** Returns the best view without this node whose announcer has not heard this node for some time, or null. */
export function warningOf(work: Work): Warning | null {
  const { me, timing } = work.config;
  let best: Warning | null = null;
  for (const node of work.others) {
    const peer = peerOf(work, node);
    if (peer.reach !== 'heard' || peer.hung || !isRunning(peer)) continue;
    if (work.nowMs - peer.reachMs < oneWayBeats * timing.heartbeatMs) continue;
    // A server that is leaving the farm to others announces no view, but it still answers all clients.
    const members = letsGo(peer) ? bitOf(node) : peer.viewMembers;
    if (!maskHas(members, node) || maskHas(members, me)) continue;
    const warning = { epoch: peer.viewEpoch, members };
    if (best === null || isBetter(nameIn(warning), nameIn(best))) best = warning;
  }
  return best;
}

/**
 * Returns a view of which another node warns, or null. A warning counts only if this node is not a member of that
 * view and hears none of its members. Otherwise, their heartbeats tell it more.
 */
export function rivalWarnedOf(work: Work): ViewName | null {
  for (const node of work.others) {
    if (!isBoth(peerOf(work, node))) continue;
    const warning = freshStatus(work, node)?.warning ?? null;
    if (warning === null) continue;
    const known = ownHearing(work).heard | bitOf(work.config.me);
    if (work.out.rules.heedsWarning((warning.members & known) === 0n)) return nameIn(warning);
  }
  return null;
}

function nameIn({ epoch, members }: Warning): ViewName {
  return { epoch, leader: lowestOf(members) };
}
