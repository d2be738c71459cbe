/** A time limit that tells a process which hangs from one that is merely on a slow or busy server. */
import { readFileSync } from 'node:fs';
import { within } from './time-limit.ts';

/** A process that keeps working gets this much time beyond its limit. */
export const overtimeMs = 100_000;
const tickMs = 10;
/** A loop that only waits for something uses a smaller share of a core. */
const workingShare = 0.02;

/** Returns the processor time of a process and its descendants, including those that have ended. */
function processorMs(pid: number | string): number {
  let sum = 0;
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    for (const ticks of fields.slice(11, 15)) sum += Number(ticks) * tickMs;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8');
    for (const child of children.match(/\d+/g) ?? []) sum += processorMs(child);
  } catch {
    // It has ended.
  }
  return sum;
}

/** Like `within`, but extends the limit by half at a time while the process uses the processor. */
export async function whileWorking<T, L>(
  pid: number | null,
  limitMs: number,
  work: Promise<T>,
  late: (spentMs: number) => L,
): Promise<T | L> {
  const stepMs = limitMs / 2;
  const done = work.then((result) => ({ result }));
  for (let spentMs = stepMs, formerMs = 0; ; spentMs += stepMs) {
    const outcome = await within(stepMs, done, () => null);
    if (outcome !== null) return outcome.result;
    const usedMs = pid === null ? 0 : processorMs(pid);
    const isWorking = usedMs - formerMs >= stepMs * workingShare;
    if (spentMs + stepMs > limitMs + (isWorking ? overtimeMs : 0)) return late(spentMs);
    formerMs = usedMs;
  }
}
