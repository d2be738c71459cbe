/** Reads keepalived.conf into a tree, with its includes, parameters and conditional lines. Passwords never enter the tree. */
import { dirname, resolve } from 'node:path';
import { type ErrorPlace, HoldfastError } from '../../errors.ts';
import { Budget, matching, readLines } from './files.ts';

export interface Directive extends ErrorPlace {
  readonly keyword: string;
  readonly args: readonly string[];
  /** The contents of its braces, or null if it has none. */
  block: Directive[] | null;
  lastLine: number;
}

export interface Syntax {
  readonly directives: readonly Directive[];
  /** Includes that match no file, and lines that are meant for other servers. */
  readonly skipped: readonly Directive[];
}

const home = '/etc/keepalived/';
const quoted = String.raw`"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'`;
const comment = new RegExp(`${quoted}|([#!].*)`, 'g');
const token = new RegExp(String.raw`(?:${quoted}|\$\{[^{}]*\}|[^\s"'{}])+|\S`, 'g');
const argument = new RegExp(String.raw`(?:${quoted}|\S)+`, 'g');
/** A password may contain quotes, braces and the characters that begin a comment. */
const password = new RegExp(
  String.raw`^((?:${quoted}|[^"'#!])*?\bauth_pass|\s*password)[\s=:]+((?:${quoted})(?=[\s}]|$)|\S+)`,
  'i',
);

