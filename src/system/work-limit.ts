/** A time limit that tells a process which hangs from one that is merely on a slow or busy server. */
import { readFileSync } from 'node:fs';
import { within } from './time-limit.ts';

/** A process that keeps working gets this much time beyond its limit. */
export const overtimeMs = 100_000;
const tickMs = 10;
/** A loop that only waits for something uses a smaller share of a core. */
const workingShare = 0.02;

/** Returns the processor time of a process itself, and that of the children which it has waited for. */
function timesOf(pid: number | string) {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const ticks = stat.slice(stat.lastIndexOf(')') + 2).split(' ', 15);
  const msAt = (at: number): number => (Number(ticks[at]) + Number(ticks[at + 1])) * tickMs;
  return { ownMs: msAt(11), endedMs: msAt(13) };
}

/** Returns the processor time of a process and its descendants, including those that have ended. */
function processorMs(pid: number | string, tries = 3): number {
  try {
    const { ownMs, endedMs } = timesOf(pid);
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8');
    let runningMs = 0;
    for (const child of children.match(/\d+/g) ?? []) runningMs += processorMs(child);
    // A child that has ended during the count is in neither figure.
    if (tries > 1 && timesOf(pid).endedMs !== endedMs) return processorMs(pid, tries - 1);
    return ownMs + endedMs + runningMs;
  } catch {
    // It has ended.
    return 0;
  }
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
