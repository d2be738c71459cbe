/**
 * The guards of the farm. Each one keeps two servers from answering the same client, or a connection from being
 * reset. They are an argument of the machine so that the simulator can replace one at a time by its opposite, and
 * must then find the damage (src/sim/mutants.ts).
 */
import {
  type FarmState,
  holdMinMs,
  isBetter,
  isBoth,
  lapseMarginMs,
  nameOf,
  patienceBeats,
  type Peer,
} from './state.ts';
import type { FarmTiming, View, ViewName } from './types.ts';
import { buildTable } from './bucket-table.ts';
import { skippedEpochs } from './float.ts';

export interface FarmRules {
  readonly table: typeof buildTable;
  /** Whether a bucket may get a new owner while another node may still own it. */
  readonly mayTake: (claimedByOther: boolean) => boolean;
  /** Whether a planned move takes its next step. `isConfirmed`: both filters have the previous one. */
  readonly mayHandOver: (isConfirmed: boolean) => boolean;
  /** Whether an owner stays silent for connections that it does not know. `held`: another node may hold them. */
  readonly isQuiet: (held: boolean) => boolean;
  /**
   * Returns 16 bits that distinguish a view from those before and after it. A question is answered only under the
   * same view.
   */
  readonly tagOf: (view: View) => number;
  /** How long a peer's lease may last after the peer reported that it hangs, or came back after a reboot. */
  readonly lapseAfterMs: (timing: FarmTiming) => number;
  /** Whether a member accepts this view from the node that it follows. */
  readonly mayAdopt: (state: FarmState, view: View) => boolean;
  /** Whether a node must own nothing because a node that it hears announces a view without it. */
  readonly excludes: (rival: ViewName, own: View, oneWay: boolean) => boolean;
  /** Whether a node must own nothing because another one warns of a view without it. */
  readonly heedsWarning: (isOutOfReach: boolean) => boolean;
  /** Whether a peer can be a member, as far as this node hears it. */
  readonly mayInclude: (peer: Peer) => boolean;
  /** Whether the report of a holder covers the buckets that it gave up with the view `since`. */
  readonly reportCounts: (reportEpoch: number, since: number) => boolean;
  /** Whether a walk over the sockets shows all connections in the buckets that were given up at `gaveUpMs`. */
  readonly walkCounts: (beganMs: number, gaveUpMs: number) => boolean;
  /** How long a claim is announced before it is used. */
  readonly settleMs: (timing: FarmTiming) => number;
  /** Whether a new agent continues with the buckets of the previous one, instead of announcing its claim first. */
  readonly resumes: (isSettled: boolean) => boolean;
  /** Whether a leader may issue a view despite a reason against it. */
  readonly mayIssue: (refusal: string | null) => boolean;
  /** Whether a node may own buckets while its application does not answer. */
  readonly mayOwnUnready: () => boolean;
  /** Whether a node answers an own bucket although it has voted. `isFree`: no other heir can answer it. */
  readonly isKept: (isFree: boolean) => boolean;
  /** Whether a member allows views with heirs. `says`: its `FarmTiming.standby`, which an older agent does not report. */
  readonly expectsHeirs: (says: boolean | undefined) => boolean;
  /** Whether a node that hears nobody leaves the farm to others that hear it. */
  readonly mayYield: (theyCanServe: boolean) => boolean;
  /** How long it continues to serve after it has stopped announcing its view. */
  readonly handOverMs: (timing: FarmTiming) => number;
  /** Whether the holder of floating addresses keeps them, whatever the priorities of the others are. */
  readonly holderStays: (isFit: boolean, isPreempted: boolean) => boolean;
  /** How many epochs a view with floating addresses skips when it has lost members. */
  readonly skippedEpochs: typeof skippedEpochs;
}

export const farmRules: FarmRules = {
  table: buildTable,
  mayTake: (claimedByOther) => !claimedByOther,
  mayHandOver: (isConfirmed) => isConfirmed,
  isQuiet: (held) => held,
  // 10 bits of the epoch and 6 of the leader.
  tagOf: ({ epoch, leader }) => (epoch % 1024) * 64 + leader,
  // The heartbeat that reports this was sent after the last renewal. Each of the two clocks may be off by 2 %.
  lapseAfterMs: (timing) => Math.ceil(timing.leaseMs * 1.04) + lapseMarginMs,
  // The view must be better than the present one, and made after this node told the leader what it owns.
  mayAdopt: (state, view) =>
    isBetter(view, nameOf(state.view)) && (view.marks[state.config.me] ?? -1) >= state.followMark,
  // A node that does not hear this one cannot give way, so this one must. If both hear each other, the better view
  // wins.
  excludes: (rival, own, oneWay) =>
    (oneWay && rival.leader !== own.leader) || isBetter(rival, nameOf(own)),
  heedsWarning: (isOutOfReach) => isOutOfReach,
  mayInclude: (peer) => isBoth(peer),
  reportCounts: (reportEpoch, since) => reportEpoch >= since,
  // A client that was accepted just before may still be in its handshake, without a socket.
  walkCounts: (beganMs, gaveUpMs) => beganMs >= gaveUpMs + holdMinMs,
  // A node that hears the claim, but is not heard, needs this time to notice that and give way.
  settleMs: (timing) => timing.suspectMs + patienceBeats * timing.heartbeatMs,
  resumes: (isSettled) => isSettled,
  mayIssue: (refusal) => refusal === null,
  mayOwnUnready: () => false,
  isKept: (isFree) => isFree,
  expectsHeirs: (says) => says === true,
  mayYield: (theyCanServe) => theyCanServe,
  holderStays: (isFit, isPreempted) => isFit && !isPreempted,
  skippedEpochs,
  // The others need settleMs from the moment when they hear that this node no longer announces a view.
  handOverMs: (timing) => farmRules.settleMs(timing) + patienceBeats * timing.heartbeatMs,
};
