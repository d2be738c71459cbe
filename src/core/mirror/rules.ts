/**
 * The guards of a mirror. Without any one of them, an acknowledged write is lost or two servers are primary
 * (reference: the model of the protocol and its eleven mutants). The machine takes them as an argument so that
 * the simulator can remove one at a time, and must then find the damage.
 */

export interface MirrorRules {
  /** Engine: a change is acknowledged only once the peer has it durably. */
  readonly ackNeedsPeer: boolean;
  /** Core: a primary continues alone only after its swap to a new epoch has succeeded. */
  readonly aloneNeedsSwap: boolean;
  /** Core: a secondary takes over only after its swap to a new epoch has succeeded. */
  readonly takeoverNeedsSwap: boolean;
  /** Core: a server that claims must be in the record's inSync. The arbiter's vote alone is not enough. */
  readonly claimNeedsInSync: boolean;
  /** Core: only a new epoch ends the wait for the peer, never a read of the current one. */
  readonly shrinkNeedsEpoch: boolean;
  /** Core: every acknowledgement waits for the peer before the record names it. */
  readonly joinNeedsRequired: boolean;
  /** Core: the peer has everything before the record names it. */
  readonly joinNeedsCaughtUp: boolean;
  /** Engine: of the states that a resynchronisation delivers, only the newest and longest counts. */
  readonly syncMustBeNewest: boolean;
  /** Engine: the receiver refuses data of an older epoch or another session. */
  readonly receiverChecksEpoch: boolean;
  /** Core: the promised epoch is durable before anything is served or accepted under it. */
  readonly promiseIsKept: boolean;
  /** Core: a register that is older than what this server knows is refused. */
  readonly registerNeverOlder: boolean;
  /** Core: a record identifies its writer, so that only one of two servers with the same identity wins a swap. */
  readonly recordNamesWriter: boolean;
  /**
   * Core: a server that has just started asks through the register whether another one is serving, before it
   * claims.
   */
  readonly callBeforeClaim: boolean;
  /** Core: a primary stops serving if it finds a record that names it but that it did not write. */
  readonly namesakeEndsService: boolean;
  /** Core: a server whose disk went back to an older state waits for the newer copy, whatever the record says. */
  readonly olderCopyWaits: boolean;
  /** Engine: a primary that is behind the watermark of the other copy leaves that copy alone. */
  readonly newerCopyStays: boolean;
  /** Driver: the heartbeats stop giving consent before the step from which a grace period counts, not after it. */
  readonly consentEndsFirst: boolean;
  /** Core: while the peer could claim, the lease of the primary depends on its consent. */
  readonly leaseNeedsConsent: boolean;
  /** Core, for the service only: a hold forbids the primary role, but not that of the secondary. */
  readonly heldServerFollows: boolean;
  /** Core, for the service only: a missing link moves it only to a server that has more links. */
  readonly moveNeedsMoreLinks: boolean;
  /** Core, for the service only: a secondary offers to take over only after the arbiter has answered it. */
  readonly offerNeedsArbiter: boolean;
  /** Core: the address opens only when the grace period is over, however late the claim came. */
  readonly openNeedsGrace: boolean;
  /** Core: the heartbeats say who holds the epoch, which ends a lease that a stopped clock has kept valid. */
  readonly laterEpochEndsLease: boolean;
  /** Core, for the service only: a primary whose application has failed brings the other copy up to date. */
  readonly failedPrimaryRests: boolean;
  /** Core, for the service only: defaultprim does not move it to a server on which the application has failed. */
  readonly homeMustWork: boolean;
  /** Core, for the service only: a server whose engine cannot open lets the former primary claim again. */
  readonly unusedEpochReturns: boolean;
  /** Core: an epoch is given back only if the engine has never been open under it. */
  readonly returnNeedsUnused: boolean;
  /** Core, for the service only: a primary keeps its role while no server could obtain it. */
  readonly leaveNeedsSuccessor: boolean;
  /** Core: a server serves without the arbiter only after its peer has accepted that. */
  readonly agreementNeedsPeer: boolean;
  /** Core: a server that has accepted never uses the former register again. */
  readonly acceptanceIsKept: boolean;
}

export type MirrorRule = keyof MirrorRules;

export const mirrorRules: MirrorRules = {
  ackNeedsPeer: true,
  aloneNeedsSwap: true,
  takeoverNeedsSwap: true,
  claimNeedsInSync: true,
  shrinkNeedsEpoch: true,
  joinNeedsRequired: true,
  joinNeedsCaughtUp: true,
  syncMustBeNewest: true,
  receiverChecksEpoch: true,
  promiseIsKept: true,
  registerNeverOlder: true,
  recordNamesWriter: true,
  callBeforeClaim: true,
  namesakeEndsService: true,
  olderCopyWaits: true,
  newerCopyStays: true,
  consentEndsFirst: true,
  leaseNeedsConsent: true,
  heldServerFollows: true,
  moveNeedsMoreLinks: true,
  offerNeedsArbiter: true,
  openNeedsGrace: true,
  laterEpochEndsLease: true,
  failedPrimaryRests: true,
  homeMustWork: true,
  unusedEpochReturns: true,
  returnNeedsUnused: true,
  leaveNeedsSuccessor: true,
  agreementNeedsPeer: true,
  acceptanceIsKept: true,
};

/** Returns all rules with one of them switched off. */
export function without(rule: MirrorRule): MirrorRules {
  return { ...mirrorRules, [rule]: false };
}
