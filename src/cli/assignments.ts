/** Reads words of the form NAME=VALUE. */
import { HoldfastError } from '../errors.ts';

/** Returns the values by their names, which may be typed in any case. Throws HF-CLI-005. */
export function assignments(
  command: string,
  words: readonly string[],
  names: readonly string[],
): Readonly<Record<string, string>> {
  const pairs = words.map((word) => {
    const [, left = '', value = ''] = /^([^=]*)=(.*)$/s.exec(word) ?? [];
    const typed = left.trim();
    const name = names.includes(typed)
      ? typed
      : names.find((one) => one.toLowerCase() === typed.toLowerCase());
    if (name !== undefined) return [name, value.trim()] as const;
    const expected =
      names.length === 0
        ? 'possible, because there is nothing to set'
        : `NAME=VALUE with one of the names ${names.join(', ')}`;
    throw new HoldfastError('HF-CLI-005', { value: word, expected, command });
  });
  return Object.fromEntries(pairs);
}
