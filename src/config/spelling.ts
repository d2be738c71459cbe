/** Edits the text of an XML file, so that its comments, quotes and layout stay as they are. */
import { escapeXml } from './text.ts';

/** An element as it is spelled. Its parts, joined in this order, give its text. */
export interface Spelled {
  /** The blanks, comments and text before it. */
  lead: string;
  readonly name: string;
  /** The text of each attribute with the blanks before it, by name. */
  attributes: Map<string, string>;
  tagEnd: string;
  children: Spelled[];
  /** What follows the last child, including the end tag. */
  tail: string;
}

const markup =
  /<!--[^]*?-->|<!\[CDATA\[[^]*?\]\]>|<\?[^]*?\?>|<![^>]*>|<(\/?)([^\s/>]+)((?:\s+[^\s=/>]+\s*=\s*(?:"[^"]*"|'[^']*'))*)(\s*\/?>)/g;
const attribute = /\s+([^\s=]+)\s*=\s*(?:"[^"]*"|'[^']*')/g;

/** Splits a well-formed text. The result stands for the file, and its only child is the root element. */
export function spell(xml: string): Spelled {
  const file: Spelled = {
    lead: '',
    name: '',
    attributes: new Map(),
    tagEnd: '',
    children: [],
    tail: '',
  };
  const open: Spelled[] = [];
  let at = 0;
  for (const found of xml.matchAll(markup)) {
    const [tag, slash, name, list = '', tagEnd = ''] = found;
    if (name === undefined || (slash === '/' && open.length === 0)) continue;
    const lead = xml.slice(at, found.index);
    at = found.index + tag.length;
    if (slash === '/') {
      (open.pop() ?? file).tail = lead + tag;
      continue;
    }
    const attributes = new Map(
      Array.from(list.matchAll(attribute), ([text, key = '']) => [key, text]),
    );
    const element = { lead, name, attributes, tagEnd, children: [], tail: '' };
    (open.at(-1) ?? file).children.push(element);
    if (!tagEnd.includes('/')) open.push(element);
  }
  file.tail = xml.slice(at);
  return file;
}

export const contentOf = ({ children, tail }: Spelled): string =>
  children.map((child) => child.lead + textOf(child)).join('') + tail;

export const textOf = (element: Spelled): string =>
  `<${element.name}${[...element.attributes.values()].join('')}${element.tagEnd}${contentOf(element)}`;

/** Returns a value as it is spelled, without its quotes. */
export const valueIn = ({ attributes }: Spelled, name: string): string | undefined =>
  /["']([^]*).$/.exec(attributes.get(name) ?? '')?.[1];

export const nameIn = (element: Spelled): string => valueIn(element, 'name')?.trim() ?? '';

/** Returns the elements below one, or those of them with a name, in the order of the text. */
export const elementsIn = (parent: Spelled, name?: string): Spelled[] =>
  parent.children.flatMap((child) => [
    ...(child.name === (name ?? child.name) ? [child] : []),
    ...elementsIn(child, name),
  ]);

export function editXml(xml: string, edit: (file: Spelled) => void): string {
  const file = spell(xml);
  edit(file);
  return contentOf(file);
}

/** Changes the spelling of a value, if the element has that attribute. */
export function changeValue(
  element: Spelled,
  name: string,
  change: (value: string) => string,
): void {
  const [text, value] = [element.attributes.get(name), valueIn(element, name)];
  if (text === undefined || value === undefined) return;
  element.attributes.set(name, text.slice(0, -value.length - 1) + change(value) + text.slice(-1));
}

/** Removes elements at any depth with their lines. The comments around them stay. */
export function removeElements(parent: Spelled, isMeant: (element: Spelled) => boolean): void {
  for (const child of parent.children.filter(isMeant)) {
    const at = parent.children.indexOf(child);
    const joined = (after: string): string =>
      child.lead.replace(/[ \t]*$/, '') + after.replace(/^[ \t\r]*\n?/, '');
    parent.children.splice(at, 1);
    const next = parent.children[at];
    if (next === undefined) parent.tail = joined(parent.tail);
    else next.lead = joined(next.lead);
  }
  for (const child of parent.children) removeElements(child, isMeant);
}

/** Returns the line break and the blanks before an element. */
const marginOf = ({ lead }: Spelled): string => /\r?\n[ \t]*$/.exec(lead)?.[0] ?? '\n';

export function adopt(parent: Spelled, children: readonly Spelled[]): void {
  if (children.length > 0 && parent.tail === '')
    [parent.tagEnd, parent.tail] = ['>', `${marginOf(parent)}</${parent.name}>`];
  parent.children.push(...children);
}

/** Adds elements to a userconfig.xml, and returns them. */
export function append(parent: Spelled, lines: readonly string[]): Spelled[] {
  const text = lines.map((line) => `${marginOf(parent)}  ${line.replaceAll('%', '%%')}`).join('');
  const { children } = spell(text);
  adopt(parent, children);
  return children;
}

/** Returns the child with a name, which is added if it is missing. */
export const ensureChild = (parent: Spelled, name: string): Spelled =>
  parent.children.find((one) => one.name === name) ?? append(parent, [`<${name}/>`])[0] ?? parent;

/** Sets an attribute in a userconfig.xml. One that has this value keeps its spelling. */
export function setValue(element: Spelled, name: string, value: string): void {
  const spelled = escapeXml(value).replaceAll('%', '%%');
  if (valueIn(element, name) !== spelled) element.attributes.set(name, ` ${name}="${spelled}"`);
}
