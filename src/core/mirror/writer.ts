/**
 * Identifies who wrote a record of the register. Two servers with the same identity, one of them a copy, would
 * otherwise request the same record, and both would be told that they had succeeded.
 *
 * The number is stored in the field that format 1 calls `leaseMs`. No version has ever used its value, every
 * version keeps and compares it, and every register accepts 0 to 86,400,000 there. Servers and witnesses of all
 * versions therefore work together (docs/decisions/the-record-names-its-writer.md).
 */
import type { ArbiterRecord } from './types.ts';

/**
 * What a record is for, besides identifying its writer. call: a server that has just started asks whether the
 * primary named in the record is serving. namesake: the same, but the caller has the same name as that primary.
 */
export type WrittenAs = 'primary' | 'call' | 'namesake';

/**
 * Remainders of `leaseMs`, divided by `step`. Earlier versions write the length of a lease there, which is nearly
 * always a multiple of 5.
 */
const kinds = { primary: 0, call: 1, namesake: 2 } as const satisfies Record<WrittenAs, number>;
const step = 5;
const numbers = 86_400_000 / step;

/** Each agent draws its run number below this limit, so that different servers have different numbers. */
export const runsMax = numbers;

/**
 * Returns a different number for each swap. Two servers that were one until a moment ago, memory included, have the
 * same run number, but do not ask in the same microsecond.
 */
export function writerNumber(run: number, nowMs: number, as: WrittenAs): number {
  return (Math.floor(run + nowMs * 1000) % numbers) * step + kinds[as];
}

export function writtenAs({ leaseMs }: ArbiterRecord): WrittenAs {
  const kind = leaseMs % step;
  return kind === kinds.call ? 'call' : kind === kinds.namesake ? 'namesake' : 'primary';
}

export const isCall = (record: ArbiterRecord): boolean => writtenAs(record) !== 'primary';
