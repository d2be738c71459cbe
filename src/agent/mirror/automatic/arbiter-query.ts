/** Asks the register of mirrors a question, and always returns an answer. */
import type { ArbiterRecord, Register } from '../../../arbiter/register.ts';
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

/** Resolves with the reason why a server that knows this record could not use a register, or null. */
export async function probeRegister(
  register: Register,
  module: string,
  known: ArbiterRecord | null,
): Promise<string | null> {
  const answer = await register.read(module);
  if ('why' in answer) return answer.why;
  // The primary would not notice if the same name or path led this server to another place.
  if (known !== null && 'record' in answer && answer.record === null) {
    return 'it finds no record of this mirror there';
  }
  return (await register.inspect?.()) ?? null;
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
