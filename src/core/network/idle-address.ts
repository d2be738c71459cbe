/**
 * Decides whether a virtual IP has been without clients for a time that is long for it.
 *
 * The only thing that is remembered of an address is, for each 5 minutes of the last five weeks, whether a packet
 * arrived. A silence is compared with the pauses around the same time of the earlier weeks. In the middle of a busy day,
 * half an hour is long; at night or at the weekend, it takes several nights or weekends.
 */

export const slotMs = 300_000;
const slotsPerWeek = 7 * 24 * 12;
export const slotsKept = 5 * slotsPerWeek;

/** What is known about 5 minutes. If servers disagree, the greater mark is right. */
export const marks = { unwatched: '0', quiet: '1', busy: '2' } as const;
export type Mark = (typeof marks)[keyof typeof marks];

/** When packets reached an address. */
export interface Traffic {
  /** The number, counted from 1970, of the 5 minutes to which the last mark belongs. */
  readonly slot: number;
  /** One digit for each 5 minutes, oldest first. 0: the address was not served. 1: no packet arrived. 2: some did. */
  readonly marks: string;
}

export const noTraffic: Traffic = { slot: 0, marks: '' };

/** No silence of less than half an hour is long. */
const leastSlots = 6;
/** A silence is long if it lasts this many times as long as the longest pause that is usual at that time. */
const factor = 4;
/**
 * The usual pauses are those between this many busy slots before and after the same time of an earlier week. That is
 * an hour each way for a busy address, which covers daylight saving time, and days for one that is rarely used.
 */
const neighbours = 12;
/** A single week could have been an exception. */
const leastWeeks = 2;

export const slotOf = (wallMs: number): number => Math.floor(wallMs / slotMs);

/** Returns the traffic up to a slot. What lies after it, because a clock was ahead, is dropped. */
export function until(traffic: Traffic, slot: number): Traffic {
  const ahead = slot - traffic.slot;
  if (ahead === 0) return traffic;
  if (traffic.marks === '' || ahead >= slotsKept) return { slot, marks: '' };
  if (ahead < 0) return { slot, marks: traffic.marks.slice(0, ahead) };
  return { slot, marks: (traffic.marks + marks.unwatched.repeat(ahead)).slice(-slotsKept) };
}

/** Returns the traffic with what this server has just seen. */
export function noted(traffic: Traffic, slot: number, mark: Mark): Traffic {
  const now = until(traffic, slot);
  if ((now.marks.at(-1) ?? marks.unwatched) >= mark) return now;
  return { slot, marks: now.marks.slice(0, -1) + mark };
}

/** Returns what two servers know together, up to a slot. */
export function merged(own: Traffic, other: Traffic, slot: number): Traffic {
  const [a, b] = [until(own, slot).marks, until(other, slot).marks];
  const [long, short] = a.length >= b.length ? [a, b] : [b, a];
  const offset = long.length - short.length;
  let both = '';
  for (let at = 0; at < short.length; at++) {
    const [one, two] = [long.charAt(offset + at), short.charAt(at)];
    both += one > two ? one : two;
  }
  return { slot, marks: long.slice(0, offset) + both };
}

/** A silence that is long. */
export interface Idleness {
  readonly sinceWallMs: number;
  readonly forMs: number;
}

/**
 * Returns the present silence of an address if it is long, otherwise null. Once it is long, it stays so until a packet
 * arrives, the address is no longer served, or the weeks with clients have been forgotten.
 * @param limitMs the length from which a silence is long, or 'auto' to judge it by the earlier weeks
 */
export function idleness(
  traffic: Traffic,
  slot: number,
  limitMs: number | 'auto',
): Idleness | null {
  const all = until(traffic, slot).marks;
  let begin = all.length;
  while (all[begin - 1] === marks.quiet) begin--;
  // Only whole slots count. The present one is not over, and the address may have been opened during the first.
  if (all[begin - 1] !== marks.busy) begin++;
  const end = all.length - 1;
  if (end <= begin) return null;
  const forMs = (end - begin) * slotMs;
  const isLong = limitMs === 'auto' ? isUnusual(all, begin, end) : forMs >= limitMs;
  return isLong ? { sinceWallMs: slot * slotMs - forMs, forMs } : null;
}

/**
 * Each slot of the silence uses up a part of the patience: a large one at a busy time, and a small one at a time of
 * long pauses. The silence itself teaches nothing, so it does not become usual by lasting.
 */
function isUnusual(all: string, begin: number, end: number): boolean {
  if (end - begin < leastSlots) return false;
  const busy: number[] = [];
  for (let at = 0; at < begin; at++) if (all[at] === marks.busy) busy.push(at);
  let used = 0;
  for (let at = begin; at < end; at++) {
    const pause = usualPause(busy, at);
    if (pause !== null) used += 1 / Math.max(leastSlots, factor * pause);
    // Six sixths are slightly less than 1 in floating point.
    if (used > 0.999) return true;
  }
  return false;
}

/** Returns the longest pause in slots around the same time of the earlier weeks, or null if too few are known. */
function usualPause(busy: readonly number[], slot: number): number | null {
  if (busy.length < 2 * neighbours) return null;
  let weeks = 0;
  let longest = 0;
  for (let then = slot - slotsPerWeek; then >= 0; then -= slotsPerWeek) {
    const next = firstAfter(busy, then);
    if (next === 0 || next === busy.length) continue;
    weeks++;
    // Near an end of what is known, the other side makes up for the missing neighbours.
    const first = Math.max(0, Math.min(next - neighbours, busy.length - 2 * neighbours));
    for (let at = first + 1; at < first + 2 * neighbours; at++) {
      longest = Math.max(longest, (busy[at] ?? 0) - (busy[at - 1] ?? 0));
    }
  }
  return weeks < leastWeeks ? null : longest;
}

/** Returns the index of the first value that is greater than `value`. */
function firstAfter(sorted: readonly number[], value: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((sorted[middle] ?? 0) > value) high = middle;
    else low = middle + 1;
  }
  return low;
}
