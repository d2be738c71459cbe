/** Node.js turns a delay above 24.8 days into 1 ms, but a configuration may name a whole year. */

const timerMaxMs = 0x7fffffff;

/** Returns a delay that `setTimeout` can hold, for callers that check their deadline on waking. */
export const timerMs = (ms: number): number => Math.min(timerMaxMs, Math.max(0, Math.ceil(ms)));

/** Calls back after a delay of any length, unless the returned function is called before. */
export function after(ms: number, call: () => void, { ref = true } = {}): () => void {
  let timer: NodeJS.Timeout;
  const wait = (leftMs: number): void => {
    const next = leftMs > timerMaxMs ? () => wait(leftMs - timerMaxMs) : call;
    timer = setTimeout(next, timerMs(leftMs));
    if (!ref) timer.unref();
  };
  wait(ms);
  return () => clearTimeout(timer);
}

/** Calls `check` now, and again `pauseMs` after each call has ended. It must not reject. */
export function poll(check: () => Promise<void>, pauseMs: number): void {
  void check().then(() => setTimeout(poll, pauseMs, check, pauseMs).unref());
}
