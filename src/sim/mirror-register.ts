/**
 * The arbiter of the simulated world. It has one record, which changes by compare-and-swap and is durable before
 * the reply. The arbiter may be down or slow, or receive a request twice. Its answers were true when they were
 * sent.
 */
import type { ArbiterAnswer, ArbiterRecord } from '../core/mirror/types.ts';

export type ArbiterRequest =
  | { readonly kind: 'read' }
  | { readonly kind: 'swap'; readonly from: ArbiterRecord | null; readonly to: ArbiterRecord };

export class SimRegister {
  record: ArbiterRecord | null = null;
  /** The record that the last swap wrote. A restored backup does not change it. */
  newest: ArbiterRecord | null = null;
  /** Every record that the register has ever held. */
  readonly past: ArbiterRecord[] = [];
  down = false;

  answer(request: ArbiterRequest): ArbiterAnswer {
    const { record } = this;
    if (request.kind === 'read') return { outcome: 'record', record };
    // The request was received twice, and took effect the first time.
    if (isEqual(record, request.to)) return { outcome: 'won' };
    if (!isEqual(record, request.from)) return { outcome: 'lost', record };
    if (record !== null) this.past.push(record);
    this.record = this.newest = request.to;
    return { outcome: 'won' };
  }
}

/** Compares all fields of the records. */
export function isEqual(a: ArbiterRecord | null, b: ArbiterRecord | null): boolean {
  if (a === null || b === null) return a === b;
  return (
    a.incarnation === b.incarnation &&
    a.epoch === b.epoch &&
    a.primary === b.primary &&
    a.leaseMs === b.leaseMs &&
    a.inSync.join() === b.inSync.join()
  );
}
