/** Tells whether the failure of a check is part of the start of its application, whoever started it. */

/** How long an application may take to answer if its check has no `delay`. */
export const startAllowanceMs = 300_000;

export interface Start {
  readonly atMs: number;
  /** systemd made it by itself, because the application had ended. */
  readonly isRepeated: boolean;
}

/** What one check knows about its application. */
export interface Starting {
  /** When the last look that succeeded began. */
  readonly wellMs: number;
  /** When the time that the application has for its start began. */
  readonly sinceMs: number;
}

export const initialStarting: Starting = { wellMs: -Infinity, sinceMs: -Infinity };

/**
 * Judges a failure, given the last start of the application. Returns true if it means nothing, because the check has not
 * succeeded since that start, and there is still time.
 */
export function judgeStart(
  known: Starting,
  start: Start,
  { nowMs, delayMs }: { readonly nowMs: number; readonly delayMs: number },
): readonly [Starting, boolean] {
  if (start.atMs <= known.wellMs) return [known, false];
  // An application that crashes again and again does not get new time with each start.
  const isNew = !start.isRepeated || known.sinceMs <= known.wellMs;
  const sinceMs = isNew ? start.atMs : known.sinceMs;
  const allowanceMs = delayMs === 0 ? startAllowanceMs : delayMs;
  return [{ ...known, sinceMs }, nowMs - sinceMs < allowanceMs];
}
