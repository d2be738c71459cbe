/** An error in an otherwise valid file. */
export interface Case {
  /** "CODE:line"; several if one edit causes several errors. */
  readonly at: readonly string[];
  readonly says: RegExp;
  readonly edits: readonly (readonly [string, string])[];
}

/**
 * Defines a case: its codes and lines in one string, a pattern for the messages, and the edits that
 * cause the errors.
 */
export function one(
  at: string,
  says: RegExp,
  ...edits: readonly (readonly [string, string])[]
): Case {
  return { at: at.split(' '), says, edits };
}
