/** Derives the fitness and the priority of a server from the results of its tracks. */
import { priorityMax } from './float.ts';

export interface Track {
  readonly state: 'init' | 'up' | 'down';
  readonly why: string;
  /** The number of consecutive results that contradict the state. */
  readonly against: number;
}

export const untried: Track = { state: 'init', why: '', against: 0 };

/** @deprecated Tracks are counted by core/checks/polling.ts, like all monitors. */
export function stepTrack(
  track: Track,
  failure: string | null,
  { rise, fall }: { readonly rise: number; readonly fall: number },
): Track {
  const state = failure === null ? 'up' : 'down';
  const against = track.against + 1;
  const isEarly = against < (state === 'up' ? rise : fall);
  if (track.state !== 'init' && track.state !== state && isEarly) return { ...track, against };
  return { state, why: failure ?? '', against: 0 };
}

/** Weights never make a server unfit, nor do they make one eligible that has the priority 0. */
export function priorityOf(
  configured: number,
  tracks: readonly { readonly state: Track['state']; readonly weight: number }[],
): number {
  if (configured === 0) return 0;
  const counted = tracks.filter(({ state, weight }) => state === (weight > 0 ? 'up' : 'down'));
  const sum = counted.reduce((total, { weight }) => total + weight, configured);
  return Math.min(priorityMax, Math.max(1, sum));
}