const unquoted = (word: string): string =>
  word.replace(new RegExp(quoted, 'g'), (part) => part.slice(1, -1).replace(/\\(["'\\])/g, '$1'));

/** Splits the command line of a script into its arguments. */
export const argumentsOf = (command: string): string[] =>
  (command.match(argument) ?? []).map(unquoted);

/** Reads the configuration as keepalived would on `server`. Throws HF-CLI-003, HF-IMPORT-001 and -002. */
export function readSyntax(file: string, server: string): Syntax {
  return new Reader(file, server).read();
}

function malformed(reason: string, { file, line }: ErrorPlace): HoldfastError {
  return new HoldfastError('HF-IMPORT-001', { reason }, { file, line });
}

/** Removes the password and the comment from a line. */
function bare(line: string): string {
  return line
    .replace(password, (_, before: string, secret: string) =>
      before.includes('{') ? before + (/\}*$/.exec(secret)?.[0] ?? '') : before,
    )
    .replace(comment, (part, remark?: string) => (remark === undefined ? part : ''))
    .trim();
}

class Reader {
  readonly #main: string;
  readonly #server: string;
  readonly #budget = new Budget();
  readonly #parameters = new Map<string, string>();
  readonly #directives: Directive[] = [];
  readonly #skipped: Directive[] = [];
  /** The blocks that have not been closed yet, outermost first. */
  readonly #open: Directive[] = [];

  constructor(main: string, server: string) {
    this.#main = main;
    this.#server = server.split('.')[0] ?? server;
    this.#parameters.set('_INSTANCE', this.#server).set('_HASH', '#').set('_BANG', '!');
  }

  read(): Syntax {
    this.#file(this.#main, { file: this.#main, line: 1 }, 0);
    const open = this.#open.at(-1);
    if (open !== undefined) throw malformed('the block that begins here is never closed', open);
    return { directives: this.#directives, skipped: this.#skipped };
  }

  #file(file: string, from: ErrorPlace, depth: number): void {
    let parts: string[] = [];
    for (const [index, raw] of [...readLines(file, this.#budget, from), ''].entries()) {
      const at = { file, line: index + 1 - parts.length };
      this.#budget.check('characters in a line', raw.length, at);
      const text = bare(raw);
      if (/(?!\t)\p{Cc}/u.test(text)) throw malformed('this line has a control character', at);
      if (/(^|\s)[\u2018-\u201f]/.test(text))
        throw malformed('this line has typographic quotes', at);
      const continues = text.endsWith('\\') && /^(@\S+\s+)?\$\w+=/.test(parts[0] ?? text);
      parts.push(continues ? text.slice(0, -1) : text);
      if (continues) continue;
      this.#line(parts.join('\n'), at, depth);
      parts = [];
    }
  }

  #line(text: string, at: ErrorPlace, depth: number): void {
    this.#budget.check('levels of nesting', depth, at);
    if (text === '') return;
    const [condition, not, id] = /^@(\^?)(\S+)\s*/.exec(text) ?? [];
    const [, name, value = ''] = /^\$(\w+)=\s*([^]*)/.exec(text) ?? [];
    const [, pattern] = /^include[rmwba]?\s+(\S+)$/.exec(text) ?? [];
    if (condition !== undefined) {
      const isOwn = id?.toLowerCase() === this.#server.toLowerCase();
      if (isOwn === (not === '')) this.#line(text.slice(condition.length), at, depth + 1);
      else this.#skipped.push(this.#directive([condition.trim()], at));
    } else if (name !== undefined) this.#parameters.set(name, value);
    else if (pattern !== undefined) this.#include(unquoted(pattern), at, depth);
    else {
      const expanded = this.#expand(text, at);
      if (expanded === text) this.#statements(text, at, depth);
      else for (const line of expanded.split('\n')) this.#line(line.trim(), at, depth + 1);
    }
  }

  #expand(text: string, at: ErrorPlace): string {
    this.#budget.check('characters in a line', text.length, at);
    return text.replace(
      /\$\{(\w+)\}|\$(\w+)(?=\s|$)/g,
      (whole, braced?: string, plain?: string) => {
        const name = braced ?? plain ?? '';
        const value = name === '_PWD' ? resolve(dirname(at.file)) : this.#parameters.get(name);
        this.#budget.spend('bytes', value?.length ?? 0, at);
        return value ?? whole;
      },
    );
  }

  /** The copy of another server's directory must include its own files, and not those of this server. */
  #include(pattern: string, at: ErrorPlace, depth: number): void {
    const isCopy = pattern.startsWith(home) && !resolve(this.#main).startsWith(home);
    const folder = dirname(isCopy ? this.#main : at.file);
    const files = matching(folder, pattern.slice(isCopy ? home.length : 0), this.#budget, at);
    if (files.length === 0) this.#skipped.push(this.#directive(['include'], at));
    for (const file of files) this.#file(file, at, depth + 1);
  }

  /** A directive ends at a brace or with its line. */
  #statements(text: string, at: ErrorPlace, depth: number): void {
    let words: string[] = [];
    for (const word of [...(text.match(token) ?? []), '\n']) {
      if (word === '"' || word === "'") throw malformed('a quote is never closed', at);
      if (!['{', '}', '\n'].includes(word)) {
        words.push(unquoted(word));
        continue;
      }
      const siblings = this.#open.at(-1)?.block ?? this.#directives;
      const [first = '', ...rest] = words;
      if (/^include[rmwba]?$/.test(first)) this.#include(rest.join(' '), at, depth);
      else if (words.length > 0) siblings.push(this.#directive(words, at));
      words = [];
      if (word === '{') this.#begin(siblings.at(-1), at);
      if (word === '}') this.#end(at);
    }
  }

  #begin(owner: Directive | undefined, at: ErrorPlace): void {
    if (owner?.block !== null) throw malformed('this opening brace follows no keyword', at);
    owner.block = [];
    this.#budget.check('levels of nesting', this.#open.push(owner), at);
  }

  #end(at: ErrorPlace): void {
    const owner = this.#open.pop();
    if (owner === undefined) throw malformed('this brace closes no block', at);
    if (owner.file === at.file) owner.lastLine = at.line;
  }

  #directive([keyword = '', ...args]: readonly string[], at: ErrorPlace): Directive {
    this.#budget.spend('directives', 1, at);
    return { ...at, lastLine: at.line, keyword, args, block: null };
  }
}
