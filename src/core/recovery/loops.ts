/** Counts the automatic actions of a module for maxloop. */

export interface LoopLimit {
  readonly maxloop: number;
  /** 0: automatic actions are not limited. */
  readonly loopIntervalMs: number;
  /** The configuration sets no limit, so the actions are only counted. */
  readonly keepsTrying?: boolean;
}

/** Maximum number of automatic actions remembered. A greater maxloop never takes effect. */
export const loopsMax = 1000;

/** The automatic actions that still count. */
export function countingLoops(
  loops: readonly number[],
  { loopIntervalMs }: LoopLimit,
  nowMs: number,
): readonly number[] {
  return loops.filter((at) => nowMs - at < loopIntervalMs);
}
