/**
 * Lets the two servers replace an arbiter that does not answer, on an operator's order.
 *
 *   proposes   The server that is to be primary names a higher incarnation.
 *   accepts    The other one promises durably to use no lower one. Its claims in the register are void from then on,
 *              also those that arrive late, because it would never serve under them.
 *   serves     The first one takes the next epoch of that incarnation without writing it anywhere else. It is alone in
 *              that record, and replaces the register as soon as the arbiter answers.
 *
 * Neither server can tell whether it talks to a clone of the other one, or whether that will be restored from a
 * snapshot and forget its promise. This is why it takes an order: `prim`, `primforce`, or `stop` on the secondary
 * (docs/decisions/only-an-order-replaces-the-arbiter.md).
 */
import { isLater, isSecondary, persist, peerName, say, signed, type Work } from './state.ts';
import type { ArbiterRecord, MirrorState } from './types.ts';
import { reason } from '../../messages/reason.ts';

/** Returns true if the newest record of this server comes from an agreement, so that no register has it. */
export const isUnwritten = ({ durable: { record, agreed }, config }: MirrorState): boolean =>
  record?.primary === config.me && record.incarnation === agreed;

/** An unanswered `primforce` may still create the next incarnation in the register, so an agreement skips that one. */
const firstFreeAfter = (incarnation: number): number => incarnation + 2;

const isSwapping = ({ asked }: Work): boolean => asked !== null && asked.what !== 'read';

/** Proposes to the peer that this server serve. Returns the record to serve under once the peer has accepted. */
export function propose(work: Work, record: ArbiterRecord): ArbiterRecord | null {
  const { durable, config, proposes } = work;
  const { status } = work.peer;
  if (status === null || isSwapping(work)) return null;
  const isAccepted = status.accepts === proposes || !work.out.rules.agreementNeedsPeer;
  if (!isAccepted || proposes <= durable.incarnation) {
    const first = firstFreeAfter(Math.max(durable.incarnation, status.incarnation));
    work.proposes = Math.max(proposes, first);
    return null;
  }
  const epoch = Math.max(record.epoch, durable.promised, status.promised) + 1;
  const agreed = signed(work, {
    incarnation: proposes,
    epoch,
    primary: config.me,
    inSync: [config.me],
  });
  work.proposes = 0;
  // The caller saves this together with the record. Saved alone, it could later be taken for that of a register.
  work.durable = { ...durable, agreed: proposes };
  say(work, 'arbiter', reason('agreed', { node: peerName(work) }), { record: agreed });
  return agreed;
}

/** Accepts a proposal of the peer, unless this server may still become primary by something that it has begun. */
export function decideAcceptance(work: Work): void {
  const { phase, pendingDown, durable } = work;
  const { status } = work.peer;
  if (status?.proposes === undefined || status.record === null) return;
  if (status.proposes < firstFreeAfter(durable.incarnation)) return;
  if (work.proposes !== 0 || isSwapping(work) || work.unsaved) return;
  // The peer decides again when it has learned of the later record.
  if (durable.record !== null && isLater(durable.record, status.record)) return;
  const isStopping =
    (isSecondary(work) && pendingDown?.after === 'stop') || (phase === 'stopped' && work.isKnown);
  const isIdle = ['stopped', 'waiting', 'second'].includes(phase) && pendingDown === null;
  // A running primary proposes by itself, so the order must have been given here.
  if (!isStopping && (!isIdle || status.role === 'primary')) return;
  work.accepts = status.proposes;
  work.unsure = [];
  work.read = false;
  if (work.out.rules.acceptanceIsKept) persist(work, { incarnation: status.proposes });
  say(work, 'arbiter', reason('accepted', { node: peerName(work) }));
}
