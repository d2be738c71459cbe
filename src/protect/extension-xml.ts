/** Adds to the userconfig.xml of a module. Everything that is there keeps its spelling. */
import { isWithin } from '../machine/places.ts';
import {
  adopt,
  append,
  changeValue,
  editXml,
  elementsIn,
  ensureChild,
  nameIn,
  removeElements,
  type Spelled,
  valueIn,
} from '../config/spelling.ts';
import { element, type Lines } from '../config/xml-writer.ts';

export interface XmlAdditions {
  readonly dirs: readonly string[];
  readonly notReplicated: readonly string[];
  readonly isStrict: boolean;
  /** The units that start before the present ones, and those that start after them. */
  readonly units: { readonly first: readonly string[]; readonly last: readonly string[] };
  readonly monitors: Lines;
  readonly compared: readonly string[];
  readonly ignored: readonly string[];
}

const paths = (name: string, all: Lines): Lines => all.flatMap((path) => element(name, { path }));

function addDirectories(rfs: Spelled, { dirs, notReplicated, isStrict }: XmlAdditions): void {
  if (isStrict) rfs.attributes.set('ack', ' ack="strict"');
  // All directories of a mirror must leave out the same names.
  const [first = rfs] = elementsIn(rfs, 'replicated');
  const skipped = elementsIn(first, 'notreplicated');
  // The engine knows the directories by their positions, so new ones come last.
  for (const dir of dirs) {
    for (const added of append(rfs, element('replicated', { dir }))) adopt(added, skipped);
    removeElements(rfs, (one) => valueIn(one, 'dir')?.startsWith(`${dir}/`) === true);
  }
  const more = notReplicated.filter((path) =>
    skipped.every((one) => valueIn(one, 'path') !== path),
  );
  for (const one of elementsIn(rfs, 'replicated')) append(one, paths('notreplicated', more));
}

export function extendedXml(xml: string, additions: XmlAdditions): string {
  const { dirs, units, monitors, compared, ignored } = additions;
  return editXml(xml, (file) => {
    const [service = file] = elementsIn(file, 'service');
    if (dirs.length > 0) addDirectories(ensureChild(service, 'rfs'), additions);
    if (monitors.length > 0) append(ensureChild(service, 'check'), monitors);
    const inspected = [...paths('compare', compared), ...paths('ignore', ignored)];
    if (inspected.length > 0) append(ensureChild(service, 'inspect'), inspected);
    for (const inspect of elementsIn(service, 'inspect')) {
      const compares = elementsIn(inspect, 'compare');
      removeElements(
        inspect,
        (one) => compares.includes(one) && isWithin(valueIn(one, 'path') ?? '', dirs),
      );
    }
    for (const one of elementsIn(service, 'var')) {
      if (nameIn(one) === 'SERVICES')
        changeValue(one, 'value', (value) => [...units.first, value, ...units.last].join(' '));
    }
  });
}
