/**
 * Gives back an epoch that this server could not use. A claim leaves only the claiming server in the register. If its
 * engine then fails to open, it can neither serve nor bring the other copy up to date. But nothing was acknowledged
 * since the claim, so the other copy is still complete, and the register may name it again.
 *
 * The other server must have been running ever since it handed over. After a boot, it may have an older disk.
 */
import { askSwap } from './arbiter.ts';
import { has, isSame, peerName, promise, say, successor, type Work } from './state.ts';
import type { ArbiterRecord, Phase } from './types.ts';
import { reason } from '../../messages/reason.ts';

/** In these phases, no engine is open or about to open. */
const withoutRole: readonly Phase[] = ['poststop', 'prestart', 'waiting'];

/** Notes whether the epoch of a granted claim could be given back. */
export function noteClaim(work: Work, before: ArbiterRecord | null, record: ArbiterRecord): void {
  const { unused, peer, config } = work;
  work.unused = null;
  if (before === null || work.order === 'primforce' || record.epoch !== before.epoch + 1) return;
  if (record.incarnation !== before.incarnation) return;
  if (unused !== null && isSame(unused.record, before)) work.unused = { ...unused, record };
  const isHandedOver = before.primary === config.peer && peer.status?.released === before.epoch;
  if (isHandedOver) work.unused = { record, peerBoot: peer.boot };
}

export function decideReturn(work: Work): void {
  const { unused, peer, config, durable } = work;
  if (unused === null || !withoutRole.includes(work.phase)) return;
  const { record, peerBoot } = unused;
  if (!isSame(record, durable.record) || has(record, config.peer)) return;
  if (peer.boot !== peerBoot || peer.reach !== 'both' || peer.status?.copy !== 'inSync') return;
  if (work.arbiterBad !== null || work.order === 'primforce') return;
  if (!work.out.rules.unusedEpochReturns) return;
  askSwap(work, 'join', record, successor(work, record, [config.me, config.peer]));
}

/** Returns true if this record, which this server has written, gives its epoch back. */
export function isReturn({ unused, config }: Work, record: ArbiterRecord): boolean {
  return unused?.record.epoch === record.epoch - 1 && has(record, config.peer);
}

export function onReturned(work: Work, record: ArbiterRecord): void {
  work.unused &&= { ...work.unused, record };
  work.released = record.epoch;
  promise(work, record);
  const message = reason('handedBack', { node: peerName(work) });
  say(work, 'arbiter', message, { record });
}
