/** The formats of records, questions and answers of registers, and the compare-and-swap itself. */
import * as z from 'zod';
import type { ArbiterAnswer, ArbiterRecord } from '../core/mirror/types.ts';

/** A question to a register. With `static`, another node may serve it. */
export type RegisterQuestion =
  | { readonly kind: 'read'; readonly module: string }
  | {
      readonly kind: 'swap';
      readonly module: string;
      readonly from: ArbiterRecord | null;
      readonly to: ArbiterRecord;
    };

/** Returns the result of a compare-and-swap on what the register holds. write: `to` must be written. */
export function compare(
  held: ArbiterRecord | null,
  from: ArbiterRecord | null,
  to: ArbiterRecord,
): 'won' | 'lost' | 'write' {
  // The question was received twice, and took effect the first time.
  if (isEqual(held, to)) return 'won';
  return isEqual(held, from) ? 'write' : 'lost';
}

/** Compares all fields of the records. */
export function isEqual(a: ArbiterRecord | null, b: ArbiterRecord | null): boolean {
  if (a === null || b === null) return a === b;
  return (
    a.incarnation === b.incarnation &&
    a.epoch === b.epoch &&
    a.primary === b.primary &&
    a.leaseMs === b.leaseMs &&
    a.inSync.length === b.inSync.length &&
    a.inSync.every((node, at) => node === b.inSync[at])
  );
}

/**
 * Returns why a question cannot be put to any register, or null if it can. If a new record were not later than the
 * one that it replaces, the same record could occur twice, and a compare-and-swap would not notice.
 */
export function whyNotAsked(question: RegisterQuestion): string | null {
  const parsed = questionForm.safeParse(question);
  if (!parsed.success) {
    const [issue] = parsed.error.issues;
    return `the question is not valid: ${issue?.path.join('.') ?? ''} ${issue?.message ?? ''}`;
  }
  if (question.kind === 'read' || question.from === null) return null;
  const { from, to } = question;
  const isLater =
    to.incarnation > from.incarnation ||
    (to.incarnation === from.incarnation && to.epoch > from.epoch);
  return isLater ? null : 'the new record is not later than the one whose place it takes';
}

/** Parses a question from another node. Throws ZodError if it is not valid. */
export function parseQuestion(message: unknown): RegisterQuestion {
  return questionForm.parse(message);
}

/** Parses an answer from another node. Throws ZodError if it is not valid. */
export function parseAnswer(message: unknown): ArbiterAnswer {
  return answerForm.parse(message);
}

/** Parses a record that was read. Throws ZodError if it is not valid. */
export function parseRecord(content: unknown): ArbiterRecord {
  return recordForm.parse(content);
}

const count = z.int().min(0);
const node = z.int().min(0).max(63);

export const recordForm = z
  .strictObject({
    incarnation: count,
    epoch: count,
    primary: node,
    inSync: z.array(node).min(1).max(64),
    leaseMs: count.max(86_400_000),
  })
  .refine(({ inSync }) => inSync.every((one, at) => at === 0 || one > (inSync[at - 1] ?? -1)), {
    error: 'inSync is not ascending',
  });

/** Names of modules, as in module/name.ts. They become names of files and keys. */
export const moduleForm = z.string().regex(/^[A-Za-z0-9][A-Za-z0-9_.-]{0,31}$/);

export const questionForm = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('read'), module: moduleForm }),
  z.strictObject({
    kind: z.literal('swap'),
    module: moduleForm,
    from: recordForm.nullable(),
    to: recordForm,
  }),
]);

const sentence = z.string().max(1000);
const answerForm = z.discriminatedUnion('outcome', [
  z.strictObject({ outcome: z.literal('record'), record: recordForm.nullable() }),
  z.strictObject({ outcome: z.literal('won') }),
  z.strictObject({ outcome: z.literal('lost'), record: recordForm.nullable() }),
  z.strictObject({ outcome: z.literal('unknown'), why: sentence }),
  z.strictObject({ outcome: z.literal('unreachable'), why: sentence }),
]);
