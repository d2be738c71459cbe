/** Converts between reasons and the errors of the registry, which say what the operator can do. */
import { type ErrorCode, errorRegistry, HoldfastError, messageOf } from '../errors.ts';
import { readSentence } from './legacy.ts';
import type { Why } from './reason.ts';
import { sentenceOf, wording } from './wording.ts';

export interface Explained {
  readonly code: ErrorCode;
  readonly text: string;
  /** The next step for the operator, with the name of this module. */
  readonly hint: string;
  /** The values of the placeholders in the sentence. */
  readonly values: Readonly<Record<string, string | number>>;
}

/** Returns the error that belongs to a reason, or null if there is none. */
export function errorOf(why: Why, module: string): HoldfastError | null {
  if (typeof why === 'string' || !Object.hasOwn(errorRegistry, why.code)) return null;
  const values = Object.entries(why.values).map(
    ([name, value]) => [name, sentenceOf(value)] as const,
  );
  return new HoldfastError(why.code as ErrorCode, { ...Object.fromEntries(values), module });
}

export function reasonOfError(error: unknown): Why {
  if (!(error instanceof HoldfastError)) return messageOf(error);
  const { code, values, message } = error as HoldfastError;
  return wording.has(code) ? { code, values } : message;
}

/** Adds the code and the hint to a sentence. Only that of an older server comes without its reason. */
export function explainRefusal(
  text: string,
  module: string,
  why = readSentence(text),
): Explained | null {
  const error = errorOf(why, module);
  return error && { code: error.code, text, hint: error.hint, values: error.values };
}
