/**
 * Collects what programs written for an earlier version rely on, from the reference pages. Other
 * tests check that these pages are correct.
 */

type Sections = Readonly<Record<string, readonly string[]>>;

/**
 * Returns names by section of a page: the first cell of each table row below the nearest heading,
 * or the first two cells in a table of routes.
 */
function namesIn(page: string): Sections {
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

/** Returns the paths of all properties within a JSON schema, without following references. */
function propertiesOf(schema: unknown): string[] {
  if (typeof schema !== 'object' || schema === null) return [];
  const { properties = {}, ...rest } = schema as { properties?: object };
  const own = Object.entries(properties).flatMap(([name, inner]) => [
    name,
    ...propertiesOf(inner).map((path) => `${name}.${path}`),
  ]);
  return [...own, ...Object.values(rest).flatMap(propertiesOf)];
}

function answerFieldsIn(text: string): Sections {
  const { schemas } = JSON.parse(text) as { schemas: object };
  return Object.fromEntries(
    Object.entries(schemas).map(([name, one]) => [name, propertiesOf(one)]),
  );
}

/** The files that make promises, each with the function that finds them. */
export const references: Readonly<Record<string, (text: string) => Sections>> = {
  'docs/reference/api-routes.md': (page) => ({ Routes: namesIn(page)['Routes'] ?? [] }),
  'docs/reference/cli.md': (page) => ({
    ...namesIn(page),
    Commands: page.match(/(?<=^### ).+/gm) ?? [],
    'Exit codes': page.match(/(?<=^\| )\d+(?= \|)/gm) ?? [],
  }),
  'docs/reference/cluster.xml.md': namesIn,
  'docs/reference/userconfig.xml.md': namesIn,
  'docs/reference/scripts.md': (page) => ({
    Environment: page.match(/\b(SAFE|HOLDFAST_)[A-Z_]*\b/g) ?? [],
  }),
  'schema/answers.json': answerFieldsIn,
};
