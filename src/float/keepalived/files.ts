/** Finds and reads the files of a keepalived configuration. */
import { closeSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { decodeText, plainText } from '../../config/text.ts';
import { type ErrorPlace, HoldfastError, messageOf } from '../../errors.ts';

/** These hold for the configuration of one server, with everything that it includes. */
export const limits = {
  bytes: 1024 * 1024,
  'characters in a line': 4096,
  directives: 10_000,
  'levels of nesting': 16,
  files: 256,
  'directory entries to search': 20_000,
  'characters of paths to search': 4_000_000,
  'asterisks in a file name': 3,
} as const;

/** Counts what a configuration uses. Its methods throw HF-IMPORT-002 beyond a limit. */
export class Budget {
  readonly #used = new Map<string, number>();

  check(what: keyof typeof limits, amount: number, at: ErrorPlace): void {
    const limit = limits[what];
    if (amount > limit) throw new HoldfastError('HF-IMPORT-002', { what, limit }, at);
  }

  spend(what: keyof typeof limits, amount: number, at: ErrorPlace): void {
    const used = (this.#used.get(what) ?? 0) + amount;
    this.#used.set(what, used);
    this.check(what, used, at);
  }
}

const buffer = Buffer.allocUnsafe(limits.bytes + 1);

/** Reads no further than the limit, because the file may be a pipe. Throws HF-CLI-003. */
export function readLines(file: string, budget: Budget, at: ErrorPlace): readonly string[] {
  budget.spend('files', 1, at);
  let length = 0;
  try {
    const fd = file === '-' ? 0 : openSync(file, 'r');
    try {
      for (let more = 1; more > 0 && length < buffer.length; length += more) {
        more = readSync(fd, buffer, length, buffer.length - length, null);
      }
    } finally {
      if (fd !== 0) closeSync(fd);
    }
  } catch (cause) {
    throw new HoldfastError('HF-CLI-003', { file, reason: messageOf(cause) }, null, cause);
  }
  budget.spend('bytes', length, at);
  const bytes = buffer.subarray(0, length);
  // keepalived knows no encodings, so comments come in all of them.
  return plainText(decodeText(bytes) ?? bytes.toString('latin1')).split(/\r{0,2}\n|\r/);
}

/** Returns the regular files that a pattern with `*`, `?`, `[…]` and `{a,b}` matches, starting in `folder`. */
export function matching(
  folder: string,
  pattern: string,
  budget: Budget,
  at: ErrorPlace,
): string[] {
  budget.spend('directory entries to search', 1, at);
  const charged = (path: string): string => {
    budget.spend('characters of paths to search', path.length, at);
    return path;
  };
  const choice = /\{([^{}]*)\}/.exec(pattern);
  if (choice !== null) {
    const patterns = (choice[1] ?? '')
      .split(',')
      .map((one) => charged(pattern.replace(choice[0], () => one)));
    return [...new Set(patterns.flatMap((one) => matching(folder, one, budget, at)))];
  }
  let paths = [pattern.startsWith('/') ? '/' : folder || '.'];
  for (const part of pattern.split('/')) {
    budget.check('asterisks in a file name', part.split('*').length - 1, at);
    if (!/[*?[]/.test(part)) {
      paths = paths.map((path) => join(charged(`${path}/${part}`)));
      continue;
    }
    const form = paths.length === 0 ? null : orElse(() => formOf(part), null);
    paths = paths.flatMap((path) => {
      const names = orElse(() => readdirSync(path).sort(), []);
      budget.spend('directory entries to search', names.length, at);
      return names
        .filter((name) => form?.test(charged(name)))
        .map((name) => charged(join(path, name)));
    });
  }
  return paths.filter((path) => orElse(() => statSync(path).isFile(), false));
}

function formOf(part: string): RegExp {
  const [first = '', ...others] = part
    .replace(/\[[^[\]]+\]|\W/g, (token) => {
      if (token.length > 1) return token.replaceAll('\\', '\\\\').replace('[!', '[^');
      // No name contains a slash, so it can stand for an asterisk outside brackets.
      return { '*': '/', '?': '.' }[token] ?? `\\${token}`;
    })
    .split('/');
  // The first place where a piece fits is as good as any, and a lookahead never tries another.
  const pieces = others.map((piece, at) =>
    at === others.length - 1 ? `.*${piece}` : `(?=(.*?${piece}))\\${at + 1}`,
  );
  const form = first + pieces.join('');
  return new RegExp(`^${part.startsWith('.') ? '' : '(?!\\.)'}${form}$`);
}

/** What cannot be examined matches nothing, and the caller reports a pattern without a match. */
function orElse<T>(look: () => T, otherwise: T): T {
  try {
    return look();
  } catch {
    return otherwise;
  }
}
