/** How a server becomes primary: it swaps in a new epoch, then waits until the old lease has expired. */
import { askRead, askSwap, isBusy } from './arbiter.ts';
import { noteLinkless } from './milestones.ts';
import { promote, waitingToPrimOpening } from './phase.ts';
import { roleWait } from './backoff.ts';
import { noteClaim } from './hand-back.ts';
import {
  isPrimary,
  isSecondary,
  isSet,
  nameOf,
  peerName,
  persist,
  promise,
  setTimer,
  signed,
  successor,
  type Work,
} from './state.ts';
import { graceOf } from './timing.ts';
import type { ArbiterRecord, MirrorState } from './types.ts';
import { reason, type Why } from '../../messages/reason.ts';
import { isLeaderHold } from '../checks/dependency-holds.ts';

/** How long news from the heartbeat thread may take to arrive here. */
export const newsMs = 50;

/** Returns the server that goes first if both start and both may become primary. */
export function preferred(work: Work, record: ArbiterRecord): number {
  const { defaultPrim } = work.config;
  const wanted =
    defaultPrim === 'alone'
      ? record.primary
      : defaultPrim === 'lastprim'
        ? (work.durable.home ?? record.primary)
        : defaultPrim.node;
  return record.inSync.includes(wanted) ? wanted : record.primary;
}

/**
 * Requests the next epoch. From here on, the heartbeats of this server do not renew the other server's lease, and
 * the grace period counts from the last one that did.
 */
export function claim(work: Work, from: ArbiterRecord): void {
  if (isBusy(work)) return;
  // This server has promised to ignore registers of that incarnation. The old register may still exist and accept
  // the claim, so read the current one first.
  const isAbandoned = from.incarnation < work.durable.incarnation;
  if (isAbandoned && work.out.rules.registerNeverOlder) return askRead(work);
  work.dissentMs = work.dissentMs ?? work.nowMs;
  askSwap(work, 'claim', from, successor(work, from, [work.config.me]));
}

/** Creates the first record of a mirror, or of a register that `primforce` replaces. */
export function create(work: Work): void {
  const { me } = work.config;
  if (isBusy(work)) return;
  const { incarnation } = work.durable;
  work.dissentMs = work.dissentMs ?? work.nowMs;
  makeAnew(work, Math.max(incarnation, work.durable.record?.incarnation ?? 0) + 1, [me]);
}

function makeAnew(work: Work, incarnation: number, inSync: readonly number[]): void {
  const { config, durable } = work;
  const epoch = Math.max(durable.record?.epoch ?? 0, durable.promised) + 1;
  const record = signed(work, { incarnation, epoch, primary: config.me, inSync });
  askSwap(work, 'create', work.seen, record);
}

/**
 * Recreates the register after the arbiter has lost it or gone back to an old one. If the peer could claim from the
 * old register, should that one reappear, the peer must first promise to accept only the new one.
 */
export function renew(work: Work, record: ArbiterRecord): void {
  const { peer } = work.config;
  const { status, reach } = work.peer;
  const wanted = Math.max(record.incarnation + 1, status?.incarnation ?? 0);
  // This includes a join that may have taken effect in the old register. Both servers abandon that register.
  const isNamed = [record, ...work.unsure].some((one) => one.inSync.includes(peer));
  if (isNamed && (reach !== 'both' || status?.role !== 'secondary')) return;
  if (isBusy(work)) return;
  persist(work, { incarnation: Math.max(wanted, work.durable.incarnation) });
  if (isNamed && status?.incarnation !== work.durable.incarnation) return;
  makeAnew(work, work.durable.incarnation, record.inSync);
}

