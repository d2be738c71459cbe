/** Repeats work that nothing waits for, such as telling a DNS server or a router about a takeover. */
import { setTimeout as delay } from 'node:timers/promises';

/** The pause after a first failure. It doubles with each further one, up to `lastMs`. */
export interface Pauses {
  readonly firstMs: number;
  readonly lastMs: number;
}

/** Resolves after the time, or at once when the signal aborts. It does not keep the process alive. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return delay(ms, undefined, { signal, ref: false }).catch(() => undefined);
}

/** Makes attempts until one succeeds or the signal aborts. A running attempt is not interrupted. */
export async function repeat(
  attempt: () => Promise<boolean>,
  { firstMs, lastMs }: Pauses,
  signal: AbortSignal,
): Promise<void> {
  for (let ms = firstMs; !signal.aborted; ms = Math.min(2 * ms, lastMs)) {
    // oxlint-disable-next-line no-await-in-loop
    if (await attempt()) return;
    // oxlint-disable-next-line no-await-in-loop
    await pause(ms, signal);
  }
}
