/**
 * Keeps programs working that import a compiled file by a path that it once had.
 * tools/former-paths.json maps each such path to the files that now have its exports. All paths
 * are relative to src/.
 *
 * - "FILE" forwards all its exports.
 * - "FILE: NAME as FORMER_NAME, type NAME as FORMER_NAME, …" also gives some their former names.
 * - "FILE in sentences" also wraps its declared functions, so that they take and return sentences
 *   instead of reasons. Such paths never had declarations.
 * - "compat/FILE: NAME, type NAME, …" takes only these exports from a file of adapters.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { root } from './step.mjs';

/** The folders of dist/ that contain nothing but forwarding files. */
export const formerFolders = ['compat', 'demo', 'sim'];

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
    if (names === undefined || !name.startsWith('compat/')) yield `export * ${from(name)}`;
    for (const one of names?.split(', ') ?? []) yield `export { ${one} } ${from(name)}`;
    if (wraps === undefined) continue;
    yield `import * as present ${from(name)}`;
    yield `import { inSentences } ${from('compat/sentences')}`;
    for (const one of functionsOf(name))
      if (!listed.includes(one)) yield `export const ${one} = inSentences(present.${one});\n`;
  }
}

/** Returns the text of each forwarding file, and of its declarations, by their paths. */
export function forwarders() {
  const table = JSON.parse(readFileSync(join(root, 'tools/former-paths.json'), 'utf8'));
  const texts = new Map();
  for (const [name, targets] of Object.entries(table)) {
    const file = compiled(name);
    const lines = [...linesOf(file, targets)];
    texts.set(file, lines.filter((line) => !line.startsWith('export { type ')).join(''));
    if (!targets.some((target) => target.endsWith(' in sentences')))
      texts.set(file.replace(/js$/, 'd.ts'), lines.join(''));
  }
  return texts;
}

/** Writes those that have changed, so that a built checkout need not be writable. */
export function writeForwarders() {
  for (const [file, text] of forwarders()) {
    if (existsSync(file) && readFileSync(file, 'utf8') === text) continue;
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  }
}
