/**
 * Collects what programs written for an earlier version rely on, from the reference pages. Other
 * tests check that these pages are correct.
 */

/**
 * Returns names by section of a page: the first cell of each table row below the nearest heading,
 * or the first two cells in a table of routes.
 */
export function namesIn(page: string): Readonly<Record<string, readonly string[]>> {
  const sections: Record<string, string[]> = {};
  let section = '';
  for (const line of page.split('\n')) {
    const heading = /^#{2,} +(.+)$/.exec(line);
    if (heading?.[1] !== undefined) section = heading[1].replaceAll('`', '');
    const route = /^\| (GET|PUT|POST|DELETE) \| ([^ ]+) \|/.exec(line);
    // An option without the name of its value, which only serves as a description.
    const named = /^\| `([^`]+?)(?: [<[][^`]*)?`/.exec(line)?.[1];
    const name = route === null ? named : `${route[1]} ${route[2]}`;
    if (name !== undefined) (sections[section] ??= []).push(name);
  }
  return sections;
}

/** Returns the fields of the exported interfaces of a source file as "Interface.field". */
export function fieldsIn(source: string): readonly string[] {
  const fields: string[] = [];
  for (const [, name, body] of source.matchAll(/^export interface (\w+)[^{]*\{\n([^]*?)^\}/gm)) {
    for (const [, field] of (body ?? '').matchAll(/^ {2}readonly (\w+)\??:/gm)) {
      fields.push(`${name}.${field}`);
    }
  }
  return fields;
}
