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
