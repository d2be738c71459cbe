/** Finds the exports of a module in its text, because types and programs cannot be imported. */
import { posix } from 'node:path';

const declaration =
  /^export (?:async |abstract )?(function\*?|class|const|let|interface|type) (\w+)/gm;
const list = /^export (type |const )?\{([^}]*)\}/gm;
const everything = /^export (type )?\* from '(.+)\.[jt]s'/gm;

const asType = (name: string): string => name.replace(/^(type )?/, 'type ');

/**
 * Returns the exported names, with "type " before those that do not exist at run time. Paths have
 * no extension.
 */
export function exportsOf(path: string, textOf: (path: string) => string): string[] {
  const text = textOf(path);
  const names = new Set<string>();
  for (const [, kind, name = ''] of text.matchAll(declaration))
    names.add(kind === 'type' || kind === 'interface' ? asType(name) : name);
  for (const [, kind, items = ''] of text.matchAll(list)) {
    const plain = items.replaceAll(/\/\*[^]*?\*\/|\/\/.*|\w+( as|:) /g, '');
    for (const [name] of plain.matchAll(/(type )?\w+/g))
      names.add(kind === 'type ' ? asType(name) : name);
  }
  for (const [, kind, target = ''] of text.matchAll(everything)) {
    for (const name of exportsOf(posix.join(posix.dirname(path), target), textOf))
      names.add(kind === undefined ? name : asType(name));
  }
  return [...names];
}