/** Handles a granted epoch. This server becomes primary, if its phase allows that. */
export function granted(work: Work, record: ArbiterRecord): void {
  const { me } = work.config;
  const before = work.durable.record;
  // The heartbeats have withheld consent since before the register was asked. Count from now, when that is certain,
  // however long the effects before the request took.
  work.dissentMs = work.nowMs;
  setGrace(work, before);
  noteClaim(work, before, record);
  if (isSecondary(work)) noteLinkless(work);
  const ordered = work.order === 'prim' || work.order === 'primforce';
  promise(work, record, ordered ? me : (work.durable.home ?? me));
  if (work.durable.lacksData !== undefined) persist(work, { lacksData: undefined });
  const { epoch } = record;
  const why =
    before === null
      ? reason('grantedFirst', { epoch })
      : reason('granted', { epoch, after: nameOf(work, before.primary) });
  if (work.phase === 'waiting') waitingToPrimOpening(work, work.order === 'primforce', why);
  else if (isSecondary(work)) promote(work, why);
}

/**
 * Returns the grace period for the longer of both servers' leases, because a changed configuration may reach one
 * server later than the other.
 */
function graceMsOf({ config, peer }: Work): number {
  return Math.max(config.timing.graceMs, graceOf(peer.leaseMs));
}

/**
 * Sets how long the primary of `before` may still answer for the virtual IP. A grace period that is still running
 * from an earlier claim is never shortened.
 */
function setGrace(work: Work, before: ArbiterRecord | null): void {
  const { me, peer } = work.config;
  if (before === null || !work.out.rules.openNeedsGrace) return;
  const isReleased =
    before.primary === me
      ? work.released === before.epoch
      : before.primary === peer && work.peer.status?.released === before.epoch;
  if (isReleased) return;
  const { reach, heardMs } = work.peer;
  // A peer that can still be heard loses its lease only because consent was withdrawn, so count from now.
  const lastMs = reach === 'silent' ? Math.max(heardMs, work.bootMs) : work.nowMs;
  const left = lastMs + graceMsOf(work) - work.nowMs;
  setTimer(work, 'grace', Math.max(left, newsMs, (work.timers.grace ?? 0) - work.nowMs));
}

/**
 * Extends the grace period if the old primary is heard again after it counted as silent. Until consent was
 * withdrawn, heartbeats of this server may have renewed its lease.
 */
export function extendGrace(work: Work): void {
  if (!isSet(work, 'grace') || work.peer.reach === 'silent') return;
  const atMs = (work.dissentMs ?? work.nowMs) + graceMsOf(work);
  setTimer(work, 'grace', Math.max(work.timers.grace ?? 0, atMs) - work.nowMs);
}

/**
 * Handles the length of the peer's lease, as it reports it. If an update or a change of configuration has shortened
 * the lease, one that was granted before still lasts as long as it did. No takeover may end sooner than that one.
 */
export function outlastLease(work: Work, leaseMs: number): void {
  const formerMs = work.peer.leaseMs;
  if (leaseMs >= formerMs || isPrimary(work)) return;
  setTimer(work, 'grace', Math.max(graceOf(formerMs), (work.timers.grace ?? 0) - work.nowMs));
}

/** Returns why this server would refuse to become primary, or null if it would not. */
export const refusesClaim = (work: MirrorState): Why | null =>
  refusesOrder(work) ?? work.durable.lacksData ?? null;

/** The same, even if an operator ordered it. */
export function refusesOrder(work: MirrorState): Why | null {
  if (work.hold !== null) return work.hold;
  if (work.data !== null) return work.data;
  if (work.veto !== null) return work.veto;
  if (work.phase === 'stopped' || work.phase === 'poststop') return reason('stopped');
  if (work.pendingDown !== null || work.leaving) return reason('stopping');
  if (work.parked !== null) return work.parked.why;
  return work.copy === 'failed' ? reason('copyBroken') : roleWait(work, 'prim');
}

/** Returns true if nothing but the absence of its leader keeps this server from the primary role. */
export function awaitsLeader(work: MirrorState): boolean {
  return isLeaderHold(work.hold) && refusesClaim({ ...work, hold: null }) === null;
}

/** Returns who has the up-to-date data. */
export const waitsFor = (work: Work, record: ArbiterRecord): { node: string; epoch: number } => {
  const others = record.inSync.filter((node) => node !== work.config.me);
  const names = others.map((node) => nameOf(work, node)).join(', ') || peerName(work);
  return { node: names, epoch: record.epoch };
};
