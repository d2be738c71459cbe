/** Removes secrets from texts: those that this server knows, and whatever looks like one. */
import { isIP } from 'node:net';
import { Problems } from '../config/problems.ts';
import { escapeXml } from '../config/text.ts';
import { type Element, withXml } from '../config/xml.ts';

const mark = '[removed]';
/** A shorter secret is removed only where it is a whole word. */
export const shortChars = 6;
/** The beginning of a long secret is removed, too, because messages may be cut off. */
const prefixChars = 16;

const secretWord = String.raw`(?:pass(?:word|wd|phrase)?|(?<!\bold)(?<=\w)pwd|secret|token|credentials?|community|auth|authorization|cookie|(?:[_-]|api)key|_pw)`;
/** Matches the name of a secret setting together with what separates it from its value. */
export const secretLabel = String.raw`(?:${secretWord}\\?["']?[ \t]{0,9}[=:]|(?:--[\w-]{0,30}${secretWord}|requirepass|masterauth|identified by|\bbearer)[ \t]|(?:password|secret)(?= ["']))[ \t]{0,9}`;

export const isSecretName = (name: string): boolean =>
  /pass|pw|secret|token|cred|community|auth|key|(?:^|_)pin(?:$|_)/i.test(name);

/** The attributes of a configuration that may contain any text. */
export const freeAttributes: ReadonlySet<string> = new Set(['arg', 'argregex', 'text']);

/** `exec` is usually the name of a script, but that of a track may be a whole command. */
export const isFreeText = (name: string, value: string): boolean =>
  freeAttributes.has(name) || (name === 'exec' && /\s/.test(value));

const secretField = new RegExp(`${secretWord}$`, 'i');
const labelled = new RegExp(`(${secretLabel})[^\\n]+`, 'gi');
/** A message about a script ends with its last output, which may quote an application's data. */
const scriptOutput =
  /(\b(?:exit status \d+|signal (?:SIG\w+|\?)|and was stopped|it was interrupted)(?::| \|) |(?<![\w/])bin\/[^\s:]{1,255}: )[^\n]+/g;
