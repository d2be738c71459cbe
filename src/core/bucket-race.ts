/** Judges a race of several servers for one object of a bucket (arbiter/bucket-race.ts). */

/** How one server has done. */
export interface BucketRace {
  /** The contents that its writes have replaced. An empty one stands for the missing object. */
  readonly replaced: readonly string[];
  /** The median time of a read and a write. */
  readonly swapMs: number;
  readonly isVersioned: boolean;
}

/** Returns true if two writes have replaced the same content. */
export function hasTwoWinners(races: readonly BucketRace[]): boolean {
  const all = races.flatMap(({ replaced }) => replaced);
  return new Set(all).size < all.length;
}
