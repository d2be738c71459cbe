/**
 * A userconfig.xml as a form: its macros, with the comments above them as help. Values are replaced in place, so
 * that everything else in the file stays as its author wrote it.
 */
import { childOf, childrenOf } from './fields.ts';
import type { ClusterConfig, Mode } from './model.ts';
import { Problems } from './problems.ts';
import { type AttributeRule, ruleOf, type Schema, schemaOf } from './schema.ts';
import { escapeXml } from './text.ts';
import { type Element, type Span, withXml } from './xml.ts';

export type FieldKind = 'address' | 'port' | 'directory' | 'network' | 'number' | 'text';

/** A macro as a person sees it. */
export interface MacroField {
  readonly name: string;
  /** The value, in which %NAME% stands for another macro of the file. */
  readonly value: string;
  readonly help: string;
  readonly kind: FieldKind;
  /** The only values that are possible; empty if there are others. */
  readonly allowed: readonly string[];
  /** True if a blank line separates the macro from the first ones: it usually stays as it is. */
  readonly isAdvanced: boolean;
}

interface Macro extends MacroField {
  /** Where the value is in the text. */
  readonly span: Span;
  readonly line: number;
}

export interface Filled {
  readonly xml: string;
  /** The values that no XML file can contain. They were not replaced. */
  readonly refused: readonly string[];
}

/** Returns the fields of a file, in its order; none if it is not well-formed. */
export function macroFields(xml: string): readonly MacroField[] {
  return macrosOf(xml).map(({ span: _span, line: _line, ...field }) => field);
}

/**
 * Replaces the values of macros. Names that the file does not define are ignored. A value that stays the same keeps
 * its spelling, and %NAME% in a value stands for another macro only if the file defines that one.
 */
export function fillMacros(xml: string, values: Readonly<Record<string, string>>): Filled {
  const macros = macrosOf(xml);
  const refused: string[] = [];
  const names = macros.map(({ name }) => name);
  let text = plainStart(xml);
  const mark = xml.slice(0, xml.length - text.length);
  // From the end, so that the positions before a change stay valid.
  for (const { name, value, span } of macros.toReversed()) {
    const wanted = Object.hasOwn(values, name) ? values[name] : undefined;
    if (wanted === undefined || wanted === value) continue;
    if (impossible.test(wanted)) {
      refused.unshift(name);
      continue;
    }
    const spelled = escapeXml(withPercents(wanted, names)).replaceAll("'", '&apos;');
    text = text.slice(0, span.from) + spelled + text.slice(span.to);
  }
  return { xml: mark + text, refused };
}

/**
 * Returns a function that finds the macros to which an error belongs: those in the attribute that it names, or else
 * those on its line.
 */
export function macroFinder(
  xml: string,
): (place: { readonly line?: number; readonly attribute?: string }) => readonly string[] {
  const macros = macrosOf(xml);
  const places = reading(xml, (root) =>
    Array.from(attributesBelow(root), ({ name, value, line }) => ({ name, value, line })),
  );
  return ({ line, attribute }) => {
    const own = macros.filter((macro) => macro.line === line).map(({ name }) => name);
    if (own.length > 0) return own;
    const near = (places ?? []).filter((place) => place.line === line);
    const exact = near.filter(({ name }) => name === attribute);
    const used = (exact.length > 0 ? exact : near).flatMap(({ value }) => referredTo(value));
    return macros.map(({ name }) => name).filter((name) => used.includes(name));
  };
}

/** Characters that XML 1.0 cannot contain, not even as references. */
// oxlint-disable-next-line no-control-regex -- these are what it looks for
const impossible = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff\ud800-\udfff]/u;

const plainStart = (xml: string): string => (xml.startsWith('\ufeff') ? xml.slice(1) : xml);

function reading<T>(xml: string, use: (root: Element) => T): T | null {
  return withXml(xml, 'safe', new Problems('userconfig.xml'), ({ root }) => use(root));
}

function macrosOf(xml: string): readonly Macro[] {
  const text = plainStart(xml);
  const found = reading(xml, (root) => {
    const kinds = kindsOf(root);
    const known = new Set<string>();
    const macros: Macro[] = [];
    let above: { readonly at: number; readonly help: string } | null = null;
    let isAdvanced = false;
    for (const element of childrenOf(root, 'macro')) {
      const name = element.attributes.get('name')?.value;
      const value = element.attributes.get('value');
      const { at } = element;
      if (name === undefined || value?.span === undefined || at === undefined) continue;
      const isApart = above !== null && blankLine.test(text.slice(above.at, at));
      isAdvanced ||= isApart;
      // Macros that follow each other without a blank line may have one comment.
      const help: string = commentBefore(text, at) ?? (isApart ? '' : (above?.help ?? ''));
      above = { at, help };
      // The second definition is an error, which the review reports.
      if (known.has(name)) continue;
      known.add(name);
      const { kind, allowed } = kinds.get(name) ?? { kind: 'text', allowed: [] };
      const { span, line } = value;
      const shown = shownPercents(value.value);
      macros.push({ name, value: shown, help, kind, allowed, isAdvanced, span, line });
    }
    return macros;
  });
  return found ?? [];
}

