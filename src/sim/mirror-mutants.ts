/**
 * Planted bugs of the mirror. Each one removes a rule, either of the machine or of what it relies on. The tests
 * must find every one of them. Otherwise, finding no bug in the product proves nothing.
 */
import { type MirrorRule, without } from '../core/mirror/machine.ts';
import type { MirrorFault } from './mirror-faults.ts';
import { agreementFaults, copyFaults, type MirrorSimOptions } from './mirror-run.ts';

export interface MirrorMutant {
  readonly name: string;
  readonly rule: MirrorRule;
  /**
   * What finds the bug. seeds: the simulator. walks: random walks through the explorer's states. copies, snapshots,
   * consent, pause, cable, return: a scenario in the test of that name, such as test/unit/sim/mirror-copies.test.ts.
   * Otherwise, one path given by the names of its moves, which is too long for an exhaustive search and too rare
   * for chance. With the rule in place, that path is impossible.
   */
  readonly by:
    | 'seeds'
    | 'walks'
    | 'copies'
    | 'snapshots'
    | 'consent'
    | 'pause'
    | 'cable'
    | 'return'
    | readonly string[];
  /** Faults that reveal it, if a mixture of all faults would take too long. */
  readonly faults?: readonly MirrorFault[];
  /** The bug loses no data, but leaves the clients without service if one server cannot run the application. */
  readonly defect?: 'always' | 'swap' | 'engine';
  /** The bug loses no data, but leaves the clients without service until somebody acts. */
  readonly unattended?: 'withoutArbiter';
}

/** The moves by which a server takes over, up to the arbiter's answer. */
const takeover = (i: number): string[] => [
  `silent ${i}`,
  `timer headStart ${i}`,
  `swap of ${i}`,
  `won ${i}`,
];

/** The moves by which a primary's engine brings the other copy up to date, and then requires it. */
const resync = (i: number): string[] => [
  'link up',
  `sync ${i}`,
  `take sync ${1 - i}`,
  `caught up ${i}`,
  `in sync ${i}`,
];

export const mirrorMutants: readonly MirrorMutant[] = [
  { name: 'acknowledged before the peer has it', rule: 'ackNeedsPeer', by: 'seeds' },
  { name: 'alone without the arbiter', rule: 'aloneNeedsSwap', by: 'seeds' },
  { name: 'takeover without the arbiter', rule: 'takeoverNeedsSwap', by: 'seeds' },
  { name: 'the arbiter only votes', rule: 'claimNeedsInSync', by: 'seeds' },
  {
    // A read shows a record without the peer while the join is in transit. The join takes effect after that.
    name: 'the peer is given up on a read',
    rule: 'shrinkNeedsEpoch',
    by: [
      ...['silent 0', 'swap of 0', 'won 0', 'up 0', ...resync(0)],
      ...['no answer 0', 'silent 0', 'timer retry 0', 'read 0'],
      ...['write 0', 'ack 0', 'swap of 0'],
    ],
  },
  { name: 'joined before it is required', rule: 'joinNeedsRequired', by: 'seeds' },
  { name: 'joined before it is caught up', rule: 'joinNeedsCaughtUp', by: 'seeds' },
  { name: 'an old state is taken', rule: 'syncMustBeNewest', by: 'walks' },
  {
    // A change of the first epoch arrives late, and takes the place of one from the last epoch.
    name: 'neither epoch nor session are checked',
    rule: 'receiverChecksEpoch',
    by: [
      ...['write 0', ...takeover(1), 'lost 0', 'up 1', ...resync(1), 'swap of 1', 'won 1'],
      ...['read 0', ...takeover(0), 'lost 1', 'up 0', ...resync(0), 'swap of 0', 'won 0'],
      ...['write 0', 'take write 1 at 1', 'write 0', 'take write 3 at 1', 'have 0'],
      ...['ack 0', 'ack 0'],
    ],
  },
  {
    // A primary was overtaken and does not know it. The new primary crashes and then follows the old one.
    name: 'the promise is not durable',
    rule: 'promiseIsKept',
    by: [
      ...['write 0', 'silent 1', 'timer headStart 1', 'swap of 1', 'won 1, unheard'],
      ...['write 1', 'ack 1', 'crash 1', 'restart 1', 'up 1', 'link up'],
      ...['write 0', 'take write 3 at 1', 'have 0', 'ack 0'],
    ],
  },
  {
    name: 'the arbiter forgets',
    rule: 'registerNeverOlder',
    by: 'seeds',
    faults: ['restore', 'power', 'keeperKill', 'pairCut'],
  },
  {
    name: 'a record does not tell its writer',
    rule: 'recordNamesWriter',
    by: 'seeds',
    faults: copyFaults,
  },
  {
    name: 'a server that starts claims without asking',
    rule: 'callBeforeClaim',
    by: 'seeds',
    faults: copyFaults,
  },
  {
    name: 'a primary goes on under the epoch of its copy',
    rule: 'namesakeEndsService',
    by: 'copies',
  },
  {
    name: 'a disk that went back to a snapshot is taken for the newest',
    rule: 'olderCopyWaits',
    by: 'snapshots',
  },
  { name: 'a restored primary overwrites the newer copy', rule: 'newerCopyStays', by: 'snapshots' },
  {
    name: 'the consent is withdrawn after the grace has begun',
    rule: 'consentEndsFirst',
    by: 'consent',
  },
  {
    name: 'a server that must not be primary does not replicate',
    rule: 'heldServerFollows',
    by: 'cable',
  },
  {
    name: 'the service moves to a server that has no link either',
    rule: 'moveNeedsMoreLinks',
    by: 'cable',
  },
  {
    name: 'the primary stops for a server that cannot claim',
    rule: 'offerNeedsArbiter',
    by: 'cable',
  },
  { name: 'a primary renews its lease by itself', rule: 'leaseNeedsConsent', by: 'seeds' },
  { name: 'the address opens without a grace period', rule: 'openNeedsGrace', by: 'seeds' },
  { name: 'a paused primary uses up its lease', rule: 'laterEpochEndsLease', by: 'pause' },
  {
    name: 'a failed primary keeps its data to itself',
    rule: 'failedPrimaryRests',
    by: 'seeds',
    defect: 'swap',
  },
  {
    name: 'the service goes home again and again',
    rule: 'homeMustWork',
    by: 'seeds',
    defect: 'always',
  },
  {
    name: 'a server keeps an epoch that it cannot use',
    rule: 'unusedEpochReturns',
    by: 'seeds',
    defect: 'engine',
  },
  { name: 'an epoch is given back after writes', rule: 'returnNeedsUnused', by: 'return' },
  {
    name: 'a server gives up a role that nobody can obtain',
    rule: 'leaveNeedsSuccessor',
    by: 'seeds',
    unattended: 'withoutArbiter',
  },
  {
    name: 'a server does without the arbiter before its peer has accepted',
    rule: 'agreementNeedsPeer',
    by: 'seeds',
    faults: agreementFaults,
  },
  {
    name: 'a server accepts, and still uses the former register',
    rule: 'acceptanceIsKept',
    by: 'seeds',
    faults: agreementFaults,
  },
];

export function seedOptions({ rule, faults, defect, unattended }: MirrorMutant): MirrorSimOptions {
  if (unattended !== undefined) return { rules: without(rule), unattended };
  if (defect !== undefined) return { rules: without(rule), faults: [], defect };
  const options = { rules: without(rule), liveness: false };
  return faults === undefined ? options : { ...options, faults };
}
