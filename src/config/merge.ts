/**
 * Carries the changes of a template into a userconfig.xml that was made from it, attribute by attribute. What the user
 * wrote always wins, and the text keeps its comments and layout.
 */
import { Problems } from './problems.ts';
import { contentOf, spell, type Spelled, textOf, valueIn } from './spelling.ts';
import { withXml } from './xml.ts';

export interface MergedConfig {
  readonly xml: string;
  /** One sentence for each change of the template that was left out because of a change by the user. */
  readonly notes: readonly string[];
}

interface Merging {
  readonly notes: string[];
  /** True if an element of the template stands for any number of elements of its name. */
  readonly isSample: boolean;
}

/** Attributes that have their meaning together. If the user has changed one of them, all of them stay. */
const together = ['maxloop', 'loop_interval'];

/** The user's own lines and scripts may refer to these elements, so they are never removed or taken for another. */
const isDefinition = ({ name }: Spelled): boolean => name === 'macro' || name === 'var';

/** Applies to `ours` what has changed from `base` to `theirs`. Returns null if `ours` is not well-formed. */
export function mergeConfig(
  base: string,
  ours: string,
  theirs: string,
  isSample = false,
): MergedConfig | null {
  if (base === theirs) return { xml: ours, notes: [] };
  if (withXml(ours, 'safe', new Problems('userconfig.xml'), () => true) === null) return null;
  const file = spell(ours);
  const notes: string[] = [];
  mergeChildren(spell(base), file, spell(theirs), { notes, isSample });
  return { xml: contentOf(file), notes };
}

/** Returns the text of an element without its comments and layout. */
const meaningOf = (element: Spelled): string => textOf(element).replace(/<!--[^]*?-->|\s+/g, '');

const keyOf = (element: Spelled): string | undefined =>
  valueIn(element, 'ident') ?? valueIn(element, 'name');

/** Returns the child of `other` that stands for a child of `parent`. */
function counterpart(
  child: Spelled,
  parent: Spelled,
  other: Spelled,
  isSample = false,
): Spelled | undefined {
  const named = ({ children }: Spelled) => children.filter(({ name }) => name === child.name);
  const keyed = (element: Spelled) => named(element).filter((one) => keyOf(one) === keyOf(child));
  const isOnly = named(other).length === 1 && (isSample || named(parent).length === 1);
  if (isOnly && !isDefinition(child)) return named(other)[0];
  return keyed(other)[keyed(parent).indexOf(child)];
}

function mergeElement(base: Spelled, ours: Spelled, theirs: Spelled, merging: Merging): void {
  if (ours.lead === base.lead) ours.lead = theirs.lead;
  // A default that the user has accepted, such as the directory of the data, is the user's value.
  if (ours.name !== 'macro') mergeAttributes(base, ours, theirs, merging);
  mergeChildren(base, ours, theirs, merging);
  if (theirs.tail === '') return;
  const isOpened = ours.tail === '' && ours.children.length > 0;
  if (isOpened || ours.tail === base.tail) [ours.tagEnd, ours.tail] = [theirs.tagEnd, theirs.tail];
}

function mergeAttributes(base: Spelled, ours: Spelled, theirs: Spelled, { notes }: Merging): void {
  const names = [
    ...new Set([base, theirs, ours].flatMap(({ attributes }) => [...attributes.keys()])),
  ];
  const orderOf = ({ attributes }: Spelled): string => [...attributes.keys()].join();
  const hasOwnOrder = orderOf(ours) !== orderOf(base);
  const differing = names.filter((name) => valueIn(ours, name) !== valueIn(theirs, name));
  const own = differing.filter((name) => valueIn(ours, name) !== valueIn(base, name));
  if (together.some((name) => own.includes(name))) own.push(...together);
  for (const name of differing) {
    if (valueIn(base, name) === valueIn(theirs, name)) continue;
    const [kept, text] = [ours.attributes.get(name), theirs.attributes.get(name)];
    if (own.includes(name)) {
      const none = `no ${name}`;
      notes.push(
        `Your <${ours.name}> still has ${kept?.trim() ?? none}; the template now has ${text?.trim() ?? none}.`,
      );
    } else if (text === undefined) ours.attributes.delete(name);
    else ours.attributes.set(name, text);
  }
  if (hasOwnOrder) return;
  const order = [...theirs.attributes.keys(), ...names];
  ours.attributes = new Map(
    [...ours.attributes].sort(([a], [b]) => order.indexOf(a) - order.indexOf(b)),
  );
}

function mergeChildren(base: Spelled, ours: Spelled, theirs: Spelled, merging: Merging): void {
  const { notes, isSample } = merging;
  const origins = new Map(
    ours.children.map((child) => [child, counterpart(child, ours, base, isSample)]),
  );
  const copies = (old: Spelled) => ours.children.filter((child) => origins.get(child) === old);
  for (const old of base.children) {
    if (counterpart(old, base, theirs) !== undefined || isDefinition(old)) continue;
    for (const child of copies(old)) {
      if (meaningOf(child) === meaningOf(old))
        ours.children = ours.children.filter((one) => one !== child);
      else notes.push(`Your <${old.name}> stays; the template no longer has it.`);
    }
  }
  // A new element follows the one that it follows in the template.
  let place = 0;
  for (const fresh of theirs.children) {
    const old = counterpart(fresh, theirs, base);
    const mine =
      old === undefined
        ? ours.children.filter(
            (one) =>
              one.name === fresh.name &&
              keyOf(one) === keyOf(fresh) &&
              origins.has(one) &&
              origins.get(one) === undefined,
          )
        : copies(old);
    for (const child of mine) {
      mergeElement(old ?? { ...fresh, attributes: new Map(), children: [] }, child, fresh, merging);
      place = ours.children.indexOf(child) + 1;
    }
    if (mine.length > 0) continue;
    if (old === undefined) ours.children.splice(place++, 0, fresh);
    else if (!isSample && meaningOf(old) !== meaningOf(fresh)) {
      notes.push(`You have removed a <${old.name}>, which the template has changed since.`);
    }
  }
}
