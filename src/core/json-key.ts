/** The texts by which a state machine notices that what it reports has changed. */

/**
 * Returns a `JSON.stringify` for immutable data, which reuses the last text of an owner while all
 * fields are the same. Most events change no report, so writing it again would be most of their cost.
 */
export function jsonKeys(): (owner: object, report: object) => string {
  const last = new WeakMap<object, { names: string[]; values: unknown[]; text: string }>();
  return (owner, report) => {
    const names = Object.keys(report);
    const values: unknown[] = Object.values(report);
    const known = last.get(owner);
    if (known && isSameList(known.values, values) && isSameList(known.names, names))
      return known.text;
    const text = JSON.stringify(report);
    last.set(owner, { names, values, text });
    return text;
  };
}

const isSameList = (one: readonly unknown[], other: readonly unknown[]): boolean =>
  one.length === other.length && one.every((item, at) => item === other[at]);
