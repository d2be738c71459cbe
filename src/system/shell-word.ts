/** Returns a text as one word of a shell command. */
export const quoted = (word: string): string =>
  /^[\w/.@-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
