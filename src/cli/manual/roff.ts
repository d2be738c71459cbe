/** Writes manual pages in the language of the `man` macros. */

/** What the header and the footer of every page say. */
export interface Edition {
  readonly version: string;
  /** The date as YYYY-MM-DD, or an empty string for pages without one. */
  readonly date: string;
}

const ascii: Readonly<Record<string, string>> = {
  '\\': '\\e',
  '-': '\\-',
  "'": '\\(aq',
  '"': '\\(dq',
  '`': '\\(ga',
  '^': '\\(ha',
  '~': '\\(ti',
};

/** Escapes text so that it appears as it is, and so that a command can be copied from the page. */
export function literal(text: string): string {
  return text
    .replaceAll(/[\\\-'"`^~]/g, (sign) => ascii[sign] ?? sign)
    .replaceAll(/\P{ASCII}/gu, (sign) => {
      const number = (sign.codePointAt(0) ?? 0).toString(16).toUpperCase();
      return `\\[u${number.padStart(4, '0')}]`;
    })
    .replaceAll(/^\./gm, '\\&.');
}

export const bold = (text: string): string => `\\fB${literal(text)}\\fR`;
export const italic = (text: string): string => `\\fI${literal(text)}\\fR`;

/** Converts running text, in which code stands between backticks, to one line. */
export function prose(text: string): string {
  return text
    .replaceAll(/\s+/g, ' ')
    .trim()
    .split('`')
    .map((part, index) => (index % 2 === 1 ? bold(part) : literal(part)))
    .join('');
}

/** Makes a sentence of a description that begins in lower case and has no full stop. */
export function sentence(text: string): string {
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}${text.endsWith('.') ? '' : '.'}`;
}

export const section = (title: string): string => `.SH "${literal(title)}"`;
export const subsection = (title: string): string => `.SS "${literal(title)}"`;
export const paragraph = (text: string): string => `.PP\n${prose(text)}`;
export const example = (text: string): string => `.PP\n.RS 4\n.EX\n${literal(text)}\n.EE\n.RE`;

/** Returns an entry of a list. The term is already in roff, and the text is running text. */
export const entry = (term: string, text: string): string => `.TP\n${term}\n${prose(text)}`;

/** Returns the last section, from names such as `holdfast(1)`. */
export function seeAlso(pages: readonly string[]): string {
  const references = pages.map((name) => name.replace(/^[^(]+/, bold));
  return [
    section('SEE ALSO'),
    references.join(', '),
    paragraph(
      'The whole manual is at `/usr/share/doc/holdfast/html/index.html`, or in `docs` of the source.',
    ),
  ].join('\n');
}

/** Returns a whole page. Words are not hyphenated, because many of them are meant to be typed. */
export function page(
  title: { readonly name: string; readonly part: 1 | 5; readonly summary: string },
  { version, date }: Edition,
  body: readonly string[],
): string {
  const name = literal(title.name.toUpperCase());
  return [
    `.TH "${name}" ${title.part} "${date}" "Holdfast ${literal(version)}" "Holdfast Manual"`,
    '.nr HY 0',
    '.ds AD l',
    '.nh',
    '.ad l',
    section('NAME'),
    `${literal(title.name)} \\- ${literal(title.summary.replaceAll('`', ''))}`,
    ...body,
    '',
  ].join('\n');
}
