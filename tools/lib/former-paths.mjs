/**
 * Keeps programs working that import a compiled file by a released path.
 *
 * The exports of package.json lead `holdfast/dist/…` into dist/released/, which has a forwarding
 * file for each module in test/fixtures/released-exports.json. All other modules are private.
 *
 * If a module has moved, tools/former-paths.json maps its former path to the files that now have
 * its exports. All paths in that table are relative to src/.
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

/** These folders of dist/ have only former paths, so package.json exports them directly. */
const formerFolders = ['compat', 'demo', 'sim'];
/** The folders of dist/ that contain nothing but forwarding files. */
export const forwardingFolders = [...formerFolders, 'released'];

const readJson = (path) => JSON.parse(readFileSync(join(root, path), 'utf8'));
const declarationsOf = (file) => file.replace(/js$/, 'd.ts');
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

function formerForwarders() {
  const texts = new Map();
  for (const [name, targets] of Object.entries(readJson('tools/former-paths.json'))) {
    const file = compiled(name);
    const lines = [...linesOf(file, targets)];
    texts.set(file, lines.filter((line) => !line.startsWith('export { type ')).join(''));
    if (!targets.some((target) => target.endsWith(' in sentences')))
      texts.set(declarationsOf(file), lines.join(''));
  }
  return texts;
}

/** Returns the text of each forwarding file, and of its declarations, by their paths. */
export function forwarders() {
  const texts = formerForwarders();
  for (const path of Object.keys(readJson('test/fixtures/released-exports.json'))) {
    if (formerFolders.includes(path.split('/')[0])) continue;
    const file = join(root, 'dist/released', `${path}.js`);
    const target = join(root, 'dist', `${path}.js`);
    // This also runs a program. It would omit a default export, but no released module has one.
    const text = `export * from './${relative(dirname(file), target)}';\n`;
    texts.set(file, text);
    if (!texts.has(target) || texts.has(declarationsOf(target)))
      texts.set(declarationsOf(file), text);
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
