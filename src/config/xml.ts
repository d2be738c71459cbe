import {
  ParseOption,
  XmlCData,
  XmlDocument,
  XmlElement,
  XmlError,
  XmlLibError,
  XmlText,
} from 'libxml2-wasm';
import type { Problems } from './problems.ts';
import { oddCharacter, plainText } from './text.ts';

/**
 * A configuration has a few KiB. These limits keep a faulty or hostile file from taking much time.
 */
const sizeMax = 1024 * 1024;
const depthMax = 32;
const itemsMax = 5000;

/** A part of the text, from its first character to the one after its last. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

/** An element of the file with the line numbers of its parts, independent of the XML library. */
export interface Element {
  readonly name: string;
  /** Line of the opening "<". */
  readonly line: number;
  readonly attributes: Map<string, Attribute>;
  readonly children: Element[];
  /** Text directly inside the element, including CDATA. */
  readonly text: string;
  readonly parent: Element | null;
  /** Position of the opening "<" in the text without its byte order mark; missing if it has none. */
  readonly at?: number;
}

export interface Attribute {
  value: string;
  readonly line: number;
  /** Where the value is in the text, without its quotes. Missing if the text does not contain it. */
  readonly span?: Span;
  /** False if the value is a default of the schema. */
  readonly given: boolean;
  /**
   * The macros that the value was made from, in the form that errors use: ", from macro VIP on line
   * 7".
   */
  origin?: string;
}

/** A parsed file, valid only inside `withXml`. */
export interface XmlFile {
  readonly document: XmlDocument;
  readonly root: Element;
  /** Changes an attribute in the tree and in the document. */
  set(element: Element, name: string, value: string): void;
  /**
   * Replaces an element with its children, in both the tree and the document. They are placed at
   * the end of `into`, which is its parent by default.
   */
  unwrap(element: Element, into?: Element): void;
}

/**
 * Parses text and calls `use` with the tree. The library's memory is released afterwards. If the
 * text is not acceptable, reports why in `problems` and returns null. A DTD with declarations and
 * custom entities are refused, and nothing is loaded from anywhere.
 */
export function withXml<T>(
  text: string,
  rootName: string,
  problems: Problems,
  use: (file: XmlFile) => T,
): T | null {
  const source = text.startsWith('\ufeff') ? text.slice(1) : text;
  if (source.length > sizeMax || Buffer.byteLength(source) > sizeMax) {
    problems.error('HF-CONFIG-002', 1, { limit: '1 MiB' });
    return null;
  }
  if (source.trim() === '') {
    problems.error('HF-CONFIG-004', 1, { root: rootName });
    return null;
  }
  const tags = scan(source, problems);
  if (tags === null) return null;
  let document: XmlDocument | null = null;
  try {
    document = parse(source, problems);
    if (document === null) return null;
    const pairs = new Map<Element, XmlElement>();
    const root = toTree(document.root, null, tags.values(), pairs);
    return use({
      document,
      root,
      set(element, name, value) {
        const attribute = element.attributes.get(name);
        if (attribute === undefined) return;
        attribute.value = value;
        pairs.get(element)?.setAttr(name, value);
      },
      unwrap(element, into = element.parent ?? element) {
        const { parent } = element;
        const target = pairs.get(into);
        if (parent === null || target === undefined) return;
        pairs.get(element)?.remove();
        parent.children.splice(parent.children.indexOf(element), 1);
        for (const child of element.children) {
          into.children.push(copied(child, into, target, pairs));
        }
      },
    });
  } catch (error) {
    // Failures of the library itself (out of memory, a trap in its code) must not end the agent.
    if (error instanceof XmlError || (error instanceof Error && error.name === 'RuntimeError')) {
      problems.error('HF-CONFIG-027', 1, { reason: error.message });
      return null;
    }
    throw error;
  } finally {
    document?.dispose();
  }
}

const options =
  ParseOption.XML_PARSE_NO_XXE |
  ParseOption.XML_PARSE_NONET |
  ParseOption.XML_PARSE_BIG_LINES |
  ParseOption.XML_PARSE_NO_SYS_CATALOG |
  ParseOption.XML_PARSE_IGNORE_ENC;

function parse(source: string, problems: Problems): XmlDocument | null {
  try {
    return XmlDocument.fromString(source, { option: options });
  } catch (error) {
    if (!(error instanceof XmlLibError)) throw error;
    // One mistake can cause several parser errors, of which the first is the useful one.
    const first = error.details[0];
    const reason = (first?.message ?? error.message).trim();
    const line = Math.max(1, first?.line ?? 1);
    const odd = oddCharacter(source, line);
    if (odd === null) problems.error('HF-CONFIG-005', line, { reason });
    else problems.error('HF-CONFIG-029', odd.line, { character: odd.name });
    return null;
  }
}

/** Attributes whose values may contain anything: arguments for scripts, and file names. */
const freeAttributes = new Set(['value', 'arg', 'dir', 'path', 'regexpath', 'exec']);

/**
 * Removes from the values what comes with copied text: no-break spaces and invisible characters.
 */
export function plainValues(file: XmlFile): void {
  const visit = (element: Element): void => {
    for (const [name, { value }] of element.attributes) {
      if (freeAttributes.has(name)) continue;
      const plain = plainText(value);
      if (plain !== value) file.set(element, name, plain);
    }
    for (const child of element.children) visit(child);
  };
  visit(file.root);
}

