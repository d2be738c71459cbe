/**
 * Accounts for every directive. The translation takes what it understands through the ledger, and whatever it has not
 * taken is reported, so that a directive cannot be forgotten.
 */
import { type Advice, adviceFor, type Outcome } from './advice.ts';
import type { Directive } from './syntax.ts';

/** What has become of the lines from `line` to `lastLine`. */
export interface Finding extends Advice {
  readonly file: string;
  readonly line: number;
  readonly lastLine: number;
  readonly directive: string;
}

/** Returns something that is left to do about the first line of a directive. */
export function taskAt({ file, line, keyword }: Directive, text: string): Finding {
  return { file, line, lastLine: line, directive: keyword, outcome: 'open', text };
}

/** The unneeded directives that have a block, with the keywords that belong in it. */
const contents = new Map([
  ['authentication', /^auth_/i],
  ['unicast_peer', /^[\da-f]*[.:]/i],
  ['notification_email', /@|^(?!enable_|script_user|smtp_alert|vrrp_)/i],
  ['garp_group', /^(garp_|gna_|interface)/i],
]);
/** Among the arguments of an unneeded directive, these show that two directives share a line. */
const essential =
  /^(state|interface|priority|(no)?preempt\w*|notify\w*|script_user|use_vmac|smtp_alert)$/i;
const crowded =
  'It has more words than expected, and these were left out. Put each directive on its own line, and quote a command with arguments.';

export class Ledger {
  readonly #taken = new Set<Directive>();
  readonly #notes = new Map<Directive, Advice[]>();

  /** Takes an entry of a list, whose words the caller accounts for. */
  take(directive: Directive): void {
    this.#taken.add(directive);
  }

  /** Takes the directives with a keyword, which has at most `words` arguments. */
  all(block: readonly Directive[] | null, keyword: string, words = 0): readonly Directive[] {
    const found = named(block, keyword);
    for (const one of found) {
      this.take(one);
      if (one.args.length > words) this.note(one, 'open', crowded);
    }
    return found;
  }

  /** Takes a setting. If it is repeated, the last one counts. */
  one(block: readonly Directive[] | null, keyword: string, words = 1): Directive | undefined {
    const found = this.all(block, keyword, words);
    for (const one of found.slice(0, -1)) {
      this.note(
        one,
        'open',
        'It is repeated further down, and only the last one was used. Remove one of them.',
      );
    }
    const last = found.at(-1);
    if (last === undefined || words === 0 || (last.args[0] ?? '') !== '') return last;
    this.note(last, 'open', 'It has no value. Add one, or remove the line.');
    return undefined;
  }

  /** Takes the entries of all lists with a keyword. */
  entries(block: readonly Directive[] | null, keyword: string): readonly Directive[] {
    const entries = this.all(block, keyword).flatMap((list) => list.block ?? []);
    const plain = entries.filter((entry) => !/^[~$]/.test(entry.keyword));
    for (const entry of plain) this.take(entry);
    return plain;
  }

  /** Reads a whole number, by default from the first argument. */
  whole(
    at: Directive | undefined,
    low: number,
    high: number,
    text = at?.args[0],
  ): number | undefined {
    if (at === undefined) return undefined;
    const value = /^[+-]?\d+$/.test(text ?? '') ? Number(text) : Number.NaN;
    if (value >= low && value <= high) return value;
    this.note(
      at,
      'open',
      `The default was used instead. Write a whole number from ${low} to ${high}.`,
    );
    return undefined;
  }

  /** Reads seconds, and returns milliseconds. */
  ms(at: Directive | undefined): number | undefined {
    if (at === undefined) return undefined;
    if (/^(\d{1,6}|\d{0,6}\.\d+)$/.test(at.args[0] ?? ''))
      return Math.round(1000 * Number(at.args[0]));
    this.note(
      at,
      'open',
      'The default was used instead. Write a number of seconds, such as 2 or 0.5.',
    );
    return undefined;
  }

  /** A note on a directive that was not taken also stands for its block. */
  note(directive: Directive, outcome: Outcome, text: string): void {
    const notes = this.#notes.get(directive) ?? [];
    if (notes.every((note) => note.text !== text))
      this.#notes.set(directive, [...notes, { outcome, text }]);
  }

  findings(block: readonly Directive[]): readonly Finding[] {
    return block.flatMap((one) => {
      const isTaken = this.#taken.has(one);
      const notes = this.#notes.get(one) ?? [
        isTaken ? ({ outcome: 'translated', text: '' } as const) : leftOver(one),
      ];
      const { file, line } = one;
      // Only the keyword is shown, because anything after it could be a secret.
      const directive = /^.?[\p{L}\w.:/^-]{0,63}/u.exec(one.keyword)?.[0] ?? '';
      const place = { file, line, lastLine: isTaken ? line : one.lastLine, directive };
      return [
        ...notes.map((note) => ({ ...place, ...note })),
        ...this.findings(isTaken ? (one.block ?? []) : []),
      ];
    });
  }
}

export function named(block: readonly Directive[] | null, keyword: string): readonly Directive[] {
  return (block ?? []).filter((one) => one.keyword.toLowerCase() === keyword);
}

/** Nothing that matters may hide in the line or the block of an unneeded directive. */
function leftOver({ keyword, args, block }: Directive): Advice {
  if (/^smtp_alert\w* (off|false|no)$/i.test([keyword, ...args].join(' ')))
    return { outcome: 'unneeded', text: 'It is switched off.' };
  const advice = adviceFor(keyword);
  if (advice.outcome === 'open') return advice;
  if (args.some((word) => essential.test(word))) return { outcome: 'open', text: crowded };
  const stray = block?.find((one) => !contents.get(keyword.toLowerCase())?.test(one.keyword));
  if (stray === undefined) return advice;
  return {
    outcome: 'open',
    text: `Line ${stray.line} does not belong in this block, and was left out. Check the braces.`,
  };
}
