/** Changes `<arbiter>` in the text of a cluster.xml, and leaves everything else as its author wrote it. */
import { elementText, replaceElement, rootOf, spanOf, valuesOf } from './element-text.ts';
import { childOf } from './fields.ts';

export type ArbiterValues = Readonly<Record<string, string>>;

/** Returns the attributes of `<arbiter>`, or null if there is none. */
export function arbiterIn(xml: string): ArbiterValues | null {
  const root = rootOf(xml);
  const arbiter = root && childOf(root, 'arbiter');
  return arbiter ? valuesOf(arbiter) : null;
}

/**
 * Returns the text with another `<arbiter>`, or without one if `values` is null. Returns the text as it is if it is not
 * well-formed, so that its review reports why.
 */
export function withArbiter(xml: string, values: ArbiterValues | null): string {
  const root = rootOf(xml);
  if (root === null) return xml;
  const element = values === null ? '' : elementText('arbiter', values);
  const [arbiter, lans] = [childOf(root, 'arbiter'), childOf(root, 'lans')];
  if (arbiter) return replaceElement(xml, arbiter, element);
  if (!lans || element === '') return xml;
  const { to } = spanOf(xml, lans);
  return `${xml.slice(0, to)}\n  ${element}${xml.slice(to)}`;
}
