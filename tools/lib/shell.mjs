/** Writes bin/common.sh of each ready-made module. src/module/shell/library.sh describes the sources. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { root, StepError } from './step.mjs';

const read = (path) => readFileSync(join(root, path), 'utf8');

/** Returns the name and the text of each function in a file, with the comment above it. */
function functionsIn(path) {
  const found = read(path).matchAll(/^(?:#.*\n)*(\w+)\(\) [{(]\n[^]*?^[})]\n/gm);
  return new Map(Array.from(found, ([text, name]) => [name, text]));
}

function expand(path, functions) {
  const values = new Map();
  const known = (table, name) => {
    if (!table.has(name)) throw new StepError(`${path}: ${name} is not defined`);
    return table.get(name);
  };
  return read(path).replace(/^#: ?(.*)\n?/gm, (_, line) => {
    const [directive, ...words] = line.trim().split(/\s+/);
    if (directive === 'set') {
      values.set(`@${words[0]}@`, words.slice(1).join(' '));
      return '';
    }
    if (directive === 'preset') {
      return [...functionsIn(`presets/${words[0]}/functions.sh`).values()].join('\n');
    }
    if (directive !== 'use') throw new StepError(`${path}: "${directive}" is no directive`);
    const text = words.map((name) => known(functions, name)).join('\n');
    return text.replace(/@\w+@/g, (name) => known(values, name));
  });
}

/** Writes the files that have changed, so that a built checkout need not be writable. */
export function writeModuleScripts() {
  const libraries = ['presets/common.sh', 'src/module/shell/library.sh'];
  const functions = new Map(libraries.flatMap((path) => [...functionsIn(path)]));
  for (const source of readdirSync(join(root, 'src/module/shell/modules'))) {
    if (!source.endsWith('.sh')) continue;
    const file = join(root, 'modules', basename(source, '.sh'), 'bin/common.sh');
    const text = expand(`src/module/shell/modules/${source}`, functions);
    if (!existsSync(file) || readFileSync(file, 'utf8') !== text) writeFileSync(file, text);
  }
}
