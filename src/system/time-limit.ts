/** Limits how long a caller waits. The work itself continues. */

/** Settles like `work`, or like `late` if that takes longer than `ms`. */
export function within<T, L>(
  ms: number,
  work: Promise<T>,
  late: () => L | Promise<L>,
): Promise<T | L> {
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<L>((resolve) => (timer = setTimeout(() => resolve(late()), ms)));
  return Promise.race([work, limit]).finally(() => clearTimeout(timer));
}

/** Settles like `work`, or rejects when the signal aborts. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const end = (): void => reject(signal.reason as Error);
    if (signal.aborted) end();
    signal.addEventListener('abort', end);
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', end));
  });
}
