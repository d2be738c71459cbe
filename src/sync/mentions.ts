/** Finds the names and addresses of two servers in a file, and exchanges them. */
import { createPublicKey, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { orNull } from '../machine/places.ts';
import { sha256 } from './entry.ts';

/** A server's names and addresses. Equal keys, such as `host`, correspond on two servers. */
export type ServerNames = Readonly<Record<string, string>>;

/** What a file says about the two servers. */
export interface Mentions {
  /** The first name or address of the server on which the file lies. */
  readonly own?: string | undefined;
  /** The checksum of the lines that name either server. */
  readonly lines?: string | undefined;
  /** The same after the servers have been exchanged in them. */
  readonly adaptedLines?: string | undefined;
  /** The checksum of the whole file after that. Only text can be adapted. */
  readonly adaptedContent?: string | undefined;
  /** A certificate and its private key have this in common. */
  readonly publicKey?: string | undefined;
  readonly isSelfSigned?: boolean | undefined;
}

/** A name such as `a` or `mail` is a word too, so it counts only where a host is expected. */
const hostContext = String.raw`(?<=(?:host(?:[_-]?name)?s?|(?:server|node|bios)[ _.-]?(?:name|id)?|addr(?:ess(?:es)?)?|listen|bind|origin|\bCN|\bDNS)["']?[ \t=:>]{1,40}["']?|@|://)`;

function patternOf(name: string): string {
  const literal = name.replace(/[^\w:-]/g, '\\$&');
  if (isIP(name) === 6) return String.raw`(?<![\w:])${literal}(?![\w:])`;
  if (isIP(name) === 4) return String.raw`(?<![\d.])${literal}(?!\.?\d)`;
  // With another domain, as in mail.example.com, it is the name of the service.
  if (/^[a-z]+$/i.test(name)) return String.raw`${hostContext}${literal}(?![\w-]|\.\w)`;
  return String.raw`(?<![a-z\d+-])${literal}(?![a-z\d+-])`;
}

const isComment = (line: string): boolean => /^\s*(?:[#;]|\/\/)/.test(line);

export class NameExchange {
  readonly #own: ReadonlySet<string>;
  readonly #counterparts = new Map<string, string>();
  readonly #pattern: RegExp;

  constructor(own: ServerNames, other: ServerNames) {
    const only = (one: ServerNames, two: ServerNames) =>
      Object.entries(one)
        .filter(([, name]) => !Object.values(two).includes(name))
        .map(([key, name]) => [name.toLowerCase(), two[key]] as const);
    const all = [...only(own, other), ...only(other, own)];
    this.#own = new Set(only(own, other).map(([name]) => name));
    for (const [name, counterpart] of all.toReversed())
      if (counterpart !== undefined) this.#counterparts.set(name, counterpart);
    const longestFirst = all.map(([name]) => name).sort((a, b) => b.length - a.length);
    this.#pattern = new RegExp([...longestFirst.map(patternOf), '(?!)'].join('|'), 'gi');
  }

  /** Returns a text file as the other server needs it. */
  adapted(content: Buffer): Buffer {
    return Buffer.from(this.#exchange(content.toString('latin1')), 'latin1');
  }

  mentionsIn(content: Buffer): Mentions {
    const text = content.toString('latin1');
    if (text.includes('\0')) return {};
    const key = text.includes('-----BEGIN ') ? orNull(() => createPublicKey(content)) : null;
    if (key !== null && text.trimStart().startsWith('-----BEGIN ')) {
      const publicKey = sha256(key.export({ type: 'spki', format: 'der' }));
      const certificate = orNull(() => new X509Certificate(content));
      if (certificate === null) return { publicKey };
      const { subject, issuer, subjectAltName = '' } = certificate;
      const isSelfSigned = subject === issuer;
      return { ...this.#inLines([`${subject}, ${subjectAltName}`]), publicKey, isSelfSigned };
    }
    const names = this.#namesIn(text);
    if (names.length === 0) return {};
    const isEncoded = (line: string): boolean => /^[A-Za-z\d+/]{64,}\s*$/.test(line);
    const lines = text.split('\n').filter((line) => !isComment(line) && !isEncoded(line));
    const found = this.#inLines(lines);
    const isAdaptable = names.every((name) => this.#counterparts.has(name));
    return isAdaptable ? { ...found, adaptedContent: sha256(this.adapted(content)) } : found;
  }

  #namesIn(text: string): string[] {
    return (text.match(this.#pattern) ?? []).map((name) => name.toLowerCase());
  }

  #exchange(text: string): string {
    return text.replace(this.#pattern, (name) => {
      const counterpart = this.#counterparts.get(name.toLowerCase()) ?? name;
      return /[A-Z]/.test(name) && !/[a-z]/.test(name) ? counterpart.toUpperCase() : counterpart;
    });
  }

  #inLines(all: readonly string[]): Mentions {
    const lines = all.filter((line) => this.#namesIn(line).length > 0);
    if (lines.length === 0) return {};
    const text = lines.map((line) => line.trim()).join('\n');
    const own = this.#namesIn(text).find((name) => this.#own.has(name));
    return { own, lines: sha256(text), adaptedLines: sha256(this.#exchange(text)) };
  }
}
