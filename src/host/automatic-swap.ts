/** The waits of the command `swap` of an automatic mirror, before and after its order. */
import type { MirrorState } from '../core/mirror.ts';
import { rests, serves, works } from './automatic-shown.ts';
import type { Patience } from './patience.ts';

/** A primary that accepts a request to swap begins within this time. */
const refusalMs = 5000;

export interface SwapPorts {
  readonly loop: { readonly state: MirrorState; readonly idle: boolean };
  readonly patience: Patience;
  readonly nowMs: () => number;
}

/**
 * A primary refuses a swap if its last question to the arbiter has failed. The arbiter may be back since then, so
 * this waits for the answer to the next one.
 */
export function untilArbiterIsAsked({ loop, patience, nowMs }: SwapPorts): Promise<void> {
  const byMs = nowMs() + 2 * loop.state.config.timing.lookMs;
  return patience.until(() => {
    const { phase, arbiterWhy, arbiterBad } = loop.state;
    const isPrimary = phase === 'prim' || phase === 'primGate';
    return !isPrimary || (arbiterBad ?? arbiterWhy) === null || patience.isLate(byMs);
  }, byMs);
}

/**
 * Waits for the end of a swap that was ordered in `phase`, but for no more than `answerMs` without progress. Resolves
 * with the reason why the roles have not changed, or with null if they have.
 */
export async function swapFailure(
  { loop, patience, nowMs }: SwapPorts,
  phase: MirrorState['phase'],
  answerMs: number,
): Promise<string | null> {
  const beganMs = nowMs();
  let [left, byMs] = [false, beganMs + answerMs];
  await patience.until(() => {
    const now = loop.state;
    left ||= now.phase !== phase;
    if (works(now)) byMs = nowMs() + answerMs;
    const isRefused = !left && patience.isLate(beganMs + refusalMs) && serves(now);
    return (left && loop.idle && rests(now)) || isRefused || patience.isLate(byMs);
  }, byMs);
  if (loop.state.phase !== phase) return null;
  return left ? 'the other server did not take over' : 'it had no effect';
}