const blankLine = /\n[^\S\n]*\r?\n/;

/** Returns the comment that ends directly above a position, or null if there is none. */
function commentBefore(text: string, at: number): string | null {
  const before = text.slice(0, at).trimEnd();
  if (!before.endsWith('-->') || blankLine.test(text.slice(before.length, at))) return null;
  const start = before.lastIndexOf('<!--');
  return start === -1
    ? null
    : before
        .slice(start + 4, -3)
        .trim()
        .replace(/\s+/g, ' ');
}

/** In a file, %% stands for a percent sign. */
const shownPercents = (value: string): string =>
  value.replace(/%(?:%|[A-Za-z_][A-Za-z0-9_]*%)/g, (found) => (found === '%%' ? '%' : found));

/** Doubles the percent signs of a value, except in references to macros of the file. */
function withPercents(value: string, names: readonly string[]): string {
  const known = names.filter((name) => /^[A-Za-z_][A-Za-z0-9_]*$/.test(name));
  const either = new RegExp([...known.map((name) => `%${name}%`), '%'].join('|'), 'g');
  return value.replace(either, (found) => (found === '%' ? '%%' : found));
}

const referredTo = (value: string): readonly string[] =>
  Array.from(value.matchAll(/%(?:%|([A-Za-z_][A-Za-z0-9_]*)%)/g), ([, name = '']) => name);

interface Use {
  readonly kind: FieldKind;
  readonly allowed: readonly string[];
}

interface Place {
  readonly name: string;
  readonly value: string;
  readonly line: number;
  readonly element: Element;
}

function* attributesBelow(element: Element): IterableIterator<Place> {
  for (const [name, { value, line }] of element.attributes) yield { name, value, line, element };
  for (const child of element.children) yield* attributesBelow(child);
}

/** Tells from the attributes that consist of one macro what its value is. */
function kindsOf(root: Element): ReadonlyMap<string, Use> {
  const schema = schemaOf('userconfig');
  const kinds = new Map<string, Use>();
  const learn = (name: string, use: Use): void => {
    const former = kinds.get(name);
    if (former === undefined || rank(use) < rank(former)) kinds.set(name, use);
  };
  for (const place of attributesBelow(root)) {
    const name = /^\s*%([A-Za-z_][A-Za-z0-9_]*)%\s*$/.exec(place.value)?.[1];
    if (name === undefined || place.element.name === 'macro') continue;
    learn(name, useIn(schema, place));
  }
  // Scripts receive some ports as variables, whose type the schema does not know.
  for (const macro of childrenOf(root, 'macro')) {
    const name = macro.attributes.get('name')?.value ?? '';
    if (/^(?:.*_)?PORT$/.test(name)) learn(name, { kind: 'port', allowed: [] });
  }
  return kinds;
}

const kindOrder = ['network', 'address', 'directory', 'port', 'number', 'text'] as const;
const rank = ({ kind, allowed }: Use): number =>
  kindOrder.indexOf(kind) - (allowed.length > 0 ? 0.5 : 0);

const kindOfType: Readonly<Record<string, FieldKind>> = {
  address: 'address',
  port: 'port',
  power: 'number',
  count: 'number',
  number: 'number',
  limit: 'number',
};

function useIn(schema: Schema, { name, element }: Place): Use {
  const rule = ruleOf(schema, element)?.attributes.get(name);
  const isNetwork =
    name === 'lan' || (name === 'name' && ['heartbeat', 'lan'].includes(element.name));
  if (isNetwork) return { kind: 'network', allowed: [] };
  if (name === 'dir') return { kind: 'directory', allowed: [] };
  return { kind: kindOfType[rule?.type ?? ''] ?? 'text', allowed: valuesOf(rule) };
}

const valuesOf = (rule: AttributeRule | undefined): readonly string[] => rule?.values ?? [];

/**
 * Returns the networks for a module, those that contain exactly two servers first, because one of them should carry
 * the replication of a mirror. Among those, networks without clients come first. Unless `withClients` names the
 * others, clients are assumed on the command network.
 */
export function networkChoices(
  { lans }: ClusterConfig,
  withClients: readonly string[] = [],
): readonly string[] {
  const rank = ({ name, command, nodes }: ClusterConfig['lans'][number]): number =>
    (nodes.length === 2 ? 0 : 4) + (withClients.includes(name) ? 2 : 0) + (command ? 1 : 0);
  return lans
    .filter(({ nodes }) => nodes.length >= 2)
    .toSorted((a, b) => rank(a) - rank(b))
    .map(({ name }) => name);
}

/** Returns the mode of a module; `farm` if the file does not say. */
export function modeOf(xml: string): Mode {
  const mode = reading(xml, (root) => childOf(root, 'service')?.attributes.get('mode')?.value);
  return mode === 'mirror' || mode === 'light' ? mode : 'farm';
}