/** What secrets look like. The group at the beginning of a pattern is kept. */
const shapes: readonly RegExp[] = [
  /-----BEGIN [A-Z ]*PRIVATE KEY-----(?:[^]{0,8192}?-----END [A-Z ]*-----|[\w+/=\s]*)/g,
  /(\bhf1\.|#invite=)[\w-]+/g,
  /(:\/\/)[^\s"<>]{1,512}(?=@)/g,
  // The path of a webhook is its password.
  /(\bhttps?:\/\/[^\s/?"<>]+[/?])[^\s"<>]+/gi,
  /(\?[\w-]{1,64}=)[^\s"<>]+/g,
  /\beyJ[\w-]{8,}\.[\w.-]+|[A-Za-z0-9+]{32,}[\w+/=-]*/g,
];

/** Returns the ways in which logs may spell a secret. */
function spellings(secret: string): readonly string[] {
  const bytes = Buffer.from(secret);
  const quoted = [
    secret,
    JSON.stringify(secret).slice(1, -1),
    escapeXml(secret),
    encodeURIComponent(bytes.toString()),
    secret.replaceAll("'", String.raw`'\''`),
  ];
  if (secret.length < shortChars) return quoted;
  return [...quoted, bytes.toString('base64').replace(/=+$/, ''), bytes.toString('hex')];
}

export class Redactor {
  readonly #known: RegExp;

  constructor(secrets: Iterable<string>) {
    const all = new Set([...secrets].filter((one) => one.trim() !== '').flatMap(spellings));
    const longestFirst = [...all, mark].sort((a, b) => b.length - a.length);
    const whole = longestFirst.map((one) =>
      one.length < shortChars
        ? `(?:(?<![A-Za-z0-9])|(?<= -[A-Za-z]))${RegExp.escape(one)}(?![A-Za-z0-9])`
        : RegExp.escape(one),
    );
    const begun = longestFirst
      .filter((one) => one.length > prefixChars && !/^(-----|https?:)/.test(one))
      .map((one) => `${RegExp.escape(one.slice(0, prefixChars))}[^\\s"<]*`);
    this.#known = new RegExp([...whole, ...begun].join('|'), 'g');
  }

  /** Returns the content of a file without secrets. JSON stays valid, also in the lines of a journal. */
  file(name: string, text: string): string {
    // In a configuration, `cleanXml` has dealt with the labels.
    if (name.endsWith('.xml')) return this.#text(text, shapes);
    if (name.endsWith('.json')) return this.#json(text, 2) ?? this.#text(text);
    if (!/events-\d+\.log$|\.jsonl$/.test(name)) return this.#text(text);
    // The checksum of a line would let somebody test guesses at what was removed from it.
    const lines = text.split('\n').map((line) => line.replace(/^[\da-f]+ (?=\{)/, ''));
    return lines.map((line) => this.#json(line, 0) ?? this.#text(line)).join('\n');
  }

  #text(text: string, rules: readonly RegExp[] = [...shapes, labelled, scriptOutput]): string {
    // All patterns see the original text, since what one removes may be the label that another looks for.
    const hidden = new Uint8Array(text.length);
    for (const form of [this.#known, ...rules]) {
      for (const { 0: all, 1: kept = '', index } of text.matchAll(form))
        hidden.fill(1, index + kept.length, index + all.length);
    }
    let clean = '';
    let at = 0;
    for (let from = hidden.indexOf(1); from !== -1; from = hidden.indexOf(1, at)) {
      clean += text.slice(at, from) + mark;
      at = hidden.indexOf(0, from);
      if (at === -1) return clean;
    }
    return clean + text.slice(at);
  }

  #json(text: string, indent: number): string | null {
    const clean = (key: string, value: unknown): unknown => {
      if (typeof value === 'string') return secretField.test(key) ? mark : this.#text(value);
      // The log of a drill contains the output of the application.
      if (key === 'log' && Array.isArray(value)) return [mark];
      if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
      return Object.fromEntries(
        Object.entries(value).map(([name, one]) => [this.#text(name), one]),
      );
    };
    try {
      return JSON.stringify(JSON.parse(text, clean), null, indent);
    } catch {
      return null;
    }
  }
}

/** A macro or a variable. */
export type Setting = readonly [name: string, value: string];

export const references = (value: string): readonly string[] =>
  Array.from(value.matchAll(/%(\w+)%/g), ([, name = '']) => name);

/** Returns the names that suggest a secret, and those of the macros from which such settings are made. */
export function secretNames(settings: readonly Setting[]): ReadonlySet<string> {
  const names = new Set(settings.map(([name]) => name).filter(isSecretName));
  for (const secret of names) {
    const used = settings.flatMap(([name, value]) => (name === secret ? references(value) : []));
    for (const name of used) names.add(name);
  }
  return names;
}

/** A password may have any name, so a value counts as a secret unless it is evidently something else. */
export function isHarmless([name, value]: Setting, secret: ReadonlySet<string>): boolean {
  if (/^(%\w+%)?$/.test(value)) return true;
  if (secret.has(name)) return false;
  const plain = /^(\d{1,5}[a-z]{0,2}|on|off|auto|default|yes|no|true|false|(\/[a-z0-9._-]+)+\/?)$/;
  return name === 'LAN' || name === 'SERVICES' || isIP(value) !== 0 || plain.test(value);
}

/** Returns a configuration without its comments, and without the values that could be secrets. */
export function cleanXml(xml: string, rootName: string): string {
  const settingOf = ({ attributes }: Element): Setting => [
    attributes.get('name')?.value ?? '',
    attributes.get('value')?.value ?? '',
  ];
  const settingsIn = (element: Element): Setting[] => [
    settingOf(element),
    ...element.children.flatMap(settingsIn),
  ];
  const render = (element: Element, secret: ReadonlySet<string>, indent: string): string => {
    const attributes = Array.from(element.attributes, ([name, { value }]) => {
      const isHidden =
        name === 'value'
          ? !isHarmless(settingOf(element), secret)
          : isFreeText(name, value) || secretField.test(name) || value.search(labelled) !== -1;
      return ` ${name}="${isHidden ? mark : escapeXml(value)}"`;
    });
    const tag = `${indent}<${element.name}${attributes.join('')}`;
    const text =
      element.text.trim() === ''
        ? ''
        : `${element.name === 'failover' ? escapeXml(element.text) : mark}\n`;
    const inner = text + element.children.map((one) => render(one, secret, `${indent}  `)).join('');
    return inner === '' ? `${tag}/>\n` : `${tag}>\n${inner}${indent}</${element.name}>\n`;
  };
  const clean = withXml(xml, rootName, new Problems(rootName), ({ root }) =>
    render(root, secretNames(settingsIn(root)), ''),
  );
  return clean ?? '<!-- The file is left out, because it is not well-formed. -->\n';
}
