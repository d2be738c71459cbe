/**
 * Chooses the holder of floating addresses. Such a farm has one group, whose buckets all go to one member, and its
 * powers are priorities. The usual rules decide when that member may have them. See docs/internals/float.md.
 */
import { ownsAny } from './bits.ts';
import type { Weight } from './bucket-table.ts';
import { type FarmState, setLead, type Work } from './state.ts';
import { bucketCount, nobody, type View } from './types.ts';

export const priorityMax = 255;
/** The power of a member to which an operator is moving the addresses. It preempts at once. */
export const swapPower = priorityMax + 1;
/** More views than a server issues while it is alone. */
const epochLead = 8;

export function holderOf(view: View | null): number {
  return view?.owners[0]?.[0] ?? nobody;
}

/** Returns the fit member with the highest priority. Among equals, it is the holder, or else the lowest one. */
function bestOf(weights: readonly Weight[], holder: number): Weight {
  let best: Weight = { node: nobody, power: 0 };
  for (const one of weights) {
    const isTied = one.power > 0 && one.power === best.power;
    if (one.power > best.power || (isTied && one.node === holder)) best = one;
  }
  return best;
}

/** Notes since when a member has outranked the holder. A new leader begins to count again. */
export function refreshChallenger(work: Work, weights: readonly Weight[], base: View | null): void {
  const holder = holderOf(base);
  const { node } = bestOf(weights, holder);
  if (node === holder || holder === nobody) setLead(work, { challenger: undefined });
  else if (node !== work.lead?.challenger?.node) {
    setLead(work, { challenger: { node, sinceMs: work.nowMs } });
  }
}

/** Returns when that member gets the addresses, or null if it does not. */
export function preemptionMs({ config: { float }, lead }: FarmState): number | null {
  if (float?.preempt !== true || lead?.challenger === undefined) return null;
  return lead.challenger.sinceMs + float.preemptDelayMs;
}

export function isPreempting(state: FarmState): boolean {
  return state.nowMs >= (preemptionMs(state) ?? Infinity);
}

/** Tables are never modified, and what has been derived from one is cached with it. */
const holderTables: Uint8Array[] = [];
const holderTable = (holder: number) =>
  (holderTables[holder] ??= new Uint8Array(bucketCount).fill(holder));

/** Returns the table that gives all buckets to the member that should hold the addresses. */
export function floatTable(work: Work, weights: readonly Weight[], previous: Uint8Array) {
  const holder = previous[0] ?? nobody;
  const best = bestOf(weights, holder);
  const isFit = weights.some(({ node, power }) => node === holder && power > 0);
  const stays = work.out.rules.holderStays(isFit, best.power === swapPower || isPreempting(work));
  return stays || best.node === holder ? previous : holderTable(best.node);
}

/**
 * Returns how many epochs a view skips that has lost members. When they return, the better view prevails. That should be
 * the one whose holder has served throughout, or else one that has a holder at all.
 */
export function skippedEpochs(base: View | null, owners: readonly Uint8Array[]): number {
  if (ownsAny(owners, holderOf(base))) return 2 * epochLead;
  return owners[0]?.[0] === nobody ? 0 : epochLead;
}
