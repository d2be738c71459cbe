/** Edits single elements in the text of a cluster.xml, and leaves everything else as its author wrote it. */
import { Problems } from './problems.ts';
import { spell, textOf } from './spelling.ts';
import * as writer from './xml-writer.ts';
import { type Element, type Span, withXml } from './xml.ts';

export type Values = Readonly<Record<string, string>>;

/** Returns null if the text is not well-formed. */
export const rootOf = (xml: string): Element | null =>
  withXml(xml, 'cluster', new Problems('cluster.xml'), ({ root }) => root);

export const valuesOf = ({ attributes }: Element): Values =>
  Object.fromEntries(Array.from(attributes, ([name, { value }]) => [name, value]));

/** Returns an element without children. Empty values are left out. */
export function elementText(name: string, values: Values): string {
  const given = Object.entries(values).filter(([, value]) => value !== '');
  return writer.element(name, Object.fromEntries(given)).join('');
}

/** Returns where an element is, including its end tag. */
export function spanOf(xml: string, { at = 0 }: Element): Span {
  const from = at + (xml.startsWith('\ufeff') ? 1 : 0);
  const [spelled] = spell(xml.slice(from)).children;
  return { from, to: from + (spelled === undefined ? 0 : textOf(spelled).length) };
}

/** Replaces an element. If it is replaced by nothing and had a line of its own, that line is removed. */
export function replaceElement(xml: string, element: Element, text: string): string {
  const { from, to } = spanOf(xml, element);
  const before = xml.slice(0, from);
  return (text === '' ? before.replace(/\r?\n[^\S\n]*$/, '') : before + text) + xml.slice(to);
}

/** Adds a last child to the root, or to one of its children. */
export function appendChild(xml: string, parent: Element, text: string): string {
  const { from, to } = spanOf(xml, parent);
  const start = xml
    .slice(from, to)
    .replace(/<\/[^<>]*>$/, '')
    .trimEnd();
  const opened = xml.endsWith('/>', to) ? `${start.slice(0, -2)}>` : start;
  const line = parent.parent === null ? '\n' : '\n  ';
  return replaceElement(xml, parent, `${opened}${line}  ${text}${line}</${parent.name}>`);
}
