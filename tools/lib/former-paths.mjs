/**
 * Keeps programs working that import a file of dist/src/ by a path that it once had. tools/former-paths.json maps each
 * such path to the files that now have its exports, as "FILE" or as "FILE: NAME as FORMER_NAME, …".
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { root } from './step.mjs';

const compiled = (name) => join(root, 'dist/src', `${name}.js`);

function exportsOf(file, target) {
  const [name, aliases] = target.split(': ');
  const from = `from './${relative(dirname(file), compiled(name))}';\n`;
  return `export * ${from}${aliases === undefined ? '' : `export { ${aliases} } ${from}`}`;
}

/** Returns the text of each forwarding file by its path. */
export function forwarders() {
  const table = JSON.parse(readFileSync(join(root, 'tools/former-paths.json'), 'utf8'));
  return new Map(
    Object.entries(table).map(([name, targets]) => [
      compiled(name),
      targets.map((target) => exportsOf(compiled(name), target)).join(''),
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
