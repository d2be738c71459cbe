/** Writes configuration files, so that every value is read back as the text that it was. */
import { escapeXml } from './text.ts';

/** Any number of elements, line by line. */
export type Lines = readonly string[];

/** An attribute whose value is null or undefined is left out. */
export type Attributes = Readonly<Record<string, string | number | null | undefined>>;

export function element(
  name: string,
  attributes: Attributes,
  ...children: readonly Lines[]
): Lines {
  const pairs = Object.entries(attributes)
    .filter(([, value]) => value !== undefined && value !== null)
    .map(([key, value]) => ` ${key}="${escapeXml(String(value))}"`);
  const start = `<${name}${pairs.join('')}`;
  const inner = children.flat().map((line) => `  ${line}`);
  return inner.length === 0 ? [`${start}/>`] : [`${start}>`, ...inner, `</${name}>`];
}

/** Leaves out an element that has no children. */
export const unlessEmpty = (lines: Lines): Lines => (lines.length > 1 ? lines : []);

const fileOf = (lines: Lines): string =>
  ['<?xml version="1.0" encoding="UTF-8"?>', ...lines, ''].join('\n');

export const clusterFile = (...children: readonly Lines[]): string =>
  fileOf(element('cluster', {}, ...children));

/** Percent signs are doubled, because in a userconfig.xml they would begin a macro. */
export function userconfigFile(comment: string, service: Lines): string {
  const root = element('safe', {}, service).map((line) => line.replaceAll('%', '%%'));
  // A comment must not contain two hyphens in a row.
  const text = comment.replace(/-(?=-)/g, '- ');
  return fileOf([text.startsWith('\n') ? `<!--${text}\n-->` : `<!-- ${text} -->`, ...root]);
}
