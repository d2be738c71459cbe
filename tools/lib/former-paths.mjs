/**
 * Keeps programs working that import a file of dist/src/ by a path that it once had. tools/former-paths.json maps each
 * such path to the files that now have its exports:
 *
 * - "FILE" forwards all its exports, and "FILE: NAME as FORMER_NAME, …" also gives some of them their former names.
 * - "FILE in sentences" also wraps its declared functions, so that they take and return sentences instead of reasons.
 * - "../compat/FILE: NAME, …" replaces these exports with adapters.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { root } from './step.mjs';

const compiled = (name) => join(root, 'dist/src', `${name}.js`);

function functionsOf(name) {
  const source = readFileSync(join(root, 'src', `${name}.ts`), 'utf8');
  return Array.from(source.matchAll(/^export function (\w+)/gm), ([, found]) => found);
}

function* linesOf(file, targets) {
  const from = (name) => `from './${relative(dirname(file), compiled(name))}';\n`;
  const listed = targets.flatMap((target) => target.split(/[:,] /).slice(1));
  for (const target of targets) {
    const [, name, names, wraps] = /^([^: ]+)(?:: (.+)|( in sentences))?$/.exec(target);
    if (!name.startsWith('../compat/')) yield `export * ${from(name)}`;
    if (names !== undefined) yield `export { ${names} } ${from(name)}`;
    if (wraps === undefined) continue;
    yield `import * as present ${from(name)}`;
    yield `import { inSentences } ${from('../compat/sentences')}`;
    for (const one of functionsOf(name))
      if (!listed.includes(one)) yield `export const ${one} = inSentences(present.${one});\n`;
  }
}

/** Returns the text of each forwarding file by its path. */
export function forwarders() {
  const table = JSON.parse(readFileSync(join(root, 'tools/former-paths.json'), 'utf8'));
  return new Map(
    Object.entries(table).map(([name, targets]) => [
      compiled(name),
      [...linesOf(compiled(name), targets)].join(''),
    ]),
  );
}

/** Writes those that have changed, so that a built checkout need not be writable. */
export function writeForwarders() {
  for (const [file, text] of forwarders()) {
    if (existsSync(file) && readFileSync(file, 'utf8') === text) continue;
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  }
}
