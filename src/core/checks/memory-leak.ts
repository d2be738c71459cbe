/**
 * Recognises a memory leak: memory that only grows. What a program uses goes up and down, so only the least of each
 * hour counts. A program that has just started or got more work also grows, but not for a whole day.
 */

const hourMs = 3_600_000;
const hoursMax = 24;
/** The day is divided into parts, and the least of each part must exceed that of the part before. */
const hoursPerPart = 4;
const stepPercent = 1;
const totalPercent = 10;

interface Hour {
  /** Number of the hour since the clock began. */
  readonly hour: number;
  readonly least: number;
}

/** The last hours, without gaps. The last one is not over yet. */
export type MemoryHistory = readonly Hour[];

export function noteMemory(history: MemoryHistory, bytes: number, nowMs: number): MemoryHistory {
  const hour = Math.floor(nowMs / hourMs);
  const last = history.at(-1);
  if (last?.hour === hour) {
    return [...history.slice(0, -1), { hour, least: Math.min(last.least, bytes) }];
  }
  // After an hour without a measurement, nobody knows what has happened meanwhile.
  const before = last?.hour === hour - 1 ? history : [];
  return [...before, { hour, least: bytes }].slice(-hoursMax - 1);
}

/** Returns how much memory was in use a day ago and is in use since, or null if it is no leak. */
export function findLeak(
  history: MemoryHistory,
): { readonly from: number; readonly to: number } | null {
  const full = history.slice(0, -1).map(({ least }) => least);
  if (full.length < hoursMax) return null;
  const parts = Array.from({ length: hoursMax / hoursPerPart }, (_, part) =>
    Math.min(...full.slice(part * hoursPerPart, (part + 1) * hoursPerPart)),
  );
  const grows = (from: number, to: number, percent: number): boolean =>
    to * 100 >= from * (100 + percent);
  const isRising = parts.every(
    (least, at) => at === 0 || grows(parts[at - 1] ?? 0, least, stepPercent),
  );
  const [from = 0, to = 0] = [parts[0], parts.at(-1)];
  return isRising && from > 0 && grows(from, to, totalPercent) ? { from, to } : null;
}
