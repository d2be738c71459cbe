/** The waits of the command `swap` of an automatic mirror, before and after its order. */
import { swapObstacle } from '../core/mirror-lead.ts';
import type { ArbiterAnswer, MirrorState } from '../core/mirror.ts';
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
 * Returns why the arbiter cannot be used at this moment, or null if it can. The core knows only the answer to its last
 * question, and the arbiter may have fallen silent since. A swap would then stop the application on both servers.
 */
export async function arbiterFault(
  state: MirrorState,
  read: () => Promise<ArbiterAnswer>,
): Promise<string | null> {
  // In all other cases, the swap is refused for another reason.
  if (state.phase !== 'second' && swapObstacle(state) !== null) return null;
  const answer = await read();
  return 'why' in answer ? answer.why : null;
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
  const primary = loop.state.durable.record?.primary;
  let [left, byMs] = [false, beganMs + answerMs];
  await patience.until(() => {
    const now = loop.state;
    left ||= now.phase !== phase;
    if (works(now)) byMs = nowMs() + answerMs;
    const isRefused = !left && patience.isLate(beganMs + refusalMs) && serves(now);
    return (left && loop.idle && rests(now)) || isRefused || patience.isLate(byMs);
  }, byMs);
  const { durable, arbiterBad, arbiterWhy } = loop.state;
  const fault = durable.record?.primary === primary ? (arbiterBad ?? arbiterWhy) : null;
  if (left && fault !== null) return `the arbiter could not name the next primary: ${fault}`;
  if (loop.state.phase !== phase) return null;
  return left ? 'the other server did not take over' : 'it had no effect';
}
