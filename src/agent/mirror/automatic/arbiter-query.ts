/** Asks the register of mirrors a question, and always returns an answer. */
import type { Register } from '../../../arbiter/register.ts';
import type { ArbiterAnswer, MirrorEffect } from '../../../core/mirror/machine.ts';
import { graceOf } from '../../../core/mirror/timing.ts';
import { within } from '../../../system/time-limit.ts';

export type Question = Extract<MirrorEffect, { kind: 'arbiterRead' | 'arbiterSwap' }>;

/**
 * Every register has its own time limit. One that exceeds it by this much counts as not answering.
 */
const limitMs = 15_000;

/**
 * Resolves when a primary can rely on its lease, although its clock may have stood still until just now: when the
 * register still names it, or else when a lease from before this call has expired. The packet filter then decides.
 */
export function untilConfirmed(
  register: Pick<Register, 'read'>,
  module: string,
  me: number,
  leaseMs: number,
): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, graceOf(leaseMs)).unref();
    const take = (answer: ArbiterAnswer): void => {
      if (answer.outcome !== 'record' || answer.record?.primary !== me) return;
      clearTimeout(timer);
      resolve();
    };
    void register.read(module).then(take);
  });
}

export async function askRegister(
  register: Register,
  module: string,
  question: Question,
): Promise<ArbiterAnswer> {
  const late = { outcome: 'unknown', why: 'no answer within its time limit' } as const;
  const asked =
    question.kind === 'arbiterRead'
      ? register.read(module)
      : register.swap(module, question.from, question.to);
  return within((register.limitMs ?? 0) + limitMs, asked, () => late);
}
