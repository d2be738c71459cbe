/** Writes bin/common.sh of each ready-made module. shell/library.sh describes the sources. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { root, StepError } from './step.mjs';

const read = (path) => readFileSync(join(root, path), 'utf8');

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
    if (directive !== 'use') throw new StepError(`${path}: "${directive}" is neither use nor set`);
    const text = words.map((name) => known(functions, name)).join('\n');
    return text.replace(/@\w+@/g, (name) => known(values, name));
  });
}

/** Writes the files that have changed, so that a built checkout need not be writable. */
export function writeModuleScripts() {
  const found = read('shell/library.sh').matchAll(/^(?:#.*\n)*(\w+)\(\) \{\n[^]*?^\}\n/gm);
  const functions = new Map(Array.from(found, ([text, name]) => [name, text]));
  for (const source of readdirSync(join(root, 'shell/modules'))) {
    if (!source.endsWith('.sh')) continue;
    const file = join(root, 'modules', basename(source, '.sh'), 'bin/common.sh');
    const text = expand(`shell/modules/${source}`, functions);
    if (!existsSync(file) || readFileSync(file, 'utf8') !== text) writeFileSync(file, text);
  }
}
