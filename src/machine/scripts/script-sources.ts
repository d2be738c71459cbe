/** Collects the text of a command and of the scripts that it calls, without running anything. */
import { readdirSync, realpathSync, type Stats, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { readRegular } from '../../system/safe-path.ts';
import { orNull } from '../places.ts';

export interface ScriptSource {
  /** Null for the command itself. */
  readonly file: string | null;
  readonly language: 'shell' | 'binary' | 'other';
  readonly hasCrLf: boolean;
  /** Its lines, without comments and messages, and with the values of shell variables. */
  readonly lines: readonly string[];
}

export interface ScriptSources {
  readonly sources: readonly ScriptSource[];
  /** There was more to read than the limits allow. */
  readonly isPartial: boolean;
}

const limits = { files: 200, bytes: 32 * 1024 ** 2, value: 1024 };
const quoted = String.raw`"(?:\\.|[^"\\])*"|'[^']*'`;
const substitution = /\$\([^()]*\)|`[^`]*`/g;
const comment = new RegExp(String.raw`(${quoted})|(?:^|\s)#.*`, 'g');
const assignment = new RegExp(
  String.raw`(?<=^|[\s;])(\w+)=((?:${quoted}|\$?\([^()]*\)|\x60[^\x60]*\x60|[^\s;])*)`,
  'g',
);
const message = new RegExp(
  String.raw`(^|[;&|{]|\b(?:then|else|do)\s)\s*(?:/\S*/)?(?:echo|printf?|logger|log|log_\w+|mailx?)` +
    String.raw`[\s(](?:${quoted}|\$\([^()]*\)|[^;&|])*`,
  'g',
);
const reader = /^(\.|source|(ba|da|k|z)?sh|python[\d.]*|perl|ruby|php|node|run-parts)$/;
const shell = /^#!.*\b(ba|da|k|z)?sh\b/;
const systemFolders = /^(\/usr)?\/(s?bin|lib|share)\//;

function statOf(path: string): Stats | null {
  try {
    return statSync(path, { throwIfNoEntry: false }) ?? null;
  } catch {
    return null;
  }
}

/** Removes what is only printed, unless a pipe leads it to something that would run it. */
function codeOf(line: string): string {
  const code = line.replace(comment, '$1').trim();
  if (/\|\s*(sudo\s+)?(\S*\/)?((ba)?sh|at|batch|xargs)\b/.test(code)) return code;
  return code.replace(
    message,
    (text, before: string) => `${before} ${text.match(substitution)?.join(' ') ?? ''}`,
  );
}

