/** What must hold for floating addresses, in addition to the properties of every farm. */
import { swapPower } from '../core/farm/float.ts';
import { bucketCount, type FarmConfig, nobody, type View } from '../core/farm/types.ts';
import { Violation } from './kit.ts';
import type { SimNode } from './node.ts';

/** Checks that a view has one holder at most, and takes the addresses from a fit one only to preempt it. */
export function checkHolder(
  { preempt }: NonNullable<FarmConfig['float']>,
  before: View | undefined,
  view: View,
  serves: (group: number, bucket: number, node: number) => boolean,
): void {
  const owners = new Set(view.owners[0]);
  if (owners.size !== 1 || view.heirs !== undefined || Object.keys(view.holders).length > 0) {
    throw new Violation('shared addresses', `view ${view.epoch}`);
  }
  const former = before?.owners[0]?.[0] ?? nobody;
  const powers = view.powers[0] ?? {};
  const own = powers[former] ?? 0;
  if (own === 0 || owners.has(former) || !serves(0, 0, former)) return;
  if (Object.values(powers).some((power) => power === swapPower || (preempt && power > own)))
    return;
  throw new Violation('needless moves', `view ${view.epoch}: n${former} lost the addresses`);
}

/** Returns what is wrong with the holder once all faults are over, or null. */
export function wrongHolder(
  running: readonly SimNode[],
  priority: (node: SimNode) => number,
): string | null {
  const highest = Math.max(...running.map(priority));
  const [holder, second] = running.filter((node) => node.filter.countOwn(0) > 0);
  if (holder === undefined) return highest === 0 ? null : 'nobody holds the addresses';
  if (second !== undefined || holder.filter.countOwn(0) < bucketCount) return 'they are shared';
  const least = Math.max(1, holder.config.float?.preempt === true ? highest : 0);
  return priority(holder) >= least ? null : `n${holder.id} holds them with ${priority(holder)}`;
}