interface Tag {
  readonly line: number;
  readonly at: number;
  readonly attributes: Map<string, { readonly line: number; readonly span: Span }>;
}

/**
 * Finds the lines of all start tags and attributes, in order, because the library knows only the
 * line on which a tag ends. If the text is not well-formed, the result does not matter, since the
 * parser refuses it; the scan only has to end. Before the parser sees the text, this refuses a DTD
 * that declares or loads anything, deep nesting and too many elements.
 */
function scan(text: string, problems: Problems): Tag[] | null {
  const tags: Tag[] = [];
  let items = 0;
  let depth = 0;
  let line = 1;
  let newline = text.indexOf('\n');
  const lineAt = (index: number) => {
    for (; newline !== -1 && newline < index; newline = text.indexOf('\n', newline + 1)) line += 1;
    return line;
  };
  const refuse = (code: 'HF-CONFIG-006' | 'HF-CONFIG-007' | 'HF-CONFIG-008', limit: number) => {
    problems.error(code, line, { limit });
    return null;
  };
  // A DOCTYPE that only names the root element and declares nothing. SafeKit's own modules begin
  // with one.
  const bareType = /<!DOCTYPE\s+[^\s[\]<>"']+\s*>/y;
  const name = /[^\s/>]*/y;
  const attribute = /\s*([^\s=/>"'<]+)\s*=\s*("[^"]*"|'[^']*')/y;
  const closed = /\s*\//y;
  for (let at = text.indexOf('<'); at !== -1; at = text.indexOf('<', at)) {
    const skip = skipTo(text, at);
    if (skip !== null) {
      at = skip;
      continue;
    }
    const tagLine = lineAt(at);
    if (text.startsWith('<!', at)) {
      bareType.lastIndex = at;
      if (!bareType.test(text)) return refuse('HF-CONFIG-006', 0);
      at = bareType.lastIndex;
      continue;
    }
    if (text.startsWith('</', at)) {
      depth -= 1;
      at += 2;
      continue;
    }
    const attributes: Tag['attributes'] = new Map();
    name.lastIndex = at + 1;
    name.exec(text);
    let end = name.lastIndex;
    attribute.lastIndex = end;
    for (let m = attribute.exec(text); m !== null; m = attribute.exec(text)) {
      end = attribute.lastIndex;
      const span = { from: end - (m[2]?.length ?? 0) + 1, to: end - 1 };
      attributes.set(m[1] ?? '', { line: lineAt(m.index + m[0].search(/\S/)), span });
      if ((items += 1) > itemsMax) return refuse('HF-CONFIG-008', itemsMax);
    }
    tags.push({ line: tagLine, at, attributes });
    if ((items += 1) > itemsMax) return refuse('HF-CONFIG-008', itemsMax);
    closed.lastIndex = end;
    if (!closed.test(text) && (depth += 1) > depthMax) return refuse('HF-CONFIG-007', depthMax);
    at = end;
  }
  return tags;
}

/**
 * Returns the end of the comment, CDATA section or processing instruction that begins at `at`, or
 * null if none begins there.
 */
function skipTo(text: string, at: number): number | null {
  for (const [open, close] of [
    ['<!--', '-->'],
    ['<![CDATA[', ']]>'],
    ['<?', '?>'],
  ] as const) {
    if (!text.startsWith(open, at)) continue;
    const end = text.indexOf(close, at + open.length);
    return end === -1 ? text.length : end + close.length;
  }
  return null;
}

/** Copies an element to another parent, because the library cannot move a node. */
function copied(
  element: Element,
  parent: Element,
  target: XmlElement,
  pairs: Map<Element, XmlElement>,
): Element {
  const node = target.addElement(element.name);
  for (const [name, { value }] of element.attributes) node.setAttr(name, value);
  if (element.text.trim() !== '') node.addText(element.text);
  const copy: Element = { ...element, parent, children: [] };
  pairs.set(copy, node);
  for (const child of element.children) copy.children.push(copied(child, copy, node, pairs));
  return copy;
}

function toTree(
  node: XmlElement,
  parent: Element | null,
  tags: Iterator<Tag>,
  pairs: Map<Element, XmlElement>,
): Element {
  const tag = tags.next().value as Tag | undefined;
  const line = tag?.line ?? node.line;
  const attributes = new Map<string, Attribute>();
  for (const attribute of node.attrs) {
    const name = attribute.prefix === '' ? attribute.name : `${attribute.prefix}:${attribute.name}`;
    const place = tag?.attributes.get(name);
    attributes.set(name, { value: attribute.value, line, ...place, given: true });
  }
  const children: Element[] = [];
  let text = '';
  const name = node.namespaceUri === '' ? node.name : `${node.prefix}:${node.name}`;
  const at = tag === undefined ? {} : { at: tag.at };
  const element: Element = { name, line, ...at, attributes, children, parent, text: '' };
  for (let child = node.firstChild; child !== null; child = child.next) {
    if (child instanceof XmlElement) children.push(toTree(child, element, tags, pairs));
    else if (child instanceof XmlText || child instanceof XmlCData) text += child.content;
  }
  const complete = Object.assign(element, { text });
  pairs.set(complete, node);
  return complete;
}