/** A continued line is joined to its first part, and leaves an empty line, which keeps the numbers. */
function linesOf(text: string): string[] {
  const lines = text.split(/\r?\n/).map((line) => (/^\s*#/.test(line) ? '' : line));
  for (let at = lines.length - 2; at >= 0; at--) {
    const line = lines[at] ?? '';
    if (line.endsWith('\\')) lines.splice(at, 2, line.slice(0, -1) + lines[at + 1], '');
  }
  return lines.map(codeOf);
}

class Collector {
  readonly sources: ScriptSource[] = [];
  isPartial = false;
  readonly #seen = new Set<string>();
  readonly #searched = new Set<string>();
  /** Nobody knows which branch runs, so a variable stands for all of its values. */
  readonly #values = new Map<string, Set<string>>();
  /** Where a name without a directory may be found. */
  readonly #folders: Set<string>;

  constructor(folders: readonly string[]) {
    this.#folders = new Set(folders);
  }

  add(file: string | null, text: string): void {
    const isShell = text.startsWith('#!')
      ? shell.test(text)
      : !/\.(py|pl|rb|php|js)$/.test(`${file}`);
    const lines = linesOf(text).map((line) => (isShell ? this.#assign(line) : line));
    const hasCrLf = text.includes('\r\n');
    this.sources.push({ file, language: isShell ? 'shell' : 'other', hasCrLf, lines });
    for (const line of lines) this.#follow(this.expand(line), isShell, file === null);
  }

  expand(line: string): string {
    return line.replace(/\$\{(\w+)(?:\[[@*]\])?\}|\$(\w+)/g, (whole, a?: string, b?: string) =>
      [...(this.#values.get(a ?? b ?? '') ?? [whole])].join(' ').slice(0, limits.value),
    );
  }

  /** Notes the variables that a line sets. A line that does nothing else is dropped. */
  #assign(line: string): string {
    const rest = line.replace(assignment, (whole, name: string, value: string) => {
      if (/\$\(|`/.test(value)) return whole;
      const values = this.#values.get(name) ?? new Set();
      this.#values.set(name, values.add(this.expand(value.replace(/["']/g, ''))));
      return '';
    });
    return /^(local|readonly)?[\s;]*$/.test(rest) ? '' : line;
  }

  #follow(line: string, isShell: boolean, isDirect: boolean): void {
    const withBlanks = Array.from(
      line.matchAll(/["'](\/[^"']* [^"']*)["']/g),
      ([, path = '']) => path,
    );
    const words = line
      .replace(/>+\s*\S+/g, '')
      .replace(/["']/g, '')
      .match(/[^\s;&|(){}[\]<>`,=]+/g);
    let before = '';
    for (const word of [...(words ?? []), ...withBlanks]) {
      if (word.startsWith('-')) continue;
      if (before === 'cd' && word.startsWith('/')) this.#folders.add(word);
      const isImported = !isShell && /^(import|from)$/.test(before);
      const name = isImported ? `${word}.py` : before === 'run-parts' ? `${word}/*` : word;
      const isCode = reader.test(before) || /\.(sh|bash|py|pl|rb)$/.test(name);
      before = basename(word);
      const search = `${name} ${isCode} ${this.#folders.size}`;
      if (this.#searched.has(search)) continue;
      this.#searched.add(search);
      for (const path of this.#pathsOf(name)) this.#read(path, isCode, isDirect);
    }
  }

  /** A directory that is computed, as in `$(dirname "$0")/helper`, is usually that of a script. */
  #pathsOf(word: string): readonly string[] {
    const [, folder, end = ''] = /^(.+)\/\*([\w.]*)$/.exec(word) ?? [];
    if (folder !== undefined) {
      return this.#pathsOf(folder)
        .filter(
          (path) => statOf(path)?.isDirectory() && !/^\/(proc|sys|dev(?!\/shm\/))\b/.test(path),
        )
        .flatMap((path) => readdirSync(path).map((name) => join(path, name)))
        .filter((path) => path.endsWith(end));
    }
    if (word.startsWith('/') && statOf(word) !== null) return [word];
    const relative = word.replace(/^(\$\w+)?\//, '');
    return [...this.#folders].map((one) => resolve(one, relative));
  }

  #read(file: string, isCode: boolean, isDirect: boolean): void {
    const stats = statOf(file);
    if (!stats?.isFile() || stats.size === 0 || !(isCode || stats.mode & 0o111)) return;
    const real = realpathSync(file);
    // The caller judges a mention of keepalived's own files. Logs are executable only by accident.
    if (this.#seen.has(real) || /\/keepalived(\.conf)?$|\.log$/.test(real)) return;
    this.#seen.add(real);
    if (stats.size > limits.bytes) return;
    this.isPartial ||= this.sources.length >= limits.files;
    if (this.isPartial) return;
    const bytes = orNull(() => readRegular(file));
    if (bytes === null) return;
    const mentions = bytes.includes('keepalived');
    // The distribution's tools call each other without end.
    if (systemFolders.test(real) && !mentions && !isDirect && !real.endsWith('.sh')) return;
    if (!bytes.subarray(0, 256).includes(0)) {
      this.#folders.add(dirname(file)).add(dirname(real));
      this.add(file, bytes.toString());
    } else if (mentions) {
      const strings = bytes.toString('latin1').match(/[ -~]{4,}/g) ?? [];
      const lines = strings.filter((one) => one.includes('keepalived'));
      this.sources.push({ file, language: 'binary', hasCrLf: false, lines });
    }
  }
}

/** Blocks while it reads. `folders` are the working directory and those of PATH. */
export function readScriptSources(command: string, folders: readonly string[]): ScriptSources {
  const collector = new Collector(folders);
  collector.add(null, command);
  const sources = collector.sources.map((source) => ({
    ...source,
    lines: source.lines.map((line) => collector.expand(line)),
  }));
  return { sources, isPartial: collector.isPartial };
}
