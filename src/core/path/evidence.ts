/** Turns a series of rounds into evidence: a failure must repeat itself, and a success must be fresh. */
import { reason } from '../../messages/reason.ts';
import { isFailure } from './assess.ts';
import type { PathEvidence } from './types.ts';

/** An answer counts for this long after the next probe was due. */
export const graceMs = 8000;
/** This many single failures within that time are no longer taken for chance. */
const lapses = { count: 3, withinMs: 60_000 } as const;

/** The network still has time to follow a move. */
export const settlingCode = 'HF-PATH-034';

export interface Series {
  /** The last result that counts. */
  readonly settled: { readonly evidence: PathEvidence; readonly atMs: number } | null;
  /** A bad result that the next round has to confirm. */
  readonly suspected: PathEvidence | null;
  /** The failures that the next round did not confirm. */
  readonly lapses: readonly { readonly evidence: PathEvidence; readonly atMs: number }[];
}

export const noSeries: Series = { settled: null, suspected: null, lapses: [] };

export function seriesAfter(before: Series, evidence: PathEvidence, atMs: number): Series {
  const { settled, suspected } = before;
  const wasBad = suspected !== null || (settled?.evidence.state ?? 'answered') !== 'answered';
  if (evidence.state !== 'answered' && !wasBad) return { ...before, suspected: evidence };
  const recent = before.lapses.filter((one) => atMs - one.atMs < lapses.withinMs);
  const isLapse = evidence.state === 'answered' && suspected !== null && isFailure(suspected.state);
  if (isLapse) recent.push({ evidence: suspected, atMs });
  return { settled: { evidence, atMs }, suspected: null, lapses: recent };
}

export function evidenceOf(
  series: Series,
  { node, addr }: Readonly<Record<'node' | 'addr', string>>,
  intervalMs: number,
  nowMs: number,
): PathEvidence {
  const { settled } = series;
  if (settled !== null && settled.evidence.state !== 'answered') return settled.evidence;
  if (settled === null || nowMs - settled.atMs > intervalMs + graceMs)
    return { addr, state: 'pending', reason: reason('HF-PATH-007', { node, addr }) };
  const last = series.lapses.at(-1);
  if (last === undefined || series.lapses.length < lapses.count) return settled.evidence;
  const why = reason('HF-PATH-009', { node, addr, reason: last.evidence.reason });
  return { addr, state: 'partial', reason: why };
}
