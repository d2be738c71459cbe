/** Decides which risks of a module have lasted long enough for an alert. */
import type { JudgedRisk, Judgement } from './types.ts';

/** `soon` is longer than the interval of inspections, so that a second one has confirmed a finding. */
export const holdMs = {
  now: 0,
  soon: 150_000,
  late: 3600_000,
  never: Number.POSITIVE_INFINITY,
} as const;

export interface LastingRisk {
  readonly risk: JudgedRisk;
  readonly dueMs: number;
}

/** Returns the risks that lead to an alert, each with the time from which it does. */
export function lastingRisks(
  before: readonly LastingRisk[],
  { risks, uninspected }: Judgement,
  accepted: ReadonlySet<string>,
  nowMs: number,
): readonly LastingRisk[] {
  const present = risks.map((risk) => {
    const known = before.find((one) => one.risk.id === risk.id);
    return { risk, dueMs: Math.min(known?.dueMs ?? holdMs.never, nowMs + holdMs[risk.alerts]) };
  });
  // A swap or a reboot hides a finding until the next inspection. Its alert must not end and begin again.
  const hidden = before.filter(
    ({ risk: { id, node, isInspected }, dueMs }) =>
      isInspected &&
      dueMs <= nowMs &&
      uninspected.some((one) => node === null || one === node) &&
      !risks.some((one) => one.id === id),
  );
  return [...present, ...hidden].filter(
    ({ risk }) => risk.alerts !== 'never' && !accepted.has(risk.id),
  );
}
