/** Finds checks whose failure would leave the address where it is. */
import { priorityOf } from '../../core/farm/tracks.ts';
import type { Float, Track } from '../module.ts';

/** Returns why a weight is too small, or null. The priorities must be in descending order. */
export function whyTooLight(track: Track, { tracks, priorities, preemptMs }: Float): string | null {
  if ((track.weight ?? 0) === 0) return null;
  const check = `The check ${track.name}`;
  if (preemptMs === null) {
    return `${check} has a weight, which never moves the address with nopreempt, in keepalived either. Remove one of the two.`;
  }
  const effective = (priority: number, failed: Track | null): number =>
    priorityOf(
      priority,
      tracks.map((one) => ({ state: one === failed ? 'down' : 'up', weight: one.weight ?? 0 })),
    );
  for (const [at, [holder, high]] of priorities.entries()) {
    const [standby, low] = priorities[at + 1] ?? [];
    if (low === undefined) break;
    const [left, rival] = [effective(high, track), effective(low, null)];
    if (left < rival) continue;
    return `${check} weighs too little to move the address: when it fails, ${holder} still has the priority ${left}, and ${standby} has ${rival}. Remove the weight, or change it so that ${holder} falls below ${standby}.`;
  }
  return null;
}
